// SPDX-License-Identifier: MIT
/*
 * delegate.c - directory delegations (docs/internals/lease-protocol.md).
 *
 * While a session holds one, no other session has a lease on the directory or on a file in it, or a
 * request in progress on either. A request that would need them first recalls the delegation, before
 * it takes any key. INTENTS therefore needs neither keys nor recalls, and never waits for a client.
 */
#include "server/meta/ops/intent.h"
#include "server/meta/junction/junction.h"
#include "server/leader/serve/serve.h"

#include <sys/stat.h>

#include "base/limit.h"
#include "base/test_assert.h"

CFS_LIMIT(SCAN_MAX, 65536u, 1); /* entries that a grant examines */

struct scan {
	struct cfs_shard *s;
	const struct shard_sess *sess;
};

static bool others_hold(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	const struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);
	const struct cfs_list *pos;

	if (!obj)
		return false;
	cfs_list_for_each(pos, &obj->holders)
		if (cfs_list_entry(pos, struct cfs_lease, obj_link)->owner != &sess->leases)
			return true;
	return false;
}

/* A subdirectory has a delegation of its own. */
static bool file_in_use(void *arg, uint64_t ino, uint32_t mode)
{
	const struct scan *scan = arg;

	return !S_ISDIR(mode) &&
	       (others_hold(scan->s, scan->sess, ino) || keys_foreign(scan->s, ino, scan->sess));
}

static bool is_uncontended(struct cfs_shard *s, const struct shard_sess *sess, uint64_t dir)
{
	struct scan scan = { s, sess };

	if (keys_foreign(s, dir, sess) ||
	    cfs_lease_storm(cfs_lease_obj(&s->leases, dir), s->now_ns))
		return false;
	if (s->leases.leases.n == sess->leases.n && s->op_pool.used == sess->n_ops)
		return true;
	return !others_hold(s, sess, dir) &&
	       !cfs_meta_children(s->p.meta, dir, SCAN_MAX, file_in_use, &scan);
}

static bool take_exclusive(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, bool dir)
{
	const struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);

	if (l && l->mode == CFS_LEASE_EXCL)
		return true;
	return !(l && l->breaking) && !others_hold(s, sess, ino) &&
	       cfs_lease_grant(&s->leases, &sess->leases, ino, dir, CFS_LEASE_EXCL, !dir);
}

/* The last eighth of the lease table is for open files. */
static bool table_has_room(const struct cfs_shard *s)
{
	return s->leases.leases.n < s->leases.max - s->leases.max / 8;
}

static uint32_t check(struct cfs_shard *s, struct shard_sess *sess,
		      const struct cfs_delegate_req *req, bool credits)
{
	const uint64_t dir = cfs_le64_to_cpu(req->dir);
	const struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, dir);
	struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, dir);
	struct cfs_attr attr;

	if (cfs_meta_getattr(s->p.meta, dir, &attr) || !attr.nlink)
		return ENOENT;
	if (!S_ISDIR(cfs_le32_to_cpu(attr.mode)))
		return ENOTDIR;
	if (cfs_le32_to_cpu(req->flags) & CFS_DELEGATE_IF_NOWSYNC &&
	    !(cfs_le32_to_cpu(attr.flags) & CFS_IF_NOWSYNC))
		return EBUSY;
	/* Intents cannot be refused, so under a quota they need credits. */
	if (barrier_covers(s, dir, false) ||
	    (!credits && cfs_meta_policy(s->p.meta, dir) & CFS_V_LIMITED) || cfs_ino_is_view(dir) ||
	    !cfs_meta_may_delegate(s->p.meta, dir))
		return EBUSY;
	if (sess->suspects)
		return EBUSY;
	/* Leases that outlast a storm unused would prevent the delegation for good. */
	if (obj)
		break_idle_holders(s, sess, obj);
	/* A holder asks again after it has moved a file in, which others may have open. */
	if ((l && l->breaking) || !table_has_room(s) || !is_uncontended(s, sess, dir))
		return EBUSY;
	return 0;
}

static uint32_t grant_credit(struct cfs_shard *s, struct shard_sess *sess,
			     const struct cfs_delegate_req *req, uint32_t *ret_units)
{
	const uint64_t dir = cfs_le64_to_cpu(req->dir);
	const struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, dir);

	if (cfs_le32_to_cpu(req->slot) >= CFS_CREDIT_SLOTS)
		return CFS_E_PROTO;
	if (!l || !l->obj->dir || l->mode != CFS_LEASE_EXCL || barrier_covers(s, dir, true))
		return EBUSY;
	return quota_credit(s, sess, req, ret_units);
}

enum verdict delegate_try(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_delegate_terms out = { .head.leader_epoch = cfs_cpu_to_le64(s->epoch) };
	struct cfs_delegate_req req = { .slot = cfs_cpu_to_le32(CFS_CREDIT_NONE) };
	const bool credits = op->len == sizeof(req);
	uint32_t status = CFS_E_PROTO, units = 0, policy = 0;
	uint64_t dir = 0, scope = 0;

	if (credits || op->len == sizeof(struct cfs_ino_req)) {
		memcpy(&req, op->body, op->len);
		dir = cfs_le64_to_cpu(req.dir);
		status = cfs_le32_to_cpu(req.slot) == CFS_CREDIT_NONE ?
				 check(s, op->sess, &req, credits) :
				 grant_credit(s, op->sess, &req, &units);
	}
	if (!status && cfs_le32_to_cpu(req.slot) == CFS_CREDIT_NONE) {
		const enum verdict verdict = marks_await(s, op, dir, CFS_MARK_LEASE);

		if (verdict)
			return verdict;
		CFS_TEST_ASSERT(mark_is_applied(s, op->sess, dir, CFS_MARK_LEASE));
		status = take_exclusive(s, op->sess, dir, true) ? 0 : EBUSY;
	}
	if (!status)
		policy = cfs_meta_policy(s->p.meta, dir);
	if (policy & CFS_V_LIMITED && !(scope = quota_scope(s, dir)))
		status = EBUSY;
	out.policy = cfs_cpu_to_le64(policy);
	out.scope = cfs_cpu_to_le64(scope);
	out.units = cfs_cpu_to_le32(units);
	return request_answer(s, op, status, &out, status ? 0 : sizeof(out));
}

/* ---- recalls ---- */

static bool others_have_delegations(const struct cfs_shard *s, const struct shard_sess *sess)
{
	return s->leases.delegations != (sess ? sess->leases.delegations : 0);
}

/* Whose delegations the request leaves alone, or NULL. */
static const struct shard_sess *spared(const struct shard_op *op)
{
	return op->reach == CFS_REACH_OTHERS ? op->sess : NULL;
}

static struct cfs_lease *foreign_delegation(struct cfs_shard *s, const struct shard_sess *sess,
					    uint64_t ino)
{
	const struct cfs_lease_obj *obj;
	struct cfs_attr attr;

	if (!others_have_delegations(s, sess))
		return NULL;
	obj = cfs_lease_obj(&s->leases, ino);
	if (!obj || !obj->dir) {
		if (cfs_meta_getattr(s->p.meta, ino, &attr))
			return NULL;
		obj = cfs_lease_obj(&s->leases, cfs_le64_to_cpu(attr.parent));
	}
	return obj && obj->excl && (!sess || obj->excl->owner != &sess->leases) ? obj->excl : NULL;
}

bool delegate_is_foreign(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	return foreign_delegation(s, sess, ino);
}

enum verdict delegate_recall(struct cfs_shard *s, struct shard_op *op, uint64_t ino)
{
	struct cfs_lease *l = foreign_delegation(s, spared(op), ino);

	if (!l || revoke_spares_lease(op, l))
		return VERDICT_NEXT;
	if (s->grace && !cfs_op_mutates(op->opcode) && op->sess) /* Its holder may not be back. */
		return VERDICT_RETRY;
	return break_await(s, op, break_delegation(s, op, l));
}

enum verdict delegate_recall_footprint(struct cfs_shard *s, struct shard_op *op,
				       const struct cfs_footprint *fp)
{
	enum verdict verdict = VERDICT_NEXT;

	for (unsigned i = 0; i < fp->n_keys && !verdict && others_have_delegations(s, spared(op));
	     i++)
		if (!fp->keys[i].name_hash)
			verdict = delegate_recall(s, op, fp->keys[i].ino);
	return verdict;
}

/* ---- intents ---- */

struct admission {
	struct cfs_shard *s;
	struct shard_sess *sess;
	uint64_t made[CFS_INTENTS_MAX]; /* directories that the batch has created so far */
	unsigned n_made;
};

static bool is_directory(struct cfs_shard *s, uint64_t ino)
{
	struct cfs_attr attr;

	return ino && !cfs_meta_getattr(s->p.meta, ino, &attr) &&
	       S_ISDIR(cfs_le32_to_cpu(attr.mode));
}

static bool is_delegated(const struct admission *a, uint64_t dir)
{
	const struct cfs_lease *l = cfs_lease_get(&a->s->leases, &a->sess->leases, dir);

	for (unsigned i = a->n_made; i--;)
		if (a->made[i] == dir)
			return true;
	if (!confine_covers(a->s, a->sess, dir))
		return false;
	if (l && l->mode == CFS_LEASE_EXCL && l->obj->dir)
		return true;
	/* A client sends its intents to a new leader before it reclaims its leases. */
	return a->s->grace && !a->sess->reclaimed && is_directory(a->s, dir) &&
	       !cfs_ino_is_view(dir) && cfs_meta_may_delegate(a->s->p.meta, dir) &&
	       take_exclusive(a->s, a->sess, dir, true);
}

/* A subdirectory that is moved or removed has a delegation of its own. */
static bool covers_child(const struct admission *a, uint64_t ino)
{
	return !is_directory(a->s, ino) || is_delegated(a, ino);
}

/* A client that keeps to its credits sends neither. */
static bool evades_quota(const struct admission *a, const struct cfs_intent_view *v)
{
	struct cfs_demand demand;

	if (v->opcode == CFS_OP_MKNODE)
		return quota_is_overdrawn(a->sess) &&
		       cfs_meta_policy(a->s->p.meta, v->dir) & CFS_V_LIMITED;
	return v->opcode == CFS_OP_SETATTR && cfs_meta_volumes(a->s->p.meta)->limits &&
	       cfs_meta_demand(a->s->p.meta, CFS_OP_SETATTR, v->body, v->len, &demand);
}

static bool admit_intent(struct admission *a, const struct cfs_intent_view *v)
{
	if (!is_delegated(a, v->dir) || evades_quota(a, v))
		return false;
	if (S_ISDIR(v->mode))
		a->made[a->n_made++] = v->ino;
	if (v->opcode == CFS_OP_RENAME)
		return covers_child(a, v->ino) && covers_child(a, v->victim);
	return !v->rmdir || covers_child(a, v->ino);
}

/* A member of the previous release would apply the mark as if the file were open. */
static void drop_transient_mark(const struct cfs_shard *s, const struct cfs_intent_view *v)
{
	uint8_t *body = (uint8_t *)v->body; /* the request's own copy */

	if (v->opcode == CFS_OP_UNLINK && cfs_meta_level(s->p.meta) < CFS_LEVEL_6)
		body[offsetof(struct cfs_unlink_req, hint_open)] = v->victim_open;
}

uint32_t delegate_admit(struct cfs_shard *s, const struct shard_op *op)
{
	struct admission admission = { .s = s, .sess = op->sess };
	struct cfs_intent_view intent;
	struct cfs_intent_iter iter;

	if (s->leases.leases.n + SHARD_INFLIGHT_MAX * CFS_INTENTS_MAX > s->leases.max)
		return CFS_E_GRACE;
	cfs_intents_begin(&iter, op->body, op->len);
	while (cfs_intents_next(&iter, &intent)) {
		if (!admit_intent(&admission, &intent))
			return ESTALE;
		drop_transient_mark(s, &intent);
	}
	return 0;
}

void delegate_applied(struct cfs_shard *s, struct shard_op *op, uint32_t n_applied)
{
	struct cfs_intent_view v;
	struct cfs_intent_iter iter;

	cfs_intents_begin(&iter, op->body, op->len);
	for (; n_applied && cfs_intents_next(&iter, &v); n_applied--) {
		if ((S_ISDIR(v.mode) || v.opened) &&
		    (!marks_created(s, op->sess, v.ino) ||
		     !take_exclusive(s, op->sess, v.ino, !v.opened)))
			cfs_err("session %llu: cannot record its lease on inode %llu",
				(unsigned long long)op->sess->id, (unsigned long long)v.ino);
		if (v.opcode == CFS_OP_MKNODE)
			quota_intent_applied(s, op->sess, v.ino);
		if (v.victim && !v.victim_open)
			lease_gone(s, op, v.victim);
	}
}
