/* SPDX-License-Identifier: MIT */
/*
 * trees.h - small trees with every kind of inode, and an exact model of each.
 *
 * One process at a time, of any mount, changes or checks a tree. Others use it meanwhile without
 * checks, so that their caches fill while it changes. A tree is given up when a fault has left its
 * state unknown.
 */
#ifndef CFS_CLIENTSIM_TREES_H
#define CFS_CLIENTSIM_TREES_H

#include <sys/stat.h>

#include "selftests/sim/clients/programs.h"

#define TREE_NAMES 4u
#define TREE_XATTRS 2u

/* A serial number of 0 means that the value is absent. */
struct tree_node {
	uint64_t ino;
	uint32_t mode, uid, n_names;
	uint64_t content; /* the serial number in a file or a symlink */
	uint64_t xattrs[TREE_XATTRS];
	struct tree_node *parent; /* of a directory */
	struct tree_node *entries[TREE_NAMES];
};

struct small_tree {
	struct tree_node root;
	uint64_t top; /* the directory that has the root */
	char name[NAME_BYTES];
	const struct process *owner;
	const struct mount *writers[MOUNTS_MAX], *last_writer;
	uint64_t begin_ns;
	bool is_abandoned;
};

/* A process at work on a tree. */
struct visit {
	struct process *process;
	struct small_tree *tree;
};

/* A name in a directory. */
struct place {
	struct tree_node *dir;
	unsigned index;
};

extern const char *const tree_names[TREE_NAMES], *const tree_xattrs[TREE_XATTRS];

static inline struct tree_node *node_at(struct place place)
{
	return place.dir->entries[place.index];
}

/* These return false if the visit is over. They fail the seed unless something explains that. */
bool visit_returns(const struct visit *v, int err, int expected);
/* Looks up a random path. */
bool visit_walk(const struct visit *v, struct place *ret_place);
/* Makes a random change; tree_changes.c. */
bool visit_change(const struct visit *v);

#endif
