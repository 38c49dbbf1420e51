// SPDX-License-Identifier: MIT
/* spent_ids.c - see spent_ids.h. */
#include "server/meta/ops/spent_ids.h"

#include "server/meta/level.h"
#include "server/meta/meta_i.h"

int cfs_ms_op_spend_ids(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	int rc = 0;

	if (!len || len % sizeof(cfs_le32) || len > CFS_SPEND_IDS_MAX * sizeof(cfs_le32) ||
	    t->m->shard)
		return CFS_E_PROTO;
	if (t->m->st.level < CFS_LEVEL_5)
		return EOPNOTSUPP;
	for (uint32_t at = 0; at < len && !rc; at += sizeof(cfs_le32)) {
		struct cfs_key k;

		cfs_key_u64(&k, CFS_KEY_SPENT_ID, cfs_get_le32(body + at));
		rc = cfs_ms_db_put(t, &k, "", 0);
	}
	return rc;
}

int cfs_meta_spent_ids_end(struct cfs_meta *m, uint64_t limit, uint64_t *ret_end)
{
	MDB_val key, value;
	struct cfs_key k;
	struct cfs_tx *t;
	int rc = limit ? cfs_ms_state_rd(m, &t) : ENOENT;

	cfs_key_u64(&k, CFS_KEY_SPENT_ID, limit - 1);
	if (!rc)
		rc = cfs_ms_db_seek_le(t, &k, 1, &key, &value);
	if (rc < 0)
		return rc;
	if (!rc && key.mv_size != k.len)
		return -EUCLEAN;
	*ret_end = rc ? 0 : cfs_key_get_u64(key.mv_data, 1) + 1;
	return 0;
}
