/* SPDX-License-Identifier: MIT */
/*
 * mirror.h - the keys of mirrors, and what the leader asks about them. docs/internals/mirror.md has
 * the design. Values are little-endian 64-bit words, since state version 10 (keys.h).
 *
 * type           key       value
 * MIRRORS        -         cfs_mirrors_state; absent: zeros
 * MIRROR         root      cfs_mirror, its last error
 * MIRROR_MEMBER  root      the same, for a member of a tree. Since state version 13
 * MIRROR_TREE    root      cfs_mirror_tree, of a top or member; without an end, of a removed member
 * MIRROR_EXTRA   root      cfs_mirror_extra. Since state version 11, from the end's next change on
 * MIRROR_CONFIG  root      the bytes of its configuration
 * ORIGIN         inode     cfs_origin. Snapshots preserve it, and it lasts as long as the inode
 * RECEIVED       end, id   the inode with that origin
 * INEXACT        root, ino cfs_inexact, for as long as the inode. Since state version 13
 * INEXACT        0, ino    that root
 * DISCARDED      directory nothing, for good: its files live on under other numbers
 *
 * Since state version 14:
 * MIRROR_PREVIOUS  root                        cfs_mirror_previous; absent: zeros
 * MIRROR_OFFER     root, directory, kind, key  cfs_stored_offer; absent if neither value is set
 */
#ifndef CFS_SERVER_META_MIRROR_MIRROR_H
#define CFS_SERVER_META_MIRROR_MIRROR_H

#include "server/meta/meta.h"

#include <claudefs/wire_mirror_settings.h>
#include <claudefs/wire_mirror_tree.h>

/* These spare other shards all lookups. */
struct cfs_mirrors_state {
	uint64_t ends;
	uint64_t read_only, working; /* those that are not primary; that show a snapshot */
	uint64_t has_origins; /* or inexact files */
};

struct cfs_mirror_extra {
	struct cfs_mirror_point kept; /* what a replica shows until a resync has copied everything */
	uint64_t move; /* it belongs to a `volume move` */
	/* Elapsed times (elapsed.h), modulo 2^64. */
	uint64_t base_ns, next_ns; /* when those points were taken, or their rounds began */
	uint64_t contact_ns, progress_ns;
	uint64_t frozen_ns; /* when it last became CFS_MIRROR_FROZEN */
};
_Static_assert(sizeof(struct cfs_mirror_extra) == 80, "cfs_mirror_extra");

struct cfs_mirror_tree {
	uint64_t top; /* its root, which may be on another shard; 0: the end belongs to no tree */
	uint64_t id; /* of a member */
	/* Of a top: */
	uint64_t pass_ns, complete_ns; /* elapsed times at which the last such passes began */
	uint64_t data_ns; /* the second as a wall time, or 0 */
	uint64_t marked; /* CFS_PASS_MARKED */
};
_Static_assert(sizeof(struct cfs_mirror_tree) == 48, "cfs_mirror_tree");

struct cfs_mirror_previous {
	uint64_t n, n_older; /* all points, and those from before the last CFS_MIRROR_AGE */
	uint64_t has_deleted; /* the replica's work, since it began to show a snapshot */
	uint64_t orphaned; /* its primary was removed */
	uint64_t epochs[2 * CFS_PREVIOUS_POINTS_MAX]; /* the oldest first, and then zeros */
};
static_assert(sizeof(struct cfs_mirror_previous) == 224);

struct cfs_stored_offer {
	struct cfs_setting_value offered, adopted;
	uint64_t is_own;
};
static_assert(sizeof(struct cfs_stored_offer) == 56);

struct cfs_origin {
	uint64_t end; /* `self` of the one that received the inode; other ends ignore the record */
	uint64_t id;
};

struct cfs_inexact {
	uint64_t end; /* as in cfs_origin */
	uint64_t omissions; /* enum cfs_omission */
};

struct cfs_mirror_view {
	struct cfs_mirror mirror; /* its `agent` is 0 if that session has ended */
	struct cfs_mirror_status status;
	/* As of the last log entry. Below format level 3 there are none. */
	bool has_ages;
	uint64_t lag_ns, silent_ns, stalled_ns, frozen_ns;
	bool is_unconfirmed; /* no contact since this server began to serve; the caller sets it */
	bool local; /* its configuration is that of a move */
	bool incomplete; /* it was restored without a complete round, so it cannot be read */
	char error[CFS_MIRROR_ERROR_MAX + 1];
};

/* The first end at or after *root. A top stands for its members. */
bool cfs_meta_next_mirror(struct cfs_meta *m, uint64_t *root, struct cfs_mirror_view *ret);

/* Also of an inode that a replica still shows. 0 if there is none. */
uint64_t cfs_meta_volume_of(struct cfs_meta *m, uint64_t ino);
/* The top of the tree that the volume belongs to, or 0. */
uint64_t cfs_meta_tree_of(struct cfs_meta *m, uint64_t volume);
bool cfs_meta_is_read_only(struct cfs_meta *m, uint64_t ino);

/**
 * cfs_meta_outdated() - what clients must forget before a replica shows its live tree again.
 * @ino: where to go on; 0 at first, and UINT64_MAX at the end
 * Return: how many of @ret it has filled, perhaps none, or -errno.
 */
int cfs_meta_outdated(struct cfs_meta *m, uint64_t root, uint64_t *ino, struct cfs_fp_break *ret,
		      unsigned max);

#endif
