// SPDX-License-Identifier: MIT
/*
 * collect.c - deletes from the bucket what nothing needs, and notices blobs that it lacks.
 *
 * Dead blobs come from the state. Old recovery points, and uploads that a crash left uncommitted,
 * are found by an audit: a listing of all keys. Every deletion follows a comparison of the fencing
 * tokens. A blob that the state does not know is an orphan only if tokens guarded its upload, and
 * no other writer has appeared during its quarantine.
 */
#include "server/s3/tier_i.h"

#include "server/meta/generation.h"
#include "server/s3/manifest.h"

#include <stdio.h>

#define DEAD_BATCH 64u
#define PAGE 500u
#define DEAD_EVERY_NS TIER_SECOND
#define AUDIT_MIN_NS (30 * TIER_SECOND)
#define AUDIT_BLOB_NS (TIER_SECOND / 10) /* more for each blob, which bounds the rate of requests */
#define AUDIT_MAX_NS (3600 * TIER_SECOND)
#define QUARANTINE_MAX 4096u /* further unknown blobs wait for the next round */
#define UNRETAIN_NS (15 * TIER_SECOND) /* of a full bucket, before points lose deleted files */
#define RETRY_NS (2 * TIER_SECOND)
#define REPAIR_PAUSE_MAX_NS (300 * TIER_SECOND)

struct collector {
	struct tier_job job;
	struct tier_call call;
	bool calling;
	uint64_t after_ns;
	/* dead blobs */
	uint64_t dead_after_ns, next_dead, record;
	cfs_le64 dead[DEAD_BATCH];
	unsigned n_dead, n_deleted;
	bool some_wait;
	/* the listing: kinds from `kind` up to `last_kind` */
	bool listing, more;
	enum cfs_s3_kind kind, last_kind;
	uint64_t listed_ns, audit, points_seen[CFS_RECOVERY_POINTS];
	bool ending; /* the audit's findings are being logged */
	uint64_t parts_wanted, parts_listed; /* of points_seen[0]; wanted 0: it has no manifest */
	struct cfs_tier_usage quarantined, unproven;
	uint64_t archived;
	uint64_t repair_pause_ns; /* grows with each incomplete point in a row */
	struct {
		uint64_t ids[QUARANTINE_MAX], since_ns; /* ascending; 0: it is being filled */
		unsigned count, at;
		bool over; /* this audit deletes them */
	} quarantine;
	uint64_t next_expected, expected_below; /* ids of blobs that the listing must have */
	struct cfs_bucket_entry page[PAGE];
	unsigned n_entries, at;
};

static void submit(struct collector *c)
{
	c->calling = true;
	cfs_tier_call(c->job.tier, &c->call);
}

/* A full bucket may have no space for a token, and must be freed all the same. */
static bool may_delete(const struct cfs_s3_tier *t)
{
	return (t->term.holds_token || tier_full_for(t, 0)) && !cfs_meta_holds_deletion(t->meta);
}

static void delete_key(struct collector *c, const char key[CFS_BUCKET_KEY_MAX])
{
	if (!cfs_claim_is_fresh(c->job.tier))
		return;
	c->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_DELETE };
	memcpy(c->call.req.key, key, CFS_BUCKET_KEY_MAX);
	submit(c);
}

/* ---- dead blobs ---- */

/* A recovery point needs the blobs that died after its image was taken. */
static bool is_retained(const struct cfs_s3_tier *t, const struct cfs_blob *blob)
{
	const struct cfs_recovery_point *points = tier_state(t)->points;

	for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++)
		if (points[i].id && blob->since_index > points[i].index)
			return true;
	return t->p.policy.mode == CFS_S3_CACHE && !points[0].id;
}

/* Internal errors may be an outage, which must not cost the last recovery point. */
static bool must_give_up_retention(const struct cfs_s3_tier *t)
{
	return tier_full_for(t, 0) && t->term.stated_full_ns &&
	       t->term.full.last_ns >= t->term.stated_full_ns + UNRETAIN_NS;
}

static void find_dead(struct collector *c)
{
	struct cfs_s3_tier *t = c->job.tier;
	struct cfs_blob blobs[DEAD_BATCH];
	const int got = cfs_meta_blobs_in(t->meta, CFS_BLOBS_DEAD, c->next_dead, blobs, DEAD_BATCH);

	for (int i = 0; i < got; i++) {
		const bool retained = is_retained(t, &blobs[i]);

		if (retained && !must_give_up_retention(t)) {
			c->some_wait = true;
			continue;
		}
		if (retained && !tier_point_is_broken(t) && !c->n_dead)
			cfs_warn("S3: the bucket is full: deleted files leave the recovery points");
		if (retained && blobs[i].since_index > tier_state(t)->points[0].index)
			tier_break_points(t);
		c->dead[c->n_dead++] = cfs_cpu_to_le64(blobs[i].id);
	}
	c->next_dead = got == DEAD_BATCH ? blobs[got - 1].id + 1 : 0;
	if (c->next_dead)
		return;
	t->term.blobs_wait = c->some_wait;
	c->some_wait = false;
	c->dead_after_ns = tier_now(t) + DEAD_EVERY_NS;
}

static void delete_dead(struct collector *c)
{
	struct cfs_s3_tier *t = c->job.tier;
	char key[CFS_BUCKET_KEY_MAX];

	if (c->n_deleted < c->n_dead) {
		cfs_s3_key(key, CFS_S3_BLOB, cfs_le64_to_cpu(c->dead[c->n_deleted]), 0);
		delete_key(c, key);
		return;
	}
	c->record = cfs_tier_log(
		t, &(struct tier_record){ CFS_TIER_DELETED, .items = c->dead,
					  .item_bytes = c->n_dead * sizeof(c->dead[0]) });
	t->counters.deleted_blobs += c->n_dead;
	c->n_dead = c->n_deleted = 0;
}

/* ---- the listing ---- */

static void start_kind(struct collector *c, enum cfs_s3_kind kind)
{
	c->kind = kind;
	c->listing = kind <= c->last_kind;
	c->more = true;
	c->n_entries = c->at = 0;
	c->next_expected = c->archived = 0;
	c->quarantined = c->unproven = (struct cfs_tier_usage){ 0 };
	c->quarantine.at = 0;
	if (!c->quarantine.since_ns)
		c->quarantine.count = 0;
	if (kind == CFS_S3_MANIFEST)
		c->parts_wanted = 0;
	if (kind <= CFS_S3_STATE)
		c->parts_listed = 0;
	c->expected_below = cfs_upload_first_open(c->job.tier);
}

/* Another history may have repacked live data, so an unknown key may have the last copy. */
static bool lacks_blobs(const struct cfs_s3_tier *t)
{
	return tier_state(t)->blobs[CFS_BLOBS_DAMAGED];
}

static bool quarantine_is_over(const struct collector *c)
{
	const struct cfs_s3_tier *t = c->job.tier;

	return c->quarantine.since_ns && may_delete(t) && !lacks_blobs(t) &&
	       !tier_within(t, c->quarantine.since_ns, TIER_QUARANTINE_NS);
}

static bool audit_is_due(const struct collector *c)
{
	const struct cfs_s3_tier *t = c->job.tier;
	const uint64_t *blobs = tier_state(t)->blobs;
	const uint64_t interval_ns =
		AUDIT_MIN_NS + (blobs[CFS_BLOBS_FULL] + blobs[CFS_BLOBS_SPARSE]) * AUDIT_BLOB_NS;

	return c->audit != t->term.audits_wanted || quarantine_is_over(c) ||
	       !tier_within(t, c->listed_ns, cfs_min(interval_ns, (uint64_t)AUDIT_MAX_NS));
}

static void start_listing(struct collector *c)
{
	const struct cfs_s3_tier *t = c->job.tier;
	const bool all = audit_is_due(c);
	bool new_point = false;

	for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++) {
		new_point |= c->points_seen[i] != tier_state(t)->points[i].id;
		c->points_seen[i] = tier_state(t)->points[i].id;
	}
	if (!all && !new_point)
		return;
	if (all)
		c->listed_ns = tier_now(t);
	c->audit = t->term.audits_wanted;
	c->quarantine.over = quarantine_is_over(c);
	c->last_kind = all ? CFS_S3_BLOB : CFS_S3_STATE;
	start_kind(c, CFS_S3_MANIFEST);
}

static void check_point(struct collector *c)
{
	struct cfs_s3_tier *t = c->job.tier;
	const uint64_t point = c->points_seen[0];

	if (!point || point != tier_state(t)->points[0].id)
		return;
	if (c->parts_wanted && c->parts_listed == c->parts_wanted) {
		t->term.repair_after_ns = c->repair_pause_ns = 0;
		return;
	}
	if (!tier_point_is_broken(t)) {
		cfs_err("S3: recovery point %016" PRIx64 " is incomplete or archived", point);
		t->term.repair_after_ns = tier_now(t) + c->repair_pause_ns;
		c->repair_pause_ns =
			cfs_min(2 * c->repair_pause_ns + RETRY_NS, (uint64_t)REPAIR_PAUSE_MAX_NS);
	}
	tier_break_points(t);
}

static void end_kind(struct collector *c)
{
	struct cfs_s3_tier *t = c->job.tier;

	if (c->kind == CFS_S3_STATE)
		check_point(c);
	if (c->kind != CFS_S3_BLOB)
		return;
	if (c->quarantine.over)
		c->quarantine.since_ns = c->quarantine.count = 0;
	if (c->quarantine.count && !c->quarantine.since_ns)
		c->quarantine.since_ns = tier_now(t);
	if (c->quarantine.over && c->quarantined.objects)
		c->listed_ns = 0;
	t->term.quarantined = c->quarantined;
	t->term.unproven = c->unproven;
	t->term.archived_blobs = c->archived;
	c->record = t->term.logged;
	c->ending = true;
}

static void end_audit(struct collector *c)
{
	struct cfs_s3_tier *t = c->job.tier;

	t->term.audits_done = c->audit;
	if (t->term.audited_ns || c->audit == t->term.audits_wanted)
		t->term.audited_ns = tier_now(t);
	c->ending = false;
}

static void list_page(struct collector *c)
{
	c->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
					       .list = { .entries = c->page, .max = PAGE } };
	snprintf(c->call.req.key, sizeof(c->call.req.key), "%s", cfs_s3_prefix(c->kind));
	if (c->n_entries)
		memcpy(c->call.req.list.after, c->page[c->n_entries - 1].key, CFS_BUCKET_KEY_MAX);
	submit(c);
}

/* A new recovery point does not need a blob that is dead. */
static void note_unreadable(struct cfs_s3_tier *t, const struct cfs_blob *blob)
{
	if (blob->list == CFS_BLOBS_DEAD && blob->since_index > tier_state(t)->points[0].index)
		tier_break_points(t);
}

/* Reports the blobs below @id that the listing has skipped. False: there may be more of them. */
static bool expect_up_to(struct collector *c, uint64_t id)
{
	struct cfs_s3_tier *t = c->job.tier;
	struct cfs_blob blob;

	if (c->kind != CFS_S3_BLOB || cfs_meta_blobs(t->meta, c->next_expected, &blob, 1) != 1 ||
	    blob.id >= cfs_min(id, c->expected_below))
		return true;
	note_unreadable(t, &blob);
	cfs_tier_bad_blob(t, blob.id);
	c->next_expected = blob.id + 1;
	c->record = t->term.logged;
	cfs_tier_kick(t);
	return false;
}

static bool point_is_garbage(struct collector *c, uint64_t id, const struct cfs_bucket_entry *entry)
{
	const struct cfs_s3_tier *t = c->job.tier;
	const bool counts = id == c->points_seen[0] && !entry->archived;

	if (counts && c->kind == CFS_S3_STATE)
		c->parts_listed++;
	else if (counts && entry->size > sizeof(struct cfs_manifest))
		c->parts_wanted = (entry->size - sizeof(struct cfs_manifest)) / sizeof(cfs_le64);
	for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++)
		if (tier_state(t)->points[i].id == id)
			return false;
	/* A displaced writer may still object to the loss of a point that is not superseded. */
	if (id > t->term.base.point && id < t->term.first_id &&
	    (tier_now(t) < t->term.delete_after_ns || lacks_blobs(t)))
		return false;
	return id != t->term.open_point && id >> CFS_TIER_EPOCH_SHIFT <= tier_state(t)->epoch &&
	       may_delete(t);
}

/* Ids come in ascending order. */
static bool is_orphan(struct collector *c, uint64_t id, uint64_t size)
{
	const struct cfs_s3_tier *t = c->job.tier;
	const uint64_t epoch = id >> CFS_TIER_EPOCH_SHIFT;
	const bool provable = epoch >= t->term.guarded_epoch && epoch <= tier_state(t)->epoch;
	struct cfs_tier_usage *kept = provable ? &c->quarantined : &c->unproven;
	const uint64_t *ids = c->quarantine.ids;

	while (c->quarantine.at < c->quarantine.count && ids[c->quarantine.at] < id)
		c->quarantine.at++;
	if (c->quarantine.over && c->quarantine.at < c->quarantine.count &&
	    ids[c->quarantine.at] == id)
		return true;
	if (provable && !c->quarantine.since_ns && c->quarantine.count < QUARANTINE_MAX)
		c->quarantine.ids[c->quarantine.count++] = id;
	kept->objects++;
	kept->bytes += size;
	return false;
}

static bool is_garbage(struct collector *c, uint64_t id, const struct cfs_bucket_entry *entry)
{
	struct cfs_s3_tier *t = c->job.tier;
	struct cfs_blob blob;
	int rc;

	if (!id || cfs_upload_is_open(t, id))
		return false;
	if (c->kind != CFS_S3_BLOB)
		return point_is_garbage(c, id, entry);
	c->next_expected = cfs_max(c->next_expected, id + 1);
	rc = cfs_meta_blob(t->meta, id, &blob);
	c->archived += !rc && entry->archived && blob.list != CFS_BLOBS_DEAD;
	if (!rc && (entry->archived || blob.size != entry->size))
		note_unreadable(t, &blob);
	if (!rc && blob.size != entry->size)
		cfs_tier_bad_blob(t, id);
	return rc == -ENOENT && is_orphan(c, id, entry->size);
}

static void work_off_page(struct collector *c)
{
	for (; c->at < c->n_entries; c->at++) {
		const struct cfs_bucket_entry *entry = &c->page[c->at];
		const uint64_t id = cfs_s3_key_id(entry->key, c->kind);

		if (!expect_up_to(c, id))
			return;
		if (!cfs_tier_takes_findings(c->job.tier))
			return;
		if (is_garbage(c, id, entry)) {
			delete_key(c, entry->key);
			return;
		}
	}
	if (c->more) {
		list_page(c);
	} else if (expect_up_to(c, UINT64_MAX)) {
		end_kind(c);
		start_kind(c, c->kind + 1);
		cfs_tier_kick(c->job.tier);
	}
}

/* ---- both ---- */

static void take_result(struct collector *c)
{
	const struct cfs_bucket_req *req = &c->call.req;
	struct cfs_s3_tier *t = c->job.tier;

	c->calling = false;
	if (req->rc) {
		c->after_ns = tier_now(t) + RETRY_NS;
		if (req->verb == CFS_BUCKET_LIST) /* the page may be overwritten */
			start_kind(c, c->kind);
	} else if (req->verb == CFS_BUCKET_LIST) {
		c->n_entries = req->list.count;
		c->more = req->list.more;
		c->at = 0;
	} else if (c->listing) {
		t->counters.deleted_orphans += c->kind == CFS_S3_BLOB;
		c->at++;
	} else {
		c->n_deleted++;
	}
}

/* No blob is deleted during a listing, which could otherwise miss it. */
static void step(struct tier_job *job)
{
	struct collector *c = cfs_container_of(job, struct collector, job);
	const struct cfs_s3_tier *t = job->tier;

	if (c->calling && !c->call.busy)
		take_result(c);
	if (c->calling || tier_now(t) < c->after_ns || !tier_is_applied(t, c->record))
		return;
	if (c->ending)
		end_audit(c);
	if (!c->listing && !c->n_dead && may_delete(t) &&
	    tier_now(t) >= cfs_max(c->dead_after_ns, t->term.delete_after_ns))
		find_dead(c);
	if (!c->listing && !c->n_dead)
		start_listing(c);
	if (c->listing && cfs_tier_takes_findings(t))
		work_off_page(c);
	else if (c->n_dead)
		delete_dead(c);
}

const struct tier_job_type cfs_collect_job = { .size = sizeof(struct collector), .step = step };
