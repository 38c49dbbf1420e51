/* SPDX-License-Identifier: MIT */
/* health_local.c - tracks this server's corrupt replicas, and answers the leader's probes. */
#include "server/cluster/health_i.h"

#include "server/store/codec.h"

#include <string.h>

/* The index in the table, or n_corrupt. */
static unsigned find_corrupt(const struct health_local *local, unsigned target,
			     const struct cfs_oid *oid)
{
	unsigned i = 0;

	while (i < local->n_corrupt &&
	       (local->corrupt[i].target != target || !cfs_oid_eq(&local->corrupt[i].oid, oid)))
		i++;
	return i;
}

static void forget_deleted(struct cfs_health *h)
{
	struct health_local *local = &h->local;

	for (unsigned i = local->n_corrupt; i-- > 0;) {
		struct health_corrupt *entry = &local->corrupt[i];

		if (!cfs_store_has(h->node->targets[entry->target].store, &entry->oid))
			*entry = local->corrupt[--local->n_corrupt];
	}
}

void cfs_health_note_corrupt(struct cfs_health *h, unsigned target, const struct cfs_oid *oid)
{
	struct health_local *local = &h->local;

	if (find_corrupt(local, target, oid) < local->n_corrupt)
		return;
	local->generation++;
	if (local->n_corrupt == HEALTH_CORRUPT_MAX)
		forget_deleted(h);
	if (local->n_corrupt < HEALTH_CORRUPT_MAX)
		local->corrupt[local->n_corrupt++] = (struct health_corrupt){ *oid, target };
	else
		local->untracked_passes = 2; /* the rest of this pass, and a complete one */
}

void cfs_health_note_rewritten(struct cfs_health *h, unsigned target, const struct cfs_oid *oid)
{
	struct health_local *local = &h->local;
	unsigned i = find_corrupt(local, target, oid);

	if (i < local->n_corrupt)
		local->corrupt[i] = local->corrupt[--local->n_corrupt];
}

void cfs_health_note_missing(struct cfs_health *h)
{
	h->local.generation++;
}

void cfs_health_note_scrub_pass(struct cfs_health *h)
{
	if (h->local.untracked_passes)
		h->local.untracked_passes--;
}

static struct health_replicas find_replicas(const struct cfs_health *h, const struct cfs_oid *oid)
{
	uint16_t good = 0, corrupt = 0;

	for (unsigned i = 0; i < h->node->n_targets; i++) {
		const struct node_target *target = &h->node->targets[i];

		if (target->dev->stat.gone || !cfs_store_has(target->store, oid))
			continue;
		if (find_corrupt(&h->local, i, oid) < h->local.n_corrupt)
			corrupt |= (uint16_t)(1u << i);
		else
			good |= (uint16_t)(1u << i);
	}
	return (struct health_replicas){ cfs_cpu_to_le16(good), cfs_cpu_to_le16(corrupt) };
}

void cfs_health_answer(const struct cfs_health *h, const void *oids, unsigned count,
		       struct health_answer *ret_answer)
{
	const struct cfs_node *node = h->node;
	struct cfs_raft_stat raft;
	uint32_t up = 0;

	cfs_raft_log_stat(node->raft, &raft);
	ret_answer->rep = (struct health_probe_rep){
		.member = cfs_cpu_to_le64(raft.id),
		.generation = cfs_cpu_to_le64(h->local.generation),
		.applied = cfs_cpu_to_le64(raft.applied),
		.flags = cfs_cpu_to_le32((raft.rejoining ? HEALTH_REJOINING : 0) |
					 (h->local.untracked_passes ? HEALTH_UNTRACKED : 0)),
		.n_targets = cfs_cpu_to_le32(node->n_targets),
	};
	for (unsigned i = 0; i < node->n_targets; i++) {
		ret_answer->rep.targets[i] = cfs_cpu_to_le32(node->targets[i].id);
		up |= node->targets[i].dev->stat.gone ? 0 : 1u << i;
	}
	ret_answer->rep.up = cfs_cpu_to_le32(up);
	for (unsigned i = 0; i < count; i++) {
		struct cfs_oid oid;

		cfs_copy_elem(&oid, oids, i);
		ret_answer->replicas[i] = find_replicas(h, &oid);
	}
}

void cfs_health_on_probe(struct cfs_health *h, struct node_conn *nc, const struct cfs_msg *msg)
{
	uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	unsigned count = len / (unsigned)sizeof(struct cfs_oid);
	struct health_answer answer;

	if (len % sizeof(struct cfs_oid) || count > HEALTH_BATCH) {
		cfs_node_reply(nc, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	cfs_health_answer(h, msg->body, count, &answer);
	cfs_node_reply(nc, &msg->hdr, 0, &answer,
		       (uint32_t)(sizeof(answer.rep) + count * sizeof(answer.replicas[0])));
}
