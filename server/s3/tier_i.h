/* SPDX-License-Identifier: MIT */
/*
 * tier_i.h - what the leader's jobs share.
 *
 * A job is a state machine that the tier steps every 250 ms, and whenever I/O or a log record
 * completes. Completions only store their result. After a change of leadership the jobs are
 * destroyed, as soon as nothing is in flight, and a new term starts with new ones.
 */
#ifndef CFS_SERVER_S3_TIER_I_H
#define CFS_SERVER_S3_TIER_I_H

#include "base/log.h"
#include "server/s3/names.h"
#include "server/s3/tier.h"
#include "server/target/request.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define TIER_SECOND CFS_NSEC_PER_SEC

/* In the order of a step. */
enum tier_job_id {
	TIER_CLAIM, /* claim.c: who owns the prefix */
	TIER_POINT, /* point.c: recovery points */
	TIER_EVICT, /* evict.c: what leaves flash */
	TIER_UPLOAD, /* upload.c: new and repacked blobs */
	TIER_PROMOTE, /* promote.c: what returns to flash */
	TIER_COLLECT, /* collect.c: what leaves the bucket */
	TIER_JOBS
};

/* The first member of a job, which starts zeroed. */
struct tier_job {
	struct cfs_tier *tier;
};

struct tier_job_type {
	size_t size;
	void (*step)(struct tier_job *job);
	void (*resign)(struct tier_job *job); /* lets go of the state at once; may be NULL */
	void (*release)(struct tier_job *job); /* frees what it owns; may be NULL */
};
extern const struct tier_job_type cfs_claim_job, cfs_point_job, cfs_evict_job, cfs_upload_job,
	cfs_promote_job, cfs_collect_job;

struct tier_counters {
	uint64_t uploaded_blobs, uploaded_bytes, repacked_bytes, promoted_bytes;
	uint64_t deleted_blobs, deleted_orphans, unreadable_objects, recovery_points;
};

struct cfs_tier {
	struct cfs_tier_params p;
	struct cfs_timer timer;
	struct cfs_meta *meta; /* NULL: this server does not lead */
	struct cfs_shard *shard;
	bool stale; /* the jobs are of an earlier term */
	unsigned in_flight; /* operations that use the jobs' memory */
	struct tier_job *jobs[TIER_JOBS];
	struct tier_counters counters;
	/* of this term */
	struct tier_term {
		uint64_t logged, applied; /* records */
		uint64_t lead_record, chore_record;
		uint64_t refused; /* of those applied; each is a bug */
		uint64_t last_id; /* 0 until this term's epoch has begun */
		bool owner; /* of the prefix */
		uint64_t owner_seen_ns, owner_wanted_ns;
		char refusal[CFS_BUCKET_WHY_MAX]; /* why the prefix is not ours */
		struct tier_failure {
			uint64_t since_ns; /* 0: the last request of this verb succeeded */
			char why[CFS_BUCKET_WHY_MAX];
		} failures[CFS_BUCKET_VERBS];
		struct cfs_oid lost[CFS_TIER_STEP];
		unsigned n_lost;
		/* what jobs and commands ask of each other */
		uint64_t starved_ns; /* when a writer last found no space */
		uint64_t hurry_until_ns; /* flash is needed: upload partial blobs, at full speed */
		uint64_t flush_ticket; /* objects below it are uploaded at once */
		uint64_t flushes; /* each also looks at the bucket, and at damaged blobs */
		uint64_t point_index; /* a recovery point is due until one has this index */
		uint64_t open_point; /* the id of the one that is being made */
		bool point_blocked; /* an object that it waits for cannot be read */
		char point_error[CFS_BUCKET_WHY_MAX]; /* of the last attempt, if it failed */
		bool blobs_wait; /* dead blobs are kept for old recovery points */
		uint64_t point_due_ns; /* since when there are changes that none has */
		uint64_t unreadable_ns; /* when an upload last left an object out */
	} term;
};

static inline uint64_t tier_now(const struct cfs_tier *t)
{
	return cfs_clock_boot_ns(t->p.clock);
}

static inline uint64_t tier_real_ms(const struct cfs_tier *t)
{
	return cfs_clock_real_ns(t->p.clock) / CFS_NSEC_PER_MSEC;
}

/* @since_ms is a time of the state, which another leader's clock may have set. */
static inline uint64_t tier_age_ms(const struct cfs_tier *t, uint64_t since_ms)
{
	return tier_real_ms(t) - cfs_min(tier_real_ms(t), since_ms);
}

static inline bool tier_within(const struct cfs_tier *t, uint64_t then_ns, uint64_t ns)
{
	return then_ns && tier_now(t) - then_ns < ns;
}

static inline const struct cfs_tier_state *tier_state(const struct cfs_tier *t)
{
	return cfs_meta_tier(t->meta);
}

static inline bool tier_is_applied(const struct cfs_tier *t, uint64_t record)
{
	return t->term.applied >= record;
}

/* tier.c */
void cfs_tier_kick(struct cfs_tier *t);
/* Around each operation that completes later. The end steps the jobs. */
void cfs_tier_begin(struct cfs_tier *t);
void cfs_tier_end(struct cfs_tier *t);
/* The first verb that fails, or NULL. */
const struct tier_failure *cfs_tier_failure(const struct cfs_tier *t);
/* The part of flash that is in use. */
struct tier_space {
	uint64_t used, total;
};
struct tier_space cfs_tier_space(const struct cfs_tier *t);
/* The lowest ticket of the objects that are only on flash; UINT64_MAX if there is none. */
uint64_t cfs_tier_first_local(const struct cfs_tier *t);

struct tier_record {
	enum cfs_tier_action action;
	uint64_t id, value, time_ms;
	const void *items;
	size_t item_bytes;
};
/* Its number for tier_is_applied(), or 0 if it was not proposed. */
uint64_t cfs_tier_log(struct cfs_tier *t, const struct tier_record *record);
/* Does nothing for an empty list. */
uint64_t cfs_tier_log_objects(struct cfs_tier *t, enum cfs_tier_action action,
			      const struct cfs_oid *oids, unsigned count);

/* A request to the bucket. Fill in `req` without reply_to and done, and poll `busy`. */
struct tier_call {
	struct cfs_bucket_req req;
	struct iovec body;
	struct cfs_tier *tier;
	bool busy;
};
void cfs_tier_call(struct cfs_tier *t, struct tier_call *call);
/* The caller sets the key, and then submits it. */
void cfs_tier_prepare_put(struct tier_call *call, void *bytes, size_t len);

/* claim.c: whether the bucket has just confirmed the prefix as ours. If not, it is asked. */
bool cfs_claim_is_fresh(struct cfs_tier *t);
/* upload.c: no blob with a lower id is on its way into the state. */
uint64_t cfs_upload_first_open(const struct cfs_tier *t);
bool cfs_upload_is_open(const struct cfs_tier *t, uint64_t id);

#endif
