// SPDX-License-Identifier: MIT
/* junction.c - see junction.h. A request holds no key while it waits for another shard. */
#include "server/leader/volume/junction.h"

#include "server/meta/elapsed.h"

#include <sys/stat.h>

/* Whether the request has to wait for the decision on a root. After the wait it fails with EBUSY. */
static bool meets_seal(struct cfs_shard *s, const struct cfs_footprint *fp)
{
	for (unsigned i = 0; i < fp->n_keys && cfs_meta_shards(s->p.meta)->sealed; i++) {
		const uint64_t sealed_ns = cfs_meta_sealed_ns(s->p.meta, fp->keys[i].ino);
		const uint64_t now = cfs_moment(batch_elapsed_ns(s), cfs_clock_real_ns(s->p.clock));

		if (sealed_ns &&
		    cfs_moment_age(sealed_ns, now) < (JUNCTION_WAIT_LEASES + 1) * s->lease_ns)
			return true;
	}
	return false;
}

static uint32_t choose_shard(struct cfs_shard *s, struct cfs_junction_plan *plan)
{
	const bool any = plan->shard == CFS_VOLUME_ANY_SHARD;
	struct cfs_shard_ref ref;
	int rc;

	if (!s->p.place || (!any && plan->shard >= CFS_SHARDS_MAX))
		return plan->shard == s->p.shard ? 0 : ENXIO;
	if (plan->obstacle && plan->shard != s->p.shard)
		return plan->obstacle;
	rc = s->p.place(s->p.arg, any ? CFS_SHARD_ANY : (uint32_t)plan->shard, &ref);
	if (rc)
		return rc == -ENOENT ? ENXIO : (uint32_t)-rc;
	plan->shard = ref.id;
	plan->life = ref.life;
	return 0;
}

/* A volume that may be anywhere waits less, and stays on this shard if another one fails. */
static uint32_t start_create(struct cfs_shard *s, struct shard_op *op,
			     struct cfs_junction_plan *plan)
{
	const bool any = plan->shard == CFS_VOLUME_ANY_SHARD;
	uint32_t status = op->peer_status;

	if (s->state_full)
		return ENOSPC;
	if (any && op->stays_local)
		return 0;
	if (!status)
		status = choose_shard(s, plan);
	if (!status && plan->shard != s->p.shard)
		status = intent_begin(s, op, plan,
				      any ? s->lease_ns / 2 : JUNCTION_WAIT_LEASES * s->lease_ns);
	op->stays_local = !op->intent;
	if (any && status != CFS_E_GRACE)
		return 0;
	return status == EAGAIN ? CFS_E_GRACE : status;
}

static uint32_t resume(struct cfs_shard *s, const struct shard_op *op,
		       const struct cfs_junction_plan *plan, struct cfs_footprint *fp)
{
	if (plan->digest != op->intent->digest)
		return CFS_E_GRACE;
	if (plan->kind != CFS_JUNCTION_CREATE)
		return 0;
	/* The caller's own delegations would let it rename an ancestor, too. */
	if (fp->reach == CFS_REACH_OTHERS)
		fp->reach = CFS_REACH_OWN_ATTR;
	return cfs_meta_pin_ancestors(s->p.meta, plan->place.dir, fp) ? EIO : 0;
}

static uint32_t advance(struct cfs_shard *s, struct shard_op *op, struct cfs_footprint *fp)
{
	struct cfs_junction_plan plan;

	if (!cfs_meta_junction_plan(s->p.meta, op->opcode, op->body, op->len, &plan)) {
		if (op->intent)
			intent_leave(s, op);
		return 0;
	}
	if (op->intent)
		return resume(s, op, &plan, fp);
	if (plan.kind == CFS_JUNCTION_CREATE)
		return start_create(s, op, &plan);
	return op->peer_status ? op->peer_status :
				 intent_begin(s, op, &plan, JUNCTION_WAIT_LEASES * s->lease_ns);
}

enum verdict junction_intercept(struct cfs_shard *s, struct shard_op *op, struct cfs_footprint *fp)
{
	const uint32_t status = meets_seal(s, fp) ? CFS_E_GRACE : advance(s, op, fp);

	if (!status && op->intent && op->intent->phase != INTENT_PREPARED)
		return request_park(s, op, WAIT_SHARD, NULL);
	if (!status && op->opcode == CFS_OP_RENAME)
		return transit_intercept(s, op, fp);
	return request_verdict(op, status);
}

void junction_show_entry(struct cfs_shard *s, struct cfs_dirent *entry, struct cfs_attr *attr)
{
	struct cfs_attr own;

	if (!S_ISDIR(cfs_le32_to_cpu(entry->mode)) || !cfs_meta_shards(s->p.meta)->junctions)
		return;
	if (!attr) {
		if (cfs_meta_getattr(s->p.meta, cfs_le64_to_cpu(entry->ino), &own))
			return;
		attr = &own;
	}
	if (cfs_le32_to_cpu(attr->flags) & CFS_IF_JUNCTION)
		entry->ino = attr->size;
}
