// SPDX-License-Identifier: MIT
/* encryption.c - see encryption.h. */
#include "server/meta/ops/encryption.h"

#include "server/meta/level.h"
#include "server/meta/meta_i.h"

int cfs_ms_op_require_encryption(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_key k;

	(void)body;
	if (len || t->m->shard)
		return CFS_E_PROTO;
	if (t->version < cfs_level_log_version(CFS_LEVEL_5))
		return EOPNOTSUPP;
	cfs_key_init(&k, CFS_KEY_REQUIRED);
	return cfs_ms_db_put(t, &k, "", 0);
}

int cfs_meta_data_key(struct cfs_meta *m, struct cfs_envelope *ret_envelope)
{
	struct cfs_key k;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	cfs_key_init(&k, CFS_KEY_DATA_KEY);
	if (!rc)
		rc = cfs_ms_db_get_fixed(t, &k, ret_envelope, sizeof(*ret_envelope));
	return rc == ENOENT ? -ENOENT : rc;
}

bool cfs_meta_requires_encryption(struct cfs_meta *m)
{
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val value;

	cfs_key_init(&k, CFS_KEY_REQUIRED);
	return !cfs_ms_state_rd(m, &t) && !cfs_ms_db_get(t, &k, &value);
}
