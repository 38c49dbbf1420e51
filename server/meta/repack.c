// SPDX-License-Identifier: MIT
/* repack.c - see repack.h. */
#include "server/meta/repack.h"

#include "server/meta/pack/pack_i.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/volume_i.h"

#define LIVE UINT64_MAX /* as an epoch */
/* Records that one RELOCATE examines. It starts no piece beyond the first, and ends at the second. */
#define WORK_SOFT_MAX 16384u
#define WORK_HARD_MAX 262144u
#define REWRITE_COST 4u

/* ---- which maps ---- */

int cfs_ms_sparse_mark(struct cfs_tx *t, uint64_t map)
{
	const cfs_le64 index = cfs_cpu_to_le64(t->index);
	struct cfs_key k;

	if (t->version < CFS_LOG_VERSION_LEVEL_3)
		return 0;
	cfs_key_u64(&k, CFS_KEY_WORN, CFS_WORN_MAP | map);
	return cfs_ms_db_put(t, &k, &index, sizeof(index));
}

int cfs_ms_sparse_shared(struct cfs_tx *t, uint64_t map, const struct cfs_ext *e)
{
	const bool sliver =
		e->len <= e->obj_len / CFS_SLIVER_DIVISOR && e->obj_len > CFS_ALLOC_BLOCK;

	if (cfs_ms_is_pack(t, &e->oid))
		return cfs_ms_pack_shared(t, map, e);
	return sliver && !(e->flags & CFS_EXT_UNWRITTEN) ? cfs_ms_sparse_mark(t, map) : 0;
}

/* Without a REF key this was the last reference, and the object is freed as a whole. */
int cfs_ms_sparse_dropped(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *old)
{
	struct cfs_key ref;
	struct cfs_ext e;
	MDB_val v;
	int rc = cfs_ms_old_extent(k, old, &e);

	if (rc || e.obj_len <= CFS_ALLOC_BLOCK || cfs_ms_is_pack(t, &e.oid))
		return cfs_ms_optional(rc);
	cfs_key_ref(&ref, &e.oid);
	rc = cfs_ms_db_get(t, &ref, &v);
	return rc ? cfs_ms_optional(rc) : cfs_ms_sparse_mark(t, cfs_key_get_u64(k->b, 1));
}

struct cfs_repack_plan cfs_meta_repack_plan(struct cfs_meta *m, uint64_t worn)
{
	struct cfs_repack_plan plan = { .map = worn & ~CFS_WORN_MAP };
	struct cfs_inode in;
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val v;

	if (m->st.level < CFS_LEVEL_3 || cfs_ms_state_rd(m, &t))
		return (struct cfs_repack_plan){ .has_file = true };
	if (!(worn & CFS_WORN_MAP) && !cfs_ms_inode_get_any(t, worn, &in)) {
		plan.has_file = !(in.flags & CFS_IF_HIDDEN);
		plan.map = !plan.has_file || cfs_meta_in_snapshot(m, worn) ? in.map : 0;
	}
	cfs_key_u64(&k, CFS_KEY_PURGE, plan.map);
	plan.purging = plan.map && !cfs_ms_db_get(t, &k, &v);
	return plan;
}

/* ---- a map's records ---- */

struct record {
	struct cfs_ext e; /* obj_len 0 unless it is written */
	uint64_t epoch;
};

static int next_saved(struct cfs_tx *t, const struct cfs_key *from, uint64_t epoch,
		      struct record *ret)
{
	struct cfs_key k, found;
	MDB_val key, v;
	int rc;

	cfs_ms_old_key(&k, from, epoch);
	rc = cfs_ms_db_seek(t, &k, 1 + CFS_KEY_ID_LEN, &key, &v);
	if (!rc)
		rc = cfs_ms_old_decode(&key, &found, &ret->epoch);
	if (rc || found.len != from->len)
		return rc ? rc : -EUCLEAN;
	rc = cfs_ms_old_extent(&found, &v, &ret->e);
	if (rc == ENOENT)
		ret->e = (struct cfs_ext){ .off = cfs_key_get_u64(found.b, CFS_KEY_ID_LEN) };
	return cfs_ms_optional(rc);
}

/* Advances the cursor. ENOENT at the end. */
static int next_record(struct cfs_tx *t, uint64_t map, struct cfs_map_cursor *cursor,
		       struct record *ret)
{
	struct record live = { .epoch = LIVE };
	struct cfs_key k;
	MDB_val key, v;
	int rc, saved_rc;

	cfs_key_u64x2(&k, CFS_KEY_EXTENT, map, cursor->off);
	saved_rc = next_saved(t, &k, cursor->epoch, ret);
	rc = saved_rc < 0 ? saved_rc : cfs_ms_db_seek(t, &k, CFS_KEY_ID_LEN, &key, &v);
	if (!rc)
		rc = cfs_ms_ext_decode(&key, &v, &live.e);
	if (rc < 0 || (rc && saved_rc))
		return rc;
	if (!rc && (saved_rc || live.e.off < ret->e.off))
		*ret = live;
	if (ret->e.flags & CFS_EXT_UNWRITTEN)
		ret->e.obj_len = 0;
	*cursor = ret->epoch == LIVE ? (struct cfs_map_cursor){ ret->e.off + 1, 0 } :
				       (struct cfs_map_cursor){ ret->e.off, ret->epoch + 1 };
	return 0;
}

int cfs_meta_map_extents(struct cfs_meta *m, uint64_t map, struct cfs_map_cursor from,
			 struct cfs_extent *ret, struct cfs_map_cursor *ret_after, unsigned max)
{
	struct record r;
	struct cfs_tx *t;
	unsigned n = 0;
	int rc = cfs_ms_state_rd(m, &t);

	while (!rc && n < max && !(rc = next_record(t, map, &from, &r))) {
		ret[n] = (struct cfs_extent){ .file_off = cfs_cpu_to_le64(r.e.off),
					      .len = cfs_cpu_to_le32(r.e.len),
					      .obj_off = cfs_cpu_to_le32(r.e.obj_off),
					      .oid = r.e.oid,
					      .obj_len = cfs_cpu_to_le32(r.e.obj_len) };
		ret_after[n++] = from;
	}
	return rc < 0 ? rc : (int)n;
}

/* ---- new places ---- */

struct repack {
	struct cfs_tx *t;
	uint64_t map;
	struct cfs_oid oid;
	uint32_t obj_len;
	uint32_t work;
	bool used;
	bool only_counts; /* the work, and changes nothing */
};

static int count_extent(struct cfs_tx *t, const struct record *r, int delta)
{
	int rc = r->e.pinned ? cfs_ms_tier_pin(t, &r->e.oid, delta) : 0;

	if (!rc)
		rc = cfs_ms_ref_note(t, &r->e.oid, delta, delta < 0);
	return rc || r->epoch == LIVE ? rc : cfs_ms_snap_ref_add(t, &r->e, r->epoch, delta);
}

static int store(struct cfs_tx *t, uint64_t map, const struct record *r)
{
	const struct cfs_ext_rec rec = {
		.len = cfs_cpu_to_le32(r->e.len),
		.obj_off = cfs_cpu_to_le32(r->e.obj_off),
		.oid = r->e.oid,
		.obj_len = cfs_cpu_to_le32(r->e.obj_len),
		.flags = cfs_cpu_to_le32(r->e.flags | (r->e.pinned ? CFS_EXT_REC_PINNED : 0)),
	};
	uint8_t saved[1 + sizeof(rec)] = { true };
	struct cfs_key k, old;

	cfs_key_u64x2(&k, CFS_KEY_EXTENT, map, r->e.off);
	if (r->epoch == LIVE)
		return cfs_ms_db_put(t, &k, &rec, sizeof(rec));
	memcpy(saved + 1, &rec, sizeof(rec));
	cfs_ms_old_key(&old, &k, r->epoch);
	return cfs_ms_db_put(t, &old, saved, sizeof(saved));
}

static int rewrite(struct repack *p, struct record *r, uint32_t obj_off)
{
	p->work += REWRITE_COST;
	if (p->only_counts)
		return 0;
	int rc = p->used ? 0 : cfs_ms_object_set_live(p->t, &p->oid, p->obj_len);

	p->used = true;
	if (!rc)
		rc = count_extent(p->t, r, -1);
	r->e.oid = p->oid;
	r->e.obj_off = obj_off;
	r->e.obj_len = p->obj_len;
	if (!rc)
		rc = count_extent(p->t, r, 1);
	return rc ? rc : store(p->t, p->map, r);
}

static int repack_piece(struct repack *p, const struct cfs_relocate_piece *piece, uint32_t new_off)
{
	const uint64_t off = cfs_le64_to_cpu(piece->file_off);
	const uint64_t end = off + cfs_le32_to_cpu(piece->len);
	struct cfs_map_cursor cursor = { .off = off };
	struct record r;
	int rc = 0;

	while (!rc && p->work++ < WORK_HARD_MAX) {
		rc = next_record(p->t, p->map, &cursor, &r);
		if (rc || r.e.off >= end)
			break;
		if (r.e.obj_len && r.e.off + r.e.len <= end &&
		    !memcmp(&r.e.oid, &piece->oid, sizeof(r.e.oid)) &&
		    r.e.obj_off == cfs_le32_to_cpu(piece->obj_off) + (r.e.off - off))
			rc = rewrite(p, &r, new_off + (uint32_t)(r.e.off - off));
	}
	return cfs_ms_optional(rc);
}

bool cfs_meta_repack_takes(struct cfs_meta *m, uint64_t map, const struct cfs_extent *x,
			   uint32_t *work)
{
	const struct cfs_relocate_piece piece = { x->file_off, x->len, x->obj_off, x->oid };
	struct repack p = { .map = map, .work = *work, .only_counts = true };

	if (p.work >= WORK_SOFT_MAX)
		return false;
	if (!cfs_ms_state_rd(m, &p.t))
		(void)repack_piece(&p, &piece, 0);
	*work = p.work;
	return true;
}

int cfs_ms_repack_piece(struct cfs_tx *t, uint64_t map, const struct cfs_relocate_piece *piece,
			const struct cfs_ext *to, uint32_t *work)
{
	struct repack p = {
		.t = t, .map = map, .oid = to->oid, .obj_len = to->obj_len, .work = *work
	};
	const int rc = p.work < WORK_SOFT_MAX ? repack_piece(&p, piece, to->obj_off) : 0;

	*work = p.work;
	return rc || p.used ? rc : ENOENT;
}

int cfs_ms_repack(struct cfs_tx *t, const struct cfs_relocate *req, const uint8_t *pieces)
{
	struct repack p = { .t = t,
			    .map = cfs_le64_to_cpu(req->ino),
			    .oid = req->oid,
			    .obj_len = cfs_le32_to_cpu(req->len) };
	struct cfs_relocate_piece piece;
	uint32_t new_off = 0, i;
	int rc = 0;

	for (i = 0; !rc && i < cfs_le32_to_cpu(req->n) && p.work < WORK_SOFT_MAX; i++) {
		memcpy(&piece, pieces + i * sizeof(piece), sizeof(piece));
		rc = repack_piece(&p, &piece, new_off);
		new_off += cfs_le32_to_cpu(piece.len);
	}
	if (rc || !p.used)
		return rc ? rc : cfs_ms_object_dead(t, &p.oid);
	rc = i < cfs_le32_to_cpu(req->n) ? cfs_ms_sparse_mark(t, p.map) : 0;
	if (!rc)
		rc = cfs_ms_ref_flush(t);
	return rc ? rc : cfs_ms_held_update(t, &p.oid);
}
