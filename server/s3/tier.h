/* SPDX-License-Identifier: MIT */
/*
 * tier.h - the leader moves data between flash and the bucket. docs/guide/s3.md has the policy.
 *
 * All progress is in the replicated state (server/meta/tier/tier.h), so a new leader resumes from there.
 * Decisions run on the metadata reactor in bounded steps; bulk data passes through the bulk reactor
 * and the bucket's own thread.
 */
#ifndef CFS_SERVER_S3_TIER_H
#define CFS_SERVER_S3_TIER_H

#include "s3/bucket.h"
#include "server/leader/shard.h"
#include "server/meta/tier/tier.h"
#include "server/s3/policy.h"
#include "server/target/service.h"

struct cfs_s3_tier;
struct json_t;

/* What the tier of shard 0 knows of the others. */
struct cfs_tier_shards {
	uint64_t (*digest)(void *arg); /* changes when one comes or goes; 0: there never was one */
	bool (*was_removed)(void *arg, struct cfs_shard_ref shard);
	bool (*may_have_blobs)(void *arg); /* any of them, or shard 0 itself */
};

struct cfs_tier_params {
	struct cfs_clock *clock;
	struct cfs_service *service;
	struct cfs_reactor *reactor; /* of the clock */
	struct cfs_peers *peers;
	struct cfs_bucket *bucket;
	struct cfs_s3_policy policy;
	const char *address; /* of this server; borrowed */
	bool (*all_share_mode)(void *arg); /* every metadata server has the mode of this one */
	/* Whether it is known if a node has a key file, and its name or NULL. Optional. */
	bool (*find_key_holder)(void *arg, const char **ret_name);
	bool (*had_data_key)(void *arg); /* this server's last prefix was encrypted. Optional. */
	double (*flash_share)(void *arg); /* this shard's part of the data that can be evicted */
	const struct cfs_tier_shards *shards; /* NULL on an added shard */
	uint64_t (*cluster_key_tag)(void *arg); /* on an added shard: that of shard 0 */
	void *arg;
};

/* NULL if out of memory. */
struct cfs_s3_tier *cfs_tier_new(const struct cfs_tier_params *p);
/* Both stay valid until cfs_tier_resign(). */
void cfs_tier_lead(struct cfs_s3_tier *t, struct cfs_meta *meta, struct cfs_shard *shard);

/* These accept NULL. To stop: resign, shut the bucket down, poll until not busy, free. */
void cfs_tier_resign(struct cfs_s3_tier *t);
bool cfs_tier_busy(const struct cfs_s3_tier *t);
/* The simulated machine is gone: nothing in flight will end. */
void cfs_tier_abandon(struct cfs_s3_tier *t);
void cfs_tier_free(struct cfs_s3_tier *t);
/* A writer finds no space. True if the tier has data that it can move off flash. */
bool cfs_tier_making_room(struct cfs_s3_tier *t);
/* Whether it cannot be expected to move any data, because the bucket has been failing. */
bool cfs_tier_is_stuck(const struct cfs_s3_tier *t);

/* The oldest outstanding CFS_LOG_TIER record has been applied. */
void cfs_tier_applied(struct cfs_s3_tier *t, uint32_t status);
/* A finding of a read. */
void cfs_tier_bad_blob(struct cfs_s3_tier *t, uint64_t id);
/* A finding of recovery. True if the object is in a blob, which then serves it. Accepts NULL. */
bool cfs_tier_rescue(struct cfs_s3_tier *t, const struct cfs_oid *oid);

/* CFS_OP_S3 (admin.c). Return: 0 with *ret_reply, or the status and perhaps a line in *ret_why. */
uint32_t cfs_tier_command(struct cfs_s3_tier *t, const uint8_t *body, uint32_t len,
			  struct json_t **ret_reply, const char **ret_why);

/* report.c. Every metadata server has the figures of @meta; only the leader knows of errors. */
struct json_t *cfs_tier_json(const struct cfs_s3_tier *t, const struct cfs_meta *meta);

enum cfs_tier_severity {
	CFS_TIER_WARNING,
	CFS_TIER_UNKNOWN,
	CFS_TIER_DEGRADED,
	CFS_TIER_DATA_LOST
};
struct cfs_tier_problem {
	enum cfs_tier_severity severity;
	char text[512];
};
/* How a follower's problems begin. Leaders of other releases match these texts in its notes. */
#define CFS_TIER_TEXT_NO_ACCESS "cannot use S3: "
#define CFS_TIER_TEXT_UNVERIFIED "its access to S3 is not verified yet"
#define CFS_TIER_PROBLEMS_MAX 10u
/* On the leader. Returns how many. */
unsigned cfs_tier_problems(const struct cfs_s3_tier *t,
			   struct cfs_tier_problem ret[CFS_TIER_PROBLEMS_MAX]);

/* On the leader: whether its requests fail, or the prefix is not this cluster's. */
bool cfs_tier_lacks_access(const struct cfs_s3_tier *t);
/* On the leader: whether it has read the prefix's owner, and no request fails. */
bool cfs_tier_has_access(const struct cfs_s3_tier *t);

#endif
