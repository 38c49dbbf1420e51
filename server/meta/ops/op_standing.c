// SPDX-License-Identifier: MIT
/* op_standing.c - see standing.h. */
#include "server/meta/standing.h"

#include "server/meta/volume/volume_i.h"

int cfs_ms_standing_drop(struct cfs_tx *t, uint64_t session)
{
	struct cfs_standing_rec rec;
	uint64_t ino = 0;
	struct cfs_key k;
	MDB_val v;
	int rc = cfs_ms_standing_get(t, session, &rec);

	if (rc || cfs_le32_to_cpu(rec.standing) == CFS_STANDING_PLAIN)
		return rc;
	while (!(rc = cfs_ms_next_pair(t, CFS_KEY_REVOKED, session, &ino, &v))) {
		cfs_key_u64x2(&k, CFS_KEY_REVOKED, session, ino);
		rc = cfs_ms_db_del(t, &k);
		if (rc)
			return rc;
	}
	return rc == ENOENT ? cfs_ms_del_id(t, CFS_KEY_STANDING, session) : rc;
}

int cfs_ms_standing_put(struct cfs_tx *t, uint64_t session, enum cfs_standing standing)
{
	const struct cfs_standing_rec rec = { .since_ns = cfs_cpu_to_le64(cfs_ms_elapsed_ns(t)),
					      .standing = cfs_cpu_to_le32(standing) };
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_STANDING, session);
	return cfs_ms_db_put(t, &k, &rec, sizeof(rec));
}

int cfs_ms_op_standing(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_standing_change change;
	struct cfs_session_rec open;
	uint64_t session;
	uint32_t standing;
	int rc;

	if (t->version < CFS_LOG_VERSION_LEVEL_4 || len != sizeof(change))
		return CFS_E_PROTO;
	memcpy(&change, body, sizeof(change));
	session = cfs_le64_to_cpu(change.session);
	standing = cfs_le32_to_cpu(change.standing);
	if (standing > CFS_STANDING_SILENT)
		return CFS_E_PROTO;
	rc = cfs_ms_session_get(t, session, &open);
	if (rc)
		return rc == ENOENT ? CFS_E_BADSESSION : rc;
	rc = standing == CFS_STANDING_SILENT ? 0 : cfs_ms_standing_drop(t, session);
	if (rc || standing == CFS_STANDING_PLAIN)
		return rc;
	return cfs_ms_standing_put(t, session, standing);
}

int cfs_ms_op_revoke(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_lock_revocation revocation;
	struct cfs_standing_rec rec;
	uint64_t session, ino;
	struct cfs_key k;
	MDB_val v;
	int rc;

	if (t->version < CFS_LOG_VERSION_LEVEL_4 || len != sizeof(revocation))
		return CFS_E_PROTO;
	memcpy(&revocation, body, sizeof(revocation));
	session = cfs_le64_to_cpu(revocation.session);
	ino = cfs_le64_to_cpu(revocation.ino);
	rc = cfs_ms_standing_get(t, session, &rec);
	if (rc)
		return rc;
	if (cfs_le32_to_cpu(rec.standing) != CFS_STANDING_SILENT)
		return EBUSY;
	cfs_key_u64x2(&k, CFS_KEY_LOCKED, session, ino);
	rc = cfs_ms_db_get(t, &k, &v);
	if (!rc)
		rc = cfs_ms_lock_drop_file(t, session, ino);
	cfs_key_u64x2(&k, CFS_KEY_REVOKED, session, ino);
	return rc ? rc : cfs_ms_db_put(t, &k, "", 0);
}

int cfs_meta_standing(struct cfs_meta *m, uint64_t session, struct cfs_standing_rec *ret_rec)
{
	struct cfs_tx *t;
	const int rc = cfs_ms_state_rd(m, &t);

	return rc ? rc : cfs_ms_standing_get(t, session, ret_rec);
}

int cfs_meta_resume_list(struct cfs_meta *m, uint64_t session, enum cfs_resume_step step,
			 uint64_t from, cfs_le64 *ret_inos)
{
	const enum cfs_key_type type = step == CFS_RESUME_LOCKS ? CFS_KEY_REVOKED : CFS_KEY_HELD;
	struct cfs_tx *t;
	unsigned n = 0;
	MDB_val v;
	int rc = cfs_ms_state_rd(m, &t);

	for (; !rc && n < CFS_RESUME_LIST_MAX; from++) {
		rc = cfs_ms_next_pair(t, type, session, &from, &v);
		if (!rc)
			ret_inos[n++] = cfs_cpu_to_le64(from);
	}
	return rc < 0 ? rc : (int)n;
}
