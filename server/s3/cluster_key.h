/* SPDX-License-Identifier: MIT */
/* cluster_key.h - names the data key that a cluster has recorded, in one word. */
#ifndef CFS_SERVER_S3_CLUSTER_KEY_H
#define CFS_SERVER_S3_CLUSTER_KEY_H

#include <stdint.h>

struct cfs_bucket;
struct cfs_envelope;
struct cfs_meta;

/* Any other tag comes from the id of a data key. */
#define CFS_KEY_TAG_NONE 0u
#define CFS_KEY_TAG_PLAIN 1u

/* @meta is the state of shard 0. */
uint64_t cfs_cluster_key_tag(struct cfs_meta *meta);
/* As of the bucket's last request. NONE: the prefix is to be encrypted, and has no data key yet. */
uint64_t cfs_prefix_key_tag(const struct cfs_bucket *bucket, struct cfs_envelope *ret_envelope);

#endif
