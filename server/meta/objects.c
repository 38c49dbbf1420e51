// SPDX-License-Identifier: MIT
/* objects.c - entries of the object table, and queries. See objects.h. */
#include "server/meta/tier/tally.h"
#include "server/meta/tier/tier_i.h"

#define FRAGMENT_MASK (15ULL << CFS_OID_FRAGMENT_SHIFT)

int cfs_ms_object_decode(const MDB_val *key, const MDB_val *v, struct cfs_tier_object *ret)
{
	struct cfs_tier_object_rec rec = { .residence = CFS_UNTRACKED };
	struct cfs_key k;

	if (key->mv_size != CFS_KEY_OBJECT_LEN || (v->mv_size && v->mv_size != sizeof(rec) &&
						   v->mv_size != sizeof(struct cfs_object_rec)))
		return -EUCLEAN;
	memcpy(&rec, v->mv_data, v->mv_size);
	if (rec.residence >= CFS_RESIDENCES || rec.queue >= CFS_QUEUES)
		return -EUCLEAN;
	*ret = (struct cfs_tier_object){
		.oid = { cfs_cpu_to_le64(cfs_key_get_u64(key->mv_data, CFS_KEY_OBJECT_PG_LEN)),
			 cfs_cpu_to_le64(cfs_key_get_u64(key->mv_data, CFS_KEY_OBJECT_PG_LEN + 8)) },
		.len = cfs_le32_to_cpu(rec.len),
		.residence = (enum cfs_residence)rec.residence,
		.queue = (enum cfs_tier_queue)rec.queue,
		.pins = cfs_le32_to_cpu(rec.pins),
		.ticket = cfs_le64_to_cpu(rec.ticket),
		.blob = cfs_le64_to_cpu(rec.blob),
		.offset = cfs_le32_to_cpu(rec.offset),
	};
	cfs_key_object(&k, &ret->oid);
	return memcmp(k.b, key->mv_data, k.len) ? -EUCLEAN : 0;
}

int cfs_ms_object_get(struct cfs_tx *t, const struct cfs_oid *oid, struct cfs_tier_object *ret)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_object(&k, oid);
	rc = cfs_ms_db_get(t, &k, &v);
	return rc ? rc : cfs_ms_object_decode(&(MDB_val){ k.len, k.b }, &v, ret);
}

static int set(struct cfs_tx *t, const struct cfs_oid *oid, uint32_t len)
{
	const struct cfs_object_rec rec = { .len = cfs_cpu_to_le32(len) };
	struct cfs_tier_object old = { .len = 0 };
	struct cfs_key k;
	int rc;

	if (!cfs_ms_objects_kept(t))
		return 0;
	rc = cfs_ms_object_get(t, oid, &old);
	if (rc < 0 || (!rc && !old.len == !len))
		return rc;
	cfs_ms_tally_change(t->m, &old, &(struct cfs_tier_object){ .oid = *oid, .len = len });
	if (len)
		t->m->st.objects.live++;
	else if (!rc)
		t->m->st.objects.live--;
	if (len && cfs_ms_tier_on(t))
		return cfs_ms_tier_adopt(t, &(struct cfs_tier_object){ .oid = *oid, .len = len });
	rc = rc ? 0 : cfs_ms_tier_forget(t, &old);
	cfs_key_object(&k, oid);
	return rc ? rc :
		    cfs_ms_db_put(t, &k, &rec,
				  len || t->m->st.level < CFS_LEVEL_5 ? sizeof(rec) : 0);
}

int cfs_ms_object_set_live(struct cfs_tx *t, const struct cfs_oid *oid, uint32_t len)
{
	return len ? set(t, oid, len) : -EUCLEAN;
}

int cfs_ms_object_set_dead(struct cfs_tx *t, const struct cfs_oid *oid)
{
	return set(t, oid, 0);
}

int cfs_ms_object_deleted(struct cfs_tx *t, const struct cfs_oid *oid)
{
	struct cfs_tier_object e;
	struct cfs_key k;
	int rc = cfs_ms_object_get(t, oid, &e);

	if (rc || e.len)
		return rc == ENOENT ? 0 : rc;
	cfs_key_object(&k, oid);
	return cfs_ms_db_del(t, &k);
}

int cfs_ms_objects_load(struct cfs_tx *t)
{
	struct cfs_objects_rec rec = { .phase = 0 };
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_OBJECTS);
	rc = cfs_ms_db_get_fixed(t, &k, &rec, sizeof(rec));
	if (rc < 0)
		return rc;
	if (cfs_le32_to_cpu(rec.phase) > CFS_OBJECTS_READY)
		return -EUCLEAN;
	t->m->st.objects = (struct cfs_objects_state){
		.phase = (enum cfs_objects_phase)cfs_le32_to_cpu(rec.phase),
		.live = cfs_le64_to_cpu(rec.live),
		.next = cfs_le64_to_cpu(rec.next),
		.next_off = cfs_le64_to_cpu(rec.next_off),
		.end = cfs_le64_to_cpu(rec.end),
	};
	return 0;
}

int cfs_ms_objects_store(struct cfs_tx *t)
{
	const struct cfs_objects_state *s = &t->m->st.objects;
	const struct cfs_objects_rec rec = {
		.phase = cfs_cpu_to_le32(s->phase),
		.live = cfs_cpu_to_le64(s->live),
		.next = cfs_cpu_to_le64(s->next),
		.next_off = cfs_cpu_to_le64(s->next_off),
		.end = cfs_cpu_to_le64(s->end),
	};
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_OBJECTS);
	return cfs_ms_objects_kept(t) ? cfs_ms_db_put(t, &k, &rec, sizeof(rec)) : 0;
}

bool cfs_meta_objects_ready(struct cfs_meta *m)
{
	if (m->st.objects.phase == CFS_OBJECTS_ABSENT)
		return !m->st.extents && !m->st.dead_objects;
	return m->st.objects.phase == CFS_OBJECTS_READY;
}

uint64_t cfs_meta_objects_live(struct cfs_meta *m)
{
	return m->st.objects.live;
}

int cfs_meta_objects_after(struct cfs_meta *m, uint32_t pg, struct cfs_oid *cursor,
			   struct cfs_object *ret, unsigned max, bool *ret_end)
{
	struct cfs_oid last = *cursor;
	struct cfs_tier_object e;
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, v;
	int rc, n = 0;

	*ret_end = false;
	if (pg > UINT16_MAX)
		return -EINVAL;
	rc = cfs_ms_state_rd(m, &t);
	if (rc)
		return rc;
	cfs_key_object_in(&k, (uint16_t)pg, cursor);
	cfs_key_add_u8(&k, 0);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_OBJECT_PG_LEN, &key, &v);
	for (unsigned seen = 0; !rc && seen < max; seen++) {
		rc = cfs_ms_object_decode(&key, &v, &e);
		if (rc)
			break;
		last = e.oid;
		if (e.len && !cfs_is_evicted(e.residence))
			ret[n++] = (struct cfs_object){ e.oid, e.len };
		rc = cfs_ms_db_next(t, &k, CFS_KEY_OBJECT_PG_LEN, &key, &v);
	}
	if (rc < 0)
		return rc;
	*cursor = last;
	*ret_end = rc == ENOENT;
	return n;
}

/* False after a read error. */
static bool owner_has_ended(struct cfs_tx *t, uint64_t owner)
{
	struct cfs_session_rec session;
	uint64_t mover = 0;

	if (owner == CFS_OID_OWNER_META || owner >> CFS_INO_SHARD_SHIFT != t->m->shard ||
	    owner >= t->m->st.next_session)
		return false;
	return cfs_ms_mover_get(t, &mover) >= 0 && owner != mover &&
	       cfs_ms_session_get(t, owner, &session) == ENOENT;
}

static enum cfs_object_state state_of(const struct cfs_tier_object *e)
{
	if (e->residence == CFS_EVICTED) /* a promotion writes copies before it is logged */
		return e->queue == CFS_QUEUE_PROMOTE ? CFS_OBJECT_DEAD : CFS_OBJECT_EVICTED;
	return !e->len || e->residence == CFS_EVICTING ? CFS_OBJECT_DEAD : CFS_OBJECT_LIVE;
}

/* At level 5 a dead object's record is empty, so that no wrong bit in a length imitates it. */
static bool is_doubtful(struct cfs_tx *t, const struct cfs_tier_object *e)
{
	struct cfs_key k;
	MDB_val v;

	if (e->len)
		return e->residence == CFS_EVICTING && !e->blob;
	cfs_key_object(&k, &e->oid);
	return t->m->st.level >= CFS_LEVEL_5 && (cfs_ms_db_get(t, &k, &v) || v.mv_size);
}

int cfs_meta_object(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_object_info *ret)
{
	const uint64_t seq = cfs_le64_to_cpu(oid->seq);
	const struct cfs_oid whole = { oid->owner, cfs_cpu_to_le64(seq & ~FRAGMENT_MASK) };
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	*ret = (struct cfs_object_info){ .state = CFS_OBJECT_PENDING };
	if (rc)
		return rc;
	rc = cfs_ms_object_get(t, oid, &ret->entry);
	ret->referenced = !rc && ret->entry.len;
	if (rc == ENOENT && seq & FRAGMENT_MASK && seq >> (CFS_OID_PG_SHIFT + CFS_PG_POOL_SHIFT))
		rc = cfs_ms_object_get(t, &whole, &ret->entry);
	ret->is_doubtful = !rc && is_doubtful(t, &ret->entry);
	if (!rc)
		ret->state = state_of(&ret->entry);
	else if (rc == ENOENT && cfs_meta_objects_ready(m) &&
		 owner_has_ended(t, cfs_le64_to_cpu(oid->owner)))
		ret->state = CFS_OBJECT_GARBAGE;
	return rc == ENOENT ? 0 : rc;
}

enum cfs_object_state cfs_meta_object_state(struct cfs_meta *m, const struct cfs_oid *oid)
{
	struct cfs_object_info info;

	(void)cfs_meta_object(m, oid, &info);
	return info.state;
}

uint64_t cfs_meta_sessions_ended(struct cfs_meta *m)
{
	return m->st.next_session - m->st.sessions;
}
