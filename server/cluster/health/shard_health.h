/* SPDX-License-Identifier: MIT */
/*
 * shard_health.h - the part of the health report that only an added shard's leader can make. The
 * leader of shard 0 asks for it once a second, with HEALTH_REPORT. Runs on the shard's thread.
 */
#ifndef CFS_SERVER_CLUSTER_SHARD_HEALTH_H
#define CFS_SERVER_CLUSTER_SHARD_HEALTH_H

#include "server/recovery/recovery.h"
#include "server/member/replica.h"

#define CFS_HEALTH_DAMAGED_MAX 8192u

struct cfs_shard_health_req {
	cfs_le64 down; /* a bit for each shard whose junctions are to be named */
	cfs_le64 damage_version;
	cfs_le32 counting; /* 1: the list is not final */
	cfs_le32 n_damaged;
	struct cfs_damaged_object damaged[];
};

struct cfs_shard_health;

/* NULL if out of memory. */
struct cfs_shard_health *cfs_shard_health_new(struct cfs_replica *r);
/* Accepts NULL. */
void cfs_shard_health_free(struct cfs_shard_health *h);
/*
 * Has the report's `counting`, `damaged_files`, `files`, `warnings`, `s3` and `volumes`; `problems`, as
 * pairs of an enum severity and a line; and `junctions`. NULL if the request is malformed.
 */
struct json_t *cfs_shard_health_report(struct cfs_shard_health *h, const struct cfs_s3_tier *tier,
				       const void *body, size_t len);

#endif
