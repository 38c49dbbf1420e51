// SPDX-License-Identifier: MIT
/* shards.c - see shards.h. */
#include "server/meta/shards.h"

#include "server/meta/volume/volume_i.h"

int cfs_ms_op_shards(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_key k;
	int rc;

	if (len < sizeof(cfs_le64) || len > CFS_SHARD_TABLE_BYTES_MAX || t->m->shard)
		return CFS_E_PROTO;
	if (t->m->st.level < CFS_LEVEL_2)
		return EOPNOTSUPP;
	t->m->st.shards.table_version = cfs_get_le64(body);
	cfs_ms_note_change(t);
	cfs_key_init(&k, CFS_KEY_SHARD_TABLE);
	rc = cfs_ms_db_put(t, &k, body, len);
	return rc ? rc : cfs_ms_shards_store(t);
}

int cfs_ms_op_found(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_shards_state *s = &t->m->st.shards;
	struct cfs_found_rec rec;

	if (cfs_ms_req_fixed(body, len, &rec, sizeof(rec)) || !rec.life || !t->m->shard)
		return CFS_E_PROTO;
	if (s->life)
		return s->life == cfs_le64_to_cpu(rec.life) ? 0 : EEXIST;
	s->life = cfs_le64_to_cpu(rec.life);
	cfs_ms_advance_counters(t->m, cfs_le32_to_cpu(rec.generation));
	return cfs_ms_shards_store(t);
}

int cfs_ms_op_retire(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_shards_state *s = &t->m->st.shards;

	(void)body;
	if (len || !t->m->shard)
		return CFS_E_PROTO;
	/* Snapshots and trash entries keep their volume. Open files and removals can outlive it. */
	if (cfs_ms_volumes(t)->volumes || s->intents || t->m->st.orphans ||
	    cfs_ms_volumes(t)->jobs ||
	    (t->m->st.level >= CFS_LEVEL_3 && cfs_ms_volumes(t)->trash_entries))
		return EBUSY;
	s->retired = 1;
	return cfs_ms_shards_store(t);
}

int cfs_meta_shard_table(struct cfs_meta *m, void *out, uint32_t *ret_len)
{
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val v;
	int rc = cfs_ms_state_rd(m, &t);

	cfs_key_init(&k, CFS_KEY_SHARD_TABLE);
	if (!rc)
		rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc > 0 ? -rc : rc;
	if (v.mv_size > CFS_SHARD_TABLE_BYTES_MAX)
		return -EUCLEAN;
	memcpy(out, v.mv_data, v.mv_size);
	*ret_len = (uint32_t)v.mv_size;
	return 0;
}

uint64_t cfs_meta_shard_table_version(const struct cfs_meta *m)
{
	return m->st.shards.table_version;
}

uint64_t cfs_meta_shard_life(const struct cfs_meta *m)
{
	return m->st.shards.life;
}

bool cfs_meta_shard_retired(const struct cfs_meta *m)
{
	return m->st.shards.retired;
}

uint64_t cfs_meta_shard_volumes(const struct cfs_meta *m)
{
	return m->st.volumes.volumes;
}
