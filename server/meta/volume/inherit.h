/* SPDX-License-Identifier: MIT */
/*
 * inherit.h - the settings that a directory takes from above, from format level 6 on.
 *
 * A volume inherits the trash and `nowsync` of the enclosing volume, and an anchored one its packing.
 * Any directory inherits its parent's default quota. A setting that was made on the directory is its
 * *own*, and stays. Each *heir* stores its effective values, and the leader logs a record for each
 * heir whose values are outdated. It learns those of an anchored root with the enrolment.
 *
 * Earlier levels did not tell own settings from copied ones. After an upgrade a shard is therefore
 * *undecided*: each value that differs from the inherited one becomes the heir's own, and until that
 * has ended on all shards behind its junctions, no setting that has heirs can change.
 *
 * type       key        value
 * UNDECIDED  -          nothing
 * DEFAULTED  directory  nothing: its SETTINGS have a default quota
 *
 * Functions that return int give 0, a positive errno, or -errno if the state is unreadable.
 */
#ifndef CFS_SERVER_META_VOLUME_INHERIT_H
#define CFS_SERVER_META_VOLUME_INHERIT_H

#include "server/meta/volume/volume.h"

#define CFS_LOG_INHERIT 0x1046u /* body: cfs_inheritance, as little-endian words */

struct cfs_heritage {
	uint64_t trash_seconds; /* 0: the trash is off */
	uint64_t nowsync, packed;
	uint64_t limit_bytes, limit_inodes;
	uint64_t undecided; /* 1: it changes no value, and what differs becomes the heir's own */
};
static_assert(sizeof(struct cfs_heritage) == 48);

struct cfs_inheritance {
	uint64_t dir; /* 0: the shard has decided */
	struct cfs_heritage heritage;
};

/* Zeros start a walk over all heirs whose parent is on this shard. */
struct cfs_heir_walk {
	unsigned table;
	uint64_t id, cookie;
};

/* Examines one record. 0: @ret has to be logged. EAGAIN: nothing has. ENOENT: the walk has ended. */
int cfs_meta_next_heir(struct cfs_meta *m, struct cfs_heir_walk *walk, struct cfs_inheritance *ret);
/* What the directory or junction @ino inherits from its parent, which is on this shard. */
int cfs_meta_heritage(struct cfs_meta *m, uint64_t ino, struct cfs_heritage *ret);
/* 0 if the record would change its directory, else EALREADY. */
int cfs_meta_would_inherit(struct cfs_meta *m, const struct cfs_inheritance *record);
/* An error counts as yes, here and in the next one. */
bool cfs_meta_is_undecided(struct cfs_meta *m);
bool cfs_meta_has_nested_volumes(struct cfs_meta *m, uint64_t dir);

#define CFS_MANY_TREES UINT64_MAX
/* The directory below which heirs may have become outdated since the last call, or 0. */
uint64_t cfs_meta_take_changed_tree(struct cfs_meta *m);

#endif
