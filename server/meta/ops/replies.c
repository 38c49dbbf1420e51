// SPDX-License-Identifier: MIT
/* replies.c - see replies.h. */
#include "server/meta/replies.h"

#include "server/meta/meta_i.h"

enum { TYPE_LEN = 1, TYPE_AND_ID_LEN = 9 };

int cfs_ms_replies_drop(struct cfs_tx *t, uint64_t session)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_slot(&k, session, 0);
	while (!(rc = cfs_ms_db_seek(t, &k, TYPE_AND_ID_LEN, &key, &v))) {
		if (key.mv_size != k.len)
			return -EUCLEAN;
		cfs_key_slot(&k, session, cfs_key_get_u32(key.mv_data, TYPE_AND_ID_LEN));
		rc = cfs_ms_db_del(t, &k);
		if (rc)
			return rc;
	}
	return rc == ENOENT ? 0 : rc;
}

static int forget_eviction(struct cfs_tx *t, uint64_t number)
{
	struct cfs_key k;
	cfs_le64 session;
	int rc;

	cfs_key_u64(&k, CFS_KEY_EVICTION, number);
	rc = cfs_ms_db_get_fixed(t, &k, &session, sizeof(session));
	if (!rc)
		rc = cfs_ms_db_del(t, &k);
	if (rc)
		return rc == ENOENT ? -EUCLEAN : rc;
	cfs_key_u64(&k, CFS_KEY_EVICTED, cfs_le64_to_cpu(session));
	rc = cfs_ms_db_del(t, &k);
	return rc ? rc : cfs_ms_replies_drop(t, cfs_le64_to_cpu(session));
}

int cfs_ms_replies_keep(struct cfs_tx *t, uint64_t session, const struct cfs_session_rec *rec)
{
	const cfs_le64 value = cfs_cpu_to_le64(session);
	struct cfs_key k;
	uint64_t number;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_EVICTION, UINT64_MAX);
	rc = cfs_ms_db_seek_le(t, &k, TYPE_LEN, &key, &v);
	if (rc < 0)
		return rc;
	if (!rc && key.mv_size != TYPE_AND_ID_LEN)
		return -EUCLEAN;
	number = rc ? 0 : cfs_key_get_u64(key.mv_data, TYPE_LEN) + 1;
	cfs_key_u64(&k, CFS_KEY_EVICTION, number);
	rc = cfs_ms_db_put(t, &k, &value, sizeof(value));
	if (!rc && number >= CFS_EVICTIONS_KEPT)
		rc = forget_eviction(t, number - CFS_EVICTIONS_KEPT);
	cfs_key_u64(&k, CFS_KEY_EVICTED, session);
	return rc ? rc : cfs_ms_db_put(t, &k, rec, sizeof(*rec));
}

int cfs_ms_evicted_get(struct cfs_tx *t, uint64_t session, struct cfs_session_rec *ret_rec)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_EVICTED, session);
	return cfs_ms_db_get_fixed(t, &k, ret_rec, sizeof(*ret_rec));
}

/* Returns as cfs_meta_slot(). */
static int read_reply(struct cfs_tx *t, uint64_t session, uint32_t slot, uint64_t seq,
		      uint32_t *ret_status, void *out, uint32_t *ret_len)
{
	struct cfs_slot_rec r = { .seq = 0 };
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_slot(&k, session, slot);
	rc = cfs_ms_db_get(t, &k, &v);
	if (!rc) {
		if (v.mv_size < sizeof(r) || v.mv_size > sizeof(r) + CFS_REPLY_MAX)
			return -EUCLEAN;
		memcpy(&r, v.mv_data, sizeof(r));
	} else if (rc != ENOENT) {
		return rc;
	}
	if (seq == cfs_le64_to_cpu(r.seq) + 1)
		return -EAGAIN;
	if (seq != cfs_le64_to_cpu(r.seq) || rc == ENOENT)
		return -EILSEQ;
	*ret_status = cfs_le32_to_cpu(r.status);
	*ret_len = (uint32_t)(v.mv_size - sizeof(r));
	memcpy(out, (const uint8_t *)v.mv_data + sizeof(r), *ret_len);
	return 0;
}

int cfs_meta_slot(struct cfs_meta *m, uint64_t session, uint32_t slot, uint64_t seq,
		  uint32_t *ret_status, void *out, uint32_t *ret_len)
{
	struct cfs_session_rec s;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_session_get(t, session, &s);
	if (rc)
		return rc == ENOENT ? -ESTALE : rc;
	if (slot >= cfs_le32_to_cpu(s.slots))
		return -EILSEQ;
	return read_reply(t, session, slot, seq, ret_status, out, ret_len);
}

uint32_t cfs_meta_outcome(struct cfs_meta *m, const struct cfs_outcome_req *req,
			  const uint64_t *principal, void *out, uint32_t *ret_len)
{
	const uint64_t session = cfs_le64_to_cpu(req->session);
	struct cfs_session_rec s;
	uint32_t status = EIO;
	struct cfs_tx *t;
	int rc;

	*ret_len = 0;
	if (cfs_ms_state_rd(m, &t) || cfs_ms_evicted_get(t, session, &s) ||
	    (principal && *principal != cfs_get_le64(s.nonce)))
		return EIO;
	rc = read_reply(t, session, cfs_le32_to_cpu(req->slot), cfs_le64_to_cpu(req->seq), &status,
			out, ret_len);
	return rc == -EAGAIN ? CFS_E_UNAPPLIED : status;
}
