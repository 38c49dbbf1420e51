// SPDX-License-Identifier: MIT
/* report.c - the tier in STATUS and in the health report. */
#include "server/s3/tier_i.h"

#include <claudefs/wire_s3.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>

#define LATE_POINT_INTERVALS 3u
#define LATE_POINT_MIN_S 60u
#define UNREADABLE_NS (120 * TIER_SECOND)

static void put(json_t *object, const char *key, uint64_t value)
{
	json_object_set_new(object, key, json_integer((json_int_t)value));
}

static bool leads(const struct cfs_s3_tier *t)
{
	return t->meta && !t->stale;
}

static const char *error_of(const struct cfs_s3_tier *t)
{
	const struct tier_failure *failure = cfs_tier_failure(t);

	if (!leads(t))
		return NULL;
	return tier_refusal(t) ? tier_refusal(t) : failure ? failure->why : NULL;
}

static bool is_audited(const struct cfs_s3_tier *t)
{
	return leads(t) && t->term.owner && tier_has_checked(t, t->term.claim_check) &&
	       !cfs_tier_outage(t);
}

static json_t *point_json(const struct cfs_s3_tier *t, const struct cfs_s3_state *s)
{
	const struct cfs_recovery_point *point = s->points;
	const bool broken = leads(t) && tier_point_is_broken(t);

	if (!point->id)
		return json_null();
	return json_pack("{s:o, s:I, s:I, s:b, s:o}", "id", json_sprintf("%016" PRIx64, point->id),
			 "time", (json_int_t)(point->time_ms / 1000), "age_seconds",
			 (json_int_t)(tier_point_age_ms(t, point) / 1000), "current",
			 s->changed_index <= point->index && !broken, "complete",
			 broken || is_audited(t) ? json_boolean(!broken) : json_null());
}

static json_t *blobs_json(const struct cfs_s3_state *s)
{
	json_t *blobs = json_object();
	uint64_t count = 0;

	for (enum cfs_blob_list list = 0; list < CFS_BLOB_LISTS; list++)
		count += s->blobs[list];
	put(blobs, "count", count);
	put(blobs, "bytes", s->blob_bytes);
	put(blobs, "sparse", s->blobs[CFS_BLOBS_SPARSE]);
	put(blobs, "dead", s->blobs[CFS_BLOBS_DEAD]);
	put(blobs, "damaged", s->blobs[CFS_BLOBS_DAMAGED]);
	return blobs;
}

/* The last listing of all keys. */
static json_t *audit_json(const struct cfs_s3_tier *t)
{
	const struct tier_term *term = &t->term;
	json_t *audit;

	if (!is_audited(t) || !term->audited_ns)
		return json_null();
	audit = json_object();
	put(audit, "age_seconds", (tier_now(t) - term->audited_ns) / TIER_SECOND);
	put(audit, "quarantined_blobs", term->quarantined.objects + term->unproven.objects);
	put(audit, "quarantined_bytes", term->quarantined.bytes + term->unproven.bytes);
	put(audit, "archived_blobs", term->archived_blobs);
	return audit;
}

static const struct cfs_tier_usage *backlog_of(const struct cfs_s3_tier *t,
					       const struct cfs_s3_state *s)
{
	return t->p.policy.mode == CFS_S3_CACHE ? &s->residences[CFS_LOCAL] :
						  &s->queues[CFS_QUEUE_LEAVING];
}

json_t *cfs_tier_json(const struct cfs_s3_tier *t, const struct cfs_meta *meta)
{
	const struct cfs_s3_state *s = cfs_meta_tier(meta);
	const char *error = error_of(t);
	const char *state = !t->meta				? "standby" :
			    error				? "failing" :
			    t->term.holds_token && !s->adopting ? "active" :
								  "starting";
	json_t *tier = json_pack("{s:s, s:s, s:s?}", "mode", cfs_s3_mode_name(t->p.policy.mode),
				 "state", state, "error", error);

	put(tier, "backlog_objects", backlog_of(t, s)->objects);
	put(tier, "backlog_bytes", backlog_of(t, s)->bytes);
	put(tier, "flash_only_bytes", s->residences[CFS_LOCAL].bytes);
	put(tier, "cached_bytes", s->residences[CFS_CACHED].bytes);
	put(tier, "evicting_bytes", s->residences[CFS_EVICTING].bytes);
	put(tier, "evicted_bytes", s->residences[CFS_EVICTED].bytes);
	put(tier, "promoting_bytes", s->queues[CFS_QUEUE_PROMOTE].bytes);
	put(tier, "pinned_bytes", s->pinned.bytes);
	json_object_set_new(tier, "blobs", blobs_json(s));
	json_object_set_new(tier, "audit", audit_json(t));
	json_object_set_new(tier, "recovery_point", point_json(t, s));
	json_object_set_new(tier, "activity", cfs_tier_activity_json(t));
	return tier;
}

static CFS_PRINTF(3, 4) void describe(struct cfs_tier_problem *problem,
				      enum cfs_tier_severity severity, const char *format, ...)
{
	va_list args;

	problem->severity = severity;
	va_start(args, format);
	vsnprintf(problem->text, sizeof(problem->text), format, args);
	va_end(args);
}

static bool point_is_late(const struct cfs_s3_tier *t)
{
	const uint64_t limit_s = cfs_max(t->p.policy.checkpoint_seconds * LATE_POINT_INTERVALS,
					 (uint64_t)LATE_POINT_MIN_S);

	return t->term.point_due_ns && !tier_within(t, t->term.point_due_ns, limit_s * TIER_SECOND);
}

static const char *consequence_of_error(const struct cfs_s3_tier *t)
{
	if (t->term.failures[CFS_BUCKET_GET].since_ns)
		return "evicted data cannot be read";
	if (tier_refusal(t))
		return "uploads and deletions have stopped";
	if (cfs_tier_outage(t))
		return "some requests fail";
	return t->term.stated_full_ns ? "enlarge it or delete files" :
					"if it lacks space, enlarge it";
}

static void describe_error(const struct cfs_s3_tier *t, struct cfs_tier_problem *problem)
{
	const struct tier_space space = cfs_tier_space(t);

	if (!t->term.refusal[0] && t->term.fenced[0]) {
		describe(problem, CFS_TIER_DEGRADED, "S3: %s", t->term.fenced);
		return;
	}
	describe(problem, CFS_TIER_DEGRADED,
		 "S3 is unavailable: %s; %s, %" PRIu64
		 " MiB wait for upload, and writes fail when flash is full (%" PRIu64 " %%)",
		 error_of(t), consequence_of_error(t), backlog_of(t, tier_state(t))->bytes >> 20,
		 space.used * 100 / cfs_max(space.total, (uint64_t)1));
}

/* A store that hangs reports no error until its requests time out. */
static bool is_verified(const struct cfs_s3_tier *t)
{
	const uint64_t seen_ns = cfs_min(t->term.owner_seen_ns, t->term.token_seen_ns);

	return is_audited(t) && t->term.holds_token && tier_within(t, seen_ns, 2 * TIER_CHECK_NS);
}

bool cfs_tier_lacks_access(const struct cfs_s3_tier *t)
{
	return leads(t) && (t->term.refusal[0] || cfs_tier_outage(t));
}

bool cfs_tier_has_access(const struct cfs_s3_tier *t)
{
	return leads(t) && t->term.claimed && !cfs_tier_outage(t) &&
	       tier_within(t, t->term.owner_seen_ns, 2 * TIER_CHECK_NS);
}

static bool keeps_unexpected_versions(const struct cfs_s3_tier *t)
{
	struct cfs_bucket_stat stat;

	t->p.bucket->ops->stat(t->p.bucket, &stat);
	return stat.versioned && t->p.policy.warn_of_versions;
}

unsigned cfs_tier_problems(const struct cfs_s3_tier *t,
			   struct cfs_tier_problem ret[CFS_TIER_PROBLEMS_MAX])
{
	const struct cfs_s3_state *s;
	unsigned n = 0;

	if (error_of(t))
		describe_error(t, &ret[n++]);
	else if (!is_verified(t))
		describe(&ret[n++], CFS_TIER_UNKNOWN, "the leader has not finished checking S3");
	if (!leads(t))
		return n;
	s = tier_state(t);
	if (s->blobs[CFS_BLOBS_DAMAGED])
		describe(&ret[n++],
			 s->residences[CFS_EVICTING].objects || s->residences[CFS_EVICTED].objects ?
				 CFS_TIER_DATA_LOST :
				 CFS_TIER_DEGRADED,
			 "missing or corrupt blobs in S3: %" PRIu64, s->blobs[CFS_BLOBS_DAMAGED]);
	if (t->term.archived_blobs)
		describe(&ret[n++], CFS_TIER_DEGRADED, "%" PRIu64 " " CFS_S3_TEXT_ARCHIVED,
			 t->term.archived_blobs);
	if (tier_point_is_broken(t) && tier_now(t) < t->term.repair_after_ns)
		describe(&ret[n++], CFS_TIER_DEGRADED,
			 "new recovery points in S3 are incomplete or archived: check the bucket's "
			 "lifecycle rules and storage class; next attempt in %" PRIu64 " s",
			 (uint64_t)((t->term.repair_after_ns - tier_now(t)) / TIER_SECOND + 1));
	else if (tier_point_is_broken(t))
		describe(&ret[n++], CFS_TIER_DEGRADED,
			 "the newest recovery point in S3 is incomplete, and is being replaced");
	if (t->term.unproven.objects)
		describe(&ret[n++], CFS_TIER_WARNING,
			 "%" PRIu64 " unknown blobs (%" PRIu64 " MiB) stay in quarantine, because "
			 "another copy of this cluster may use them: if there is none, "
			 "see claudefs s3 take-over",
			 t->term.unproven.objects, t->term.unproven.bytes >> 20);
	if (tier_within(t, t->term.unreadable_ns, UNREADABLE_NS) && backlog_of(t, s)->objects)
		describe(&ret[n++], CFS_TIER_WARNING,
			 "some objects could not be read from flash for their upload to S3");
	if (t->p.shards && keeps_unexpected_versions(t))
		describe(&ret[n++], CFS_TIER_WARNING, "S3: " CFS_S3_TEXT_VERSIONED);
	if (t->term.refused)
		describe(&ret[n++], CFS_TIER_WARNING,
			 "the metadata has refused %" PRIu64
			 " records of the S3 tier: run claudefs fsck, and report this",
			 t->term.refused);
	if (t->term.point_error[0] && t->term.point_due_ns)
		describe(&ret[n++], CFS_TIER_WARNING, "the last recovery point in S3 failed: %s",
			 t->term.point_error);
	else if (point_is_late(t))
		describe(&ret[n++], CFS_TIER_WARNING,
			 "changes have been waiting for a recovery point in S3 for %" PRIu64 " s",
			 (uint64_t)((tier_now(t) - t->term.point_due_ns) / TIER_SECOND));
	return n;
}
