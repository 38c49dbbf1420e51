/* SPDX-License-Identifier: MIT */
/*
 * op_lock.c - POSIX range locks (fcntl, OFD) and flock, as replicated state of a session.
 *
 * An owner's locks on an inode never overlap, and neighbours of the same kind are one. Waiting,
 * cancelling and deadlocks are the leader's (lockwait.c): a LOCK that comes out of the log is
 * granted now or fails with EAGAIN. flock locks are whole-file locks in a space of their own.
 *
 * A session may have the lock lease of an inode (docs/internals/lease-protocol.md): a record in a third space. Nobody else has a
 * lock there then, and what the session itself has, it knows; it tells its locks before it returns the lease.
 * From format level 5 on the record may be of the kind CFS_LOCK_READ, and then stands only for read locks: others may have those too.
 */
#include "server/meta/locks/lock_table.h"
#include "server/meta/locks/proxy_locks.h"
#include "server/meta/standing.h"
#include "server/meta/volume/volume_i.h"

#define FEW_LOCKS	64u
#define FEW_FILES	256u
#define LOCK_END	INT64_MAX	/* to the end of the file */

int cfs_ms_lock_check(const struct cfs_lock_req *req)
{
	uint64_t start = cfs_le64_to_cpu(req->start), end = cfs_le64_to_cpu(req->end);

	if (start > end || end > LOCK_END)
		return EINVAL;
	if (req->space == CFS_LOCK_FLOCK)
		return start || end != LOCK_END ? EINVAL : 0;
	return req->space == CFS_LOCK_POSIX ? 0 : EINVAL;
}

static bool kind_ok(const struct cfs_lock_req *req)
{
	return req->kind == CFS_LOCK_READ || req->kind == CFS_LOCK_WRITE ||
	       req->kind == CFS_LOCK_UNLOCK;
}

static bool blocks(const struct cfs_lock *l, uint64_t session, const struct cfs_lock_req *req)
{
	if (l->session == session && l->owner == cfs_le64_to_cpu(req->owner))
		return false;
	if (l->kind != CFS_LOCK_WRITE && req->kind != CFS_LOCK_WRITE)
		return false;
	return l->start <= cfs_le64_to_cpu(req->end) && cfs_le64_to_cpu(req->start) <= l->end;
}

int cfs_ms_lock_conflict(struct cfs_tx *t, uint64_t session, const struct cfs_lock_req *req,
			 struct cfs_lock *ret)
{
	struct cfs_lock l;
	struct cfs_key k;
	MDB_val key, v;
	bool found = false;
	int rc;

	if (req->kind == CFS_LOCK_UNLOCK || !t->m->st.locks)
		return ENOENT;
	cfs_key_lock(&k, cfs_le64_to_cpu(req->ino), req->space, 0, 0, 0);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_SPACE_LEN, &key, &v);
	/* ends: CFS_META_LOCKS_INO_MAX */
	for (; !rc; rc = cfs_ms_db_next(t, &k, CFS_KEY_LOCK_SPACE_LEN, &key, &v)) {
		rc = cfs_ms_lock_decode(&key, &v, &l);
		if (rc)
			return rc;
		if (!blocks(&l, session, req) || (found && l.start >= ret->start))
			continue;
		*ret = l;
		found = true;
	}
	return rc != ENOENT ? rc : found ? 0 : ENOENT;
}

/* the record of the lock lease; ENOENT: nobody has it */
static int lease_find(struct cfs_tx *t, uint64_t ino, struct cfs_lock *ret_lease)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	if (!t->m->st.locks)
		return ENOENT;
	cfs_key_lock(&k, ino, CFS_LOCK_SPACE_LEASE, 0, 0, 0);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_SPACE_LEN, &key, &v);
	return rc ? rc : cfs_ms_lock_decode(&key, &v, ret_lease);
}

int cfs_meta_lock_lease(struct cfs_meta *m, uint64_t ino, enum cfs_lock_kind kind, uint64_t *ret_session)
{
	struct cfs_lock lease;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = lease_find(t, ino, &lease);
	if (rc || (lease.kind == CFS_LOCK_READ && kind == CFS_LOCK_READ))
		return rc ? rc : ENOENT;
	*ret_session = lease.session;
	return 0;
}

int cfs_meta_lock_blockers(struct cfs_meta *m, uint64_t session, const struct cfs_lock_req *req,
			   struct cfs_lock_holder *ret, unsigned max)
{
	struct cfs_lock l;
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, v;
	unsigned n = 0;
	int rc;

	rc = cfs_ms_state_rd(m, &t);
	if (rc || req->kind == CFS_LOCK_UNLOCK)
		return rc;
	cfs_key_lock(&k, cfs_le64_to_cpu(req->ino), req->space, 0, 0, 0);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_SPACE_LEN, &key, &v);
	for (; !rc && n < max; rc = cfs_ms_db_next(t, &k, CFS_KEY_LOCK_SPACE_LEN, &key, &v)) {
		rc = cfs_ms_lock_decode(&key, &v, &l);
		if (rc)
			return rc;
		/* an owner's locks follow each other: name it once */
		if (!blocks(&l, session, req) ||
		    (n && ret[n - 1].session == l.session && ret[n - 1].owner == l.owner))
			continue;
		ret[n++] = (struct cfs_lock_holder){ l.session, l.owner, l.pid };
	}
	return rc && rc != ENOENT ? rc : (int)n;
}

/* ---- changing ------------------------------------------------------------------- */
/* how many locks there are on the inode in this space */
static int count(struct cfs_tx *t, uint64_t ino, uint8_t space, uint32_t *ret_n)
{
	struct cfs_key k;
	MDB_val key, v;
	uint32_t n = 0;
	int rc;

	cfs_key_lock(&k, ino, space, 0, 0, 0);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_SPACE_LEN, &key, &v);
	for (; !rc; rc = cfs_ms_db_next(t, &k, CFS_KEY_LOCK_SPACE_LEN, &key, &v))
		n++;
	*ret_n = n;
	return rc == ENOENT ? 0 : rc;
}

/* ---- the lock lease -------------------------------------------------------------- */
static const struct cfs_lock lease_rec = { .end = LOCK_END, .kind = CFS_LOCK_WRITE };

static int lease_put(struct cfs_tx *t, uint64_t ino, bool shared)
{
	const uint32_t flags = (shared ? CFS_LR_SHARED : 0) | (t->version >= CFS_LOG_VERSION_LEVEL_5 ? CFS_LR_CONVERTS : 0);
	const struct cfs_lock_rep rep = { .leased = cfs_cpu_to_le32(1), .flags = cfs_cpu_to_le32(flags) };
	struct cfs_lock l = lease_rec;
	int rc;

	l.session = t->session;
	if (shared)
		l.kind = CFS_LOCK_READ;
	rc = cfs_ms_lock_put(t, ino, CFS_LOCK_SPACE_LEASE, &l);
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
	return rc ? rc : cfs_ms_lock_index(t, ino, t->session);
}

/* CFS_LOCK_CONVERT */
static int lease_convert(struct cfs_tx *t, uint64_t ino)
{
	struct cfs_lock l;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_LOCK, ino);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_INO_LEN, &key, &v);
	if (rc) /* It has nothing to convert. */
		return cfs_ms_optional(rc);
	for (; !rc; rc = cfs_ms_db_next(t, &k, CFS_KEY_LOCK_INO_LEN, &key, &v)) {
		rc = cfs_ms_lock_decode(&key, &v, &l);
		if (rc || l.session != t->session)
			return rc;
	}
	if (rc == ENOENT)
		rc = cfs_ms_lock_drop_file(t, t->session, ino);
	return rc ? rc : lease_put(t, ino, false);
}

/* with this lock, which its session then keeps itself; not while there is any other. *ret_leased: it was granted */
static int lease_grant(struct cfs_tx *t, const struct cfs_lock_req *req, bool *ret_leased)
{
	const uint64_t ino = cfs_le64_to_cpu(req->ino);
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_LOCK, ino);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_LOCK_INO_LEN, &key, &v);
	/* half of the room is for locks */
	if (rc != ENOENT || t->m->st.locks >= CFS_META_LOCKS_MAX / 2)
		return rc == ENOENT ? 0 : rc;
	*ret_leased = true;
	return lease_put(t, ino, t->version >= CFS_LOG_VERSION_LEVEL_5 && req->flags & CFS_LF_SHARED && req->kind == CFS_LOCK_READ);
}

int cfs_ms_req_lock(const uint8_t *body, uint32_t len, struct cfs_lock_req *ret_req, uint32_t *ret_n)
{
	uint32_t n = len / sizeof(*ret_req);
	struct cfs_lock_req req;

	if (!n || len % sizeof(req) || n > CFS_LOCK_TELL_MAX)
		return CFS_E_PROTO;
	for (uint32_t i = n; i-- > 0;) {
		memcpy(&req, body + i * sizeof(req), sizeof(req));
		if (n > 1 && !(req.flags & CFS_LF_TELL))
			return CFS_E_PROTO;
	}
	*ret_req = req;
	*ret_n = n;
	return 0;
}

/* one lock that was given out under a lease, or its end */
static int tell_one(struct cfs_tx *t, const struct cfs_lock_req *req)
{
	uint64_t ino = cfs_le64_to_cpu(req->ino);
	struct cfs_lock l = lease_rec;
	int rc = lease_find(t, ino, &l);

	/* the inode is gone, and its locks with it */
	if (rc == ENOENT || (!rc && l.session != t->session))
		return 0;
	if (!rc && req->kind == CFS_LOCK_RETURN) {
		rc = cfs_ms_lock_del(t, ino, CFS_LOCK_SPACE_LEASE, &l);
		return rc ? rc : cfs_ms_lock_index(t, ino, t->session);
	}
	l = cfs_ms_lock_of(t->session, req);
	if (!rc)
		rc = cfs_ms_lock_carve(t, ino, req->space, &l);
	return rc ? rc : cfs_ms_lock_put(t, ino, req->space, &l);
}

/* granted already, so that only what no working client comes to is refused; it then loses its session */
static int tell(struct cfs_tx *t, const uint8_t *body, uint32_t n)
{
	struct cfs_lock_req req;
	uint32_t locks = 0;
	int rc = 0;

	for (uint32_t i = 0; i < n; i++) {
		memcpy(&req, body + i * sizeof(req), sizeof(req));
		locks += req.kind != CFS_LOCK_RETURN;
		if (req.kind != CFS_LOCK_RETURN && req.kind != CFS_LOCK_READ && req.kind != CFS_LOCK_WRITE)
			return EINVAL;
		if (req.kind != CFS_LOCK_RETURN && cfs_ms_lock_check(&req))
			return EINVAL;
	}
	if (locks && t->m->st.locks + 2 * locks > 2 * CFS_META_LOCKS_MAX)
		return ENOLCK;
	for (uint32_t i = 0; i < n && !rc; i++) {
		memcpy(&req, body + i * sizeof(req), sizeof(req));
		rc = tell_one(t, &req);
	}
	return rc;
}

/*
 * 0 or ENOLCK. A full table still has room for a client with few locked files, on a file with few
 * locks, so that one program cannot take locking away from all others.
 */
static int table_has_room(struct cfs_tx *t, uint32_t inode_locks)
{
	uint64_t ino = 0;
	MDB_val v;
	int rc = 0;

	if (t->m->st.locks + 2 <= CFS_META_LOCKS_MAX)
		return 0;
	if (!cfs_ms_level_3(t) || inode_locks >= FEW_LOCKS || t->m->st.locks + 2 > 3 * CFS_META_LOCKS_MAX)
		return ENOLCK;
	for (unsigned left = FEW_FILES; !rc && left; left--, ino++)
		rc = cfs_ms_next_pair(t, CFS_KEY_LOCKED, t->session, &ino, &v);
	return rc ? cfs_ms_optional(rc) : ENOLCK;
}

static bool is_reclaim(const struct cfs_tx *t, const struct cfs_lock_req *req)
{
	return t->version >= CFS_LOG_VERSION_LEVEL_5 && cfs_lock_is_reclaim(req);
}

int cfs_ms_op_lock(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_lock want, other, lease;
	struct cfs_lock_req req;
	struct cfs_inode in;
	uint64_t ino;
	bool leased = false;
	uint32_t n;
	int rc;

	rc = cfs_ms_req_lock(body, len, &req, &n);
	if (rc)
		return rc;
	if (req.flags & CFS_LF_TELL)
		return tell(t, body, n);
	ino = cfs_le64_to_cpu(req.ino);
	if (req.kind == CFS_LOCK_CONVERT && t->version >= CFS_LOG_VERSION_LEVEL_5)
		return req.flags & CFS_LF_LEASE ? lease_convert(t, ino) : 0;
	rc = kind_ok(&req) ? cfs_ms_lock_check(&req) : EINVAL;
	if (!rc)
		rc = cfs_ms_inode_get(t, ino, &in);
	if (rc)
		return rc;
	rc = lease_find(t, ino, &lease);
	if (!rc && lease.session != t->session && lease.kind == CFS_LOCK_READ && req.kind != CFS_LOCK_WRITE)
		rc = ENOENT;
	if (!rc) /* another session has no lock to give up here, and the leader has the lease returned before it may have one */
		return lease.session == t->session ? (int)CFS_E_LEASED :
		       req.kind == CFS_LOCK_UNLOCK ? 0 :
						     EAGAIN;
	if (rc == ENOENT && is_reclaim(t, &req)) {
		rc = cfs_ms_proxy_reclaim(t, &req);
		if (rc != ENOENT)
			return rc;
	}
	if (rc == ENOENT)
		rc = cfs_ms_lock_conflict(t, t->session, &req, &other);
	if (rc != ENOENT)
		return rc ? rc : EAGAIN;
	rc = count(t, ino, req.space, &n);
	if (rc)
		return rc;
	/* a request adds at most two; giving up must stay possible at the limit */
	if (n + 2 > CFS_META_LOCKS_INO_MAX * (req.kind == CFS_LOCK_UNLOCK ? 2 : 1))
		return ENOLCK;
	rc = req.kind == CFS_LOCK_UNLOCK ? 0 : table_has_room(t, n);
	if (rc)
		return rc;
	if (req.flags & CFS_LF_LEASE && req.kind != CFS_LOCK_UNLOCK) {
		rc = lease_grant(t, &req, &leased);
		if (rc || leased)
			return rc;
	}

	want = cfs_ms_lock_of(t->session, &req);
	return cfs_ms_lock_set(t, ino, req.space, &want);
}

/* ---- ends of inodes and sessions ------------------------------------------------ */
/* every lock under the first prefix_len bytes of *k */
static int drop(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len)
{
	struct cfs_lock l;
	uint8_t space;
	uint64_t ino;
	MDB_val key, v;
	int rc;

	/* ends: each turn removes one */
	while (!(rc = cfs_ms_db_seek(t, k, prefix_len, &key, &v))) {
		rc = cfs_ms_lock_decode(&key, &v, &l);
		if (rc)
			return rc;
		ino = cfs_key_get_u64(key.mv_data, 1);
		space = ((const uint8_t *)key.mv_data)[9];
		rc = cfs_ms_lock_del(t, ino, space, &l);
		if (!rc)
			rc = cfs_ms_lock_index(t, ino, l.session);
		if (rc)
			return rc;
	}
	return rc == ENOENT ? 0 : rc;
}

int cfs_ms_lock_drop_ino(struct cfs_tx *t, uint64_t ino)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_LOCK, ino);
	return drop(t, &k, CFS_KEY_LOCK_INO_LEN);
}

int cfs_ms_lock_drop_file(struct cfs_tx *t, uint64_t session, uint64_t ino)
{
	struct cfs_key k;
	int rc = cfs_ms_proxy_note_losses(t, session, ino);

	for (uint8_t space = CFS_LOCK_POSIX; !rc && space <= CFS_LOCK_SPACE_LEASE; space++) {
		cfs_key_lock(&k, ino, space, session, 0, 0);
		rc = drop(t, &k, CFS_KEY_LOCK_SESSION_LEN);
	}
	/* The LOCKED key goes even if it had no lock behind it. */
	return rc ? rc : cfs_ms_lock_index(t, ino, session);
}

int cfs_ms_lock_drop_session(struct cfs_tx *t, uint64_t session)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	/* ends: the last lock of an inode takes its LOCKED key along */
	for (;;) {
		cfs_key_u64(&k, CFS_KEY_LOCKED, session);
		rc = cfs_ms_db_seek(t, &k, 9, &key, &v);
		if (rc)
			return rc == ENOENT ? 0 : rc;
		if (key.mv_size != 17)
			return -EUCLEAN;
		rc = cfs_ms_lock_drop_file(t, session, cfs_key_get_u64(key.mv_data, 9));
		if (rc)
			return rc;
	}
}
