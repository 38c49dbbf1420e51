// SPDX-License-Identifier: MIT
/*
 * witness.c - when a comparison of digests can stand in for a listing.
 *
 * Targets that agree have the same uncommitted objects, so their comparison can always replace a
 * sweep. But they may all lack a live object, as after a return to old images. To replace a scan,
 * one of them must be a *witness*: a target that has been up, and has not been opened again, since
 * this leader last saw the group clean. It is then as complete as the map had said.
 */
#include "server/recovery/recovery_i.h"

#include "server/meta/generation.h"
#include "server/meta/level.h"

uint32_t cfs_witness_up_slots(const struct cfs_placement *group)
{
	uint32_t slots = 0;

	for (uint32_t slot = 0; slot < group->width; slot++)
		slots |= (uint32_t)group->holders[slot].up << slot;
	return slots;
}

static bool has_same_targets(const struct cfs_placement *was, const struct cfs_placement *is)
{
	if (was->width != is->width || was->n_holders != was->width || is->n_holders != is->width)
		return false;
	for (uint32_t slot = 0; slot < is->width; slot++)
		if (was->holders[slot].target != is->holders[slot].target)
			return false;
	return true;
}

void cfs_witness_follow(struct cfs_recovery *r, const struct cfs_map *old, uint32_t pg,
			const struct cfs_placement *group)
{
	struct group *g = group_of(r, pg);
	uint32_t witnesses = cfs_witness_up_slots(group);
	struct cfs_placement was;

	if (!group->dirty) {
		g->witnesses = witnesses;
		return;
	}
	if (!old || old->epoch + 1 != r->map->epoch || !cfs_map_locate(old, pg, &was) ||
	    !has_same_targets(&was, group)) {
		g->witnesses = 0;
		return;
	}
	for (uint32_t slot = 0; slot < group->width; slot++)
		if (old->targets[was.holders[slot].index].incarnation !=
		    r->map->targets[group->holders[slot].index].incarnation)
			witnesses &= ~(1u << slot);
	if (was.dirty)
		witnesses &= g->witnesses;
	else if (witnesses == (1u << group->width) - 1)
		witnesses =
			0; /* No target has gone or returned, so a scan has found it incomplete. */
	g->witnesses = witnesses;
}

bool cfs_witness_may_compare(const struct cfs_recovery *r, uint32_t pg)
{
	const struct group *g = group_of(r, pg);
	struct cfs_placement group;

	return !g->differs && !g->sweeping && !g->pending_keepers &&
	       cfs_map_locate(r->map, pg, &group) && group.width > 1 &&
	       group.n_holders == group.width && cfs_map_group_up(r->map, pg) >= group.data;
}

bool cfs_witness_vouches(const struct cfs_recovery *r, uint32_t pg)
{
	const struct group *g = group_of(r, pg);
	const bool listing_is_due =
		g->recheck_ns <= recovery_now(r) && (!g->rechecks || g->recheck_lists);
	const bool has_findings = g->suspect || g->found.gaps || g->damaged.count ||
				  (g->found.partial && !g->presumed);

	return g->witnesses && !g->has_strays && !listing_is_due && !has_findings &&
	       !cfs_meta_holds_deletion(r->meta);
}
