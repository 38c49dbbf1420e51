/* SPDX-License-Identifier: MIT */
/* probe.h - a node checks its own access to the bucket. Everything runs on its clock's thread. */
#ifndef CFS_SERVER_S3_PROBE_H
#define CFS_SERVER_S3_PROBE_H

#include "server/s3/tier.h"

struct cfs_probe;

/* The pointers are borrowed. */
struct cfs_probe_params {
	struct cfs_clock *clock;
	struct cfs_bucket *bucket;
	const uint8_t *cluster; /* its UUID */
	const char *address; /* of this node */
};

/* NULL if out of memory. free() ends it, once it is not busy. */
struct cfs_probe *cfs_probe_new(const struct cfs_probe_params *params);
/* These two accept NULL. See cfs_tier_busy() and cfs_tier_abandon(). */
bool cfs_probe_busy(const struct cfs_probe *p);
void cfs_probe_abandon(struct cfs_probe *p);

/* Starts a check if one is due; call it at least once a second. @meta is NULL on a storage node. */
void cfs_probe_drive(struct cfs_probe *p, struct cfs_meta *meta);
/* True with *ret unless the checks have recently succeeded. */
bool cfs_probe_problem(const struct cfs_probe *p, struct cfs_tier_problem *ret);

/*
 * Nodes report this. A fault of the store, or its end, reaches the checks of all nodes before any is
 * steady. So while one is UNUSABLE and another USABLE, the difference lies with the nodes.
 */
enum cfs_bucket_use {
	CFS_USE_UNSETTLED,
	CFS_USE_USABLE, /* steadily */
	CFS_USE_FAILING,
	CFS_USE_UNUSABLE, /* steadily */
};
enum cfs_bucket_use cfs_probe_use(const struct cfs_probe *p);

#endif
