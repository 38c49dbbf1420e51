// SPDX-License-Identifier: MIT
/*
 * schedule.c - which groups are scanned next.
 *
 * Counting comes first, so that repairs start with the least redundant group. The repair of a large
 * group takes many minutes, so it gives way to a more urgent one, and resumes later.
 *
 * After a power cut all groups have to be counted, which takes hours in a large cluster. So those
 * with a holder down are *urgent*: they are counted first, and rebuilt while the counting goes on.
 */
#include "server/recovery/recovery_i.h"

#include "base/limit.h"

CFS_LIMIT(URGENT_MAX, SHORTLIST_MAX, 1);
CFS_LIMIT(REFRESH_SCANS, 2u, 1);
/* they share one budget, so more would only delay the first result */
CFS_LIMIT(COUNTS_MAX, 32u, 4); /* each may wait for a sick target */
CFS_LIMIT(ROUTINE_SCANS, 16u, 1);
CFS_LIMIT(ROUTINE_SEARCH, 4096u, 1); /* groups looked at in one step */

enum rank {
	RANK_COUNT,
	RANK_REBUILD, /* plus the margin */
	RANK_VERIFY = RANK_REBUILD + CFS_EC_WIDTH_MAX + 1,
	RANK_MOVE,
	RANK_RETRY,
	RANK_REFRESH, /* only the counts of a group with a down target can change */
	RANK_ROUTINE,
	RANK_NONE
};

static bool is_rebuild_rank(unsigned rank)
{
	return rank >= RANK_REBUILD && rank < RANK_VERIFY;
}

void cfs_recovery_activate(struct cfs_recovery *r, uint32_t pg)
{
	if (!group_of(r, pg)->active)
		r->active[r->n_active++] = pg;
	group_of(r, pg)->active = true;
}

static bool is_at_rest(const struct cfs_recovery *r, uint32_t pg)
{
	const struct group *g = group_of(r, pg);
	const struct cfs_replica_counts *counts = &g->found.counts;

	return !(g->uncounted || g->suspect || g->scanning || g->sweeping || g->unverified ||
		 g->rechecks || (g->has_strays && g->presumed) || g->found.gaps ||
		 g->found.partial || counts->down || counts->degraded || counts->unreachable ||
		 counts->lost || counts->repairable || cfs_map_is_dirty(r->map, pg));
}

static unsigned rank_of(const struct group *g, uint64_t now)
{
	if (g->scanning)
		return RANK_NONE;
	if (g->uncounted)
		return RANK_COUNT;
	if (g->found.counts.repairable && g->retry_ns <= now)
		return is_rebuild(g) ? RANK_REBUILD + g->found.margin : RANK_MOVE;
	if (g->unverified || g->compares)
		return RANK_VERIFY;
	if (((g->found.gaps || g->damaged.count || g->found.partial) && g->retry_ns <= now) ||
	    (g->rechecks && g->recheck_ns <= now) || (g->has_strays && g->presumed))
		return RANK_RETRY;
	return g->found.counts.down && g->retry_ns <= now ? RANK_REFRESH : RANK_NONE;
}

/* Keeps the groups of the lowest rank, and of these the ones that have the most holders down. */
static void offer(struct shortlist *list, uint32_t pg, unsigned rank, unsigned down)
{
	if (!list->count || rank < list->rank || (rank == list->rank && down > list->down)) {
		list->rank = rank;
		list->down = down;
		list->count = 0;
	}
	if (rank == list->rank && down == list->down && list->count < URGENT_MAX)
		list->pgs[list->count++] = pg;
}

void cfs_recovery_forget_urgent(struct cfs_recovery *r)
{
	r->urgent_counts.count = r->urgent_counts.down = r->urgent_rebuilds.count = 0;
}

/* A mere retry would wait for all moves, although those shards' objects may lack replicas. */
static void recount_for_returned_shards(struct cfs_recovery *r)
{
	const struct cfs_shard_view *view = cfs_directory_view(r->p.directory);
	uint64_t up_shards = 0;

	for (uint32_t shard = 1; shard < view->table.n_shards; shard++)
		up_shards |= (uint64_t)(view->status[shard].up != 0) << shard;
	for_each_active(pg, r)
	{
		struct group *g = group_of(r, pg);

		g->uncounted |= !g->scanning && g->found.down_shards & up_shards;
	}
}

void cfs_recovery_prune(struct cfs_recovery *r)
{
	const uint64_t now = recovery_now(r);
	uint32_t kept = 0;

	recount_for_returned_shards(r);
	r->rebuilding = false;
	cfs_recovery_forget_urgent(r);
	for_each_active(pg, r)
	{
		struct group *g = group_of(r, pg);
		const unsigned rank = g->down ? rank_of(g, now) : RANK_NONE;

		/* A rebuild that makes no progress may need the space that rebalancing frees. */
		r->rebuilding |= is_rebuild(g) && (g->scanning || g->retry_ns <= now);
		g->active = !is_at_rest(r, pg);
		if (g->active)
			r->active[kept++] = pg;
		if (rank == RANK_COUNT)
			offer(&r->urgent_counts, pg, rank, g->down);
		else if (is_rebuild_rank(rank))
			offer(&r->urgent_rebuilds, pg, rank, g->down);
	}
	r->n_active = kept;
}

/* Retries take turns, because the first may be due again before the last has started. */
static bool goes_before(const struct cfs_recovery *r, struct running a, struct running b)
{
	if (a.rank != b.rank)
		return a.rank < b.rank;
	return a.rank >= RANK_RETRY && group_of(r, a.pg)->retry_ns < group_of(r, b.pg)->retry_ns;
}

/* Up to @max groups that wait, the most urgent first. Returns how many. */
static unsigned find_waiting(struct cfs_recovery *r, struct running *ret, unsigned max)
{
	const uint64_t now = recovery_now(r);
	unsigned count = 0;

	for (uint32_t i = 0; i < r->n_active; i++) {
		const uint32_t pg = r->active[r->next_active++ % r->n_active];
		const struct running job = { pg, rank_of(group_of(r, pg), now) };
		unsigned at;

		if (job.rank == RANK_NONE || (count == max && !goes_before(r, job, ret[max - 1])))
			continue;
		count += count < max;
		for (at = count - 1; at && goes_before(r, job, ret[at - 1]); at--)
			ret[at] = ret[at - 1];
		ret[at] = job;
		if (count == max && ret[max - 1].rank == RANK_COUNT)
			break;
	}
	return count;
}

static bool is_busy(const struct cfs_recovery *r, unsigned slot)
{
	return r->scans[slot] && cfs_scan_busy(r->scans[slot]);
}

static bool start(struct cfs_recovery *r, struct running job)
{
	unsigned slot = 0;

	while (is_busy(r, slot))
		slot++;
	if (!r->scans[slot])
		r->scans[slot] = cfs_scan_new(r);
	if (!r->scans[slot])
		return false;
	r->running[slot] = job;
	r->rebuilding |= is_rebuild_rank(job.rank);
	cfs_recovery_activate(r, job.pg);
	cfs_scan_start(r->scans[slot], job.pg);
	return true;
}

void cfs_recovery_free_idle_scans(struct cfs_recovery *r)
{
	for (unsigned slot = 0; slot < SCANS_MAX; slot++) {
		if (is_busy(r, slot))
			continue;
		cfs_scan_free(r->scans[slot]);
		r->scans[slot] = NULL;
	}
}

/* Ends the least urgent scan, if it is less urgent than @rank. Its slot is free a little later. */
static bool preempt(struct cfs_recovery *r, unsigned rank)
{
	const struct running *victim = NULL;

	for (unsigned slot = 0; slot < SCANS_MAX; slot++)
		if (is_busy(r, slot) && cfs_scan_is_current(r->scans[slot]) &&
		    r->running[slot].rank > (victim ? victim->rank : rank))
			victim = &r->running[slot];
	if (victim)
		group_of(r, victim->pg)->version = ++r->versions;
	return victim != NULL;
}

static void start_routine(struct cfs_recovery *r, unsigned free_slots)
{
	const uint64_t now = recovery_now(r);

	for (uint32_t i = 0; i < ROUTINE_SEARCH && free_slots; i++) {
		const uint32_t pg = cfs_recovery_next_group(r->map, r->routine_pg);

		r->routine_pg = pg;
		if (pg == CFS_PG_END)
			return;
		if (!group_of(r, pg)->scanning && group_of(r, pg)->recheck_ns <= now)
			free_slots -= start(r, (struct running){ pg, RANK_ROUTINE });
	}
}

/* Returns false if out of memory. */
static bool start_listed(struct cfs_recovery *r, struct shortlist *list, unsigned *busy,
			 unsigned *counting)
{
	const unsigned parallel = cfs_recovery_parallel(r->map);

	for (; list->count && *busy < parallel + COUNT_SCANS; list->count--) {
		const uint32_t pg = list->pgs[list->count - 1];
		const struct running job = { pg, rank_of(group_of(r, pg), recovery_now(r)) };

		if (job.rank != list->rank)
			continue;
		if (job.rank == RANK_COUNT ? *counting >= COUNTS_MAX :
					     *busy - *counting >= parallel)
			break;
		if (!start(r, job))
			return false;
		++*busy;
		*counting += job.rank == RANK_COUNT;
	}
	return true;
}

/* While groups wait for their count. One with more holders down is probably less redundant. */
static bool start_urgent(struct cfs_recovery *r, unsigned *busy, unsigned *counting)
{
	if (r->urgent_rebuilds.down >= r->urgent_counts.down &&
	    !start_listed(r, &r->urgent_rebuilds, busy, counting))
		return false;
	return start_listed(r, &r->urgent_counts, busy, counting);
}

void cfs_recovery_start_scans(struct cfs_recovery *r)
{
	const unsigned parallel = cfs_recovery_parallel(r->map);
	unsigned busy = 0, ending = 0, refreshing = 0, routine = 0, counting = 0, count;
	struct running waiting[COUNT_SCANS];

	for (unsigned slot = 0; slot < SCANS_MAX; slot++)
		if (is_busy(r, slot)) {
			busy++;
			ending += !cfs_scan_is_current(r->scans[slot]);
			counting += r->running[slot].rank == RANK_COUNT;
			refreshing += r->running[slot].rank == RANK_REFRESH;
			routine += r->running[slot].rank == RANK_ROUTINE;
		}
	count = find_waiting(r, waiting, COUNT_SCANS);
	if (count && waiting[0].rank == RANK_COUNT && !start_urgent(r, &busy, &counting))
		return;
	for (const struct running *job = waiting; job < waiting + count; job++) {
		if (group_of(r, job->pg)->scanning)
			continue;
		if (job->rank == RANK_COUNT && counting++ >= COUNTS_MAX)
			return;
		refreshing += job->rank == RANK_REFRESH;
		if (refreshing > REFRESH_SCANS)
			break;
		if (busy < parallel + (job->rank == RANK_COUNT ? COUNT_SCANS : 0)) {
			if (!start(r, *job))
				return;
			busy++;
		} else if (!is_rebuild_rank(job->rank) || (!ending && !preempt(r, job->rank))) {
			return;
		} else if (ending) {
			ending--;
		}
	}
	if (count == COUNT_SCANS && refreshing <= REFRESH_SCANS && busy < parallel)
		cfs_recovery_kick(r);
	else if (busy < parallel)
		start_routine(r, cfs_min(parallel - busy, ROUTINE_SCANS - routine));
}
