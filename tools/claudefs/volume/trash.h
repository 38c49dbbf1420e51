/* SPDX-License-Identifier: MIT */
/* trash.h - the parts of `claudefs trash`. */
#ifndef CFS_TOOLS_VOLUME_TRASH_H
#define CFS_TOOLS_VOLUME_TRASH_H

#include "tools/claudefs/volume/removed.h"
#include "tools/claudefs/volume/report.h"

/*
 * The entries at and below a path, which need not exist. They are listed from the top of its volume,
 * because a directory that was removed and made again has a new identity.
 */
struct trash_scope {
	int top; /* the highest directory of the volume that the caller can open */
	char *real; /* the absolute path */
	const char *below; /* its part below the top */
	uint64_t since_ns; /* older entries are left out */
	struct volume_totals totals; /* of the top */
	bool stalled; /* a removal or clone was still running when the wait for it ended */
	bool moving; /* so was the arrival of a removed volume's entries */
	bool has_outer; /* the mount shows a volume that encloses the top */
};

/* Declares a scope that is closed at the end of its block. */
#define TRASH_SCOPE(variable) \
	__attribute__((cleanup(trash_scope_close))) struct trash_scope variable = { .top = -1 }
void trash_scope_close(const struct trash_scope *scope);

/* For args->path and --since. Waits for running removals. Returns an exit code, after any message. */
int trash_scope_open(const struct args *args, struct trash_scope *ret_scope);
/* Lists the whole volume, with CFS_QUERY_TRASH or CFS_QUERY_TRASH_TREE. Returns 0 or an errno. */
int trash_scope_list(const struct trash_scope *scope, enum cfs_volume_action action,
		     volume_row_fn *fn, void *arg);
/*
 * The same for what the removed volume of a CFS_ROW_JUNCTION has left on its shard, with paths from
 * the scope's top. The last row may be its root's, without a name.
 */
int trash_list_removed(const struct trash_scope *scope, enum cfs_volume_action action,
		       const struct volume_row *junction, volume_row_fn *fn, void *arg);
/* With @path from report_row_path("", ...): its part below the scope's path, or NULL if not selected. */
const char *trash_scope_match(const struct trash_scope *scope, const struct volume_row *row,
			      const char *path);

/* Whether the row is a CFS_ROW_JUNCTION whose volume may have entries in the scope. */
bool trash_scope_enters(const struct trash_scope *scope, const struct volume_row *row);

/* @path is the scope's, as the user would type it. EALREADY: the enclosing volumes are not needed. */
typedef int trash_visit_fn(void *arg, const struct trash_scope *scope, const char *path);
/*
 * Calls @fn for each existing volume that can have entries in the open scope: its own, those that
 * enclose it, and those below it. The scope ends up as the outermost. Returns an exit code, after any
 * message.
 */
int trash_scope_visit(const struct args *args, struct trash_scope *scope, trash_visit_fn *fn,
		      void *arg);

/* Gives the time to the removed volumes in the volume args->path and in its heirs. An exit code. */
int trash_pass_retention(const struct args *args, uint64_t seconds);
int trash_restore(const struct args *args);
int trash_empty(const struct args *args);
/* As `trash empty` of a removed path, but it prints only errors, and no restore misses it. */
void trash_forget(const char *path);

#endif
