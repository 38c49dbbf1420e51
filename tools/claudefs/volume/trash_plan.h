/* SPDX-License-Identifier: MIT */
/* trash_plan.h - chooses the trash entries that make up a removed tree. */
#ifndef CFS_TOOLS_VOLUME_TRASH_PLAN_H
#define CFS_TOOLS_VOLUME_TRASH_PLAN_H

#include "tools/claudefs/volume/trash.h"

/* Orders deletions. A job adds its entries after the log index at which it has deleted them. */
struct trash_position {
	uint64_t index, id;
};

struct trash_removal {
	uint64_t number; /* see wire_trash.h; 0: unknown */
	struct trash_position start;
};

struct trash_entry {
	uint64_t id, ino, dir;
	uint64_t index, born, removal; /* as in CFS_QUERY_TRASH_TREE */
	uint64_t deleted_ns;
	uint64_t root; /* of a CFS_ROW_JUNCTION */
	char *path; /* from the scope's top */
	uint32_t mode, uid, gid, flags;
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

/* A directory that a chosen removal has emptied. */
struct trash_dir {
	uint64_t ino;
	char *path;
	struct trash_removal removal;
	size_t withheld; /* entries that the caller cannot restore */
};

/* What comes back below a directory that exists, unless --since asks for all. */
enum trash_aim {
	TRASH_LAST_REMOVAL, /* of its own entries, or the rest of an unfinished restore */
	TRASH_REMOVED_TREE, /* it is a volume that has just been restored */
	TRASH_GIVEN_REMOVAL, /* it is a volume below the restored directory */
	TRASH_UNFINISHED, /* such a volume, if the directory has had no removal */
};

/* The latest entry that an unfinished restore has left in the volumes below. */
struct trash_unfinished {
	uint64_t removal, deleted_ns;
};

struct trash_plan {
	const struct trash_scope *scope;
	enum trash_aim aim;
	struct trash_unfinished below;
	uint64_t removal; /* the given one, or the last one that was found; 0: unknown */
	struct trash_entries entries; /* directories from the top down, then files by inode */
	struct trash_entries last_names; /* of all files in the trash, by inode, without paths */
	struct trash_entries withheld; /* of the whole trash, without paths */
	struct trash_dir *dirs; /* by inode */
	size_t n_dirs, dirs_capacity;
	size_t older; /* entries in the scope that were not chosen */
};

/*
 * Completes a plan that has its first three fields, with about 300 bytes for each entry. Returns 0 or
 * an errno; ENOENT: nothing is in the scope.
 */
int trash_plan_make(struct trash_plan *plan);
void trash_plan_free(const struct trash_plan *plan);
/* The id of the entry that keeps the file @ino, or 0. */
uint64_t trash_plan_last_name(const struct trash_plan *plan, uint64_t ino);

/* ---- trash_removal.c ---- */

/* Leaves earlier deletions out of the chosen entries, which are sorted by path, and fills `dirs`. */
void trash_plan_narrow(struct trash_plan *plan);
/* Whether a deletion with this removal number and position is part of @removal. */
bool trash_removal_has(const struct trash_removal *removal, uint64_t number,
		       struct trash_position position);

#endif
