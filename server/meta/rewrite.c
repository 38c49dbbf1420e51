// SPDX-License-Identifier: MIT
/* rewrite.c - see rewrite_i.h. */
#include "server/meta/rewrite_i.h"

static int attempt(struct cfs_meta *m, int (*step)(struct cfs_tx *t, void *arg), void *arg)
{
	struct cfs_tx t;
	int rc = cfs_ms_state_begin(m, &t);

	if (rc)
		return rc;
	t.index = m->st.applied;
	t.version = cfs_level_log_version(m->st.level);
	t.now = cfs_meta_wall(m);
	t.may_free = t.may_drop = CFS_META_PURGE_MAX;
	rc = step(&t, arg);
	if (!rc)
		rc = cfs_ms_ref_flush(&t);
	if (!rc)
		return cfs_ms_state_commit(m, &t);
	cfs_ms_state_abort(m, &t);
	return rc > 0 ? -EUCLEAN : rc;
}

int cfs_ms_transact(struct cfs_meta *m, int (*step)(struct cfs_tx *t, void *arg), void *arg)
{
	const struct cfs_state before = m->st;
	int rc;

	while ((rc = attempt(m, step, arg)) == -CFS_EMAPFULL) {
		m->st = before;
		rc = cfs_db_grow(&m->db);
		if (rc)
			break;
	}
	return rc;
}

struct scan {
	cfs_ms_visit_fn *visit;
	unsigned batch;
	struct cfs_key from, next;
	bool ended;
};

static int scan_batch(struct cfs_tx *t, void *arg)
{
	struct scan *s = arg;
	int rc = 0;

	s->next = s->from;
	s->ended = false;
	for (unsigned i = 0; !rc && i < s->batch; i++) {
		MDB_val key, v;

		rc = cfs_ms_db_seek(t, &s->next, 1, &key, &v);
		s->ended = rc == ENOENT;
		if (rc)
			return s->ended ? 0 : rc;
		if (key.mv_size >= CFS_KEY_MAX)
			return -EUCLEAN;
		s->next.len = 0;
		cfs_key_add_bytes(&s->next, key.mv_data, key.mv_size);
		rc = s->visit(t, &s->next, &v);
		cfs_key_add_u8(&s->next, 0);
	}
	return rc;
}

int cfs_ms_for_each(struct cfs_meta *m, enum cfs_key_type type, unsigned batch,
		    cfs_ms_visit_fn *visit)
{
	struct scan s = { .visit = visit, .batch = batch };
	int rc = 0;

	for (cfs_key_init(&s.from, type); !rc && !s.ended; s.from = s.next)
		rc = cfs_ms_transact(m, scan_batch, &s);
	return rc;
}
