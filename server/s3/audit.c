// SPDX-License-Identifier: MIT
/*
 * audit.c - lists the blobs at a bounded rate, to find those that are missing or unknown.
 *
 * A blob that the state does not know is an orphan only if tokens guarded its upload, a whole pass
 * has found no blob missing, and no other writer has appeared during its quarantine.
 */
#include "server/s3/tier_i.h"

#include "base/limit.h"
#include "server/meta/level.h"

#include <stdio.h>

#define PASS_PAUSE_NS (30 * TIER_SECOND)
/* The pause for each listed blob lets a pass take a day, within these bounds. */
#define PASS_NS (86400 * TIER_SECOND)
#define BLOB_PAUSE_MIN_NS (TIER_SECOND / 1000)
#define BLOB_PAUSE_MAX_NS (TIER_SECOND / 10)
/* A check does not pause. It ends with a whole pass, or at one of these limits. */
#define CHECK_BLOBS_MAX (16 * CFS_BUCKET_LIST_MAX)
#define CHECK_NS (20 * TIER_SECOND)
#define CHECK_PAGES_MIN 2u
CFS_LIMIT(QUARANTINE_MAX, 4096u, 8); /* further unknown blobs wait for the next pass */
#define RETRY_NS (2 * TIER_SECOND)

struct auditor {
	struct tier_job job;
	struct tier_call call;
	struct tier_deletion orphans;
	const struct tier_call *called; /* one of those two, until its result is taken */
	bool resumed;
	uint64_t retry_after_ns, page_after_ns, record;
	struct {
		uint64_t number, begun_ns; /* 0: none is running */
		unsigned blobs, pages;
	} check;
	struct pass {
		bool begun, whole;
		uint64_t check; /* that was wanted when it began */
		uint64_t next_expected; /* the id from which the state's blobs have not been seen */
		char after[CFS_BUCKET_KEY_MAX];
		struct cfs_tier_usage quarantined, unproven;
		uint64_t archived;
	} pass;
	struct {
		uint64_t ids[QUARANTINE_MAX_FULL], since_ns; /* 0: it is being filled */
		unsigned count;
	} quarantine;
	/* the page that is being compared */
	bool has_page, more;
	uint64_t expected_below; /* blobs from this id on may be newer than it */
	unsigned count, at;
	struct cfs_bucket_entry page[CFS_BUCKET_LIST_MAX];
};

/* ---- comparing a page ---- */

/* A new recovery point does not need a blob that is dead. */
static void note_unreadable(struct cfs_s3_tier *t, const struct cfs_blob *blob)
{
	if (blob->list == CFS_BLOBS_DEAD && blob->since_index > tier_state(t)->points[0].index)
		tier_break_points(t);
}

/* Reports a blob below @id that the listing has skipped. False: there may be more of them. */
static bool expect_up_to(struct auditor *a, uint64_t id)
{
	struct cfs_s3_tier *t = a->job.tier;
	struct cfs_blob blob;

	if (cfs_meta_blobs(t->meta, a->pass.next_expected, &blob, 1) != 1 ||
	    blob.id >= cfs_min(id, a->expected_below))
		return true;
	note_unreadable(t, &blob);
	cfs_tier_bad_blob(t, blob.id);
	a->pass.next_expected = blob.id + 1;
	a->record = t->term.logged;
	cfs_tier_kick(t);
	return false;
}

static void note_unknown(struct auditor *a, uint64_t id, uint64_t size)
{
	const struct cfs_s3_tier *t = a->job.tier;
	const uint64_t epoch = id >> CFS_TIER_EPOCH_SHIFT;
	const bool provable = epoch >= t->term.guarded_epoch && epoch <= tier_state(t)->epoch;
	struct cfs_tier_usage *kept = provable ? &a->pass.quarantined : &a->pass.unproven;

	if (cfs_upload_is_open(t, id) || (id >= t->term.deleted_low && id <= t->term.deleted_high))
		return;
	if (provable && a->pass.whole && !a->quarantine.since_ns &&
	    a->quarantine.count < QUARANTINE_MAX)
		a->quarantine.ids[a->quarantine.count++] = id;
	kept->objects++;
	kept->bytes += size;
}

static void compare(struct auditor *a, uint64_t id, const struct cfs_bucket_entry *entry)
{
	struct cfs_s3_tier *t = a->job.tier;
	struct cfs_blob blob;
	const int rc = cfs_meta_blob(t->meta, id, &blob);

	a->pass.next_expected = cfs_max(a->pass.next_expected, id + 1);
	if (rc == -ENOENT)
		note_unknown(a, id, entry->size);
	if (rc)
		return;
	a->pass.archived += entry->archived && blob.list != CFS_BLOBS_DEAD;
	if (entry->archived || blob.size != entry->size)
		note_unreadable(t, &blob);
	if (blob.size != entry->size)
		cfs_tier_bad_blob(t, id);
}

/* False if it has to go on later. */
static bool compare_page(struct auditor *a)
{
	for (; a->at < a->count; a->at++) {
		const uint64_t id = cfs_s3_key_id(a->page[a->at].key, CFS_S3_BLOB);

		if (!cfs_tier_takes_findings(a->job.tier) || !expect_up_to(a, id))
			return false;
		if (id)
			compare(a, id, &a->page[a->at]);
	}
	return cfs_tier_takes_findings(a->job.tier) && (a->more || expect_up_to(a, UINT64_MAX));
}

/* ---- passes and checks ---- */

static uint64_t blob_pause_ns(const struct cfs_s3_tier *t)
{
	const uint64_t *blobs = tier_state(t)->blobs;
	const uint64_t ns = PASS_NS / (blobs[CFS_BLOBS_FULL] + blobs[CFS_BLOBS_SPARSE] + 1);

	return cfs_min(cfs_max(ns, (uint64_t)BLOB_PAUSE_MIN_NS), (uint64_t)BLOB_PAUSE_MAX_NS);
}

/* The first pass of a term continues that of the last leader. */
static void begin_pass(struct auditor *a)
{
	const struct cfs_s3_tier *t = a->job.tier;
	const uint64_t audited = a->resumed ? 0 : tier_state(t)->audited_blob;

	a->resumed = true;
	a->pass = (struct pass){ .begun = true,
				 .whole = !audited,
				 .check = audited ? 0 : t->term.checks_wanted,
				 .next_expected = audited + 1 };
	if (audited)
		cfs_s3_key(a->pass.after, CFS_S3_BLOB, audited, 0);
}

static void end_pass(struct auditor *a)
{
	struct cfs_s3_tier *t = a->job.tier;

	if (a->quarantine.count && !a->quarantine.since_ns)
		a->quarantine.since_ns = tier_now(t);
	t->term.quarantined = a->pass.quarantined;
	t->term.unproven = a->pass.unproven;
	t->term.archived_blobs = a->pass.archived;
	t->term.audited_ns = tier_now(t);
	a->page_after_ns += PASS_PAUSE_NS;
	a->pass.begun = false;
}

static void end_page(struct auditor *a)
{
	struct cfs_s3_tier *t = a->job.tier;
	const uint64_t audited = a->more ? a->pass.next_expected - 1 : 0;

	a->has_page = false;
	a->page_after_ns = tier_now(t) + a->count * blob_pause_ns(t);
	a->check.blobs += a->count;
	a->check.pages++;
	t->term.archived_blobs = cfs_max(t->term.archived_blobs, a->pass.archived);
	if (a->more)
		memcpy(a->pass.after, a->page[a->count - 1].key, sizeof(a->pass.after));
	else
		end_pass(a);
	if (audited != tier_state(t)->audited_blob)
		cfs_tier_log(t, &(struct tier_record){ .action = CFS_TIER_AUDITED, .id = audited });
	a->record = t->term.logged;
	cfs_tier_kick(t);
}

/* Between pages, when their findings are in the state. */
static void update_check(struct auditor *a)
{
	struct cfs_s3_tier *t = a->job.tier;

	if (!a->pass.begun)
		t->term.blobs_checked = cfs_max(t->term.blobs_checked, a->pass.check);
	if (a->check.blobs >= CHECK_BLOBS_MAX ||
	    (a->check.pages >= CHECK_PAGES_MIN && !tier_within(t, a->check.begun_ns, CHECK_NS)))
		t->term.blobs_checked = cfs_max(t->term.blobs_checked, a->check.number);
	if (t->term.blobs_checked < a->check.number)
		return;
	a->check.number = t->term.checks_wanted;
	a->check.begun_ns = tier_now(t);
	a->check.blobs = a->check.pages = 0;
}

static void list_page(struct auditor *a)
{
	struct cfs_s3_tier *t = a->job.tier;

	if (!a->pass.begun)
		begin_pass(a);
	a->expected_below = cfs_upload_first_open(t);
	t->term.deleted_low = UINT64_MAX;
	t->term.deleted_high = 0;
	a->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
					       .purpose = CFS_BUCKET_FOR_AUDIT,
					       .list = { .entries = a->page,
							 .max = CFS_BUCKET_LIST_MAX } };
	snprintf(a->call.req.key, sizeof(a->call.req.key), "%s", cfs_s3_prefix(CFS_S3_BLOB));
	memcpy(a->call.req.list.after, a->pass.after, sizeof(a->pass.after));
	a->called = &a->call;
	cfs_tier_call(t, &a->call);
}

/* ---- orphans ---- */

/* Another history may have repacked live data, so an unknown key may have a lost blob's last copy. */
static bool quarantine_is_over(const struct auditor *a)
{
	const struct cfs_s3_tier *t = a->job.tier;

	return a->quarantine.since_ns && cfs_deletion_is_allowed(t) &&
	       !tier_state(t)->blobs[CFS_BLOBS_DAMAGED] &&
	       !tier_within(t, a->quarantine.since_ns, TIER_QUARANTINE_NS);
}

static void delete_orphans(struct auditor *a)
{
	struct tier_deletion *keys = &a->orphans;

	for (keys->count = 0; keys->count < cfs_min(a->quarantine.count, CFS_TIER_STEP);
	     keys->count++)
		cfs_s3_key(keys->names[keys->count].text, CFS_S3_BLOB,
			   a->quarantine.ids[a->quarantine.count - 1 - keys->count], 0);
	if (cfs_deletion_submit(a->job.tier, keys))
		a->called = &keys->call;
}

static void orphans_deleted(struct auditor *a)
{
	a->job.tier->counters.deleted_orphans += a->orphans.count;
	a->quarantine.count -= a->orphans.count;
	if (a->quarantine.count)
		return;
	a->quarantine.since_ns = 0;
	a->page_after_ns = 0;
}

static void take_result(struct auditor *a)
{
	const struct cfs_bucket_req *req = &a->called->req;

	a->called = NULL;
	if (req->rc) {
		a->retry_after_ns = tier_now(a->job.tier) + RETRY_NS;
	} else if (req->verb == CFS_BUCKET_DELETE) {
		orphans_deleted(a);
	} else {
		a->has_page = true;
		a->count = req->list.count;
		a->more = req->list.more;
		a->at = 0;
	}
}

static void step(struct tier_job *job)
{
	struct auditor *a = cfs_container_of(job, struct auditor, job);
	const struct cfs_s3_tier *t = job->tier;

	if (a->called && !a->called->busy)
		take_result(a);
	if (a->called || tier_now(t) < a->retry_after_ns || !tier_is_applied(t, a->record))
		return;
	if (a->has_page) {
		if (compare_page(a))
			end_page(a);
		return;
	}
	update_check(a);
	const bool checking = t->term.blobs_checked < a->check.number;

	if (!checking && quarantine_is_over(a))
		delete_orphans(a);
	else if (checking || tier_now(t) >= a->page_after_ns)
		list_page(a);
}

const struct tier_job_type cfs_audit_job = { .size = sizeof(struct auditor), .step = step };
