// SPDX-License-Identifier: MIT
/*
 * collect.c - deletes from the bucket what nothing needs, and notices blobs that it lacks.
 *
 * Dead blobs come from the state. Old recovery points, and uploads that a crash left uncommitted,
 * are found by listing. An id of an earlier epoch that the state lacks can never enter it.
 */
#include "server/s3/tier_i.h"

#include <stdio.h>

#define DEAD_BATCH 64u
#define PAGE 500u
#define DEAD_EVERY_NS TIER_SECOND
#define LIST_EVERY_NS (3600 * TIER_SECOND)
#define RETRY_NS (2 * TIER_SECOND)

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
	uint64_t listed_ns, flushes_seen, point_seen;
	uint64_t next_expected, expected_below; /* ids of blobs that the listing must have */
	struct cfs_bucket_entry page[PAGE];
	unsigned n_entries, at;
};

static void submit(struct collector *c)
{
	c->calling = true;
	cfs_tier_call(c->job.tier, &c->call);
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
static bool is_retained(const struct cfs_tier *t, const struct cfs_blob *blob)
{
	const struct cfs_recovery_point *points = tier_state(t)->points;

	for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++)
		if (points[i].id && blob->since_index > points[i].index)
			return true;
	return t->p.policy.mode == CFS_S3_CACHE && !points[0].id;
}

static void find_dead(struct collector *c)
{
	struct cfs_tier *t = c->job.tier;
	struct cfs_blob blobs[DEAD_BATCH];
	const int got = cfs_meta_blobs_in(t->meta, CFS_BLOBS_DEAD, c->next_dead, blobs, DEAD_BATCH);

	for (int i = 0; i < got; i++)
		if (is_retained(t, &blobs[i]))
			c->some_wait = true;
		else
			c->dead[c->n_dead++] = cfs_cpu_to_le64(blobs[i].id);
	c->next_dead = got == DEAD_BATCH ? blobs[got - 1].id + 1 : 0;
	if (c->next_dead)
		return;
	t->term.blobs_wait = c->some_wait;
	c->some_wait = false;
	c->dead_after_ns = tier_now(t) + DEAD_EVERY_NS;
}

static void delete_dead(struct collector *c)
{
	struct cfs_tier *t = c->job.tier;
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
	c->next_expected = 0;
	c->expected_below = cfs_upload_first_open(c->job.tier);
}

static void start_listing(struct collector *c)
{
	const struct cfs_tier *t = c->job.tier;
	const uint64_t point = tier_state(t)->points[0].id;
	const bool all =
		!tier_within(t, c->listed_ns, LIST_EVERY_NS) || c->flushes_seen != t->term.flushes;

	if (!all && c->point_seen == point)
		return;
	if (all)
		c->listed_ns = tier_now(t);
	c->flushes_seen = t->term.flushes;
	c->point_seen = point;
	c->last_kind = all ? CFS_S3_BLOB : CFS_S3_STATE;
	start_kind(c, CFS_S3_MANIFEST);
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

/* Reports the blobs below @id that the listing has skipped. False: there may be more of them. */
static bool expect_up_to(struct collector *c, uint64_t id)
{
	struct cfs_tier *t = c->job.tier;
	struct cfs_blob blob;

	if (c->kind != CFS_S3_BLOB || cfs_meta_blobs(t->meta, c->next_expected, &blob, 1) != 1 ||
	    blob.id >= cfs_min(id, c->expected_below))
		return true;
	cfs_tier_bad_blob(t, blob.id);
	c->next_expected = blob.id + 1;
	c->record = t->term.logged;
	cfs_tier_kick(t);
	return false;
}

static bool is_needed(struct collector *c, uint64_t id, uint64_t size)
{
	struct cfs_tier *t = c->job.tier;
	struct cfs_blob blob;
	int rc;

	if (!id || id >> CFS_TIER_EPOCH_SHIFT > tier_state(t)->epoch || id == t->term.open_point ||
	    cfs_upload_is_open(t, id))
		return true;
	if (c->kind != CFS_S3_BLOB) {
		for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++)
			if (tier_state(t)->points[i].id == id)
				return true;
		return false;
	}
	c->next_expected = cfs_max(c->next_expected, id + 1);
	rc = cfs_meta_blob(t->meta, id, &blob);
	if (!rc && blob.size != size)
		cfs_tier_bad_blob(t, id);
	return rc != -ENOENT;
}

static void work_off_page(struct collector *c)
{
	for (; c->at < c->n_entries; c->at++) {
		const struct cfs_bucket_entry *entry = &c->page[c->at];
		const uint64_t id = cfs_s3_key_id(entry->key, c->kind);

		if (!expect_up_to(c, id))
			return;
		if (!is_needed(c, id, entry->size)) {
			delete_key(c, entry->key);
			return;
		}
	}
	if (c->more) {
		list_page(c);
	} else if (expect_up_to(c, UINT64_MAX)) {
		start_kind(c, c->kind + 1);
		cfs_tier_kick(c->job.tier);
	}
}

/* ---- both ---- */

static void take_result(struct collector *c)
{
	const struct cfs_bucket_req *req = &c->call.req;
	struct cfs_tier *t = c->job.tier;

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
	const struct cfs_tier *t = job->tier;

	if (c->calling && !c->call.busy)
		take_result(c);
	if (c->calling || tier_now(t) < c->after_ns || !tier_is_applied(t, c->record))
		return;
	if (!c->listing && !c->n_dead)
		start_listing(c);
	if (!c->listing && !c->n_dead && tier_now(t) >= c->dead_after_ns)
		find_dead(c);
	if (c->listing)
		work_off_page(c);
	else if (c->n_dead)
		delete_dead(c);
}

const struct tier_job_type cfs_collect_job = { .size = sizeof(struct collector), .step = step };
