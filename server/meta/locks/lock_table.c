// SPDX-License-Identifier: MIT
/* lock_table.c - see lock_table.h. */
#include "server/meta/locks/lock_table.h"

int cfs_ms_lock_decode(const MDB_val *k, const MDB_val *v, struct cfs_lock *ret)
{
	struct cfs_lock_rec r;

	if (k->mv_size != CFS_KEY_LOCK_LEN || v->mv_size != sizeof(r))
		return -EUCLEAN;
	memcpy(&r, v->mv_data, sizeof(r));
	*ret = (struct cfs_lock){
		.session = cfs_key_get_u64(k->mv_data, 10),
		.owner = cfs_key_get_u64(k->mv_data, 18),
		.start = cfs_key_get_u64(k->mv_data, 26),
		.end = cfs_le64_to_cpu(r.end),
		.kind = cfs_le32_to_cpu(r.kind),
		.pid = cfs_le32_to_cpu(r.pid),
	};
	return 0;
}

int cfs_ms_lock_put(struct cfs_tx *t, uint64_t ino, uint8_t space, const struct cfs_lock *l)
{
	struct cfs_lock_rec r = {
		.end = cfs_cpu_to_le64(l->end),
		.kind = cfs_cpu_to_le32(l->kind),
		.pid = cfs_cpu_to_le32(l->pid),
	};
	struct cfs_key k;

	t->m->st.locks++;
	cfs_key_lock(&k, ino, space, l->session, l->owner, l->start);
	return cfs_ms_db_put(t, &k, &r, sizeof(r));
}

int cfs_ms_lock_del(struct cfs_tx *t, uint64_t ino, uint8_t space, const struct cfs_lock *l)
{
	struct cfs_key k;

	t->m->st.locks--;
	cfs_key_lock(&k, ino, space, l->session, l->owner, l->start);
	return cfs_ms_db_del(t, &k);
}

/* takes [start, end] out of an own lock, or merges it into *want when it is of the same kind */
static int replace(struct cfs_tx *t, uint64_t ino, uint8_t space, const struct cfs_lock *l,
		   struct cfs_lock *want, uint64_t start, uint64_t end)
{
	struct cfs_lock piece = *l;
	int rc;

	if (l->kind == want->kind) {
		want->start = cfs_min(want->start, l->start);
		want->end = cfs_max(want->end, l->end);
		return cfs_ms_lock_del(t, ino, space, l);
	}
	if (l->end < start || l->start > end) /* a neighbour of another kind */
		return 0;
	rc = cfs_ms_lock_del(t, ino, space, l);
	if (!rc && l->start < start) {
		piece.end = start - 1;
		rc = cfs_ms_lock_put(t, ino, space, &piece);
	}
	if (!rc && l->end > end) {
		piece.start = end + 1;
		piece.end = l->end;
		rc = cfs_ms_lock_put(t, ino, space, &piece);
	}
	return rc;
}

int cfs_ms_lock_carve(struct cfs_tx *t, uint64_t ino, uint8_t space, struct cfs_lock *want)
{
	uint64_t start = want->start, end = want->end, from = 0;
	struct cfs_lock l;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	/*
	 * ends: `from` grows past every own lock; pieces that are put behind it are not touched
	 * again
	 */
	for (;;) {
		cfs_key_lock(&k, ino, space, want->session, want->owner, from);
		rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_OWNER_LEN, &key, &v);
		if (rc)
			return rc == ENOENT ? 0 : rc;
		rc = cfs_ms_lock_decode(&key, &v, &l);
		if (rc)
			return rc;
		if (l.start > end && l.start - end > 1)
			return 0;
		from = l.start + 1;
		if (l.end < start && start - l.end > 1)
			continue;
		rc = replace(t, ino, space, &l, want, start, end);
		if (rc)
			return rc;
	}
}

int cfs_ms_lock_index(struct cfs_tx *t, uint64_t ino, uint64_t session)
{
	struct cfs_key k, locked;
	bool any = false;
	MDB_val key, v;
	int rc, have;

	for (uint8_t space = CFS_LOCK_POSIX; space <= CFS_LOCK_SPACE_LEASE && !any; space++) {
		cfs_key_lock(&k, ino, space, session, 0, 0);
		rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_SESSION_LEN, &key, &v);
		if (rc && rc != ENOENT)
			return rc;
		any = rc == 0;
	}
	cfs_key_u64x2(&locked, CFS_KEY_LOCKED, session, ino);
	have = cfs_ms_db_get(t, &locked, &v);
	if (have < 0)
		return have;
	if (any)
		return have == 0 ? 0 : cfs_ms_db_put(t, &locked, "", 0);
	return have == 0 ? cfs_ms_db_del(t, &locked) : 0;
}

int cfs_ms_lock_set(struct cfs_tx *t, uint64_t ino, uint8_t space, struct cfs_lock *want)
{
	int rc = cfs_ms_lock_carve(t, ino, space, want);

	if (!rc && want->kind != CFS_LOCK_UNLOCK)
		rc = cfs_ms_lock_put(t, ino, space, want);
	return rc ? rc : cfs_ms_lock_index(t, ino, want->session);
}

struct cfs_lock cfs_ms_lock_of(uint64_t session, const struct cfs_lock_req *req)
{
	return (struct cfs_lock){
		.session = session,
		.owner = cfs_le64_to_cpu(req->owner),
		.start = cfs_le64_to_cpu(req->start),
		.end = cfs_le64_to_cpu(req->end),
		.kind = req->kind,
		.pid = cfs_le32_to_cpu(req->pid),
	};
}
