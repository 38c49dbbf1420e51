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
#include "server/meta/elapsed.h"
#include "server/meta/level.h"
#include "server/s3/names.h"
#include "server/s3/tier.h"
#include "server/target/request.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define TIER_SECOND CFS_NSEC_PER_SEC
#define TIER_WHY_MAX 448u
#define TIER_CHECK_NS (10 * TIER_SECOND) /* between checks of the owner, and of the tokens */
/* Before a deletion that another writer could object to. It has checked twice by then. */
#define TIER_QUARANTINE_NS (2 * TIER_CHECK_NS)

/* In the order of a step. */
enum tier_job_id {
	TIER_CLAIM, /* claim.c: who owns the prefix */
	TIER_FENCE, /* fence.c: whether this state is the current one for the prefix */
	TIER_VERIFY, /* verify.c: whether the bucket has a blob */
	TIER_POINT, /* point/point.c: recovery points */
	TIER_EVICT, /* evict.c: what leaves flash */
	TIER_UPLOAD, /* upload.c: new and repacked blobs */
	TIER_PROMOTE, /* promote.c: what returns to flash */
	TIER_COLLECT, /* collect.c: dead blobs leave the bucket */
	TIER_RETIRE, /* point/retire.c: so do old recovery points */
	TIER_AUDIT, /* audit.c: blobs that are missing or unknown */
	TIER_REAP, /* reap.c: the keys of removed shards */
	TIER_UNPIN, /* unpin.c: the pins of files in the trash */
	TIER_JOBS
};

/* The first member of a job, which starts zeroed. */
struct tier_job {
	struct cfs_s3_tier *tier;
};

struct tier_job_type {
	size_t size;
	void (*step)(struct tier_job *job);
	void (*resign)(struct tier_job *job); /* lets go of the state at once; may be NULL */
	void (*release)(struct tier_job *job); /* frees what it owns; may be NULL */
};
extern const struct tier_job_type cfs_claim_job, cfs_fence_job, cfs_verify_job, cfs_point_job,
	cfs_evict_job, cfs_upload_job, cfs_promote_job, cfs_collect_job, cfs_retire_job,
	cfs_audit_job, cfs_reap_job, cfs_unpin_job;

struct tier_counters {
	uint64_t uploaded_blobs, uploaded_bytes, repacked_bytes, promoted_bytes;
	uint64_t deleted_blobs, deleted_orphans, unreadable_objects, recovery_points;
};

struct cfs_s3_tier {
	struct cfs_tier_params p;
	struct cfs_timer timer;
	struct cfs_meta *meta; /* NULL: this server does not lead */
	struct cfs_shard *shard;
	bool stale; /* the jobs are of an earlier term */
	bool taking_over; /* an administrator has declared this state the current one */
	bool abandons_key; /* and has allowed another data key, until that is recorded */
	unsigned in_flight; /* operations that use the jobs' memory */
	struct tier_job *jobs[TIER_JOBS];
	struct tier_counters counters;
	/* of this term */
	struct tier_term {
		uint64_t logged, applied; /* records */
		uint64_t start_record, lead_record, chore_record, key_record;
		uint64_t refused; /* of those applied; each is a bug */
		bool started; /* the state has all records of earlier terms */
		bool restart; /* the jobs are to be replaced, as for a new term */
		struct {
			uint64_t epoch, index, point;
		} base; /* the state's progress at the start */
		uint64_t first_id, last_id; /* 0 until this term's epoch has begun */
		uint64_t last_blob; /* that this term has committed */
		bool claimed; /* the prefix belongs to this cluster */
		bool owner; /* and has no foreign token */
		bool holds_token; /* and has this term's */
		uint64_t owner_seen_ns, token_seen_ns, owner_wanted_ns;
		uint64_t rival_epoch; /* a take-over begins a later one */
		uint64_t delete_after_ns; /* until then, a displaced writer may still object */
		uint32_t guarded_epoch; /* cfs_s3_token.first_epoch */
		char refusal[TIER_WHY_MAX]; /* why the prefix is not ours */
		bool refusal_is_final; /* a take-over does not overrule it */
		char fenced[TIER_WHY_MAX]; /* why this state is not the current one */
		struct tier_failure {
			uint64_t since_ns; /* 0: the last request of this verb succeeded */
			uint64_t last_ns;
			unsigned pending; /* requests */
			char why[CFS_BUCKET_WHY_MAX];
		} failures[CFS_BUCKET_VERBS], token_failure, full;
		uint64_t full_bytes; /* the largest PUT that did not fit */
		uint64_t stated_full_ns; /* with `full`: since when each error says so, or 0 */
		uint64_t archived_blobs; /* in use, at the last audit */
		/* Checks of the bucket's keys are numbered. A claim and each flush ask for one. */
		uint64_t checks_wanted, claim_check, points_checked, blobs_checked;
		uint64_t audited_ns; /* when the audit last reached the end; 0: not in this term */
		uint64_t deleted_low, deleted_high; /* blobs, since the audit asked for its page */
		struct cfs_tier_usage quarantined, unproven; /* unknown blobs; those that stay */
		uint64_t broken_index; /* a recovery point up to this index lacks keys */
		uint64_t repair_after_ns; /* it is not replaced before */
		/* what jobs and commands ask of each other */
		uint64_t starved_ns; /* when a writer last found no space */
		uint64_t hurry_until_ns; /* flash is needed: upload partial blobs, at full speed */
		uint64_t flush_ticket; /* objects below it are uploaded at once */
		uint64_t damage_record; /* the last one that reports a blob */
		uint64_t flushes; /* each also looks at damaged blobs */
		uint64_t point_index; /* a recovery point is due until one has this index */
		uint64_t open_point; /* the id of the one that is being made */
		uint64_t open_image; /* the id of its parts, or of those that the next one will use */
		uint64_t damaged_image; /* it lacks parts, and no new point may use it */
		bool point_blocked; /* an object that it waits for cannot be read */
		char point_error[CFS_BUCKET_WHY_MAX]; /* of the last attempt, if it failed */
		bool blobs_wait; /* dead blobs are kept for old recovery points */
		uint64_t point_due_ns; /* since when there are changes that none has */
		uint64_t unreadable_ns; /* when an upload last left an object out */
		uint64_t omitted_ticket; /* a flush with a ticket up to this one lacks an object */
	} term;
};

static inline uint64_t tier_now(const struct cfs_s3_tier *t)
{
	return cfs_clock_boot_ns(t->p.clock);
}

static inline uint64_t tier_real_ms(const struct cfs_s3_tier *t)
{
	return cfs_clock_real_ns(t->p.clock) / CFS_NSEC_PER_MSEC;
}

/* 0 on a server that does not lead. */
static inline uint64_t tier_elapsed_ms(const struct cfs_s3_tier *t)
{
	const uint64_t ns = t->meta ? cfs_shard_elapsed_ns(t->shard) : 0;

	return (ns + CFS_NSEC_PER_MSEC - 1) / CFS_NSEC_PER_MSEC;
}

/* @since_ms is a moment of the state. */
static inline uint64_t tier_age_ms(const struct cfs_s3_tier *t, uint64_t since_ms)
{
	return cfs_moment_age(since_ms, cfs_moment(tier_elapsed_ms(t), tier_real_ms(t)));
}

/* Of the newest recovery point, which is @point. */
static inline uint64_t tier_point_age_ms(const struct cfs_s3_tier *t,
					 const struct cfs_recovery_point *point)
{
	const uint64_t taken_ns = t->meta ? cfs_meta_clocks(t->meta)->point_ns : 0;

	return tier_age_ms(t, cfs_moment(taken_ns / CFS_NSEC_PER_MSEC, point->time_ms));
}

static inline bool tier_within(const struct cfs_s3_tier *t, uint64_t then_ns, uint64_t ns)
{
	return then_ns && tier_now(t) - then_ns < ns;
}

static inline const struct cfs_s3_state *tier_state(const struct cfs_s3_tier *t)
{
	return cfs_meta_tier(t->meta);
}

static inline bool tier_is_applied(const struct cfs_s3_tier *t, uint64_t record)
{
	return t->term.applied >= record;
}

/* Why this cluster must not change the bucket, or NULL. */
static inline const char *tier_refusal(const struct cfs_s3_tier *t)
{
	return t->term.refusal[0] ? t->term.refusal : t->term.fenced[0] ? t->term.fenced : NULL;
}

static inline bool tier_full_for(const struct cfs_s3_tier *t, uint64_t ns)
{
	return t->term.full.since_ns && !tier_within(t, t->term.full.since_ns, ns);
}

/* A PUT that stalls ends with a failure. */
static inline bool tier_is_uploading(const struct cfs_s3_tier *t)
{
	return t->term.failures[CFS_BUCKET_PUT].pending &&
	       !t->term.failures[CFS_BUCKET_PUT].since_ns;
}

static inline bool tier_has_checked(const struct cfs_s3_tier *t, uint64_t check)
{
	return check && t->term.points_checked >= check && t->term.blobs_checked >= check;
}

static inline bool tier_point_is_broken(const struct cfs_s3_tier *t)
{
	const struct cfs_recovery_point *point = tier_state(t)->points;

	return t->p.policy.mode == CFS_S3_CACHE && point->id &&
	       point->index <= t->term.broken_index;
}

/* Recovery points that exist or are being made may refer to a key that is gone. */
static inline void tier_break_points(struct cfs_s3_tier *t)
{
	t->term.broken_index = cfs_meta_applied(t->meta);
}

/* tier.c */
/* False while findings would be dropped. */
bool cfs_tier_takes_findings(const struct cfs_s3_tier *t);
void cfs_tier_kick(struct cfs_s3_tier *t);
/* Around each operation that completes later. The end steps the jobs. */
void cfs_tier_begin(struct cfs_s3_tier *t);
void cfs_tier_end(struct cfs_s3_tier *t);
/* The first kind of request that fails, or NULL. A full bucket is a failure, but no outage. */
const struct tier_failure *cfs_tier_outage(const struct cfs_s3_tier *t);
const struct tier_failure *cfs_tier_failure(const struct cfs_s3_tier *t);
/* The part of flash that is in use. */
struct tier_space {
	uint64_t used, total;
};
struct tier_space cfs_tier_space(const struct cfs_s3_tier *t);
/* The lowest ticket of the objects that are only on flash; UINT64_MAX if there is none. */
uint64_t cfs_tier_first_local(const struct cfs_s3_tier *t);

struct tier_record {
	enum cfs_tier_action action;
	uint64_t id, value, time_ms, age_ms;
	const void *items;
	size_t item_bytes;
};
/* Its number for tier_is_applied(), or 0 if it was not proposed. */
uint64_t cfs_tier_log(struct cfs_s3_tier *t, const struct tier_record *record);
/* Does nothing for an empty list. */
uint64_t cfs_tier_log_objects(struct cfs_s3_tier *t, enum cfs_tier_action action,
			      const struct cfs_oid *oids, unsigned count);

/* A request to the bucket. Fill in `req` without reply_to and done, and poll `busy`. */
struct tier_call {
	struct cfs_bucket_req req;
	struct iovec body;
	struct cfs_s3_tier *tier;
	bool busy, for_token;
	bool full; /* result: the PUT has failed for lack of space */
};
void cfs_tier_call(struct cfs_s3_tier *t, struct tier_call *call);
/* The caller sets the key, and then submits it. */
void cfs_tier_prepare_put(struct tier_call *call, void *bytes, size_t len);

/* deletion.c: a batch of keys. Add some, submit them, and poll `call.busy`. */
struct tier_deletion {
	struct tier_call call;
	unsigned count;
	unsigned gone; /* the first so many; submitting again after a failure skips them */
	bool is_confirmed; /* each key by itself, as in server/meta/scrub.h */
	struct cfs_bucket_name names[CFS_TIER_STEP];
};
/* False if it is full. */
bool cfs_deletion_add(struct tier_deletion *d, const char key[CFS_BUCKET_KEY_MAX]);
/* False, and nothing is sent, until a pass has confirmed it, and the tokens have been compared. */
bool cfs_deletion_submit(struct cfs_s3_tier *t, struct tier_deletion *d);
bool cfs_deletion_is_allowed(const struct cfs_s3_tier *t);

/* flush.c; see cfs_tier_command() */
struct cfs_s3_req;
struct json_t *cfs_tier_flush(struct cfs_s3_tier *t, const struct cfs_s3_req *req);
uint32_t cfs_tier_take_over(struct cfs_s3_tier *t, const struct cfs_s3_req *req,
			    struct json_t **ret_reply, const char **ret_why);
/* activity.c */
struct json_t *cfs_tier_activity_json(const struct cfs_s3_tier *t);

/* claim.c: whether the owner and the tokens have just been checked. If not, they will be. */
bool cfs_claim_is_fresh(struct cfs_s3_tier *t);
/* fence.c: whether the bucket's only token names the newest blob and recovery point. */
bool cfs_fence_is_current(const struct cfs_s3_tier *t);

/* verify.c */
enum blob_verdict { BLOB_PENDING, BLOB_PRESENT, BLOB_DAMAGED, BLOB_UNREACHABLE };
/* Asks the bucket, unless it has an answer. The jobs are stepped when one arrives. */
enum blob_verdict cfs_verify_blob(struct cfs_s3_tier *t, uint64_t id);
/* Call it for each blob once its verdict has been used, so that the next decision asks again. */
void cfs_verify_forget(struct cfs_s3_tier *t, uint64_t id);
/* Drops the incomplete flash copies of an object, if its blob is present. */
void cfs_verify_then_lose(struct cfs_s3_tier *t, const struct cfs_oid *oid);

/* cluster_key.c */
/* The data key for a prefix that has none, in @buffer; or NULL. */
const struct cfs_envelope *cfs_cluster_key_offer(const struct cfs_s3_tier *t,
						 struct cfs_envelope *buffer);
/* After `owner` was read: why a claim would leave blobs under two keys, or NULL. */
const char *cfs_cluster_key_conflict(const struct cfs_s3_tier *t);
/* The same for a prefix that has no owner yet. */
const char *cfs_cluster_key_new_conflict(const struct cfs_s3_tier *t);
/* For the owner of the prefix: whether shard 0 has yet to record its envelope. */
bool cfs_cluster_key_is_new(struct cfs_s3_tier *t, struct cfs_envelope *ret_envelope);

/* unreadable.c: decides what happens to the objects that @pack could not read from flash. */
struct cfs_pack;
void cfs_tier_review_unreadable(struct cfs_s3_tier *t, const struct cfs_pack *pack);

/* upload.c: no blob with a lower id is on its way into the state. */
uint64_t cfs_upload_first_open(const struct cfs_s3_tier *t);
bool cfs_upload_is_open(const struct cfs_s3_tier *t, uint64_t id);
/* Whether data of damaged blobs is, or is about to be, uploaded again. */
bool cfs_upload_is_salvaging(const struct cfs_s3_tier *t);

#endif
