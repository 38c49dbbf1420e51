/* SPDX-License-Identifier: MIT */
/* walk.h - walks two trees side by side, in name order. It follows no symlink and enters no mount. */
#ifndef CFS_TOOLS_VOLUME_WALK_H
#define CFS_TOOLS_VOLUME_WALK_H

#include "tools/claudefs/progress.h"

#include <stdbool.h>
#include <sys/stat.h>

#define WALK_DEPTH_MAX 400u /* each level keeps two descriptors */

struct walk_entry {
	int parent; /* -1: this tree does not have the directory */
	const char *name;
	struct statx st; /* with inode_number(); zeros if it does not exist */
	int self; /* a directory that was entered, else -1 */
};

struct walk_pair {
	const char *path; /* from the top, which has "" */
	struct walk_entry old, new;
	bool may_be_volume; /* its directory has volumes below it */
};

struct walk {
	/* For each name in either tree. Returns whether to enter the directories. */
	bool (*visit)(struct walk *walk, const struct walk_pair *pair);
	/* After their entries; may be NULL. */
	void (*leave)(struct walk *walk, const struct walk_pair *pair);
	const char *top; /* for messages */
	bool shows_progress;
	/*
	 * A single tree is walked as the server would remove it, and not by name. That decides which
	 * name of a linked file keeps its data in the trash.
	 */
	bool removes;
	uint64_t visited, errors;
	struct progress progress;
};

/* Errors are printed and counted, and the walk goes on. A parent of -1 stands for no tree. */
void walk_trees(struct walk *walk, int old_parent, const char *old_name, int new_parent,
		const char *new_name);
/* Prints and counts an error; walk_check() does so unless @err is 0. */
void walk_fail(struct walk *walk, const struct walk_pair *pair, const char *why);
void walk_check(struct walk *walk, const struct walk_pair *pair, int err);

static inline bool walk_exists(const struct walk_entry *entry)
{
	return entry->st.stx_mode;
}

static inline bool walk_is_dir(const struct walk_entry *entry)
{
	return S_ISDIR(entry->st.stx_mode);
}

/* Whether the new entry is a mount point below the top. */
bool walk_is_mount(const struct walk_pair *pair);
/* Whether the new entry is the root of a volume below the top, which snapshots show as empty. */
bool walk_is_volume(const struct walk_pair *pair);
/* Whether the new entry may have volumes below it. */
bool walk_has_volumes(const struct walk_pair *pair);
/* Whether both are the same inode, with the same size and modification time. */
bool walk_same_data(const struct walk_pair *pair);
/* The same, and with the same change time. */
bool walk_unchanged(const struct walk_pair *pair);

#endif
