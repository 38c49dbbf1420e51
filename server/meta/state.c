/* SPDX-License-Identifier: MIT */
/* state.c - a shard's state on its LMDB file (db/env.h): its counters and transactions. */
#include "server/meta/tier/tally.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/volume_i.h"

#include "base/hash.h"
#include "server/meta/db/checksum.h"
#include "server/meta/file.h"

/* ---- transactions --------------------------------------------------------------- */
static void state_encode(const struct cfs_meta *m, struct cfs_state_rec *r)
{
	const struct cfs_state *s = &m->st;

	memset(r, 0, sizeof(*r));
	r->magic = cfs_cpu_to_le32(CFS_STATE_MAGIC);
	r->version = cfs_cpu_to_le32(CFS_STATE_VERSION_LEVEL_1 + s->level - CFS_LEVEL_1);
	memcpy(r->cluster, m->cluster, sizeof(r->cluster));
	r->shard = cfs_cpu_to_le32(m->shard);
	r->applied = cfs_cpu_to_le64(s->applied);
	cfs_ts_put(&r->time, s->time);
	r->next_ino = cfs_cpu_to_le64(s->next_ino);
	r->next_session = cfs_cpu_to_le64(s->next_session);
	r->next_dead = cfs_cpu_to_le64(s->next_dead);
	r->inodes = cfs_cpu_to_le64(s->inodes);
	r->dirs = cfs_cpu_to_le64(s->dirs);
	r->extents = cfs_cpu_to_le64(s->extents);
	r->data_bytes = cfs_cpu_to_le64(s->data_bytes);
	r->dead_objects = cfs_cpu_to_le64(s->dead_objects);
	r->orphans = cfs_cpu_to_le64(s->orphans);
	r->sessions = cfs_cpu_to_le64(s->sessions);
	r->locks = cfs_cpu_to_le64(s->locks);
	r->purging = cfs_cpu_to_le64(s->purging);
}

int cfs_ms_state_begin(struct cfs_meta *m, struct cfs_tx *t)
{
	int rc;

	CFS_ASSERT(!m->group.tx.txn);
	rc = cfs_db_begin(&m->db, t);
	t->m = m;
	CFS_ASSERT(m->refs.n == 0);
	return rc;
}

int cfs_ms_state_commit(struct cfs_meta *m, struct cfs_tx *t)
{
	struct cfs_state_rec rec;
	struct cfs_key k;
	int rc;

	CFS_ASSERT(m->refs.n == 0);
	cfs_key_init(&k, CFS_KEY_STATE);
	state_encode(m, &rec);
	rc = cfs_ms_db_put(t, &k, &rec, sizeof(rec));
	if (!rc)
		rc = cfs_ms_clocks_store(t);
	if (!rc)
		rc = cfs_ms_objects_store(t);
	if (!rc)
		rc = cfs_ms_tier_store(t);
	if (!rc)
		rc = cfs_ms_volumes_store(t);
	if (!rc && m->st.level >= CFS_LEVEL_5)
		rc = cfs_db_store_digest(&m->db, t);
	if (rc) {
		cfs_ms_state_abort(m, t);
		return rc;
	}
	rc = cfs_db_commit(&m->db, t);
	if (rc)
		cfs_ms_tally_forget(m);
	return rc;
}

void cfs_ms_state_abort(struct cfs_meta *m, struct cfs_tx *t)
{
	if (!t->txn)
		return;
	if (t->writes)
		cfs_ms_tally_forget(m);
	cfs_db_abort(t);
	cfs_ms_ref_reset(m);
	m->pending.n_dirs = m->pending.n_owners = 0;
}

int cfs_ms_state_rd(struct cfs_meta *m, struct cfs_tx **ret_t)
{
	int rc;

	if (m->group.tx.txn)
		return cfs_ms_group_rd(m, ret_t);
	rc = cfs_meta_settle(m);	/* nothing, unless applying it had failed */
	if (!rc)
		rc = cfs_db_read(&m->db);
	if (rc)
		return rc;
	m->db.rd.m = m;
	m->db.rd.now = cfs_meta_wall(m);
	*ret_t = &m->db.rd;
	return 0;
}

/* ---- figures -------------------------------------------------------------------- */
uint64_t cfs_meta_applied(struct cfs_meta *m)
{
	return m->st.applied;
}

enum cfs_level cfs_meta_level(const struct cfs_meta *m)
{
	return m->st.level;
}

uint64_t cfs_meta_purge_pending(struct cfs_meta *m)
{
	return m->st.purging;
}

uint64_t cfs_meta_dying(struct cfs_meta *m)
{
	return m->st.dead_objects + m->st.purging;
}

int cfs_meta_stat(struct cfs_meta *m, struct cfs_meta_stat *ret)
{
	const struct cfs_state *s = &m->st;
	MDB_envinfo info;
	MDB_stat stat;
	int rc;

	rc = cfs_meta_settle(m);
	if (rc)
		return rc;
	rc = mdb_env_info(m->db.env, &info);
	if (!rc)
		rc = mdb_env_stat(m->db.env, &stat);
	if (rc)
		return -EIO;
	*ret = (struct cfs_meta_stat){
		.inodes = s->inodes,
		.dirs = s->dirs,
		.extents = s->extents,
		.data_bytes = s->data_bytes,
		.dead_objects = s->dead_objects,
		.orphans = s->orphans,
		.sessions = s->sessions,
		.locks = s->locks,
		.purging = s->purging,
		.applied_index = s->applied,
		.db_bytes = (info.me_last_pgno + 1) * stat.ms_psize,
	};
	return 0;
}

int cfs_meta_digest(struct cfs_meta *m, uint64_t *ret_digest)
{
	MDB_val k, v;
	struct cfs_tx *t;
	uint64_t h = 0, lens[2];
	int rc = cfs_meta_settle(m);	/* the state's own record, too */

	if (!rc)
		rc = cfs_ms_state_rd(m, &t);
	if (rc)
		return rc;
	for (rc = mdb_cursor_get(t->cur, &k, &v, MDB_FIRST); !rc;
	     rc = mdb_cursor_get(t->cur, &k, &v, MDB_NEXT)) {
		const uint8_t type = *(const uint8_t *)k.mv_data;

		/* Members store the digest and the checksums at different times. */
		if (type == CFS_KEY_DIGEST || type == CFS_KEY_CHECKSUMS)
			continue;
		if (!cfs_checksum_strip(&t->checksums_end, &k, &v))
			return -EUCLEAN;
		lens[0] = htole64(k.mv_size);
		lens[1] = htole64(v.mv_size);
		h = cfs_hash64(lens, sizeof(lens), h);
		h = cfs_hash64(k.mv_data, k.mv_size, h);
		h = cfs_hash64(v.mv_data, v.mv_size, h);
	}
	rc = cfs_ms_db_err(rc);
	if (rc != ENOENT)
		return rc;
	*ret_digest = h;
	return 0;
}

uint64_t cfs_meta_name_hash(struct cfs_meta *m, const char *name, size_t len)
{
	return cfs_name_hash(name, len, m->name_seed);
}
