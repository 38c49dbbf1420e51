// SPDX-License-Identifier: MIT
/* control.c - dispatches CFS_CONTROL_MIRROR, and has the verbs that change only the end's record. */
#include "server/meta/mirror/mirror_i.h"
#include "server/meta/standing.h"

#define IDLE_LINK_BYTES 512u /* more in one report are not just keepalives */

int cfs_ms_check_agent(struct cfs_tx *t, struct cfs_mirror *m)
{
	struct cfs_session_rec session;
	struct cfs_standing_rec rec;
	int rc = cfs_ms_session_get(t, m->agent, &session);

	if (!rc)
		rc = cfs_ms_standing_get(t, m->agent, &rec);
	if (rc == ENOENT || (!rc && cfs_le32_to_cpu(rec.standing) == CFS_STANDING_SILENT))
		m->agent = 0;
	return cfs_ms_optional(rc);
}

int cfs_ms_mirror_configure(struct cfs_mirror_call *c)
{
	const struct cfs_volume_call *call = c->call;
	struct cfs_key k;

	if (call->name_len > CFS_MIRROR_CONFIG_MAX)
		return E2BIG;
	if (c->end.m.orders & CFS_ORDER_MEMBER)
		return EINVAL;
	if (call->args.mirror.configure.interval_s)
		c->end.m.seconds = call->args.mirror.configure.interval_s;
	cfs_key_u64(&k, CFS_KEY_MIRROR_CONFIG, c->end.root);
	return call->name_len ? cfs_ms_db_put(c->t, &k, call->name, call->name_len) : 0;
}

static int order(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_order_args *args = &c->call->args.mirror.order;
	struct cfs_mirror *m = &c->end.m;

	if (args->set & CFS_ORDER_PROMOTE && m->role != CFS_MIRROR_REPLICA)
		return EINVAL;
	if ((args->set | args->clear) & (CFS_ORDER_KINDS | CFS_ORDER_MOVED))
		return EINVAL;
	m->orders = (m->orders | args->set) & ~args->clear;
	m->syncs_asked += args->syncs;
	/* The waiting command must not fail with the error of an earlier attempt. */
	if (args->syncs || args->set & (CFS_ORDER_PROMOTE | CFS_ORDER_RESYNC))
		cfs_ms_tail_set(&c->end.error, "", 0);
	return 0;
}

static int claim(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_claim_args *args = &c->call->args.mirror.claim;
	struct cfs_mirror *m = &c->end.m;
	const uint64_t peer = args->peer ? args->peer : m->peer;
	const int rc = cfs_ms_check_agent(c->t, m);

	if (rc || (m->peer && peer != m->peer) || peer == m->self)
		return rc ? rc : EKEYREJECTED;
	if (c->end.tree.top && !args->knows_trees)
		return EPROTONOSUPPORT;
	if (m->agent && m->agent != c->t->session && !args->preempt)
		return EBUSY;
	m->agent = c->t->session;
	m->peer = peer;
	return 0;
}

static int report(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_report_args *args = &c->call->args.mirror.report;
	struct cfs_mirror *m = &c->end.m;

	cfs_ms_tail_set(&c->end.error, c->call->name,
			cfs_min(c->call->name_len, CFS_MIRROR_ERROR_MAX));
	m->link_bytes += args->link_bytes;
	m->syncs_done = cfs_max(m->syncs_done, cfs_min(args->syncs_done, m->syncs_asked));
	if (m->role != CFS_MIRROR_REPLICA)
		m->round_bytes = cfs_max(m->round_bytes, args->round_bytes);
	if (m->role != CFS_MIRROR_REPLICA && m->next.serial && args->link_bytes > IDLE_LINK_BYTES)
		c->end.extra.progress_ns = cfs_ms_elapsed_ns(c->t);
	if (args->peer_answered) {
		m->contact_ns = cfs_ts_ns(c->t->now);
		c->end.extra.contact_ns = cfs_ms_elapsed_ns(c->t);
	}
	return 0;
}

static cfs_mirror_fn *const verbs[CFS_MIRROR_VERBS] = {
	[CFS_MIRROR_ADD] = cfs_ms_mirror_add,
	[CFS_MIRROR_CONFIGURE] = cfs_ms_mirror_configure,
	[CFS_MIRROR_ORDER] = order,
	[CFS_MIRROR_CLAIM] = claim,
	[CFS_MIRROR_REVERT] = cfs_ms_mirror_revert,
	[CFS_MIRROR_FORCE] = cfs_ms_mirror_force,
	[CFS_MIRROR_REMOVE] = cfs_ms_mirror_remove,
	[CFS_MIRROR_DISCARD] = cfs_ms_mirror_discard,
	[CFS_MIRROR_REPORT] = report,
	[CFS_MIRROR_SNAPSHOT] = cfs_ms_mirror_snapshot,
	[CFS_MIRROR_ADVANCE] = cfs_ms_mirror_advance,
	[CFS_MIRROR_FREEZE] = cfs_ms_mirror_freeze,
	[CFS_MIRROR_THAW] = cfs_ms_mirror_thaw,
	[CFS_MIRROR_HAND_OVER] = cfs_ms_mirror_hand_over,
	[CFS_MIRROR_TAKE_OVER] = cfs_ms_mirror_take_over,
	[CFS_MIRROR_YIELD] = cfs_ms_mirror_yield,
	[CFS_MIRROR_BEGIN] = cfs_ms_mirror_begin,
	[CFS_MIRROR_RECEIVE] = cfs_ms_mirror_receive,
	[CFS_MIRROR_COMMIT] = cfs_ms_mirror_commit,
	[CFS_MIRROR_KEEP] = cfs_ms_mirror_keep,
	[CFS_MIRROR_NOTE] = cfs_ms_mirror_note,
	[CFS_MIRROR_BRANCH] = cfs_ms_mirror_branch,
	[CFS_MIRROR_PASSED] = cfs_ms_mirror_passed,
	[CFS_MIRROR_JOIN] = cfs_ms_mirror_join,
	[CFS_MIRROR_AGE] = cfs_ms_mirror_age,
	[CFS_MIRROR_OFFER] = cfs_ms_mirror_offer,
	[CFS_MIRROR_ADOPTED] = cfs_ms_mirror_adopted,
	[CFS_MIRROR_RESCUE] = cfs_ms_mirror_rescue,
};

bool cfs_ms_mirror_needs_no_root(const struct cfs_tx *t, const struct cfs_volume_call *call)
{
	const uint64_t verb = call->args.mirror.verb;

	return call->action == CFS_CONTROL_MIRROR && t->m->st.level >= CFS_LEVEL_5 &&
	       (verb == CFS_MIRROR_FLUSH || verb == CFS_MIRROR_FORGET);
}

int cfs_ms_control_mirror(struct cfs_tx *t, const struct cfs_volume_call *call,
			  struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_mirror_args *args = &call->args.mirror;
	struct cfs_mirror_call c = { .t = t, .call = call, .root = dir, .rep = rep };
	int rc;

	if (args->verb == CFS_MIRROR_REANCHOR)
		return cfs_ms_mirror_reanchor(t, call, dir);
	if (args->verb == CFS_MIRROR_KEEP && t->version < CFS_LOG_VERSION_LEVEL_4)
		return EINVAL;
	if (args->verb >= CFS_MIRROR_NOTE && t->version < CFS_LOG_VERSION_LEVEL_5)
		return EINVAL;
	if (args->verb >= CFS_MIRROR_AGE && t->m->st.level < CFS_LEVEL_6)
		return EINVAL;
	if (args->verb == CFS_MIRROR_FLUSH) /* its barrier has done the work */
		return 0;
	if (args->verb == CFS_MIRROR_FORGET)
		return cfs_ms_mirror_forget(t, call->ino);
	rc = args->verb < CFS_MIRROR_VERBS ? cfs_ms_end_get(t, dir->ino, &c.end) : EINVAL;
	if (args->verb == CFS_MIRROR_ADD || args->verb == CFS_MIRROR_JOIN)
		rc = rc == ENOKEY ? 0 : rc;
	else if (!rc && args->verb >= CFS_MIRROR_REPORT && args->verb < CFS_MIRROR_AGE &&
		 c.end.m.agent != t->session)
		rc = ESTALE;
	if (!rc)
		rc = verbs[args->verb](&c);
	return rc ? rc : cfs_ms_end_put(t, &c.end);
}

/* The recalls are complete only if no page can follow them. */
static int switch_footprint(struct cfs_tx *t, uint64_t root, int too_early,
			    struct cfs_footprint *fp)
{
	struct cfs_meta_end end;
	const int rc = cfs_ms_end_get(t, root, &end);

	fp->barrier = root;
	fp->barrier_kind = CFS_BARRIER_SWITCH;
	return !rc && end.m.cursor.phase != CFS_DIFF_END ? too_early : rc;
}

/* The leader refuses, so that an unfinalized cluster is fenced too. */
static int claim_footprint(struct cfs_tx *t, uint64_t root)
{
	struct cfs_mirror m;
	const int rc = cfs_ms_mirror_get(t, root, &m);

	return !rc && m.orders & CFS_ORDER_RESTORED ? EKEYREVOKED : cfs_ms_optional(rc);
}

static int reanchor_footprint(struct cfs_tx *t, uint64_t ino, struct cfs_footprint *fp)
{
	struct cfs_inode root;
	const int rc = cfs_ms_inode_get(t, ino, &root);

	cfs_ms_fp_key(fp, ino, 0, true);
	if (!rc)
		cfs_ms_fp_break_inode(fp, &root, CFS_BRK_ATTR, CFS_LEASE_NONE);
	return rc;
}

int cfs_ms_fp_mirror(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_footprint *fp)
{
	const struct cfs_mirror_args *args = &call->args.mirror;

	switch (args->verb) {
	case CFS_MIRROR_ADD:
	case CFS_MIRROR_FREEZE:
		fp->lossless =
			(args->verb == CFS_MIRROR_ADD ? args->add.move : args->freeze.move) ==
			CFS_MIRROR_LOSSLESS;
		fp->barrier_kind = args->verb == CFS_MIRROR_FREEZE || args->add.side ?
					   CFS_BARRIER_FREEZE :
					   CFS_BARRIER_PROBE;
		if (fp->barrier_kind == CFS_BARRIER_FREEZE || fp->lossless)
			fp->barrier = call->ino;
		return 0;
	case CFS_MIRROR_JOIN:
		fp->barrier_kind = CFS_BARRIER_FREEZE;
		fp->barrier = args->join.flags & CFS_JOIN_REPLICA ? call->ino : 0;
		return 0;
	case CFS_MIRROR_FLUSH:
		fp->barrier_kind = CFS_BARRIER_TREE;
		fp->barrier = args->flush.tree;
		fp->lossless = args->flush.lossless;
		return 0;
	case CFS_MIRROR_REANCHOR:
		return reanchor_footprint(t, call->ino, fp);
	case CFS_MIRROR_CLAIM:
		return claim_footprint(t, call->ino);
	case CFS_MIRROR_RESCUE:
		return cfs_ms_rescue_footprint(t, call, fp);
	case CFS_MIRROR_SNAPSHOT:
		fp->barrier = call->ino;
		return 0;
	case CFS_MIRROR_YIELD: {
		const int rc = call->name_len ? cfs_ms_snapdir_footprint(t, call->ino, call->name,
									 call->name_len, true, fp) :
						0;

		fp->reach = CFS_REACH_ALL;
		return rc;
	}
	case CFS_MIRROR_REVERT:
	case CFS_MIRROR_FORCE:
	case CFS_MIRROR_REMOVE:
		if (args->undo.progress == CFS_UNDO_LAST)
			return switch_footprint(t, call->ino, EAGAIN, fp);
		if (args->verb != CFS_MIRROR_FORCE)
			return 0;
		return cfs_ms_previous_footprint(t, call->ino, fp);
	case CFS_MIRROR_COMMIT: {
		const int rc = cfs_ms_keep_footprint(t, call->ino, fp);

		return rc ? rc : switch_footprint(t, call->ino, EINVAL, fp);
	}
	default:
		return 0;
	}
}
