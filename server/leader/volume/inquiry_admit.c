// SPDX-License-Identifier: MIT
/*
 * inquiry_admit.c - requests whose admission depends on other shards; see inquiry.h.
 *
 * A user's snapshots are bounded in a quota's whole tree. A shard that does not answer may hold
 * any amount, so the request then fails.
 *
 * A volume's owner, permissions and flags are those of its root, and never those of its junction.
 */
#include "server/leader/volume/junction.h"

#define SUBJECTS_MAX 8u /* innermost quotas, or junctions */

struct admission {
	struct inquiry inquiry;
	struct shard_op *op;
	struct question questions[SUBJECTS_MAX];
	union {
		struct {
			uint64_t bytes, limit_bytes;
		} quotas[SUBJECTS_MAX];
		struct {
			uint64_t flags, required, refused; /* ROOT_* */
		} roots[SUBJECTS_MAX];
	};
};

static struct admission *admission_of(struct inquiry *inquiry)
{
	return cfs_container_of(inquiry, struct admission, inquiry);
}

static void discard(struct cfs_shard *s, struct admission *a)
{
	s->peers->inquiries.n_requests--;
	free(a);
}

static void resume(struct cfs_shard *s, struct admission *a, uint32_t status)
{
	a->op->inquiring = false;
	a->op->inquired = true;
	a->op->inquiry_status = status;
	request_wake(s, a->op);
	discard(s, a);
}

/* ---- snapshots ---- */

static void add_kept(struct inquiry *inquiry, uint32_t, const struct answer *answers)
{
	for (unsigned i = 0; i < inquiry->n_questions; i++)
		admission_of(inquiry)->quotas[i].bytes += answers[i].bytes;
}

static void judge_snapshot(struct cfs_shard *s, struct inquiry *inquiry)
{
	struct admission *a = admission_of(inquiry);
	bool exceeds = false;

	for (unsigned i = 0; i < inquiry->n_questions; i++)
		exceeds |=
			a->quotas[i].bytes / CFS_SNAPSHOT_QUOTA_FACTOR > a->quotas[i].limit_bytes;
	const uint32_t unknown = inquiry->waiting ? EHOSTDOWN : 0;

	resume(s, a, exceeds ? EDQUOT : unknown);
}

static bool plan_snapshot(struct cfs_shard *s, const struct shard_op *op, struct admission *a)
{
	static const struct inquiry_ops ops = { add_kept, judge_snapshot };
	struct cfs_limit limits[SUBJECTS_MAX];
	struct cfs_demand demand;
	unsigned n = 0;
	uint64_t dir;
	uint32_t uid;

	if (!cfs_meta_user_snapshot(s->p.meta, op->opcode, op->body, op->len, &dir, &uid) ||
	    !cfs_meta_account(s->p.meta, dir, &demand))
		return false;
	const int n_limits = cfs_meta_limits(s->p.meta, &demand.account, limits, SUBJECTS_MAX);

	for (int i = 0; i < cfs_min(n_limits, (int)SUBJECTS_MAX); i++) {
		if (!(limits[i].spans || limits[i].borrowed) || !limits[i].usage.limit_bytes)
			continue;
		a->questions[n] = (struct question){ uid, limits[i].id };
		a->quotas[n].bytes = 0;
		a->quotas[n++].limit_bytes = limits[i].usage.limit_bytes;
	}
	a->inquiry = (struct inquiry){ .ops = &ops,
				       .topic = TOPIC_SNAPSHOTS,
				       .n_questions = n,
				       .waiting = inquiry_all_shards(s) };
	return n;
}

/* ---- junctions ---- */

static void note_roots(struct inquiry *inquiry, uint32_t, const struct answer *answers)
{
	for (unsigned i = 0; i < inquiry->n_questions; i++)
		admission_of(inquiry)->roots[i].flags |= answers[i].flags;
}

static void judge_roots(struct cfs_shard *s, struct inquiry *inquiry)
{
	struct admission *a = admission_of(inquiry);
	uint32_t status = inquiry->waiting ? EHOSTDOWN : 0;

	for (unsigned i = 0; !status && i < inquiry->n_questions; i++) {
		if (a->roots[i].flags & a->roots[i].refused)
			status = EPERM;
		else if (a->roots[i].flags & ROOT_FOUND &&
			 a->roots[i].required & ~a->roots[i].flags)
			status = EACCES;
	}
	resume(s, a, status);
}

/* The seal of a volume that is removed checks its flags. */
static bool plan_roots(struct cfs_shard *s, const struct shard_op *op, struct admission *a)
{
	static const struct inquiry_ops ops = { note_roots, judge_roots };
	const bool squashed = op->sess && op->sess->rights.root_squash;
	struct cfs_named_junction junctions[2];
	const unsigned n_junctions =
		cfs_meta_named_junctions(s->p.meta, op->opcode, op->body, op->len, junctions);
	uint64_t shards = 0;
	unsigned n = 0;

	for (const struct cfs_named_junction *j = junctions; j < junctions + n_junctions; j++) {
		const bool protects_root = squashed && squash_protects_entries(s, j->dir);

		if (!j->stays && !protects_root)
			continue;
		shards |= 1ull << cfs_shard_of(j->root);
		a->questions[n] = (struct question){ .id = j->root };
		a->roots[n].flags = 0;
		a->roots[n].required = squashed && j->changes_parent ? ROOT_SQUASHED_MAY_WRITE : 0;
		a->roots[n++].refused = ROOT_IMMUTABLE | (protects_root ? ROOT_OWNED_BY_ROOT : 0);
	}
	a->inquiry = (struct inquiry){
		.ops = &ops, .topic = TOPIC_ROOT, .n_questions = n, .waiting = shards
	};
	return n;
}

/* ---- the request ---- */

enum verdict inquiry_intercept(struct cfs_shard *s, struct shard_op *op)
{
	struct admission plan;

	if (op->inquired)
		return op->inquiry_status ? request_fail(op, op->inquiry_status) : VERDICT_NEXT;
	if (!s->peers || cfs_meta_level(s->p.meta) < CFS_LEVEL_6 ||
	    (!plan_snapshot(s, op, &plan) && !plan_roots(s, op, &plan)))
		return VERDICT_NEXT;
	struct admission *a =
		s->peers->inquiries.n_requests < INQUIRIES_MAX ? malloc(sizeof(*a)) : nullptr;

	if (!a)
		return request_verdict(op, CFS_E_GRACE);
	*a = plan;
	a->op = op;
	op->inquiring = true;
	a->inquiry.questions = a->questions;
	a->inquiry.deadline_ns = s->now_ns + JUNCTION_WAIT_LEASES * s->lease_ns;
	s->peers->inquiries.n_requests++;
	inquiry_begin(s, &a->inquiry);
	return request_park(s, op, WAIT_SHARD, nullptr);
}

/* With NULL, those of all requests. */
static void abandon(struct cfs_shard *s, const struct shard_op *op)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &s->peers->inquiries.list) {
		struct inquiry *inquiry = cfs_list_entry(pos, struct inquiry, link);

		if (inquiry->topic == TOPIC_TRASH || (op && admission_of(inquiry)->op != op))
			continue;
		cfs_list_del(pos);
		discard(s, admission_of(inquiry));
	}
}

void inquiry_op_done(struct cfs_shard *s, const struct shard_op *op)
{
	s->peers->inquiries.trimmer.n_records -= op->opcode == CFS_LOG_TRIM;
	abandon(s, op);
}

void inquiry_stop(struct cfs_shard *s)
{
	abandon(s, nullptr);
}
