/* SPDX-License-Identifier: MIT */
/* trash_plan.h - chooses the trash entries that make up a removed tree. */
#ifndef CFS_TOOLS_VOLUME_TRASH_PLAN_H
#define CFS_TOOLS_VOLUME_TRASH_PLAN_H

#include "tools/claudefs/volume/trash.h"

struct trash_entry {
	uint64_t id, ino;
	char *path; /* from the scope's top */
	uint32_t mode;
	bool is_link; /* CFS_ROW_LINK */
	bool is_ancestor; /* a directory above the scope's path */
	bool chosen;
	bool made_writable; /* for the restore: a directory whose mode has to be reset */
	uint64_t floor; /* entries below it with ids up to this one belong to an older tree */
	const struct trash_entry *above;
};

struct trash_entries {
	struct trash_entry *items;
	size_t count, capacity;
};

struct trash_plan {
	const struct trash_scope *scope;
	struct trash_entries entries; /* directories from the top down, then files by inode */
	struct trash_entries last_names; /* of all files in the trash, by inode, without paths */
	size_t older; /* entries in the scope that a later version of their path or directory hides */
};

/* Takes about 150 bytes for each entry. Returns 0 or an errno; ENOENT: nothing is in the scope. */
int trash_plan_make(const struct trash_scope *scope, struct trash_plan *ret_plan);
void trash_plan_free(const struct trash_plan *plan);
/* The id of the entry that keeps the file @ino, or 0. */
uint64_t trash_plan_last_name(const struct trash_plan *plan, uint64_t ino);

#endif
