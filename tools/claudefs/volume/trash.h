/* SPDX-License-Identifier: MIT */
/* trash.h - the parts of `claudefs trash`. */
#ifndef CFS_TOOLS_VOLUME_TRASH_H
#define CFS_TOOLS_VOLUME_TRASH_H

#include "tools/claudefs/volume/report.h"

#include <claudefs/wire_trash.h>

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
/* Goes on to the enclosing volume, which keeps what was removed before the top became a volume. */
bool trash_scope_widen(struct trash_scope *scope);
/* Lists the whole volume, with CFS_QUERY_TRASH or CFS_QUERY_TRASH_TREE. Returns 0 or an errno. */
int trash_scope_list(const struct trash_scope *scope, enum cfs_volume_action action,
		     volume_row_fn *fn, void *arg);
/*
 * Lists what the removed volume of a CFS_ROW_JUNCTION has left on its shard, with paths from the
 * scope's top. The last row may be its root's, without a name. Returns 0 or an errno.
 */
int trash_list_removed(const struct trash_scope *scope, const struct volume_row *junction,
		       volume_row_fn *fn, void *arg);
/* Whether that has failed because nothing is left there, or the cluster or the mount is too old. */
static inline bool trash_is_unreachable(int err)
{
	return err == ENOENT || err == EINVAL || err == ENOLINK;
}
/* The row of CFS_QUERY_TRASH_LOSS, without texts. 0 or an errno. */
int trash_scope_loss(const struct trash_scope *scope, uint64_t dir, struct volume_row *ret_row);
/* With @path from report_row_path("", ...): its part below the scope's path, or NULL if not selected. */
const char *trash_scope_match(const struct trash_scope *scope, const struct volume_row *row,
			      const char *path);

/* Whether the row is a CFS_ROW_JUNCTION whose volume may have entries in the scope. */
bool trash_scope_enters(const struct trash_scope *scope, const struct volume_row *row);

/* The volumes below a directory. Each has a trash of its own. */
struct trash_volumes {
	char **paths; /* as the user would type them, outer ones first */
	size_t count, capacity;
	const char *top;
};

/* Declares a list that is freed at the end of its block. */
#define TRASH_VOLUMES(variable) \
	__attribute__((cleanup(trash_volumes_free))) struct trash_volumes variable = { .count = 0 }
void trash_volumes_free(const struct trash_volumes *volumes);
/* Returns an exit code, after any message. */
int trash_volumes_find(const char *path, struct trash_volumes *ret_volumes);

int trash_restore(const struct args *args);
/* As `trash empty` of a removed path, but it prints only errors. */
void trash_forget(const char *path);

#endif
