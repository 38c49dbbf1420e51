// SPDX-License-Identifier: MIT
/* admin.c - answers CFS_OP_S3; see wire_s3.h. */
#include "server/s3/tier_i.h"

#include <claudefs/wire_s3.h>
#include <claudefs/wire_volume.h>

#include "rpc/codec.h"
#include "server/s3/promote.h"

#include <jansson.h>

#define RECORDS_MAX 4u /* outstanding, beyond which a command has to come again */

_Static_assert(CFS_S3_INODES_MAX <= CFS_TIER_STEP, "a request fits a record");

/* A request about files. It ends after CFS_TIER_STEP extents. */
struct survey {
	enum cfs_s3_action action;
	uint64_t ticket; /* unless it is 0, EVICT leaves newer objects alone */
	unsigned extents_left, n_demoted, n_ranges, n_uploaded;
	uint64_t bytes[CFS_RESIDENCES], pinned_bytes, pending_bytes, pending;
	uint64_t damaged_bytes, unverified_bytes;
	uint64_t unpinned_bytes[CFS_POOLS];
	struct uploaded {
		struct cfs_tier_object object;
		uint32_t len;
		bool leaves; /* flash, once its blob is verified */
	} uploaded[CFS_TIER_STEP];
	struct cfs_tier_extent extents[CFS_TIER_STEP];
	struct cfs_oid demoted[CFS_TIER_STEP];
	struct cfs_tier_range ranges[CFS_TIER_STEP];
};

static bool is_damaged(struct cfs_meta *meta, const struct cfs_tier_object *o)
{
	struct cfs_blob blob;

	return !cfs_meta_blob(meta, o->blob, &blob) && blob.list == CFS_BLOBS_DAMAGED;
}

/* Return: whether its pin has to change. */
static bool survey_extent(struct survey *s, struct cfs_meta *meta, const struct cfs_tier_extent *e,
			  bool sets_pin)
{
	const struct cfs_tier_object *o = &e->object;
	const bool repin = sets_pin && e->pinned != (s->action == CFS_S3_PIN);
	const enum cfs_pool_id pool = cfs_pg_pool(cfs_oid_pg(&o->oid));
	bool pending = repin, leaves = false;

	s->bytes[o->residence == CFS_UNTRACKED ? CFS_LOCAL : o->residence] += e->len;
	s->pinned_bytes += o->pins ? e->len : 0;
	if (!o->pins && pool < CFS_POOLS)
		s->unpinned_bytes[pool] += e->len;
	if (s->action == CFS_S3_PIN)
		pending |= cfs_is_evicted(o->residence) && !is_damaged(meta, o);
	if (s->action == CFS_S3_EVICT && !o->pins && !cfs_is_evicted(o->residence) &&
	    (!s->ticket || o->ticket < s->ticket || o->queue == CFS_QUEUE_LEAVING)) {
		pending = true;
		leaves = o->blob;
		if (!leaves && o->queue != CFS_QUEUE_LEAVING)
			s->demoted[s->n_demoted++] = o->oid;
	}
	if (o->blob)
		s->uploaded[s->n_uploaded++] = (struct uploaded){ *o, e->len, leaves };
	s->pending += pending;
	s->pending_bytes += pending ? e->len : 0;
	return repin;
}

/* Return: 1 if it has reached the file's end; 0 with *off moved on; or -errno. */
static int survey_file(struct survey *s, struct cfs_meta *meta, uint64_t ino, uint64_t *off)
{
	const struct cfs_tier_range range = { cfs_cpu_to_le64(ino), cfs_cpu_to_le64(*off) };
	/* A snapshot's extents pin nothing, whatever their records say. */
	const bool sets_pin = s->action >= CFS_S3_PIN && !cfs_ino_is_view(ino);
	bool pinned = false, repin;
	const int got =
		sets_pin ?
			cfs_meta_tier_pins(meta, ino, *off, s->extents, s->extents_left, &pinned) :
			cfs_meta_tier_extents(meta, ino, *off, s->extents, s->extents_left);

	if (got < 0)
		return got == -ENOENT ? 1 : got;
	repin = sets_pin && pinned != (s->action == CFS_S3_PIN);
	s->pending += repin;
	for (const struct cfs_tier_extent *e = s->extents; e < s->extents + got; e++) {
		repin |= e->object.len && survey_extent(s, meta, e, sets_pin);
		*off = e->off + e->len;
	}
	if (repin)
		s->ranges[s->n_ranges++] = range;
	s->extents_left -= (unsigned)got;
	return s->extents_left > 0;
}

/* While work is pending the command asks again, so only blobs that eviction needs are checked. */
static enum blob_verdict verdict_of(struct cfs_s3_tier *t, const struct survey *s,
				    const struct uploaded *u)
{
	if (is_damaged(t->meta, &u->object))
		return BLOB_DAMAGED;
	if (s->pending && !u->leaves)
		return BLOB_PRESENT;
	return cfs_tier_outage(t) ? BLOB_UNREACHABLE : cfs_verify_blob(t, u->object.blob);
}

static void apply_verdict(struct survey *s, const struct uploaded *u, enum blob_verdict verdict)
{
	const enum cfs_residence residence = u->object.residence;

	if (verdict == BLOB_PRESENT && u->leaves)
		s->demoted[s->n_demoted++] = u->object.oid;
	if (verdict == BLOB_UNREACHABLE)
		s->unverified_bytes += u->len;
	if (verdict != BLOB_DAMAGED)
		return;
	s->bytes[residence] -= u->len;
	*(cfs_is_evicted(residence) ? &s->damaged_bytes : &s->bytes[CFS_LOCAL]) += u->len;
}

/* False while a verdict is outstanding. */
static bool verify_blobs(struct cfs_s3_tier *t, struct survey *s)
{
	const struct uploaded *const end = s->uploaded + s->n_uploaded;
	bool complete = true;

	for (const struct uploaded *u = s->uploaded; u < end; u++) {
		const enum blob_verdict verdict = verdict_of(t, s, u);

		complete &= verdict != BLOB_PENDING;
		apply_verdict(s, u, verdict);
	}
	for (const struct uploaded *u = s->uploaded; complete && u < end; u++)
		cfs_verify_forget(t, u->object.blob);
	return complete;
}

static void start_work(struct cfs_s3_tier *t, const struct survey *s)
{
	if (s->n_ranges)
		cfs_tier_log(t, &(struct tier_record){
					s->action == CFS_S3_PIN ? CFS_TIER_PIN : CFS_TIER_UNPIN,
					.items = s->ranges,
					.item_bytes = s->n_ranges * sizeof(s->ranges[0]) });
	if (s->action == CFS_S3_EVICT) {
		cfs_tier_log_objects(t, CFS_TIER_DEMOTE, s->demoted, s->n_demoted);
		t->term.hurry_until_ns = tier_now(t) + TIER_SECOND;
	}
	if (s->action != CFS_S3_WHERE && s->bytes[CFS_EVICTING])
		cfs_shard_delete_soon(t->shard);
}

/* In the unit of cfs_tier_space(), which is a replicated byte. */
static uint64_t flash_for_pin(const struct cfs_s3_tier *t, const struct survey *s)
{
	const struct cfs_map *map = cfs_reactor_map(t->p.reactor);
	uint64_t bytes = s->unpinned_bytes[CFS_POOL_REPLICATED];

	for (enum cfs_pool_id pool = CFS_POOL_REPLICATED + 1; map && pool < CFS_POOLS; pool++) {
		const struct cfs_code code = cfs_pool_code(pool);

		bytes += s->unpinned_bytes[pool] * (code.data + code.parity) / code.data /
			 cfs_map_replicas(map);
	}
	return bytes;
}

static uint64_t unwritable_bytes(const struct cfs_s3_tier *t, const struct survey *s)
{
	uint64_t bytes = 0;

	for (const struct uploaded *u = s->uploaded; u < s->uploaded + s->n_uploaded; u++)
		if (cfs_is_evicted(u->object.residence) &&
		    !cfs_promote_can_write(t, &u->object.oid))
			bytes += u->len;
	return bytes;
}

static void describe_pin(const struct cfs_s3_tier *t, const struct survey *s, json_t *reply)
{
	const uint64_t limit = cfs_promote_limit(t);
	const uint64_t left = limit - cfs_min(limit, tier_state(t)->pinned.bytes);

	json_object_set_new(reply, "pin_needs_bytes",
			    json_integer((json_int_t)flash_for_pin(t, s)));
	json_object_set_new(reply, "unwritable_bytes",
			    json_integer((json_int_t)unwritable_bytes(t, s)));
	json_object_set_new(reply, "pinnable_bytes", json_integer((json_int_t)left));
}

static uint32_t on_files(struct cfs_s3_tier *t, const struct cfs_s3_req *req, const uint8_t *inodes,
			 uint32_t count, json_t **ret_reply)
{
	struct survey *s = calloc(1, sizeof(*s));
	uint64_t off = cfs_le64_to_cpu(req->off);
	uint32_t done = 0, status;
	int rc = 1;

	if (!s)
		return ENOMEM;
	s->action = (enum cfs_s3_action)cfs_le32_to_cpu(req->action);
	s->ticket = cfs_le64_to_cpu(req->ticket);
	s->extents_left = CFS_TIER_STEP;
	for (; done < count; done++, off = 0) {
		rc = survey_file(s, t->meta, cfs_get_le64(inodes + done * sizeof(cfs_le64)), &off);
		if (rc != 1)
			break;
	}
	status = rc < 0 ? EIO : verify_blobs(t, s) ? 0 : CFS_E_GRACE;
	if (!status) {
		start_work(t, s);
		*ret_reply = json_pack(
			"{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "inodes",
			(json_int_t)done, "off", (json_int_t)off, "pending", (json_int_t)s->pending,
			"pending_bytes", (json_int_t)s->pending_bytes, "flash_only_bytes",
			(json_int_t)s->bytes[CFS_LOCAL], "cached_bytes",
			(json_int_t)s->bytes[CFS_CACHED], "evicted_bytes",
			(json_int_t)s->bytes[CFS_EVICTING] + (json_int_t)s->bytes[CFS_EVICTED],
			"pinned_bytes", (json_int_t)s->pinned_bytes, "damaged_bytes",
			(json_int_t)s->damaged_bytes, "unverified_bytes",
			(json_int_t)s->unverified_bytes);
		describe_pin(t, s, *ret_reply);
		json_object_set_new(*ret_reply, "ticket",
				    json_integer((json_int_t)tier_state(t)->next_ticket));
		json_object_set_new(*ret_reply, "uploading", json_boolean(tier_is_uploading(t)));
	}
	free(s);
	return status;
}

static bool names_snapshot(const uint8_t *inodes, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (cfs_ino_is_view(cfs_get_le64(inodes + i * sizeof(cfs_le64))))
			return true;
	return false;
}

/* 0 if the action can start now. */
static uint32_t obstacle(struct cfs_s3_tier *t, enum cfs_s3_action action, const char **ret_why)
{
	const struct tier_failure *failure =
		action == CFS_S3_PIN ? cfs_tier_outage(t) : cfs_tier_failure(t);
	const bool needs_store = action != CFS_S3_WHERE && action != CFS_S3_UNPIN;

	if (t->stale || t->term.restart)
		return CFS_E_GRACE;
	if (needs_store && (tier_refusal(t) || failure)) {
		*ret_why = tier_refusal(t) ? tier_refusal(t) : failure->why;
		return tier_refusal(t) ? EPERM : EAGAIN;
	}
	if (!t->term.started || !tier_state(t)->epoch || tier_state(t)->adopting ||
	    (needs_store && !t->term.holds_token && !tier_full_for(t, 0)) ||
	    t->term.logged - t->term.applied > RECORDS_MAX ||
	    (action == CFS_S3_EVICT && !cfs_claim_is_fresh(t)))
		return CFS_E_GRACE;
	return 0;
}

uint32_t cfs_tier_command(struct cfs_s3_tier *t, const uint8_t *body, uint32_t len,
			  json_t **ret_reply, const char **ret_why)
{
	struct cfs_s3_req req;
	uint32_t action, count, status;

	if (len < sizeof(req) || (len - sizeof(req)) % sizeof(cfs_le64))
		return CFS_E_PROTO;
	memcpy(&req, body, sizeof(req));
	action = cfs_le32_to_cpu(req.action);
	count = (uint32_t)((len - sizeof(req)) / sizeof(cfs_le64));
	if (action < CFS_S3_STATUS || action > CFS_S3_TAKE_OVER || count > CFS_S3_INODES_MAX)
		return CFS_E_PROTO;
	if (!t->meta)
		return CFS_E_NOTLEADER;
	if (action == CFS_S3_STATUS) {
		*ret_reply = cfs_tier_json(t, t->meta);
		return 0;
	}
	if (action == CFS_S3_TAKE_OVER)
		return cfs_tier_take_over(t, &req, ret_reply, ret_why);
	if (action == CFS_S3_PIN && names_snapshot(body + sizeof(req), count)) {
		*ret_why = "a snapshot cannot be pinned: pin the live files, or a clone of it";
		return EROFS;
	}
	status = obstacle(t, (enum cfs_s3_action)action, ret_why);
	if (status)
		return status;
	cfs_tier_kick(t);
	if (action != CFS_S3_FLUSH)
		return on_files(t, &req, body + sizeof(req), count, ret_reply);
	*ret_reply = cfs_tier_flush(t, &req);
	return 0;
}
