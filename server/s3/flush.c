// SPDX-License-Identifier: MIT
/* flush.c - the commands that concern the whole tier: flush and take-over. */
#include "server/s3/tier_i.h"

#include <claudefs/wire_s3.h>
#include <jansson.h>

/* Whether the bucket has been checked since the last flush began, and what it lacks is repaired. */
static bool is_checked(const struct cfs_s3_tier *t)
{
	return tier_has_checked(t, t->term.checks_wanted) && !cfs_upload_is_salvaging(t) &&
	       !tier_point_is_broken(t);
}

json_t *cfs_tier_flush(struct cfs_s3_tier *t, const struct cfs_s3_req *req)
{
	const struct cfs_s3_state *s = tier_state(t);
	const uint64_t ticket = req->ticket ? cfs_le64_to_cpu(req->ticket) : s->next_ticket;
	const uint64_t index = req->ticket ? cfs_le64_to_cpu(req->index) : s->changed_index;
	const bool covered = t->p.policy.mode != CFS_S3_CACHE || s->points[0].index >= index;
	uint64_t damaged;
	bool incomplete;

	if (!req->ticket)
		t->term.repair_after_ns = 0;
	if (!req->ticket && !s->residences[CFS_LOCAL].objects)
		t->term.omitted_ticket = 0;
	t->term.flushes += !req->ticket;
	t->term.checks_wanted += !req->ticket;
	t->term.flush_ticket = cfs_max(t->term.flush_ticket, cfs_min(ticket, s->next_ticket));
	t->term.point_index = cfs_max(t->term.point_index, cfs_min(index, s->changed_index));
	incomplete = ticket <= t->term.omitted_ticket;
	/* Omitted objects count as one more blob, so that the command of release 0.3 fails too. */
	damaged = s->blobs[CFS_BLOBS_DAMAGED] + incomplete;
	return json_pack("{s:I, s:I, s:b, s:I, s:I, s:I, s:b, s:b}", "ticket", (json_int_t)ticket,
			 "index", (json_int_t)index, "done",
			 covered && cfs_tier_first_local(t) >= ticket && is_checked(t) &&
				 cfs_fence_is_current(t) && cfs_claim_is_fresh(t),
			 "pending_bytes", (json_int_t)s->residences[CFS_LOCAL].bytes,
			 "damaged_blobs", (json_int_t)damaged, "archived_blobs",
			 (json_int_t)t->term.archived_blobs, "uploading", tier_is_uploading(t),
			 "incomplete", incomplete);
}

/* The first request replaces the term's jobs, so that a new epoch can begin. */
uint32_t cfs_tier_take_over(struct cfs_s3_tier *t, const struct cfs_s3_req *req, json_t **ret_reply,
			    const char **ret_why)
{
	const struct tier_failure *outage = cfs_tier_outage(t);

	if (t->stale || t->term.restart)
		return CFS_E_GRACE;
	if (tier_refusal(t) && (req->ticket || (t->term.refusal[0] && t->term.refusal_is_final))) {
		*ret_why = tier_refusal(t);
		return EPERM;
	}
	if (outage && req->ticket) {
		*ret_why = outage->why;
		return EAGAIN;
	}
	if (!req->ticket) {
		cfs_warn("S3: an administrator declares this metadata the current one");
		t->taking_over = t->term.restart = true;
		t->abandons_key = cfs_le64_to_cpu(req->off) == CFS_S3_ABANDON_KEY;
		cfs_tier_kick(t);
	}
	*ret_reply =
		json_pack("{s:i, s:b, s:I}", "ticket", 1, "done",
			  !t->taking_over && tier_has_checked(t, t->term.claim_check),
			  "damaged_blobs", (json_int_t)tier_state(t)->blobs[CFS_BLOBS_DAMAGED]);
	return 0;
}
