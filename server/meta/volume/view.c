// SPDX-License-Identifier: MIT
/*
 * view.c - reads a snapshot. A key has the value of its first OLD record at or after the snapshot's
 * epoch, and otherwise its live value. db.c turns to these functions while a view is entered.
 */
#include "base/hash.h"
#include "server/meta/volume/volume_i.h"

#define REQUEST_BYTES_MAX (sizeof(struct cfs_open_req) + CFS_NAME_MAX + 1)

int cfs_ms_view_open(struct cfs_tx *t, uint64_t epoch, struct cfs_view *ret_view)
{
	const int rc = cfs_ms_snapshot_get(t, epoch, &ret_view->snap, NULL);

	ret_view->epoch = epoch;
	ret_view->skips_left = UINT32_MAX;
	ret_view->extents_end = 0;
	return !rc && ret_view->snap.deleting ? ENOENT : rc;
}

int cfs_ms_view_enter(struct cfs_tx *t, uint64_t *ino, struct cfs_view *view)
{
	uint64_t epoch;
	int rc;

	if (!cfs_ino_is_view(*ino))
		return cfs_ms_shown_enter(t, *ino, view);
	rc = cfs_ms_words_get(t, CFS_KEY_VIEW, cfs_ino_slot(*ino), &epoch, sizeof(epoch), NULL);
	if (!rc)
		rc = cfs_ms_view_open(t, epoch, view);
	if (rc)
		return rc;
	*ino = cfs_ino_live(*ino);
	t->view = view;
	return 0;
}

/* ---- keys ---- */

/* With a cursor of its own, because the transaction's may be in the middle of a listing. */
static int seek_old(struct cfs_tx *t, const struct cfs_key *from, unsigned prefix_len,
		    MDB_val *ret_k, MDB_val *ret_v)
{
	MDB_cursor *cursor;
	int rc = cfs_ms_db_err(mdb_cursor_open(t->txn, t->m->dbi, &cursor));

	if (rc)
		return rc;
	rc = cfs_ms_db_move(cursor, from, prefix_len, ret_k, ret_v, MDB_SET_RANGE);
	mdb_cursor_close(cursor);
	return rc;
}

/* 0 with the saved value; ENOENT: saved as absent; EAGAIN: not saved. */
static int get_saved(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v)
{
	struct cfs_key from;
	MDB_val key, old;
	int rc;

	cfs_ms_old_key(&from, k, t->view->epoch);
	rc = seek_old(t, &from, from.len - (unsigned)sizeof(uint64_t), &key, &old);
	if (rc || !old.mv_size)
		return rc == ENOENT ? EAGAIN : rc ? rc : -EUCLEAN;
	*ret_v = (MDB_val){ old.mv_size - 1, (uint8_t *)old.mv_data + 1 };
	return *(const uint8_t *)old.mv_data ? 0 : ENOENT;
}

int cfs_ms_view_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v)
{
	const int rc = get_saved(t, k, ret_v);

	return rc == EAGAIN ? cfs_ms_live_get(t, k, ret_v) : rc;
}

static int compare(const struct cfs_key *a, const MDB_val *b)
{
	const int order = memcmp(a->b, b->mv_data, cfs_min((size_t)a->len, b->mv_size));

	return order ? order : (a->len > b->mv_size) - (a->len < b->mv_size);
}

/* The first key in the range that has any OLD record, from view->at on or after it. */
static int next_saved_key(struct cfs_tx *t, unsigned prefix_len, bool after, struct cfs_key *ret)
{
	struct cfs_key from;
	uint64_t epoch;
	MDB_val key, v;
	int rc;

	cfs_ms_old_key(&from, &t->view->at, after ? UINT64_MAX : 0);
	rc = seek_old(t, &from, 1 + prefix_len, &key, &v);
	return rc ? rc : cfs_ms_old_decode(&key, ret, &epoch);
}

static int take_live(struct cfs_view *view, const MDB_val *key)
{
	if (key->mv_size >= CFS_KEY_MAX - CFS_OLD_SUFFIX_LEN - 1)
		return -EUCLEAN;
	view->at.len = 0;
	cfs_key_add_bytes(&view->at, key->mv_data, key->mv_size);
	return 0;
}

/* Moves view->at to the next key that is live or saved. EAGAIN: the snapshot lacks that one. */
static int merge_step(struct cfs_tx *t, unsigned prefix_len, bool after, MDB_val *ret_v)
{
	struct cfs_view *view = t->view;
	struct cfs_key saved = { .len = 0 }, from = view->at;
	const int saved_rc = next_saved_key(t, prefix_len, after, &saved);
	int rc, order;
	MDB_val key;

	if (after)
		cfs_key_add_u8(&from, 0);
	rc = saved_rc < 0 ? saved_rc :
			    cfs_ms_db_move(t->cur, &from, prefix_len, &key, ret_v, MDB_SET_RANGE);
	view->plain = saved_rc == ENOENT;
	if (rc < 0 || (rc && view->plain))
		return rc;
	order = view->plain ? 1 : rc ? -1 : compare(&saved, &key);
	if (order > 0)
		return take_live(view, &key);
	view->at = saved;
	rc = get_saved(t, &saved, ret_v);
	if (rc == EAGAIN)
		return order ? EAGAIN : 0;
	return rc == ENOENT ? EAGAIN : rc;
}

static int merge(struct cfs_tx *t, unsigned prefix_len, bool after, MDB_val *ret_k, MDB_val *ret_v)
{
	struct cfs_view *view = t->view;
	int rc;

	while ((rc = merge_step(t, prefix_len, after, ret_v)) == EAGAIN) {
		if (!view->skips_left)
			return CFS_META_MORE;
		view->skips_left--;
		after = true;
	}
	*ret_k = (MDB_val){ view->at.len, view->at.b };
	return rc;
}

int cfs_ms_view_seek(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len, MDB_val *ret_k,
		     MDB_val *ret_v)
{
	t->view->at = *k;
	return merge(t, prefix_len, false, ret_k, ret_v);
}

int cfs_ms_view_next(struct cfs_tx *t, unsigned prefix_len, MDB_val *ret_k, MDB_val *ret_v)
{
	if (t->view->plain)
		return cfs_ms_db_move(t->cur, &t->view->at, prefix_len, ret_k, ret_v, MDB_NEXT);
	return merge(t, prefix_len, true, ret_k, ret_v);
}

/* The first extent that reaches @off begins at most one object before it. Unwritten ones may be missed. */
int cfs_ms_view_extents(struct cfs_tx *t, uint64_t map, uint64_t off, uint64_t end,
			struct cfs_ext *ret, unsigned max, unsigned *ret_n)
{
	struct cfs_view *view = t->view;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	*ret_n = 0;
	cfs_key_u64x2(&k, CFS_KEY_EXTENT, map, off - cfs_min(off, (uint64_t)CFS_OBJECT_MAX));
	for (rc = cfs_ms_view_seek(t, &k, CFS_KEY_ID_LEN, &key, &v); *ret_n < max;
	     rc = cfs_ms_view_next(t, CFS_KEY_ID_LEN, &key, &v)) {
		struct cfs_ext *e = &ret[*ret_n];

		if (rc == CFS_META_MORE) {
			const uint64_t at = cfs_key_get_u64(view->at.b, CFS_KEY_ID_LEN);

			if (at <= off)
				continue;
			view->extents_end = at < end ? at : 0;
			return 0;
		}
		if (!rc)
			rc = cfs_ms_ext_decode(&key, &v, e);
		if (rc || e->off >= end)
			break;
		*ret_n += e->off + e->len > off;
	}
	return rc < 0 ? rc : 0;
}

/* ---- inodes ---- */

/* A nested volume is not preserved. Its root shows as an empty directory, also after its removal. */
int cfs_ms_view_inode(struct cfs_tx *t, uint64_t ino, int rc, struct cfs_inode *in)
{
	const struct cfs_snapshot *snap = &t->view->snap;
	const struct cfs_ts time = cfs_ns_ts(snap->time_ns);

	if (snap->slot == CFS_SLOT_LIVE)
		return cfs_ms_shown_inode(t, ino, rc, in);
	if (rc < 0 || !ino || ino >= snap->frontier)
		return rc < 0 ? rc : ENOENT;
	if (rc || in->volume != snap->volume || in->flags & CFS_IF_JUNCTION)
		*in = (struct cfs_inode){ .ino = ino,
					  .map = ino,
					  .parent = snap->dir,
					  .mode = S_IFDIR | 0555,
					  .nlink = 2,
					  .change = 1,
					  .atime = time,
					  .mtime = time,
					  .ctime = time,
					  .btime = time };
	in->view = (struct cfs_inode_view){ .epoch = t->view->epoch,
					    .slot = (uint32_t)snap->slot,
					    .is_root = ino == snap->dir };
	return in->nlink ? 0 : ENOENT;
}

static cfs_le64 in_slot(cfs_le64 ino, uint32_t slot)
{
	return ino ? cfs_cpu_to_le64(cfs_ino_in_slot(cfs_le64_to_cpu(ino), slot)) : 0;
}

void cfs_ms_view_attr(const struct cfs_inode *in, struct cfs_attr *attr)
{
	const uint32_t hidden =
		CFS_IF_VOLUME | CFS_IF_SNAPSHOTS | CFS_IF_PINNED | CFS_IF_AUTO_VOLUMES;

	attr->dotdot = in->view.is_root ? in_slot(attr->ino, CFS_SLOT_SNAPDIR) :
					  in_slot(attr->dotdot, in->view.slot);
	attr->ino = in_slot(attr->ino, in->view.slot);
	attr->parent = in_slot(attr->parent, in->view.slot);
	attr->gen = cfs_cpu_to_le64(in->gen ^ cfs_hash_u64(in->view.epoch));
	attr->flags &= ~cfs_cpu_to_le32(hidden);
}

int cfs_ms_any_attr(struct cfs_tx *t, uint64_t ino, struct cfs_attr *ret_attr)
{
	struct cfs_view view;
	struct cfs_inode in;
	int rc;

	if (cfs_ino_slot(ino) == CFS_SLOT_SNAPDIR)
		return cfs_ms_snapdir_attr(t, cfs_ino_live(ino), ret_attr);
	rc = cfs_ms_view_enter(t, &ino, &view);
	if (!rc)
		rc = cfs_ms_inode_get(t, ino, &in);
	cfs_ms_view_leave(t);
	if (!rc)
		cfs_ms_inode_attr(&in, ret_attr);
	return rc;
}

int cfs_ms_view_read(struct cfs_tx *t, const struct cfs_op *op, const uint8_t *body, uint32_t len,
		     struct cfs_ms_out *o)
{
	uint8_t request[REQUEST_BYTES_MAX];
	uint64_t ino = cfs_get_le64(body);
	struct cfs_view view;
	cfs_le64 live;
	int rc;

	if (len > sizeof(request))
		return ENAMETOOLONG;
	if (cfs_ino_slot(ino) == CFS_SLOT_SNAPDIR)
		return cfs_ms_snapdir_read(t, cfs_ino_live(ino), body, len, o);
	rc = cfs_ms_view_enter(t, &ino, &view);
	if (rc)
		return rc == ENOENT && o->opcode == CFS_OP_LOOKUP ? ESTALE : rc;
	live = cfs_cpu_to_le64(ino);
	memcpy(request, body, len);
	memcpy(request, &live, sizeof(live));
	if (o->opcode == CFS_OP_READDIR || o->opcode == CFS_OP_OPEN || o->opcode == CFS_OP_EXTENTS)
		view.skips_left = cfs_min(CFS_VIEW_SKIPS, t->m->entry_extents);
	rc = op->read(t, request, len, o);
	cfs_ms_view_leave(t);
	return rc;
}
