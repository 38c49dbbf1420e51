/* SPDX-License-Identifier: MIT */
/*
 * op_session.c - sessions as replicated state: opening (idempotent by nonce), closing and
 * fencing, and the cluster map. Session numbers grow and are never used again.
 */
#include "server/meta/meta_i.h"

#include "placement/map_delta.h"
#include "server/meta/replies.h"
#include "server/meta/rewrite_i.h"
#include "server/meta/standing.h"
#include "server/meta/marks.h"
#include "server/meta/locks/proxy_locks.h"
#include "server/meta/writers.h"

static void open_reply(struct cfs_tx *t, uint64_t session, uint32_t slots)
{
	struct cfs_session_open_rep rep = {
		.session = cfs_cpu_to_le64(session), .slots = cfs_cpu_to_le32(slots),
	};

	if (cfs_ms_writer_role(t, session, NULL) == CFS_WRITER_DEPOSED)
		rep.flags = cfs_cpu_to_le32(CFS_SESSION_DEPOSED);
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
}

/* @rec is a cfs_session_rec and its name. The session's ID is the counter's value. */
static int add_session(struct cfs_tx *t, const uint8_t *rec, size_t len)
{
	const uint64_t session = t->m->st.next_session++;
	const cfs_le64 le = cfs_cpu_to_le64(session);
	struct cfs_key k;
	int rc;

	t->m->st.sessions++;
	cfs_key_nonce(&k, rec + offsetof(struct cfs_session_rec, nonce));
	rc = cfs_ms_db_put(t, &k, &le, sizeof(le));
	cfs_key_u64(&k, CFS_KEY_SESSION, session);
	if (!rc)
		rc = cfs_ms_db_put(t, &k, rec, len);
	return rc ? rc : cfs_ms_mark(t, session, 0, CFS_MARK_COMPLETE);
}

int cfs_ms_op_session_open(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	uint8_t rec[sizeof(struct cfs_session_rec) + CFS_NAME_MAX];
	struct cfs_session_rec r, old;
	struct cfs_session_open_req req;
	struct cfs_writer_claim claim;
	uint32_t slots, name_len;
	bool has_claim;
	uint64_t session;
	struct cfs_key k;
	cfs_le64 le;
	int rc;

	if (len < sizeof(req))
		return CFS_E_PROTO;
	memcpy(&req, body, sizeof(req));
	name_len = cfs_le32_to_cpu(req.name_len);
	has_claim = t->version >= CFS_LOG_VERSION_LEVEL_5 &&
		    len == sizeof(req) + name_len + sizeof(claim);
	if (name_len > CFS_NAME_MAX || (len != sizeof(req) + name_len && !has_claim))
		return CFS_E_PROTO;
	slots = cfs_le32_to_cpu(req.slots);
	slots = slots < 1 ? 1 : slots > CFS_SLOTS_MAX ? CFS_SLOTS_MAX : slots;
	cfs_key_nonce(&k, req.nonce);
	rc = cfs_ms_db_get_fixed(t, &k, &le, sizeof(le));
	if (!rc) {
		rc = cfs_ms_session_get(t, cfs_le64_to_cpu(le), &old);
		if (!rc)
			open_reply(t, cfs_le64_to_cpu(le), cfs_le32_to_cpu(old.slots));
		return rc == ENOENT ? -EUCLEAN : rc;
	}
	if (rc != ENOENT)
		return rc;
	if (t->m->st.sessions >= CFS_META_SESSIONS_MAX)
		return ENFILE;

	rc = cfs_ms_replies_trim(t);
	if (rc)
		return rc;
	session = t->m->st.next_session;
	memcpy(r.nonce, req.nonce, sizeof(r.nonce));
	r.slots = cfs_cpu_to_le32(slots);
	r.name_len = req.name_len;
	memcpy(rec, &r, sizeof(r));
	memcpy(rec + sizeof(r), body + sizeof(req), name_len);
	rc = add_session(t, rec, sizeof(r) + name_len);
	if (!rc && has_claim) {
		memcpy(&claim, body + sizeof(req) + name_len, sizeof(claim));
		rc = cfs_ms_claim_put(t, session, &claim);
	}
	open_reply(t, session, slots);
	return rc;
}

int cfs_ms_op_writer(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_writer_req req;
	struct cfs_inode dir;
	int rc;

	if (t->version < CFS_LOG_VERSION_LEVEL_5)
		return EOPNOTSUPP;
	if (len < sizeof(req) || len > sizeof(req) + CFS_NAME_MAX)
		return CFS_E_PROTO;
	memcpy(&req, body, sizeof(req));
	if (len - sizeof(req) != cfs_le32_to_cpu(req.name_len))
		return CFS_E_PROTO;
	if (cfs_ino_is_view(cfs_le64_to_cpu(req.claim.dir)))
		return EROFS;
	rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.claim.dir), &dir);
	if (!rc && !S_ISDIR(dir.mode))
		rc = ENOTDIR;
	return rc ? rc : cfs_ms_writer_decide(t, &req, (const char *)body + sizeof(req));
}

static int drop_held(struct cfs_tx *t, uint64_t session)
{
	struct cfs_key k;
	bool more;
	int rc = cfs_ms_session_drop_held(t, session, &t->may_drop, &more);

	if (rc || !more)
		return rc;
	cfs_key_u64x2(&k, CFS_KEY_PURGE, 0, session);
	t->m->st.purging++;
	return cfs_ms_db_put(t, &k, "", 0);
}

/* SESSION_CLOSE and CFS_LOG_FENCE: the record's session */
int cfs_ms_op_session_close(struct cfs_tx *t, bool keep_replies)
{
	struct cfs_session_rec r;
	struct cfs_key k;
	int rc;

	rc = cfs_ms_session_get(t, t->session, &r);
	if (rc)
		return rc == ENOENT ? CFS_E_BADSESSION : rc;
	rc = cfs_ms_lock_drop_session(t, t->session);
	if (!rc)
		rc = drop_held(t, t->session);
	if (!rc)
		rc = keep_replies ? cfs_ms_replies_keep(t, t->session, &r) : cfs_ms_replies_drop(t, t->session);
	if (!rc)
		rc = cfs_ms_range_drop(t, t->session);
	if (!rc)
		rc = cfs_ms_standing_drop(t, t->session);
	if (!rc)
		rc = cfs_ms_claim_drop(t, t->session);
	if (rc)
		return rc;
	cfs_key_nonce(&k, r.nonce);
	rc = cfs_ms_db_del(t, &k);
	if (rc)
		return rc;
	cfs_key_u64(&k, CFS_KEY_SESSION, t->session);
	t->m->st.sessions--;
	return cfs_ms_db_del(t, &k);
}

int cfs_ms_op_session_leave(struct cfs_tx *t, bool keep_replies)
{
	uint8_t rec[sizeof(struct cfs_session_rec) + CFS_NAME_MAX];
	const uint64_t keeper = t->m->st.next_session;
	const cfs_le64 reply = cfs_cpu_to_le64(keeper);
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_SESSION, t->session);
	if (t->version < CFS_LOG_VERSION_LEVEL_5 || cfs_ms_db_get(t, &k, &v) ||
	    v.mv_size > sizeof(rec))
		return cfs_ms_op_session_close(t, keep_replies);
	memcpy(rec, v.mv_data, v.mv_size);
	rc = cfs_ms_proxy_move(t, keeper);
	if (rc)
		return rc == ENOENT ? cfs_ms_op_session_close(t, keep_replies) : rc;
	rc = cfs_ms_op_session_close(t, keep_replies);
	if (!rc)
		rc = add_session(t, rec, v.mv_size);
	memcpy(t->rep, &reply, sizeof(reply));
	t->rep_len = sizeof(reply);
	return rc ? rc : cfs_ms_standing_put(t, keeper, CFS_STANDING_KEEPER);
}

static int end_session(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *v)
{
	(void)v;
	t->session = cfs_key_get_u64(k->b, 1);
	return cfs_ms_op_session_close(t, false);
}

int cfs_ms_end_sessions(struct cfs_meta *m)
{
	return cfs_ms_for_each(m, CFS_KEY_SESSION, 1, end_session);
}

/* RELEASE: files that the session held may be gone already, or have a name again */
int cfs_ms_op_release(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	const uint8_t *inos;
	uint32_t n;
	int rc;

	rc = cfs_ms_req_release(body, len, &n, &inos);
	for (uint32_t i = 0; !rc && i < n; i++) {
		rc = cfs_ms_inode_unhold(t, cfs_get_le64(inos + 8 * (size_t)i), t->session,
					 CFS_META_CLOSE_EXTENTS);
		if (rc == ENOENT)
			rc = 0;
	}
	return rc;
}

/* ---- the cluster map ------------------------------------------------------------ */
static int read_map(struct cfs_tx *t, struct cfs_map **ret_map, const char **ret_why)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_init(&k, CFS_KEY_MAP);
	rc = cfs_ms_db_get(t, &k, &v);
	if (!rc)
		rc = cfs_map_decode(v.mv_data, v.mv_size, ret_map, ret_why);
	return rc == -EPROTO ? -EUCLEAN : rc;
}

/* @body is what has led to @map. */
static int store_map(struct cfs_tx *t, const struct cfs_map *map, const uint8_t *body, uint32_t len)
{
	struct cfs_map_bytes *image = map->large ? cfs_map_pack(NULL, map) : NULL;
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_MAP);
	if (!map->large)
		return cfs_ms_db_put(t, &k, body, len);
	rc = image ? cfs_ms_db_put(t, &k, image->data, image->len) : -ENOMEM;
	cfs_map_bytes_put(image);
	return rc;
}

int cfs_ms_op_map(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_map *old = NULL, *map = NULL;
	const char *why;
	int rc;

	if (cfs_map_is_large(body, len) ? t->version < CFS_LOG_VERSION_LEVEL_3 : len > CFS_BODY_MAX)
		return CFS_E_PROTO;
	rc = read_map(t, &old, &why);
	if (!rc || rc == ENOENT)
		rc = cfs_map_apply(old, body, len, &map, &why);
	if (rc == -ESTALE || (!rc && old && map->epoch <= old->epoch))
		rc = CFS_E_MAPEPOCH;
	else if (rc == -EPROTO)
		rc = CFS_E_PROTO;
	else if (!rc)
		rc = store_map(t, map, body, len);
	cfs_map_put(old);
	cfs_map_put(map);
	return rc;
}

int cfs_meta_map(struct cfs_meta *m, struct cfs_map **ret_map, const char **ret_why)
{
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = read_map(t, ret_map, ret_why);
	return rc == ENOENT ? -ENOENT : rc;
}
