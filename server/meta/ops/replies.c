// SPDX-License-Identifier: MIT
/* replies.c - see replies.h. */
#include "server/meta/replies.h"

#include "server/meta/meta_i.h"

enum { TYPE_LEN = 1, TYPE_AND_ID_LEN = 9, TRIM_MAX = 64 };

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

struct eviction {
	uint64_t number, session, elapsed_ns, total_bytes;
};

enum eviction_end { OLDEST, NEWEST };

/* ENOENT if none is kept. */
static int find_eviction(struct cfs_tx *t, enum eviction_end end, struct eviction *ret)
{
	struct cfs_eviction_rec rec = { .session = 0 };
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_EVICTION, end == NEWEST ? UINT64_MAX : 0);
	rc = end == NEWEST ? cfs_ms_db_seek_le(t, &k, TYPE_LEN, &key, &v) :
			     cfs_ms_db_seek(t, &k, TYPE_LEN, &key, &v);
	if (rc)
		return rc;
	if (key.mv_size != TYPE_AND_ID_LEN ||
	    (v.mv_size != sizeof(rec) && v.mv_size != sizeof(rec.session)))
		return -EUCLEAN;
	memcpy(&rec, v.mv_data, v.mv_size);
	*ret = (struct eviction){ .number = cfs_key_get_u64(key.mv_data, TYPE_LEN),
				  .session = cfs_le64_to_cpu(rec.session),
				  .elapsed_ns = cfs_le64_to_cpu(rec.elapsed_ns),
				  .total_bytes = cfs_le64_to_cpu(rec.total_bytes) };
	return 0;
}

static int forget_eviction(struct cfs_tx *t, const struct eviction *e)
{
	struct cfs_key k;
	int rc;

	cfs_key_u64(&k, CFS_KEY_EVICTION, e->number);
	rc = cfs_ms_db_del(t, &k);
	cfs_key_u64(&k, CFS_KEY_EVICTED, e->session);
	if (!rc)
		rc = cfs_ms_db_del(t, &k);
	return rc ? rc : cfs_ms_replies_drop(t, e->session);
}

static bool exceeds_bounds(const struct cfs_tx *t, const struct eviction *oldest,
			   const struct eviction *newest)
{
	if (newest->number - oldest->number >= CFS_EVICTIONS_KEPT)
		return true;
	return t->version >= CFS_LOG_VERSION_LEVEL_4 &&
	       (newest->total_bytes - oldest->total_bytes > CFS_EVICTIONS_KEPT_BYTES ||
		cfs_ms_elapsed_ns(t) > oldest->elapsed_ns + CFS_EVICTIONS_KEPT_NS);
}

int cfs_ms_replies_trim(struct cfs_tx *t)
{
	struct eviction oldest, newest;
	int rc = find_eviction(t, NEWEST, &newest);

	for (unsigned i = 0; !rc && i < TRIM_MAX; i++) {
		rc = find_eviction(t, OLDEST, &oldest);
		if (rc || !exceeds_bounds(t, &oldest, &newest))
			break;
		rc = forget_eviction(t, &oldest);
	}
	return rc == ENOENT ? 0 : rc;
}

static int add_reply_bytes(struct cfs_tx *t, uint64_t session, uint64_t *bytes)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_slot(&k, session, 0);
	rc = cfs_ms_db_seek(t, &k, TYPE_AND_ID_LEN, &key, &v);
	for (; !rc; rc = cfs_ms_db_next(t, &k, TYPE_AND_ID_LEN, &key, &v))
		*bytes += v.mv_size;
	return rc == ENOENT ? 0 : rc;
}

int cfs_ms_replies_keep(struct cfs_tx *t, uint64_t session, const struct cfs_session_rec *rec)
{
	struct cfs_eviction_rec value = { .session = cfs_cpu_to_le64(session),
					  .elapsed_ns = cfs_cpu_to_le64(cfs_ms_elapsed_ns(t)) };
	const size_t len =
		t->version >= CFS_LOG_VERSION_LEVEL_4 ? sizeof(value) : sizeof(value.session);
	struct eviction newest = { .total_bytes = 0 };
	struct cfs_key k;
	int rc = find_eviction(t, NEWEST, &newest);

	if (rc < 0)
		return rc;
	cfs_key_u64(&k, CFS_KEY_EVICTION, rc ? 0 : newest.number + 1);
	rc = add_reply_bytes(t, session, &newest.total_bytes);
	value.total_bytes = cfs_cpu_to_le64(newest.total_bytes);
	if (!rc)
		rc = cfs_ms_db_put(t, &k, &value, len);
	if (!rc)
		rc = cfs_ms_replies_trim(t);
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
