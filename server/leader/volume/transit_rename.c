// SPDX-License-Identifier: MIT
/* transit_rename.c - see transit.h. A request holds no key while it waits for other shards. */
#include "server/leader/volume/junction.h"

_Static_assert(2 * CFS_JUNCTION_DEPTH_MAX + 8 <= CFS_FP_KEYS_MAX, "the ancestors of two parents");

#define for_each_claim(claim, s)                                           \
	for (struct transit_claim * (claim) = (s)->peers->transits.claims; \
	     (claim) < (s)->peers->transits.claims + TRANSIT_CLAIMS_MAX; (claim)++)

/* With a @dir of 0, an unused one. */
static struct transit_claim *claim_of(struct cfs_shard *s, uint64_t dir)
{
	for_each_claim(claim, s)
	{
		if (claim->dir == dir)
			return claim;
	}
	return NULL;
}

static uint64_t deadline_ns(const struct cfs_shard *s)
{
	return s->now_ns + JUNCTION_WAIT_LEASES * s->lease_ns;
}

static struct transit_claim *announce(struct cfs_shard *s, struct shard_op *op, uint64_t dir)
{
	const struct cfs_junction_msg msg = { .kind = CFS_JUNCTION_TRANSIT,
					      .root = dir,
					      .request = CFS_TRANSIT_ANNOUNCING };
	struct transit_claim *claim = claim_of(s, 0);
	const struct shard_op *record = claim ? peer_log(s, &msg) : NULL;

	if (!record)
		return NULL;
	*claim = (struct transit_claim){
		.op = op, .record = record, .dir = dir, .deadline_ns = deadline_ns(s)
	};
	return claim;
}

static bool is_ready(struct cfs_shard *s, const struct transit_claim *claim)
{
	const struct cfs_transit transit = cfs_meta_transit(s->p.meta, claim->dir);

	return transit.phase == CFS_TRANSIT_READY && transit.id == claim->id;
}

/* A delegation above a junction would let its holder rename that directory alone. */
static uint32_t pin_parents(struct cfs_shard *s, const struct shard_op *op,
			    const struct cfs_transit_plan *plan, struct cfs_footprint *fp)
{
	for (unsigned i = 0; plan->changes_parent && i < plan->n; i++) {
		const int rc = cfs_meta_pin_ancestors(s->p.meta, plan->parents[i], fp);

		if (rc)
			return rc > 0 ? (uint32_t)rc : EIO;
	}
	for (const struct cfs_fp_key *key = fp->keys; key < fp->keys + fp->n_keys; key++) {
		const struct cfs_lease *own =
			cfs_lease_get(&s->leases, &op->sess->leases, key->ino);

		if (own && own->obj->dir && own->mode == CFS_LEASE_EXCL)
			fp->reach = CFS_REACH_OWN_ATTR;
	}
	return 0;
}

enum verdict transit_intercept(struct cfs_shard *s, struct shard_op *op, struct cfs_footprint *fp)
{
	struct cfs_transit_plan plan;
	bool ready = true;

	if (!cfs_meta_transit_plan(s->p.meta, op->body, op->len, &plan))
		return VERDICT_NEXT;
	if (op->peer_status)
		return request_verdict(op, op->peer_status);
	for (unsigned i = 0; i < plan.n; i++) {
		const struct transit_claim *claim = claim_of(s, plan.dirs[i]);

		if (!claim && !plan.below_transit)
			claim = announce(s, op, plan.dirs[i]);
		if (!claim || claim->op != op)
			return VERDICT_RETRY;
		ready = ready && is_ready(s, claim);
	}
	if (!ready)
		return request_park(s, op, WAIT_SHARD, NULL);
	return request_verdict(op, pin_parents(s, op, &plan, fp));
}

static void resume(struct cfs_shard *s, const struct transit_claim *claim, uint32_t status)
{
	if (claim->op->wait != WAIT_SHARD)
		return;
	claim->op->peer_status = status;
	if (!claim->op->inquiring)
		request_wake(s, claim->op);
}

/* The state can have the announcement before its record has been reported as done. */
bool transit_is_claimed(struct cfs_shard *s, uint64_t dir, uint64_t id)
{
	const struct transit_claim *claim = claim_of(s, dir);

	return claim && (claim->record || claim->id == id);
}

void transit_progressed(struct cfs_shard *s, uint64_t dir, bool ready)
{
	struct transit_claim *claim = claim_of(s, dir);

	if (!claim)
		return;
	claim->deadline_ns = deadline_ns(s);
	if (ready)
		resume(s, claim, 0);
}

static void rename_done(struct cfs_shard *s, const struct shard_op *op)
{
	for_each_claim(claim, s)
	{
		const uint64_t dir = claim->dir;

		if (claim->op != op)
			continue;
		*claim = (struct transit_claim){ .op = NULL };
		sweep_notice(s, dir);
	}
}

static void record_done(struct cfs_shard *s, const struct shard_op *record, uint64_t dir)
{
	struct transit_claim *claim = claim_of(s, dir);

	if (claim && claim->record == record) {
		claim->record = NULL;
		claim->id = record->status ? 0 : record->peer_result;
		if (record->status)
			resume(s, claim, CFS_E_GRACE);
	}
	if (record->status != EAGAIN)
		sweep_notice(s, dir);
}

void transit_op_done(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_junction_msg msg;

	if (cfs_le16_to_cpu(op->hdr.opcode) == CFS_OP_RENAME)
		rename_done(s, op);
	else if (op->opcode == CFS_LOG_JUNCTION && cfs_junction_decode(op->body, op->len, &msg) &&
		 msg.kind == CFS_JUNCTION_TRANSIT && msg.root)
		record_done(s, op, msg.root);
}

void transit_tick(struct cfs_shard *s)
{
	for_each_claim(claim, s)
	{
		if (claim->op && s->now_ns >= claim->deadline_ns && !is_ready(s, claim))
			resume(s, claim, EHOSTDOWN);
	}
	sweep_tick(s);
}
