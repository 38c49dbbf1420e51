// SPDX-License-Identifier: MIT
/*
 * retire.c - checks that the newest recovery point is whole, and deletes the keys of old ones.
 *
 * A pass lists the manifests, reads those of the kept points, and lists the parts. It judges by the
 * points as they were when it began: later ones use only the open image, or later ids.
 */
#include "base/backoff.h"
#include "server/s3/manifest.h"
#include "server/s3/tier_i.h"

#include <stdio.h>

#define PASS_EVERY_NS (30 * TIER_SECOND)
#define PASS_KEY_NS (TIER_SECOND / 10) /* more for each key */
#define PASS_PAUSE_MAX_NS (600 * TIER_SECOND)
#define RETRY_NS (2 * TIER_SECOND)
#define REPAIR_PAUSE_MAX_NS (300 * TIER_SECOND)

enum retire_phase { RETIRE_IDLE, RETIRE_MANIFESTS, RETIRE_READING, RETIRE_PARTS };

struct kept_point {
	uint64_t id;
	uint64_t manifest_bytes; /* as listed; 0: it is missing or archived */
	uint64_t image_id, image_bytes; /* 0 until the manifest has been read */
	uint32_t parts;
};

struct retirer {
	struct tier_job job;
	enum retire_phase phase;
	struct tier_call call;
	struct tier_deletion garbage;
	const struct tier_call *called; /* one of those two, until its result is taken */
	uint64_t retry_after_ns, pass_after_ns, repair_pause_ns;
	struct kept_point points[CFS_RECOVERY_POINTS];
	/* of the pass */
	uint64_t check, open_point, open_image, last_id, listed_keys;
	uint64_t newest_bytes; /* listed, of the parts that points[0] needs */
	uint64_t spare_bytes; /* of their second copies */
	bool spares_rival; /* a manifest of a displaced writer stays, so its parts must too */
	unsigned reading; /* index in `points` */
	struct cfs_manifest *manifest;
	bool more;
	char after[CFS_BUCKET_KEY_MAX];
	unsigned count, at;
	struct cfs_bucket_entry page[CFS_BUCKET_LIST_MAX];
};

static enum cfs_s3_kind kind_of(const struct retirer *r)
{
	return r->phase == RETIRE_MANIFESTS ? CFS_S3_MANIFEST : CFS_S3_STATE;
}

static void enter(struct retirer *r, enum retire_phase phase)
{
	r->phase = phase;
	r->more = true;
	r->after[0] = 0;
	r->count = r->at = r->reading = 0;
	cfs_tier_kick(r->job.tier);
}

static void submit(struct retirer *r)
{
	r->call.req.purpose = CFS_BUCKET_FOR_AUDIT;
	r->called = &r->call;
	cfs_tier_call(r->job.tier, &r->call);
}

static void start_pass_if_due(struct retirer *r)
{
	const struct cfs_s3_tier *t = r->job.tier;
	const struct cfs_recovery_point *points = tier_state(t)->points;
	struct kept_point kept[CFS_RECOVERY_POINTS];
	bool due =
		t->term.points_checked != t->term.checks_wanted || tier_now(t) >= r->pass_after_ns;

	for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++) {
		due |= points[i].id != r->points[i].id;
		kept[i] = (struct kept_point){ .id = points[i].id };
		for (unsigned j = 0; j < CFS_RECOVERY_POINTS; j++)
			if (r->points[j].id == points[i].id)
				kept[i] = r->points[j];
		kept[i].manifest_bytes = 0;
	}
	if (!due)
		return;
	memcpy(r->points, kept, sizeof(kept));
	r->check = t->term.checks_wanted;
	r->open_point = t->term.open_point;
	r->open_image = t->term.open_image;
	r->last_id = t->term.last_id;
	r->listed_keys = r->newest_bytes = r->spare_bytes = 0;
	r->spares_rival = false;
	enter(r, RETIRE_MANIFESTS);
}

/* ---- keys ---- */

static bool manifest_is_garbage(struct retirer *r, uint64_t id,
				const struct cfs_bucket_entry *entry)
{
	const struct cfs_s3_tier *t = r->job.tier;
	bool kept = id == r->open_point;

	for (struct kept_point *p = r->points; p < r->points + CFS_RECOVERY_POINTS; p++) {
		if (p->id == id && !entry->archived && entry->size <= CFS_MANIFEST_BYTES_MAX)
			p->manifest_bytes = entry->size;
		kept |= p->id == id;
	}
	if (kept)
		return false;
	/* A displaced writer may still object to the loss of a point that is not superseded. */
	if (id > t->term.base.point && id < t->term.first_id &&
	    (tier_now(t) < t->term.delete_after_ns || tier_state(t)->blobs[CFS_BLOBS_DAMAGED])) {
		r->spares_rival = true;
		return false;
	}
	return true;
}

static bool part_is_garbage(struct retirer *r, uint64_t id, const struct cfs_bucket_entry *entry)
{
	const struct cfs_s3_tier *t = r->job.tier;
	const uint32_t part = cfs_s3_key_part(entry->key);

	if (id == r->points[0].image_id && part % CFS_S3_SPARE_PARTS < r->points[0].parts &&
	    !entry->archived)
		*(part < CFS_S3_SPARE_PARTS ? &r->newest_bytes : &r->spare_bytes) += entry->size;
	/* A manifest that is gone may be put back, and could name any earlier image. */
	for (const struct kept_point *p = r->points; p < r->points + CFS_RECOVERY_POINTS; p++)
		if (p->image_id ? id == p->image_id || id == p->id : id <= p->id)
			return false;
	if (id < t->term.first_id &&
	    (r->spares_rival || (id > t->term.base.point && tier_now(t) < t->term.delete_after_ns)))
		return false;
	return id != r->open_image && id != r->open_point;
}

static void judge_page(struct retirer *r)
{
	const struct cfs_s3_tier *t = r->job.tier;

	for (; r->at < r->count && r->garbage.count < CFS_TIER_STEP; r->at++) {
		const struct cfs_bucket_entry *entry = &r->page[r->at];
		const uint64_t id = cfs_s3_key_id(entry->key, kind_of(r));

		r->listed_keys++;
		if (id &&
		    (r->phase == RETIRE_MANIFESTS ? manifest_is_garbage(r, id, entry) :
						    part_is_garbage(r, id, entry)) &&
		    (id <= r->last_id || id > t->term.last_id) &&
		    id >> CFS_TIER_EPOCH_SHIFT <= tier_state(t)->epoch &&
		    cfs_deletion_is_allowed(t))
			cfs_deletion_add(&r->garbage, entry->key);
	}
}

static void list_page(struct retirer *r)
{
	r->call.req = (struct cfs_bucket_req){
		.verb = CFS_BUCKET_LIST, .list = { .entries = r->page, .max = CFS_BUCKET_LIST_MAX }
	};
	snprintf(r->call.req.key, sizeof(r->call.req.key), "%s", cfs_s3_prefix(kind_of(r)));
	memcpy(r->call.req.list.after, r->after, sizeof(r->after));
	submit(r);
}

/* ---- manifests ---- */

static void read_next_manifest(struct retirer *r)
{
	const struct kept_point *p = &r->points[r->reading];

	if (r->reading == CFS_RECOVERY_POINTS) {
		enter(r, RETIRE_PARTS);
	} else if (p->image_id || !p->manifest_bytes) {
		r->reading++;
		cfs_tier_kick(r->job.tier);
	} else if ((r->manifest = malloc(p->manifest_bytes))) {
		r->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET,
						       .get = { .buf = (uint8_t *)r->manifest,
								.len = p->manifest_bytes } };
		cfs_s3_key(r->call.req.key, CFS_S3_MANIFEST, p->id, 0);
		submit(r);
	}
}

/* False if the GET has to be repeated. */
static bool take_manifest(struct retirer *r, const struct cfs_bucket_req *req)
{
	const bool answered = !req->rc || req->rc == -ENOENT || req->rc == -ERANGE;
	struct kept_point *p = &r->points[r->reading];

	if (!req->rc && !cfs_manifest_check(r->manifest, req->get.got, p->id)) {
		p->image_id = cfs_manifest_image_id(r->manifest);
		p->image_bytes = cfs_le64_to_cpu(r->manifest->image_bytes);
		p->parts = cfs_manifest_parts(r->manifest);
	}
	free(r->manifest);
	r->manifest = NULL;
	r->reading += answered;
	return answered;
}

/* ---- the pass ---- */

static void break_newest(struct retirer *r)
{
	struct cfs_s3_tier *t = r->job.tier;

	if (!tier_point_is_broken(t)) {
		cfs_err("S3: recovery point %016" PRIx64 " is incomplete or archived",
			r->points[0].id);
		t->term.repair_after_ns = tier_now(t) + r->repair_pause_ns;
		r->repair_pause_ns =
			cfs_backoff_next(r->repair_pause_ns, RETRY_NS, REPAIR_PAUSE_MAX_NS);
	}
	tier_break_points(t);
}

static void end_pass(struct retirer *r)
{
	struct cfs_s3_tier *t = r->job.tier;
	const struct kept_point *newest = r->points;
	const bool has_parts = newest->image_id && r->newest_bytes == newest->image_bytes;
	const bool lacks_spares = r->spare_bytes != newest->image_bytes;

	r->phase = RETIRE_IDLE;
	r->pass_after_ns = tier_now(t) +
			   cfs_min(PASS_EVERY_NS + r->listed_keys * PASS_KEY_NS, PASS_PAUSE_MAX_NS);
	if (newest->image_id && (!has_parts || lacks_spares))
		t->term.damaged_image = newest->image_id;
	if (!newest->id || (has_parts && newest->manifest_bytes))
		t->term.repair_after_ns = r->repair_pause_ns = 0;
	else if (newest->id == tier_state(t)->points[0].id)
		break_newest(r);
	else
		return; /* the next pass checks its successor */
	t->term.points_checked = r->check;
}

static void take_result(struct retirer *r)
{
	const struct cfs_bucket_req *req = &r->called->req;

	r->called = NULL;
	if (req->verb == CFS_BUCKET_GET ? !take_manifest(r, req) : req->rc) {
		r->retry_after_ns = tier_now(r->job.tier) + RETRY_NS;
	} else if (req->verb == CFS_BUCKET_DELETE) {
		r->garbage.count = 0;
	} else if (req->verb == CFS_BUCKET_LIST) {
		r->count = req->list.count;
		r->more = req->list.more;
		r->at = 0;
		if (r->count)
			memcpy(r->after, r->page[r->count - 1].key, sizeof(r->after));
	}
}

static void step(struct tier_job *job)
{
	struct retirer *r = cfs_container_of(job, struct retirer, job);

	if (r->called && !r->called->busy)
		take_result(r);
	if (r->called || tier_now(job->tier) < r->retry_after_ns)
		return;
	judge_page(r);
	if (r->garbage.count)
		r->called = cfs_deletion_submit(job->tier, &r->garbage) ? &r->garbage.call : NULL;
	else if (r->phase == RETIRE_IDLE)
		start_pass_if_due(r);
	else if (r->phase == RETIRE_READING)
		read_next_manifest(r);
	else if (r->more)
		list_page(r);
	else if (r->phase == RETIRE_MANIFESTS)
		enter(r, RETIRE_READING);
	else
		end_pass(r);
}

static void release(struct tier_job *job)
{
	free(cfs_container_of(job, struct retirer, job)->manifest);
}

const struct tier_job_type cfs_retire_job = { .size = sizeof(struct retirer),
					      .step = step,
					      .release = release };
