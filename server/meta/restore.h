/* SPDX-License-Identifier: MIT */
/*
 * restore.h - turns the image of a recovery point into the first state of a new cluster, which has
 * nothing on flash. The changes bypass the log, so the state must be a private copy; it is of no
 * use unless all steps succeed, in this order. Each transaction changes a bounded number of keys.
 * All functions return 0 or -errno.
 */
#ifndef CFS_SERVER_META_RESTORE_H
#define CFS_SERVER_META_RESTORE_H

#include "server/meta/tier/tier.h"

#include <sys/uio.h>

/* First, on an added shard, which has no map. @groups: the `min_groups` of shard 0. */
int cfs_meta_restore_groups(struct cfs_meta *m, uint64_t groups);

/* Ends all sessions and drops what no file needs. @epoch must exceed those of the bucket's keys. */
int cfs_meta_restore_begin(struct cfs_meta *m, uint64_t epoch);

struct cfs_restore_blob {
	uint64_t id;
	uint32_t size, count;
	const struct cfs_tier_placed *objects; /* by offset */
	bool keep_flash; /* the targets survive, as in generation.h */
};
/* Registers a blob that the state does not know, if it has objects that are in no usable blob. */
int cfs_meta_restore_blob(struct cfs_meta *m, const struct cfs_restore_blob *blob);
int cfs_meta_restore_damaged(struct cfs_meta *m, uint64_t blob);

/*
 * Evicts every object and renames erasure-coded ones into the replicated pool. Objects that are
 * still in no blob go to damaged blobs that do not exist. The state then belongs to @cluster, whose
 * first 8 bytes must be the old ones. -EEXIST: the new name of an object is taken.
 */
int cfs_meta_restore_finish(struct cfs_meta *m, const struct cfs_recovery_point *point,
			    const uint8_t cluster[16]);

/* With several shards, so that a junction from a later point never names a reused inode. */
int cfs_meta_restore_counters(struct cfs_meta *m, uint32_t generation);
/* On shard 0. @groups: the highest `min_groups` of the other shards. */
int cfs_meta_restore_table(struct cfs_meta *m, const struct iovec *table, uint64_t groups);

/* These two need a state of shard 0 at format level 5; see ops/encryption.h. */
struct cfs_envelope;
int cfs_meta_restore_requirement(struct cfs_meta *m);
int cfs_meta_restore_data_key(struct cfs_meta *m, const struct cfs_envelope *envelope);

#endif
