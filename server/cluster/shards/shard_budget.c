// SPDX-License-Identifier: MIT
/*
 * shard_budget.c - divides the free space, so that the shards together promise no more than there is.
 *
 * Each gets what it has claimed and what its requests wait for, and half of the rest is shared out
 * evenly. A budget that shrinks counts in full until its shard has confirmed the new one.
 */
#include "server/cluster/shards/coordinator_i.h"

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static bool takes_part(const struct cfs_coordinator *c, uint32_t shard)
{
	return !shard || cfs_shard_exists(&c->table.shards[shard]);
}

/* The most that it may have promised. */
static uint64_t held(const struct shard_seen *s)
{
	const struct cfs_claim *claim = &s->leader.load.claim;

	return cfs_max(cfs_max(claim->claimed, claim->limit),
		       cfs_max(s->budget, s->previous_budget));
}

static uint64_t needed(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_claim *claim = &c->seen[shard].leader.load.claim;

	return cfs_coordinator_is_up(c, shard) ? claim->claimed + claim->wanted :
						 held(&c->seen[shard]);
}

void cfs_shard_divide_space(struct cfs_coordinator *c, uint64_t free_bytes)
{
	uint64_t all_needed = 0, all_held = 0, shards = 0, share;

	for (uint32_t i = 0; i < c->table.n_shards; i++)
		if (takes_part(c, i)) {
			all_needed += needed(c, i);
			all_held += held(&c->seen[i]);
			shards++;
		}
	if (!shards)
		return;
	share = minus(free_bytes, all_needed) / (2 * shards);
	for (uint32_t i = 0; i < c->table.n_shards; i++) {
		struct shard_seen *s = &c->seen[i];
		const uint64_t others = all_held - held(s);

		if (!takes_part(c, i))
			continue;
		if (cfs_coordinator_is_up(c, i)) {
			s->previous_budget = s->budget;
			s->budget = cfs_min(needed(c, i) + share, minus(free_bytes, others));
		} else if (!s->leader_ns &&
			   !s->budget) { /* what an earlier leader may have given it */
			s->budget = cfs_min(held(s) + share, minus(free_bytes, others));
		}
		all_held = others + held(s);
	}
}
