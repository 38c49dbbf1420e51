// SPDX-License-Identifier: MIT
/* session.c - reads the records of sessions, and releases the inodes and marks of one that ends. */
#include "server/meta/meta_i.h"
#include "server/meta/writers.h"

int cfs_ms_session_get(struct cfs_tx *t, uint64_t session, struct cfs_session_rec *ret_rec)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_SESSION, session);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc;
	if (v.mv_size < sizeof(*ret_rec))
		return -EUCLEAN;
	memcpy(ret_rec, v.mv_data, sizeof(*ret_rec));
	return v.mv_size == sizeof(*ret_rec) + cfs_le32_to_cpu(ret_rec->name_len) ? 0 : -EUCLEAN;
}

static int drop_marks(struct cfs_tx *t, uint64_t session, uint32_t *left, bool *ret_more)
{
	uint64_t ino = 0;
	MDB_val v;
	int rc;

	while (!(rc = cfs_ms_next_pair(t, CFS_KEY_MARK, session, &ino, &v))) {
		*ret_more = !*left;
		if (*ret_more)
			return 0;
		(*left)--;
		rc = cfs_ms_del_pair(t, CFS_KEY_MARK, session, ino);
		if (rc)
			return rc;
	}
	return rc == ENOENT ? 0 : rc;
}

int cfs_ms_session_drop_held(struct cfs_tx *t, uint64_t session, uint32_t *left, bool *ret_more)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	*ret_more = false;
	/* Each turn removes one key. Files with many extents go to PURGE. */
	cfs_key_u64(&k, CFS_KEY_HELD, session);
	while (!(rc = cfs_ms_db_seek(t, &k, 9, &key, &v))) {
		if (key.mv_size != 17)
			return -EUCLEAN;
		*ret_more = !*left;
		if (*ret_more)
			return 0;
		(*left)--;
		rc = cfs_ms_inode_unhold(t, cfs_key_get_u64(key.mv_data, 9), session,
					 CFS_META_CLOSE_EXTENTS);
		if (rc)
			return rc == ENOENT ? -EUCLEAN : rc;
	}
	return rc == ENOENT ? drop_marks(t, session, left, ret_more) : rc;
}

bool cfs_meta_session_exists(struct cfs_meta *m, uint64_t session)
{
	struct cfs_session_rec s;
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) ||
	       cfs_ms_session_get(t, session, &s) != ENOENT; /* unreadable is not absent */
}

uint64_t cfs_meta_session_principal(struct cfs_meta *m, uint64_t session)
{
	struct cfs_session_rec s;
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) || cfs_ms_session_get(t, session, &s) ? 0 :
									      cfs_get_le64(s.nonce);
}

uint32_t cfs_meta_session_client(struct cfs_meta *m, uint64_t session)
{
	struct cfs_session_rec s;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_session_get(t, session, &s))
		return 0;
	return cfs_get_le32(s.nonce + sizeof(s.nonce) - sizeof(cfs_le32));
}

int cfs_meta_sessions(struct cfs_meta *m,
		      int (*cb)(void *arg, uint64_t session, uint32_t slots, const char *name),
		      void *arg)
{
	char name[CFS_NAME_MAX + 1];
	struct cfs_session_rec s;
	uint64_t session = 0;
	struct cfs_tx *t;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	/* Each session needs a seek of its own, because the callback may read, too. */
	for (;; session++) {
		rc = cfs_ms_state_rd(m, &t);
		if (rc)
			return rc;
		cfs_key_u64(&k, CFS_KEY_SESSION, session);
		rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
		if (rc)
			return rc == ENOENT ? 0 : rc;
		if (key.mv_size != 9 || v.mv_size < sizeof(s))
			return -EUCLEAN;
		session = cfs_key_get_u64(key.mv_data, 1);
		memcpy(&s, v.mv_data, sizeof(s));
		if (v.mv_size - sizeof(s) > CFS_NAME_MAX)
			return -EUCLEAN;
		memcpy(name, (const uint8_t *)v.mv_data + sizeof(s), v.mv_size - sizeof(s));
		name[v.mv_size - sizeof(s)] = 0;
		rc = cb(arg, session, cfs_le32_to_cpu(s.slots), name);
		if (rc)
			return rc;
	}
}

bool cfs_meta_session_holds(struct cfs_meta *m, uint64_t session)
{
	struct cfs_key locked, held;
	struct cfs_tx *t;
	MDB_val key, v;

	cfs_key_u64(&locked, CFS_KEY_LOCKED, session);
	cfs_key_u64(&held, CFS_KEY_HELD, session);
	return cfs_ms_state_rd(m, &t) ||
	       cfs_ms_db_seek(t, &locked, locked.len, &key, &v) != ENOENT ||
	       cfs_ms_db_seek(t, &held, held.len, &key, &v) != ENOENT;
}

static int drop_succession(struct cfs_tx *t, enum cfs_key_type type, uint64_t id)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	if (t->m->st.level < CFS_LEVEL_5)
		return 0;
	cfs_key_u64(&k, type, id);
	rc = cfs_ms_db_get(t, &k, &v);
	return rc == ENOENT ? 0 : rc ?: cfs_ms_db_del(t, &k);
}

int cfs_ms_claim_drop(struct cfs_tx *t, uint64_t session)
{
	return drop_succession(t, CFS_KEY_CLAIM, session);
}

int cfs_ms_writer_drop(struct cfs_tx *t, uint64_t dir)
{
	return drop_succession(t, CFS_KEY_WRITER, dir);
}
