/* SPDX-License-Identifier: MIT */
/* trash_plan.h - chooses the trash entries that make up a removed tree, from any volumes. */
#ifndef CFS_TOOLS_VOLUME_TRASH_PLAN_H
#define CFS_TOOLS_VOLUME_TRASH_PLAN_H

#include "tools/claudefs/volume/trash.h"

/* A volume's list of entries. */
struct trash_source {
	struct trash_source *earlier;
	char *top; /* the absolute path of an existing directory that takes the requests */
	uint64_t root;
	/* The rest is for a removed volume on another shard. */
	const struct trash_source *parent; /* It has the junction's entry. */
	uint64_t junction_entry, root_entry;
	uint64_t correction_ns; /* is added, modulo 2^64, if its clock contradicts the parent's */
	bool has_pointer; /* The junction's entry is one. */
};

/* Orders deletions. A job adds its entries after the log index at which it has deleted them. */
struct trash_position {
	uint64_t index, order;
};

struct trash_removal {
	uint64_t number; /* see wire_trash.h; 0: unknown */
	struct trash_position start;
};

struct trash_entry {
	const struct trash_source *source;
	struct trash_source *volume; /* that a junction stands for, if its root is listed */
	uint64_t id, ino, dir, bytes;
	uint64_t removal; /* as in CFS_QUERY_TRASH_TREE */
	uint64_t order, index, born; /* its id and log indexes, made comparable across shards */
	uint64_t deleted_ns, created_ns;
	uint64_t root; /* of any other junction; its entries are listed after its restore */
	char *path; /* from the root directory, without the first slash */
	uint32_t mode, uid, gid, flags;
	bool is_link; /* CFS_ROW_LINK */
	bool is_ancestor; /* a directory above the scope's path */
	bool is_incidental; /* A program has deleted it in passing, so it is no part of a removal. */
	bool chosen;
	bool made_writable; /* for the restore: a directory whose mode has to be reset */
	uint64_t floor; /* entries below it up to this order belong to an older tree */
	const struct trash_entry *above;
};

struct trash_entries {
	struct trash_entry *items;
	size_t count, capacity;
};

/* A directory that a chosen removal has emptied. */
struct trash_dir {
	uint64_t ino;
	const struct trash_source *source;
	char *path;
	struct trash_removal removal;
	size_t withheld; /* entries that the caller cannot restore */
};

/* A number of one shard's log, and its place among those of all shards. */
struct trash_stamp {
	uint64_t number, ns;
	uint64_t *place; /* gets the final `ns` */
	uint32_t shard;
	bool is_vague; /* Its time may be far off, so it moves no other stamp. */
};

struct trash_stamps {
	struct trash_stamp *items;
	size_t count;
};

struct trash_plan {
	const char *path; /* of the scope, as the entries have theirs */
	uint64_t since_ns;
	bool is_for_elsewhere; /* The path's present directory, if any, is of no concern. */
	bool is_new_root; /* The scope is a volume that has just inherited a trash. */
	uint64_t removal; /* of that volume's junction */
	int err; /* of a list that is incomplete */
	struct trash_source *sources; /* Inner ones come first. */
	struct trash_stamps indexes; /* by shard and number */
	struct trash_entries entries; /* directories from the top down, then files by inode */
	struct trash_entries last_names; /* of all files in the trash, by inode, without paths */
	struct trash_entries withheld; /* of the whole trash, without paths */
	struct trash_dir *dirs; /* by inode */
	size_t n_dirs, dirs_capacity;
	size_t older; /* entries in the scope that were not chosen */
};

/*
 * Adds a volume's entries, with about 400 bytes for each. It is a trash_visit_fn, and ends the way
 * outwards once the older entries there cannot be chosen.
 */
int trash_plan_add(void *plan, const struct trash_scope *scope, const char *path);
/* False if nothing is in the scope. */
bool trash_plan_choose(struct trash_plan *plan);
void trash_plan_free(const struct trash_plan *plan);
/* The entry that keeps the file @ino, or nullptr. */
const struct trash_entry *trash_plan_last_name(const struct trash_plan *plan, uint64_t ino);

/* ---- trash_order.c ---- */

/* Replaces the entries' numbers by such that keep each shard's order, and compare across shards. */
void trash_plan_order(struct trash_plan *plan);
/* The same for another log index of a shard. */
uint64_t trash_plan_index(const struct trash_plan *plan, uint32_t shard, uint64_t index);

/* ---- trash_removal.c ---- */

/* Sets `is_incidental`. It needs no order. */
void trash_plan_mark_incidental(struct trash_plan *plan);
/* Whether @entry is directly in the scope's directory, and part of a removal. */
bool trash_plan_was_emptied_of(const struct trash_plan *plan, const struct trash_entry *entry);
/* Whether @a was deleted before @b. */
bool trash_entry_precedes(const struct trash_entry *a, const struct trash_entry *b);
/* Leaves earlier deletions out of the chosen entries, which are sorted by path, and fills `dirs`. */
void trash_plan_narrow(struct trash_plan *plan);
/* Whether a deletion with this removal number and position is part of @removal. */
bool trash_removal_has(const struct trash_removal *removal, uint64_t number,
		       struct trash_position position);

#endif
