// SPDX-License-Identifier: MIT
/* marks.c - see marks.h. */
#include "server/meta/marks.h"

#include "server/meta/meta_i.h"

int cfs_ms_mark(struct cfs_tx *t, uint64_t session, uint64_t ino, enum cfs_mark_kind kind)
{
	const uint8_t value = (uint8_t)kind;
	struct cfs_key k;
	MDB_val v;
	int rc;

	if (t->version < CFS_LOG_VERSION_LEVEL_5)
		return 0;
	cfs_key_u64x2(&k, CFS_KEY_MARK, session, ino);
	if (kind != CFS_MARK_NONE)
		return cfs_ms_db_put(t, &k, &value, sizeof(value));
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc == ENOENT ? 0 : rc;
	return cfs_ms_db_del(t, &k);
}

static bool changes_are_valid(const uint8_t *body, uint32_t len)
{
	struct cfs_mark_change change;

	if (len % sizeof(change) || len / sizeof(change) > CFS_MARK_CHANGES_MAX)
		return false;
	for (uint32_t at = 0; at < len; at += sizeof(change)) {
		memcpy(&change, body + at, sizeof(change));
		if (cfs_le32_to_cpu(change.kind) != CFS_MARK_NONE &&
		    !cfs_mark_is_valid(cfs_le64_to_cpu(change.ino), cfs_le32_to_cpu(change.kind)))
			return false;
	}
	return true;
}

int cfs_ms_op_marks(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_mark_change change;
	struct cfs_session_rec open;

	if (t->version < CFS_LOG_VERSION_LEVEL_5 || !changes_are_valid(body, len))
		return CFS_E_PROTO;
	for (uint32_t at = 0; at < len; at += sizeof(change)) {
		uint64_t session;
		int rc;

		memcpy(&change, body + at, sizeof(change));
		session = cfs_le64_to_cpu(change.session);
		rc = cfs_ms_session_get(t, session, &open);
		if (!rc)
			rc = cfs_ms_mark(t, session, cfs_le64_to_cpu(change.ino),
					 cfs_le32_to_cpu(change.kind));
		if (rc && rc != ENOENT)
			return rc;
	}
	return 0;
}

int cfs_meta_next_mark(struct cfs_meta *m, uint64_t session, uint64_t *ino,
		       enum cfs_mark_kind *ret_kind)
{
	struct cfs_tx *t;
	MDB_val v;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_next_pair(t, CFS_KEY_MARK, session, ino, &v);
	if (rc)
		return rc == ENOENT ? -ENOENT : rc;
	if (v.mv_size != 1 || !cfs_mark_is_valid(*ino, *(const uint8_t *)v.mv_data))
		return -EUCLEAN;
	*ret_kind = *(const uint8_t *)v.mv_data;
	return 0;
}

bool cfs_meta_marks_are_complete(struct cfs_meta *m, uint64_t session)
{
	enum cfs_mark_kind kind;
	uint64_t ino = 0;

	return !cfs_meta_next_mark(m, session, &ino, &kind) && kind == CFS_MARK_COMPLETE;
}
