// SPDX-License-Identifier: MIT
/* writers.c - see writers.h. */
#include "server/meta/writers.h"

#include "server/meta/meta_i.h"

struct writer {
	cfs_le64 token;
	char name[CFS_NAME_MAX];
	uint32_t name_len; /* not stored */
};

static int writer_get(struct cfs_tx *t, uint64_t dir, struct writer *ret_writer)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_WRITER, dir);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc;
	if (v.mv_size < sizeof(cfs_le64) || v.mv_size > sizeof(cfs_le64) + CFS_NAME_MAX)
		return -EUCLEAN;
	memcpy(ret_writer, v.mv_data, v.mv_size);
	ret_writer->name_len = (uint32_t)(v.mv_size - sizeof(cfs_le64));
	return 0;
}

static int writer_put(struct cfs_tx *t, uint64_t dir, const struct writer *writer)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_WRITER, dir);
	return cfs_ms_db_put(t, &k, writer, sizeof(cfs_le64) + writer->name_len);
}

enum cfs_writer_role cfs_ms_writer_role(struct cfs_tx *t, uint64_t session, uint64_t *ret_dir)
{
	struct cfs_writer_claim claim;
	struct writer writer;
	struct cfs_key k;
	int rc;

	cfs_key_u64(&k, CFS_KEY_CLAIM, session);
	rc = cfs_ms_db_get_fixed(t, &k, &claim, sizeof(claim));
	if (rc == ENOENT)
		return CFS_WRITER_NO_CLAIM;
	if (rc || writer_get(t, cfs_le64_to_cpu(claim.dir), &writer) || writer.token != claim.token)
		return CFS_WRITER_DEPOSED;
	if (ret_dir)
		*ret_dir = cfs_le64_to_cpu(claim.dir);
	return CFS_WRITER_CURRENT;
}

enum cfs_writer_role cfs_meta_writer_role(struct cfs_meta *m, uint64_t session, uint64_t *ret_dir)
{
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) ? CFS_WRITER_DEPOSED :
					cfs_ms_writer_role(t, session, ret_dir);
}

int cfs_ms_claim_put(struct cfs_tx *t, uint64_t session, const struct cfs_writer_claim *claim)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_CLAIM, session);
	return cfs_ms_db_put(t, &k, claim, sizeof(*claim));
}

/* Return: 0 if a session has this claim, or ENOENT. It reads at most one key for each session. */
static int find_session(struct cfs_tx *t, const struct cfs_writer_claim *claim)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_init(&k, CFS_KEY_CLAIM);
	rc = cfs_ms_db_seek(t, &k, k.len, &key, &v);
	while (!rc && (v.mv_size != sizeof(*claim) || memcmp(v.mv_data, claim, sizeof(*claim))))
		rc = cfs_ms_db_next(t, &k, k.len, &key, &v);
	return rc;
}

static int reply(struct cfs_tx *t, enum cfs_writer_verdict verdict, const struct writer *writer)
{
	const struct cfs_writer_rep rep = { .verdict = cfs_cpu_to_le32(verdict),
					    .name_len = cfs_cpu_to_le32(writer->name_len) };

	memcpy(t->rep, &rep, sizeof(rep));
	memcpy(t->rep + sizeof(rep), writer->name, writer->name_len);
	t->rep_len = (uint32_t)sizeof(rep) + writer->name_len;
	return 0;
}

int cfs_ms_writer_decide(struct cfs_tx *t, const struct cfs_writer_req *req, const char *name)
{
	const uint64_t dir = cfs_le64_to_cpu(req->claim.dir);
	struct writer writer;
	int rc = writer_get(t, dir, &writer);

	if (!rc && writer.token != req->claim.token) {
		if (req->resumes)
			return reply(t, CFS_WRITER_REPLACED, &writer);
		rc = find_session(t, &(struct cfs_writer_claim){ req->claim.dir, writer.token });
		if (!rc)
			return reply(t, CFS_WRITER_BUSY, &writer);
	}
	if (rc < 0)
		return rc;
	writer.token = req->claim.token;
	writer.name_len = cfs_le32_to_cpu(req->name_len);
	memcpy(writer.name, name, writer.name_len);
	rc = writer_put(t, dir, &writer) ?: cfs_ms_claim_put(t, t->session, &req->claim);
	return rc ?: reply(t, CFS_WRITER_GRANTED, &writer);
}
