// SPDX-License-Identifier: MIT
/* check_rollbacks.c - checks the keys of rollback jobs. A repair deletes them: a job can be repeated. */
#include "server/meta/check/check_i.h"
#include "server/meta/rollback/rollback_i.h"

#include <inttypes.h>

static int check_job(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t id = cfs_key_get_u64(it->k.b, 1);
	struct cfs_rb r;
	const int rc = cfs_rb_load(c->t, id, &r);

	if (rc != -EUCLEAN)
		return rc;
	cfs_ck_say(c, "rollback %" PRIu64 ": its record is malformed", id);
	return cfs_ck_iter_del(c, it);
}

static int check_item(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t id = cfs_key_get_u64(it->k.b, 1);
	const uint8_t kind =
		it->key.mv_size == CFS_RB_KEY_LEN ? it->k.b[CFS_KEY_ID_LEN] : CFS_ROLLBACK_ITEMS;
	struct cfs_rb r;
	const int rc = cfs_rb_load(c->t, id, &r);

	if (rc < 0 && rc != -EUCLEAN)
		return rc;
	if (!rc &&
	    kind < (r.job.phase < CFS_ROLLBACK_DONE ? CFS_ROLLBACK_ITEMS : CFS_ROLLBACK_NAME))
		return 0;
	cfs_ck_say(c, "rollback %" PRIu64 ": has a stray key", id);
	return cfs_ck_iter_del(c, it);
}

int cfs_ck_rollbacks(struct cfs_ck *c)
{
	const int rc = cfs_ck_each(c, CFS_KEY_ROLLBACK, check_job);

	return rc ? rc : cfs_ck_each(c, CFS_KEY_ROLLBACK_ITEM, check_item);
}
