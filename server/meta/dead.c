/* SPDX-License-Identifier: MIT */
/*
 * dead.c - objects that nothing refers to any more, and extents whose file is gone.
 *
 * An object has a REF key only while more than one extent refers to it. A request notes what it
 * adds and drops in a table; the flush at its end knows for each object what the count was (REF,
 * else 1 if an extent had it before, else 0) and what it is. That holds as long as a client names
 * an object in one COMMIT only, as often as it likes (op_data.c lets a session commit its own
 * objects alone: one that does it again can only harm itself). What falls to 0 goes to the DEAD
 * list with the time; the leader has the targets delete it after a grace period, and says so with
 * CFS_LOG_DEAD_DONE.
 */
#include "server/meta/pack/pack_i.h"
#include "server/meta/retention.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/volume_i.h"

#include "base/hash.h"
#include "base/limit.h"

CFS_LIMIT(REFS_MAX, CFS_REFS_MAX, 1); /* The objects that a request brings may exceed it. */

void cfs_ms_ref_reset(struct cfs_meta *m)
{
	if (m->refs.n)
		memset(m->refs.hash, 0, sizeof(m->refs.hash));
	m->refs.n = 0;
}

static int add_dead(struct cfs_tx *t, const struct cfs_dead_rec *r)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_DEAD, t->m->st.next_dead++);
	t->m->st.dead_objects++;
	return cfs_ms_db_put(t, &k, r, sizeof(*r));
}

int cfs_ms_object_dead(struct cfs_tx *t, const struct cfs_oid *oid)
{
	struct cfs_dead_rec r = { .oid = *oid };
	bool held;
	int rc = cfs_ms_retain_unused(t, oid);

	if (rc != ENOENT)
		return rc;
	rc = cfs_ms_tier_hold(t, oid, &held);
	if (!rc && !held)
		rc = cfs_ms_object_set_dead(t, oid);
	if (rc || held)
		return rc;
	cfs_ts_put(&r.died, t->now);
	if (cfs_ms_elapsed_ns(t)) {
		cfs_ts_put(&r.died, cfs_ns_ts(cfs_ms_elapsed_ns(t)));
		r.died.pad = cfs_cpu_to_le32(CFS_DIED_ELAPSED);
	}
	return add_dead(t, &r);
}

int cfs_ms_copies_dead(struct cfs_tx *t, const struct cfs_oid *oid)
{
	return add_dead(t, &(struct cfs_dead_rec){ .oid = *oid, .died.pad = cfs_cpu_to_le32(CFS_DIED_EVICTED) });
}

static int flush_one(struct cfs_tx *t, const struct cfs_oid *oid, int64_t delta, bool live)
{
	cfs_le64 le;
	int64_t old, new;
	struct cfs_key k;
	int rc;

	cfs_key_ref(&k, oid);
	rc = cfs_ms_db_get_fixed(t, &k, &le, sizeof(le));
	if (rc && rc != ENOENT)
		return rc;
	old = rc ? live : (int64_t)cfs_le64_to_cpu(le);
	new = cfs_max(old + delta, (int64_t)0); /* less: see above, and the check finds it */
	rc = new < old ? cfs_ms_pack_released(t, oid, (uint64_t)new) : 0;
	if (rc)
		return rc;
	if (new > 1) {
		le = cfs_cpu_to_le64((uint64_t)new);
		return new == old ? 0 : cfs_ms_db_put(t, &k, &le, sizeof(le));
	}
	if (old > 1) {
		rc = cfs_ms_db_del(t, &k);
		if (rc)
			return rc;
	}
	return new == 0 ? cfs_ms_object_dead(t, oid) : 0;
}

int cfs_ms_ref_flush(struct cfs_tx *t)
{
	struct cfs_refs *r = &t->m->refs;
	int rc = 0;

	/* an object that one request brings in and overwrites is in the table by now, and must die */
	for (unsigned i = 0; !rc && i < r->n; i++) {
		if (r->e[i].delta || (!r->e[i].live && cfs_ms_objects_kept(t)))
			rc = flush_one(t, &r->e[i].oid, r->e[i].delta, r->e[i].live);
		if (!rc && r->e[i].live)
			rc = cfs_ms_held_update(t, &r->e[i].oid);
	}
	cfs_ms_ref_reset(t->m);
	return rc;
}

/* the object's place in the hash table. Ends: at most half of the places are taken */
static uint16_t *place_of(struct cfs_refs *r, const struct cfs_oid *oid)
{
	uint64_t h = cfs_hash_u64(cfs_le64_to_cpu(oid->seq) * 31 + cfs_le64_to_cpu(oid->owner));

	for (;; h++) {
		uint16_t *at = &r->hash[h % CFS_REFS_HASH];

		if (!*at || !memcmp(&r->e[*at - 1].oid, oid, sizeof(*oid)))
			return at;
	}
}

static void note(struct cfs_refs *r, const struct cfs_oid *oid, int64_t delta, bool live)
{
	uint16_t *at = place_of(r, oid);

	/* the first note tells whether it was live: later ones may see this request's own extents */
	if (!*at) {
		r->e[r->n].oid = *oid;
		r->e[r->n].delta = 0;
		r->e[r->n].live = live;
		*at = (uint16_t)++r->n;
	}
	r->e[*at - 1].delta += delta;
}

/*
 * The table is full in the middle of a request: write what was there before it. What the request itself brings must stay until its end: an
 * object with one extent so far has no REF key, and its next extent would count as the first again.
 */
static int make_room(struct cfs_tx *t)
{
	struct cfs_refs *r = &t->m->refs;
	unsigned n = r->n;
	int rc = 0;

	cfs_ms_ref_reset(t->m);
	for (unsigned i = 0; !rc && i < n; i++) {
		struct cfs_oid oid = r->e[i].oid;

		if (!r->e[i].live) {
			note(r, &oid, r->e[i].delta, false); /* at i or before */
			continue;
		}
		if (r->e[i].delta)
			rc = flush_one(t, &oid, r->e[i].delta, true);
		if (!rc)
			rc = cfs_ms_held_update(t, &oid);
	}
	return rc;
}

int cfs_ms_ref_note(struct cfs_tx *t, const struct cfs_oid *oid, int delta, bool live)
{
	struct cfs_refs *r = &t->m->refs;
	/* an extent that is preserved is first dropped and then noted again: its object must not die in between */
	const bool stays = r->n >= (unsigned)REFS_MAX && cfs_ms_volumes(t)->snapshots && *place_of(r, oid);
	int rc = r->n >= (unsigned)REFS_MAX && !stays ? make_room(t) : 0;

	_Static_assert(CFS_BODY_MAX / sizeof(struct cfs_extent) < CFS_REFS_MAX, "a request can bring more objects than fit");
	if (!rc)
		note(r, oid, delta, live);
	return rc;
}

/* ---- files that are gone, and parts of files ---------------------------------------- */
int cfs_ms_purge_add(struct cfs_tx *t, uint64_t volume, uint64_t map)
{
	const cfs_le64 value[] = { cfs_cpu_to_le64(volume), cfs_cpu_to_le64(t->unnamed_since) };
	const size_t words = t->unnamed_since ? 2 : !!volume;
	int rc = cfs_ms_purge_del(t, volume, map);
	struct cfs_key k;

	if (rc)
		return rc;
	cfs_key_u64(&k, CFS_KEY_PURGE, map);
	t->m->st.purging++;
	return cfs_ms_vol_put(t, volume, &k, value, words * sizeof(value[0]));
}

int cfs_ms_purge_del(struct cfs_tx *t, uint64_t volume, uint64_t map)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	if (!t->m->st.purging)
		return 0;
	cfs_key_u64(&k, CFS_KEY_PURGE, map);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc == ENOENT ? 0 : rc;
	t->m->st.purging--;
	return cfs_ms_vol_del(t, volume, &k);
}

int cfs_ms_purge_get(const MDB_val *v, struct cfs_purge_rec *ret)
{
	if (!v->mv_size || v->mv_size == sizeof(cfs_le64) || v->mv_size == 2 * sizeof(cfs_le64))
		return ENOENT;
	if (v->mv_size != sizeof(*ret))
		return -EUCLEAN;
	memcpy(ret, v->mv_data, sizeof(*ret));
	return 0;
}

/* some extents of a map that no file has any more */
static int purge_map(struct cfs_tx *t, const MDB_val *v, uint64_t map, uint32_t *left)
{
	const uint8_t *words = v->mv_data;
	const uint64_t volume = v->mv_size ? cfs_get_le64(words) : 0;
	unsigned n;
	int rc;

	t->unnamed_since = v->mv_size > sizeof(cfs_le64) ? cfs_get_le64(words + sizeof(cfs_le64)) : 0;
	rc = cfs_ms_ext_free_map(t, volume, map, *left, &n);
	t->unnamed_since = 0;
	if (!rc && n < *left)
		rc = cfs_ms_purge_del(t, volume, map);
	*left -= n;
	return rc;
}

/* some files that a session which has ended kept open */
static int purge_session(struct cfs_tx *t, uint64_t session, uint32_t *left)
{
	struct cfs_key k;
	bool more;
	int rc = cfs_ms_session_drop_held(t, session, left, &more);

	if (rc || more)
		return rc;
	cfs_key_u64x2(&k, CFS_KEY_PURGE, 0, session);
	t->m->st.purging--;
	return cfs_ms_db_del(t, &k);
}

int cfs_ms_op_purge(struct cfs_tx *t)
{
	uint32_t left = t->m->entry_extents;
	struct cfs_purge_rec r;
	struct cfs_key k;
	MDB_val key, v;
	uint64_t map;
	int rc = 0;

	while (!rc && left) {
		cfs_key_init(&k, CFS_KEY_PURGE);
		rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
		if (rc)
			break;
		if (key.mv_size != 9 && key.mv_size != 17)
			return -EUCLEAN;
		map = cfs_key_get_u64(key.mv_data, 1);
		rc = cfs_ms_purge_get(&v, &r);
		if (key.mv_size == 17)
			rc = purge_session(t, cfs_key_get_u64(key.mv_data, 9), &left);
		else if (rc == ENOENT)
			rc = purge_map(t, &v, map, &left);
		else if (!rc)
			rc = cfs_ms_ext_work_off(t, &r, map, &left);
	}
	return rc == ENOENT ? 0 : rc;
}

/* ---- dead objects --------------------------------------------------------------- */
int cfs_ms_op_dead_done(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_dead_rec r;
	struct cfs_key k;
	int rc;

	if (len % 8)
		return CFS_E_PROTO;
	for (uint32_t at = 0; at < len; at += 8) {
		cfs_key_u64(&k, CFS_KEY_DEAD, cfs_get_le64(body + at));
		rc = cfs_ms_db_get_fixed(t, &k, &r, sizeof(r));
		if (rc == ENOENT)	/* told twice */
			continue;
		if (!rc)
			rc = cfs_died_evicted(&r.died) ? cfs_ms_tier_evicted(t, &r.oid) : cfs_ms_object_deleted(t, &r.oid);
		if (!rc)
			rc = cfs_ms_db_del(t, &k);
		if (rc)
			return rc;
		t->m->st.dead_objects--;
	}
	return 0;
}

static bool died_before(const struct cfs_meta *m, const struct cfs_time *died, struct cfs_ts limit)
{
	const bool dated = m->st.level < CFS_LEVEL_3 || cfs_le32_to_cpu(died->pad) == CFS_DIED_ELAPSED;

	return cfs_died_evicted(died) || cfs_ts_cmp(dated ? cfs_ts_get(died) : cfs_ns_ts(0), limit) < 0;
}

int cfs_meta_dead(struct cfs_meta *m, uint64_t from, const struct cfs_time *before, struct cfs_dead *ret,
		  unsigned max)
{
	struct cfs_ts limit = cfs_ts_get(before);
	struct cfs_dead_rec r;
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, v;
	unsigned n = 0;
	int rc;

	rc = cfs_ms_state_rd(m, &t);
	if (rc)
		return rc;
	cfs_key_u64(&k, CFS_KEY_DEAD, from);
	rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
	for (; !rc && n < max; rc = cfs_ms_db_next(t, &k, 1, &key, &v)) {
		if (key.mv_size != 9 || v.mv_size != sizeof(r))
			return -EUCLEAN;
		memcpy(&r, v.mv_data, sizeof(r));
		if (!died_before(m, &r.died, limit))
			break;
		ret[n++] = (struct cfs_dead){
			.key = cfs_key_get_u64(key.mv_data, 1), .oid = r.oid, .died = r.died,
		};
	}
	return rc && rc != ENOENT ? rc : (int)n;
}
