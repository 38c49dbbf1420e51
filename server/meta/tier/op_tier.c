// SPDX-License-Identifier: MIT
/* op_tier.c - applies CFS_LOG_TIER records; see enum cfs_tier_action. */
#include "base/limit.h"
#include "crypt/envelope.h"
#include "server/meta/level.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/records.h"

CFS_LIMIT(EXTENT_BATCH, 64u, 1);

struct record {
	uint64_t id, value, time_ms, age_ms;
	const uint8_t *items;
	uint32_t count;
};

static int lead(struct cfs_tx *t, const struct record *r)
{
	struct cfs_s3_state *s = &t->m->st.tier;

	(void)r;
	if (!cfs_ms_tier_on(t))
		*s = (struct cfs_s3_state){ .next_ticket = 1,
					    .adopting = true,
					    .changed_index = t->index };
	s->epoch++;
	s->hold = 0;
	return 0;
}

static int adopt(struct cfs_tx *t, const struct record *r)
{
	struct cfs_s3_state *s = &t->m->st.tier;
	struct cfs_tier_object o = { .oid = { cfs_cpu_to_le64(s->adopt_owner),
					      cfs_cpu_to_le64(s->adopt_seq) } };
	int rc = 0;

	(void)r;
	for (unsigned i = 0; !rc && s->adopting && i < CFS_TIER_STEP; i++) {
		struct cfs_key k;
		MDB_val key, v;

		cfs_key_object(&k, &o.oid);
		cfs_key_add_u8(&k, 0);
		rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
		if (!rc)
			rc = cfs_ms_object_decode(&key, &v, &o);
		if (!rc && o.len && o.residence == CFS_UNTRACKED)
			rc = cfs_ms_tier_adopt(t, &o);
	}
	s->adopt_owner = cfs_le64_to_cpu(o.oid.owner);
	s->adopt_seq = cfs_le64_to_cpu(o.oid.seq);
	if (rc == ENOENT)
		s->adopting = false;
	return rc < 0 ? rc : 0;
}

static int evict(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	const int rc = cfs_ms_tier_move(t, o, CFS_EVICTING);

	return rc ? rc : cfs_ms_copies_dead(t, &o->oid);
}

/* The object joins the blob first even if it is held, so that the blob accounts for its bytes. */
static int place(struct cfs_tx *t, const struct cfs_tier_object *old, uint64_t blob,
		 uint32_t offset)
{
	struct cfs_tier_object o = *old;
	int rc;

	o.blob = blob;
	o.offset = offset;
	rc = cfs_ms_tier_update(t, old, &o);
	if (old->blob)
		t->m->st.tier.changed_index = t->index;
	if (rc || o.residence != CFS_LOCAL)
		return rc;
	return o.queue == CFS_QUEUE_LEAVING ? evict(t, &o) : cfs_ms_tier_move(t, &o, CFS_CACHED);
}

static int check_blob(struct cfs_tx *t, const struct record *r)
{
	struct cfs_tier_placed item;
	struct cfs_blob known;
	uint32_t last = 0;
	int rc;

	for (uint32_t i = 0; i < r->count; i++) {
		cfs_copy_elem(&item, r->items, i);
		if (cfs_le32_to_cpu(item.offset) <= last)
			return CFS_E_PROTO;
		last = cfs_le32_to_cpu(item.offset);
	}
	if (r->value <= last || r->value > UINT32_MAX)
		return CFS_E_PROTO;
	rc = cfs_ms_blob_get(t, r->id, &known);
	if (rc < 0)
		return rc;
	return !rc || r->id >> CFS_TIER_EPOCH_SHIFT != t->m->st.tier.epoch ? EPERM : 0;
}

static int add_blob(struct cfs_tx *t, const struct record *r)
{
	uint8_t held[CFS_BLOB_OBJECTS_MAX] = { false };
	uint32_t skipped = 0, end = (uint32_t)r->value;
	struct cfs_tier_placed item;
	int rc = check_blob(t, r);

	if (!rc)
		rc = cfs_ms_blob_create(t, r->id, end);
	for (uint32_t i = r->count; !rc && i-- > 0; end = cfs_le32_to_cpu(item.offset)) {
		struct cfs_tier_object o;

		cfs_copy_elem(&item, r->items, i);
		if (cfs_ms_object_get(t, &item.oid, &o) || !o.len)
			skipped += end - cfs_le32_to_cpu(item.offset);
		else
			held[i] = o.queue == CFS_QUEUE_HELD;
	}
	for (uint32_t i = 0; !rc && i < r->count; i++) {
		struct cfs_tier_object o;

		cfs_copy_elem(&item, r->items, i);
		rc = cfs_ms_tier_get(t, &item.oid, &o);
		if (!rc && o.blob != r->id)
			rc = place(t, &o, r->id, cfs_le32_to_cpu(item.offset));
		rc = rc == ENOENT ? 0 : rc;
	}
	if (!rc)
		rc = cfs_ms_blob_filled(t, r->id, skipped);
	for (uint32_t i = 0; !rc && i < r->count; i++) {
		cfs_copy_elem(&item, r->items, i);
		rc = held[i] ? cfs_ms_object_dead(t, &item.oid) : 0;
	}
	return rc;
}

/* ---- lists of objects ---- */

static int touch(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	const bool awaited = o->residence == CFS_LOCAL && o->ticket < t->m->st.tier.hold;

	return awaited || o->queue == CFS_QUEUE_HELD ? 0 : cfs_ms_tier_move(t, o, o->residence);
}

/* Its new ticket is beyond the hold. The change makes another point due, which tries again. */
static int omit(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	if (o->residence != CFS_LOCAL)
		return 0;
	t->m->st.tier.changed_index = t->index;
	return o->queue == CFS_QUEUE_HELD ? cfs_ms_object_dead(t, &o->oid) :
					    cfs_ms_tier_move(t, o, CFS_LOCAL);
}

static int enqueue(struct cfs_tx *t, const struct cfs_tier_object *old, enum cfs_tier_queue queue)
{
	struct cfs_tier_object o = *old;

	o.queue = queue;
	return cfs_ms_tier_update(t, old, &o);
}

static int demote(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	struct cfs_blob blob;
	int rc;

	if (o->pins)
		return touch(t, o);
	switch (o->queue) {
	case CFS_QUEUE_LOCAL:
		return enqueue(t, o, CFS_QUEUE_LEAVING);
	case CFS_QUEUE_CACHED:
		rc = cfs_ms_blob_get(t, o->blob, &blob);
		if (rc)
			return rc == ENOENT ? -EUCLEAN : rc;
		return blob.list == CFS_BLOBS_DAMAGED ? touch(t, o) : evict(t, o);
	default:
		return 0;
	}
}

static int want(struct cfs_tx *t, const struct cfs_tier_object *old)
{
	struct cfs_tier_object o = *old;

	if (o.residence != CFS_EVICTED || o.queue != CFS_QUEUE_NONE)
		return 0;
	o.queue = CFS_QUEUE_PROMOTE;
	o.ticket = t->m->st.tier.next_ticket++;
	return cfs_ms_tier_update(t, old, &o);
}

static int lose(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	return o->residence == CFS_CACHED || o->residence == CFS_EVICTED ? evict(t, o) : 0;
}

static int each_object(struct cfs_tx *t, const struct record *r,
		       int (*fn)(struct cfs_tx *t, const struct cfs_tier_object *o))
{
	for (uint32_t i = 0; i < r->count; i++) {
		struct cfs_tier_object o;
		struct cfs_oid oid;
		int rc;

		cfs_copy_elem(&oid, r->items, i);
		rc = cfs_ms_tier_get(t, &oid, &o);
		if (!rc)
			rc = fn(t, &o);
		if (rc < 0)
			return rc;
	}
	return 0;
}

static int touch_all(struct cfs_tx *t, const struct record *r)
{
	return each_object(t, r, touch);
}

static int omit_all(struct cfs_tx *t, const struct record *r)
{
	return each_object(t, r, omit);
}

static int demote_all(struct cfs_tx *t, const struct record *r)
{
	return each_object(t, r, demote);
}

static int want_all(struct cfs_tx *t, const struct record *r)
{
	return each_object(t, r, want);
}

static int lose_all(struct cfs_tx *t, const struct record *r)
{
	return each_object(t, r, lose);
}

static int set_misread(struct cfs_tx *t, const struct record *r)
{
	int rc = r->value > UINT32_MAX ? CFS_E_PROTO : 0;

	for (uint32_t i = 0; !rc && i < r->count; i++) {
		struct cfs_tier_object old, o;
		struct cfs_oid oid;

		cfs_copy_elem(&oid, r->items, i);
		rc = cfs_ms_tier_get(t, &oid, &old);
		if (!rc && old.residence == CFS_LOCAL) {
			o = old;
			o.misread = (uint32_t)r->value;
			rc = cfs_ms_tier_update(t, &old, &o);
		}
		rc = rc == ENOENT ? 0 : rc;
	}
	return rc;
}

/* Copies that were written while a deletion was under way are deleted once more. */
static int promoted(struct cfs_tx *t, const struct record *r)
{
	int rc = 0;

	for (uint32_t i = 0; !rc && i < r->count; i++) {
		struct cfs_tier_object o;
		struct cfs_oid oid;

		cfs_copy_elem(&oid, r->items, i);
		rc = cfs_ms_tier_get(t, &oid, &o);
		if (rc == ENOENT || (!rc && o.residence == CFS_EVICTING))
			rc = cfs_ms_copies_dead(t, &oid);
		else if (!rc && o.residence == CFS_EVICTED)
			rc = cfs_ms_tier_move(t, &o, CFS_CACHED);
	}
	return rc;
}

/* ---- pins ---- */

static int pin_extents(struct cfs_tx *t, const struct cfs_inode *in, uint64_t off, uint32_t *left)
{
	const bool pinned = in->flags & CFS_IF_PINNED;
	struct cfs_ext extents[EXTENT_BATCH_FULL];
	unsigned n = EXTENT_BATCH;
	int rc = 0;

	while (!rc && n == EXTENT_BATCH && *left) {
		rc = cfs_ms_ext_read(t, in, off, UINT64_MAX, extents, cfs_min(*left, EXTENT_BATCH),
				     &n);
		for (unsigned i = 0; !rc && i < n; i++) {
			rc = cfs_ms_ext_pin(t, in, &extents[i], pinned);
			off = extents[i].off + extents[i].len;
		}
		*left -= n;
	}
	return rc;
}

/* A file in the trash keeps its flag up to its last extent, so that a new leader finds it. */
static int set_pins(struct cfs_tx *t, const struct record *r, uint32_t flag)
{
	const bool in_trash_too = !flag && t->version >= CFS_LOG_VERSION_LEVEL_3;
	uint32_t left = CFS_TIER_STEP;

	for (uint32_t i = 0; i < r->count; i++) {
		struct cfs_tier_range range;
		struct cfs_inode in;
		int rc;

		cfs_copy_elem(&range, r->items, i);
		rc = in_trash_too ? cfs_ms_inode_get_any(t, cfs_le64_to_cpu(range.ino), &in) :
				    cfs_ms_inode_get(t, cfs_le64_to_cpu(range.ino), &in);
		if (rc == ENOENT || (!rc && !S_ISREG(in.mode) && !S_ISDIR(in.mode)))
			continue;
		if (rc)
			return rc;
		in.flags = (in.flags & ~CFS_IF_PINNED) | flag;
		if (in.n_extents)
			rc = pin_extents(t, &in, cfs_le64_to_cpu(range.off), &left);
		if (!rc && (left || !in_trash_too || !(in.flags & CFS_IF_TRASHED)))
			rc = cfs_ms_inode_put(t, &in);
		if (rc)
			return rc;
	}
	t->m->st.tier.changed_index = t->index;
	return 0;
}

static int pin(struct cfs_tx *t, const struct record *r)
{
	return set_pins(t, r, CFS_IF_PINNED);
}

static int unpin(struct cfs_tx *t, const struct record *r)
{
	return set_pins(t, r, 0);
}

/* ---- recovery points and blobs ---- */

static int hold(struct cfs_tx *t, const struct record *r)
{
	t->m->st.tier.hold = r->value;
	return 0;
}

static int release(struct cfs_tx *t, const struct record *r)
{
	int rc = 0;

	(void)r;
	for (unsigned i = 0; !rc && i < CFS_TIER_STEP; i++) {
		struct cfs_queue_rec rec;
		struct cfs_key k;
		MDB_val key, v;

		cfs_key_listed(&k, CFS_KEY_QUEUE, CFS_QUEUE_HELD, t->m->st.tier.hold);
		rc = cfs_ms_db_seek(t, &k, CFS_KEY_LIST_LEN, &key, &v);
		if (rc || v.mv_size != sizeof(rec))
			return rc == ENOENT ? 0 : rc ? rc : -EUCLEAN;
		memcpy(&rec, v.mv_data, sizeof(rec));
		rc = cfs_ms_object_dead(t, &rec.oid);
	}
	return rc;
}

static int add_point(struct cfs_tx *t, const struct record *r)
{
	struct cfs_s3_state *s = &t->m->st.tier;
	const uint64_t now_ns = cfs_ms_elapsed_ns(t);

	if (r->id != s->points[0].id)
		t->m->st.clocks.point_ns =
			now_ns - cfs_min(now_ns, (uint64_t)(r->age_ms * CFS_NSEC_PER_MSEC));
	memmove(s->points + 1, s->points, sizeof(s->points) - sizeof(s->points[0]));
	s->points[0] = (struct cfs_recovery_point){ r->id, r->value, r->time_ms };
	s->hold = 0;
	return 0;
}

static int each_blob(struct cfs_tx *t, const struct record *r,
		     int (*fn)(struct cfs_tx *t, uint64_t id))
{
	int rc = 0;

	for (uint32_t i = 0; !rc && i < r->count; i++)
		rc = fn(t, cfs_get_le64(r->items + i * sizeof(cfs_le64)));
	return rc;
}

static int damaged(struct cfs_tx *t, const struct record *r)
{
	return each_blob(t, r, cfs_ms_blob_damaged);
}

static int deleted(struct cfs_tx *t, const struct record *r)
{
	return each_blob(t, r, cfs_ms_blob_deleted);
}

static int audited(struct cfs_tx *t, const struct record *r)
{
	t->m->st.tier.audited_blob = r->id;
	return 0;
}

static int set_data_key(struct cfs_tx *t, const struct record *r)
{
	struct cfs_key k;

	if (!r->count || t->m->shard)
		return CFS_E_PROTO;
	cfs_key_init(&k, CFS_KEY_DATA_KEY);
	return cfs_ms_db_put(t, &k, r->items, sizeof(struct cfs_envelope));
}

static const struct {
	int (*apply)(struct cfs_tx *t, const struct record *r);
	uint32_t item_bytes, items_max;
} actions[] = {
	[CFS_TIER_LEAD] = { lead, 1, 0 },
	[CFS_TIER_ADOPT] = { adopt, 1, 0 },
	[CFS_TIER_BLOB] = { add_blob, sizeof(struct cfs_tier_placed), CFS_BLOB_OBJECTS_MAX },
	[CFS_TIER_TOUCH] = { touch_all, sizeof(struct cfs_oid), CFS_TIER_STEP },
	[CFS_TIER_DEMOTE] = { demote_all, sizeof(struct cfs_oid), CFS_TIER_STEP },
	[CFS_TIER_WANT] = { want_all, sizeof(struct cfs_oid), CFS_TIER_STEP },
	[CFS_TIER_PROMOTED] = { promoted, sizeof(struct cfs_oid), CFS_TIER_STEP },
	[CFS_TIER_PIN] = { pin, sizeof(struct cfs_tier_range), CFS_TIER_STEP },
	[CFS_TIER_UNPIN] = { unpin, sizeof(struct cfs_tier_range), CFS_TIER_STEP },
	[CFS_TIER_HOLD] = { hold, 1, 0 },
	[CFS_TIER_RELEASE] = { release, 1, 0 },
	[CFS_TIER_POINT] = { add_point, 1, 0 },
	[CFS_TIER_DAMAGED] = { damaged, sizeof(cfs_le64), CFS_TIER_STEP },
	[CFS_TIER_DELETED] = { deleted, sizeof(cfs_le64), CFS_TIER_STEP },
	[CFS_TIER_LOST] = { lose_all, sizeof(struct cfs_oid), CFS_TIER_STEP },
	[CFS_TIER_AUDITED] = { audited, 1, 0 },
	[CFS_TIER_OMIT] = { omit_all, sizeof(struct cfs_oid), CFS_TIER_STEP },
	[CFS_TIER_MISREAD] = { set_misread, sizeof(struct cfs_oid), CFS_TIER_STEP },
	[CFS_TIER_DATA_KEY] = { set_data_key, sizeof(struct cfs_envelope), 1 },
};

int cfs_ms_op_tier(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_tier_log head;
	struct record r;
	uint32_t action;

	if (len < sizeof(head))
		return CFS_E_PROTO;
	memcpy(&head, body, sizeof(head));
	action = cfs_le32_to_cpu(head.action);
	len -= (uint32_t)sizeof(head);
	if (!action || action >= CFS_ARRAY_SIZE(actions) || len % actions[action].item_bytes ||
	    len / actions[action].item_bytes > actions[action].items_max ||
	    (action == CFS_TIER_AUDITED && t->version < CFS_LOG_VERSION_LEVEL_3) ||
	    (action >= CFS_TIER_OMIT && t->version < CFS_LOG_VERSION_LEVEL_4) ||
	    (action == CFS_TIER_DATA_KEY && t->version < cfs_level_log_version(CFS_LEVEL_5)))
		return CFS_E_PROTO;
	if (t->m->st.objects.phase != CFS_OBJECTS_READY ||
	    (action != CFS_TIER_LEAD && !cfs_ms_tier_on(t)))
		return EPERM;
	r = (struct record){ .id = cfs_le64_to_cpu(head.id),
			     .value = cfs_le64_to_cpu(head.value),
			     .time_ms = cfs_le64_to_cpu(head.time_ms),
			     .age_ms = cfs_le32_to_cpu(head.age_ms),
			     .items = body + sizeof(head),
			     .count = len / actions[action].item_bytes };
	return actions[action].apply(t, &r);
}
