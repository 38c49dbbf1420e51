// SPDX-License-Identifier: MIT
/*
 * op_intents.c - RESERVE and INTENTS. An intent runs as the ordinary request, with the client's time
 * and inode number, after a check that its names still lead to the inodes that the client saw.
 */
#include "server/meta/ops/intent.h"
#include "server/meta/meta_i.h"
#include "server/meta/marks.h"

static int range_put(struct cfs_tx *t, const struct cfs_reserve_rep *range)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_RANGE, t->session);
	return cfs_ms_db_put(t, &k, range, sizeof(*range));
}

/* A session without a range gets an empty one. */
static int range_get(struct cfs_tx *t, uint64_t session, struct cfs_reserve_rep *ret_range)
{
	struct cfs_key k;
	int rc;

	cfs_key_u64(&k, CFS_KEY_RANGE, session);
	rc = cfs_ms_db_get_fixed(t, &k, ret_range, sizeof(*ret_range));
	if (rc != ENOENT)
		return rc;
	*ret_range = (struct cfs_reserve_rep){ .end = 0 };
	return 0;
}

int cfs_ms_range_drop(struct cfs_tx *t, uint64_t session)
{
	struct cfs_reserve_rep range;
	const int rc = range_get(t, session, &range);
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_RANGE, session);
	return rc || !range.end ? rc : cfs_ms_db_del(t, &k);
}

bool cfs_meta_session_defers(struct cfs_meta *m, uint64_t session)
{
	struct cfs_reserve_rep range;
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && !range_get(t, session, &range) && range.end;
}

int cfs_ms_op_reserve(struct cfs_tx *t, uint32_t len)
{
	struct cfs_meta *m = t->m;
	const uint64_t first = ((uint64_t)m->shard << CFS_INO_SHARD_SHIFT) | m->st.next_ino;
	const struct cfs_reserve_rep range = { .first = cfs_cpu_to_le64(first),
					       .end = cfs_cpu_to_le64(first + CFS_RESERVE_INODES),
					       .gen = cfs_cpu_to_le64(t->index) };

	if (len)
		return CFS_E_PROTO;
	if (m->st.next_ino > CFS_INO_COUNTER_MAX - CFS_RESERVE_INODES)
		return ENOSPC;
	m->st.next_ino += CFS_RESERVE_INODES;
	memcpy(t->rep, &range, sizeof(range));
	t->rep_len = sizeof(range);
	return range_put(t, &range);
}

/* The delegation of @dir covers its own attributes and those of its files with a single link. */
static int check_inode(struct cfs_tx *t, uint64_t dir, uint64_t ino, bool as_entry)
{
	struct cfs_inode in;
	const int rc = cfs_ms_inode_get(t, ino, &in);

	if (rc)
		return rc;
	return (as_entry ? in.parent : cfs_ms_inode_governor(&in)) == dir ? 0 : ESTALE;
}

/* @ino 0: the name must be absent. */
static int check_entry(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len, uint64_t ino)
{
	struct cfs_dent d;
	int rc = cfs_ms_dent_name_check(name, len);

	if (!rc)
		rc = cfs_ms_dent_find(t, dir, name, len, &d);
	if (rc)
		return rc == ENOENT && !ino ? 0 : rc;
	return d.ino == ino ? check_inode(t, dir, ino, true) : ESTALE;
}

static int create(struct cfs_tx *t, const struct cfs_intent_view *v, struct cfs_reserve_rep *range)
{
	int rc;

	if (v->ino < cfs_le64_to_cpu(range->first) || v->ino >= cfs_le64_to_cpu(range->end))
		return ESTALE;
	t->new_ino = v->ino;
	t->new_gen = cfs_le64_to_cpu(range->gen);
	rc = cfs_ms_op_mknode(t, v->body, v->len);
	t->new_ino = 0;
	if (!rc && S_ISDIR(v->mode)) /* It is delegated from the start. */
		rc = cfs_ms_mark(t, t->session, v->ino, CFS_MARK_LEASE);
	if (!rc)
		range->first = cfs_cpu_to_le64(v->ino + 1);
	return rc;
}

static int run_intent(struct cfs_tx *t, const struct cfs_intent_view *v,
		      struct cfs_reserve_rep *range)
{
	int rc;

	if (v->opcode == CFS_OP_MKNODE)
		return create(t, v, range);
	if (v->opcode == CFS_OP_SETATTR) {
		rc = check_inode(t, v->dir, v->ino, false);
		return rc ? rc : cfs_ms_op_setattr(t, v->body, v->len);
	}
	rc = check_entry(t, v->dir, v->name, v->name_len, v->ino);
	if (v->opcode == CFS_OP_UNLINK)
		return rc ? rc : cfs_ms_op_unlink(t, v->body, v->len);
	if (!rc)
		rc = check_entry(t, v->dir, v->new_name, v->new_len, v->victim);
	return rc ? rc : cfs_ms_op_rename(t, v->body, v->len);
}

static int apply_intent(struct cfs_tx *t, const struct cfs_intent_view *v,
			struct cfs_reserve_rep *range)
{
	const cfs_le64 holder = cfs_cpu_to_le64(t->session);
	const struct cfs_ts entry_time = t->now;
	const uint64_t writes = t->writes;
	int rc;

	t->now = cfs_ts_get(&v->time);
	t->holders = (const uint8_t *)&holder;
	t->n_holders = v->victim_open;
	rc = run_intent(t, v, range);
	t->now = entry_time; /* dead objects age by the leader's clock */
	t->holders = NULL;
	t->n_holders = 0;
	CFS_ASSERT(rc <= 0 || t->writes == writes);
	return rc ? rc : cfs_ms_ref_flush(t);
}

int cfs_ms_op_intents(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_reserve_rep range, before;
	struct cfs_intent_view intent;
	struct cfs_intent_iter iter;
	struct cfs_intents_rep rep;
	uint32_t applied = 0;
	int rc = cfs_intents_check(body, len);

	if (!rc)
		rc = range_get(t, t->session, &range);
	if (rc)
		return rc;
	before = range;
	cfs_intents_begin(&iter, body, len);
	while (!rc && cfs_intents_next(&iter, &intent)) {
		rc = apply_intent(t, &intent, &range);
		applied += !rc;
	}
	if (rc < 0)
		return rc;
	rep = (struct cfs_intents_rep){ .applied = cfs_cpu_to_le32(applied),
					.status = cfs_cpu_to_le32((uint32_t)rc) };
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
	return range.first == before.first ? 0 : range_put(t, &range);
}
