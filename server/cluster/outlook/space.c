// SPDX-License-Identifier: MIT
/* space.c - free space and fill levels, from the map and the targets' reports; see outlook.h. */
#include "server/cluster/outlook/outlook_i.h"

#include "server/cluster/outlook/capacity.h"
#include "server/member/load.h"
#include "server/recovery/recovery.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

/* Between two passes over the same map: 3 ms for three drives, and 4 s for 4,800. */
#define REFRESH_NS_PER_SLOT 8000ull
#define RESIZE_NS (30 * CFS_NSEC_PER_SEC)
#define STRAYS_NS (10 * CFS_NSEC_PER_SEC) /* for the space of deleted strays to become free */
#define PEAK_SLACK_PART 50u /* journals and rebalancing vary the capacity by less */
/* Moves that cannot all fit leave this much free, so that writers go on and no trash expires. */
#define LEFT_FREE_PERCENT 15u
#define LEAST_FREE_PERCENT 12u /* where some targets are fuller than that already */
#define SHORT_PERCENT 10u
#define REFILLED_PART 0.75 /* of what the others have in a slot: a target with less lacks data */
#define HALVINGS_MAX 4u
#define ROUNDING_PART 100000u /* a planned capacity is more exact than this */

struct cfs_outlook *cfs_outlook_new(void)
{
	return calloc(1, sizeof(struct cfs_outlook));
}

void cfs_outlook_free(struct cfs_outlook *o)
{
	if (o && o->sound)
		cfs_map_put(o->sound);
	free(o);
}

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* ---- one target ---- */

/* A target whose writes fail reports no free space, however little it holds. */
static bool tells_usage(const struct cfs_target_report *report)
{
	return report && report->total_bytes &&
	       !(cfs_le32_to_cpu(report->flags) & CFS_TARGET_REPORT_FAILING);
}

static uint64_t used_bytes(const struct cfs_target_report *report)
{
	return minus(cfs_le64_to_cpu(report->total_bytes), cfs_le64_to_cpu(report->free_bytes));
}

static uint64_t size_bytes(const struct cfs_target *t, const struct cfs_target_report *report)
{
	return report && report->total_bytes ? cfs_le64_to_cpu(report->total_bytes) :
					       t->weight * CFS_MIB;
}

/* A target that has yet to report to this leader does not limit its groups. */
static uint64_t free_bytes(const struct cfs_target *t, const struct cfs_target_report *report)
{
	return report && report->total_bytes ? cfs_le64_to_cpu(report->free_bytes) :
					       size_bytes(t, NULL);
}

/* For a target of an edited map. NULL if it has not reported. */
static const struct cfs_target_report *report_of(const struct cfs_cluster_node *n,
						 const struct cfs_target *edited)
{
	const struct cfs_target *t = cfs_map_target(n->host->map, edited->id);

	return t ? n->membership->survey.targets[t - n->host->map->targets] : NULL;
}

/* ---- passes over the groups ---- */

static uint32_t destination(const struct cfs_map *map, const struct cfs_move *move)
{
	const struct cfs_map_pool *pool = &map->pools[cfs_pg_pool(move->pg)];

	return pool->rows[cfs_map_row(map, move->pg) * pool->width + move->slot];
}

static void count_slots(struct outlook_space *s, const struct cfs_map *map)
{
	memset(s->slots, 0, map->n_targets * sizeof(s->slots[0]));
	memset(s->dirty_slots, 0, map->n_targets * sizeof(s->dirty_slots[0]));
	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++) {
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++) {
			s->slots[pool->rows[i]]++;
			s->dirty_slots[pool->rows[i]] += pool->dirty[i / pool->width];
		}
	}
}

/* Added replicas start empty, without a move. They count as stored, since recovery fills them. */
static void count_added_slots(struct outlook_space *s, const struct cfs_map *map)
{
	const struct cfs_map_pool *pool = &map->pools[CFS_POOL_REPLICATED];
	bool filling = false;

	if (!s->replicas)
		s->filled_replicas = pool->width;
	else if (pool->width > s->replicas)
		s->stored_raw_bytes = s->stored_raw_bytes / s->replicas * pool->width;
	s->replicas = pool->width;
	memset(s->added_slots, 0, map->n_targets * sizeof(s->added_slots[0]));
	for (uint32_t slot = s->filled_replicas; slot < pool->width; slot++) {
		for (uint32_t group = 0; group < pool->n_pgs; group++) {
			s->added_slots[pool->rows[group * pool->width + slot]] +=
				pool->dirty[group];
			filling |= pool->dirty[group];
		}
	}
	if (!filling)
		s->filled_replicas = pool->width;
}

/* A target that is down cannot delete the data that has moved off it. */
static bool is_sample(const struct cfs_map *map, const struct cfs_survey *survey, uint32_t index)
{
	const struct cfs_target *t = &map->targets[index];

	return tells_usage(survey->targets[index]) && (t->up || t->state == CFS_TARGET_IN);
}

/* An ended move counts until no target has strays any more, and the reports have shown that. */
static void count_ended_moves(struct cfs_cluster_node *n)
{
	struct outlook_space *s = &n->outlook->space;
	const uint32_t ended = (uint32_t)minus(s->moves, n->host->map->n_moves);

	s->moves = n->host->map->n_moves;
	s->is_vacating = ended || (s->ended_moves && cfs_recovery_has_strays(n->recovery));
	if (s->is_vacating)
		s->vacated_ns = s->computed_ns + STRAYS_NS;
	s->ended_moves = s->computed_ns < s->vacated_ns ? s->ended_moves + ended : 0;
}

/*
 * A replaced target is filled again without a move, and the map shows only dirty groups. Returns what
 * such targets lack, by comparison with the others. All samples have @used bytes in @filled slots.
 */
static double unfilled_bytes(const struct outlook_space *s, const struct cfs_map *map,
			     const struct cfs_survey *survey, double used, double filled)
{
	uint32_t arriving[CFS_MAP_TARGETS_MAX];
	double lacking = 0;

	memcpy(arriving, s->added_slots, map->n_targets * sizeof(arriving[0]));
	for (const struct cfs_move *m = map->moves; m < map->moves + map->n_moves; m++)
		arriving[destination(map, m)]++;
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const double slots = (double)minus(s->slots[i], arriving[i]);
		const double dirty = (double)minus(s->dirty_slots[i], arriving[i]);

		if (!dirty || slots >= filled || !is_sample(map, survey, i))
			continue;

		const double has = (double)used_bytes(survey->targets[i]);
		const double slot_bytes = (used - has) / (filled - slots);

		if (has < REFILLED_PART * slots * slot_bytes)
			lacking += fmin(dirty * slot_bytes, slots * slot_bytes - has);
	}
	return lacking;
}

/*
 * Extrapolates from the slots of the targets that tell their usage. A slot that is being backfilled
 * may be empty or complete, which gives two bounds. Between them, the last estimate stands.
 */
static void estimate_stored(struct outlook_space *s, const struct cfs_map *map,
			    const struct cfs_survey *survey)
{
	double used = 0, all = 0, sampled = 0, backfilled = 0;
	bool is_source[CFS_MAP_TARGETS_MAX] = { false };
	uint64_t least, most;

	for (const struct cfs_move *m = map->moves; m < map->moves + map->n_moves; m++) {
		is_source[m->target] = true;
		sampled += is_sample(map, survey, m->target);
		backfilled += is_sample(map, survey, destination(map, m));
	}
	for (uint32_t i = 0; i < map->n_targets; i++) {
		all += s->slots[i];
		if (!is_sample(map, survey, i) || (!s->slots[i] && !is_source[i]))
			continue;
		sampled += s->slots[i];
		backfilled += s->added_slots[i];
		used += (double)used_bytes(survey->targets[i]);
	}
	if (sampled <= backfilled)
		return;
	used += unfilled_bytes(s, map, survey, used, sampled - backfilled);
	least = (uint64_t)fmin(used * all / sampled, (double)INT64_MAX);
	most = (uint64_t)fmin(used * all / (sampled - backfilled), (double)INT64_MAX);
	s->stored_raw_bytes = cfs_min(cfs_max(s->stored_raw_bytes, least), most);
	s->sampled_slots = sampled;
}

/* One step of the planner hardly changes the size of a split pool. */
static bool may_resize(const struct outlook_space *s, const struct cfs_map *map)
{
	return !map->pools[CFS_POOL_REPLICATED].split || !s->epoch ||
	       s->computed_ns >= s->sized_ns + RESIZE_NS;
}

static int find_what_fits(struct outlook_space *s, const struct cfs_map *map)
{
	int rc = cfs_capacity(map, s->free_bytes, CFS_CAPACITY_WRITABLE, &s->fits_bytes);
	uint64_t all_up_bytes = s->fits_bytes;
	bool any_down = false;

	s->writable = rc != -EROFS;
	for (uint32_t i = 0; i < map->n_targets; i++)
		any_down |= s->slots[i] && !map->targets[i].up;
	if (!s->writable || (!rc && any_down))
		rc = cfs_capacity(map, s->free_bytes, CFS_CAPACITY_ALL_UP, &all_up_bytes);
	if (!s->writable) /* writes then wait or fail for that reason, which is not ENOSPC */
		s->fits_bytes = all_up_bytes;
	if (!rc)
		s->down_bytes = minus(all_up_bytes, s->fits_bytes);
	return rc;
}

/* Without memory, the last results stand until the next pass. */
static void compute(struct outlook_space *s, const struct cfs_map *map,
		    const struct cfs_survey *survey)
{
	bool resized = s->epoch != map->epoch, changed = resized;
	const bool same_placement = s->epoch == map->epoch && !s->size_outdated;
	const uint64_t old_capacity = s->capacity_bytes;
	int rc = 0;

	if (s->epoch != map->epoch) {
		count_slots(s, map);
		count_added_slots(s, map);
	}
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const uint64_t size = size_bytes(&map->targets[i], survey->targets[i]);
		const uint64_t left = free_bytes(&map->targets[i], survey->targets[i]);

		resized |= s->size_bytes[i] != size;
		changed |= s->free_bytes[i] != left;
		s->size_bytes[i] = size;
		s->free_bytes[i] = left;
	}
	s->size_outdated |= resized;
	if (s->size_outdated && may_resize(s, map)) {
		rc = cfs_capacity(map, s->size_bytes, CFS_CAPACITY_ALL_UP, &s->capacity_bytes);
		s->size_outdated = rc != 0;
		s->sized_ns = s->computed_ns;
	}
	/* Journals have taken or returned that space, so no disturbance withholds it. */
	if (same_placement && old_capacity && s->capacity_bytes != old_capacity)
		s->peak_bytes = (uint64_t)((double)s->peak_bytes * (double)s->capacity_bytes /
					   (double)old_capacity);
	if (changed && !rc)
		rc = find_what_fits(s, map);
	if (changed || resized)
		estimate_stored(s, map, survey);
	s->epoch = rc ? 0 : map->epoch;
}

static const struct cfs_survey *refresh(struct cfs_cluster_node *n)
{
	const struct cfs_survey *survey = cfs_membership_survey(n->membership);
	const struct cfs_map_pool *pool = &n->host->map->pools[CFS_POOL_REPLICATED];
	const uint64_t now_ns = cfs_clock_boot_ns(n->host->p.clock);
	struct outlook_space *s = &n->outlook->space;

	/* One server sees its space without delay, and its grants rely on that. */
	if (s->epoch != n->host->map->epoch || n->host->map->n_nodes == 1 ||
	    now_ns >= s->computed_ns + REFRESH_NS_PER_SLOT * pool->n_pgs * pool->width) {
		s->computed_ns = now_ns;
		compute(s, n->host->map, survey);
		count_ended_moves(n);
	}
	return survey;
}

/* ---- statfs ---- */

/* Sparse targets on one file system each count its free space, which exists only once. */
static uint64_t counted_twice(const struct cfs_store_stat *st, unsigned n)
{
	uint64_t twice = 0;

	for (unsigned i = 0; i < n; i++) {
		uint64_t sum = 0;
		bool first = true;

		if (!st[i].below_missing)
			continue;
		for (unsigned k = 0; k < n; k++) {
			if (!st[k].below_missing || st[k].below != st[i].below)
				continue;
			first = first && k >= i;
			sum += cfs_min(st[k].free_bytes, st[k].below_free);
		}
		if (first && sum > st[i].below_free)
			twice += sum - st[i].below_free;
	}
	return twice;
}

static uint64_t counted_twice_here(const struct cfs_cluster_node *n)
{
	struct cfs_store_stat stats[CFS_NODE_TARGETS_MAX];
	unsigned count = 0;

	for (unsigned i = 0; i < cfs_service_n_targets(n->host->service); i++) {
		struct cfs_target_status own;
		const struct cfs_target *t;

		cfs_service_status(n->host->service, i, &own);
		t = cfs_map_target(n->host->map, own.id);
		if (t && t->state == CFS_TARGET_IN)
			stats[count++] = own.store;
	}
	return counted_twice(stats, count);
}

struct raw_sums {
	uint64_t size_bytes; /* of the targets that are in */
	uint64_t total_bytes,
		free_bytes; /* the same without the free space of those that are down */
	uint64_t down_free_bytes; /* what those two leave out */
	uint64_t written_bytes; /* since the last pass */
	bool impaired; /* some group has a target that takes no writes */
	bool uncertain; /* some target is crowded, or has yet to report to this leader */
};

static struct raw_sums sum_targets(const struct outlook_space *s, const struct cfs_map *map,
				   const struct cfs_survey *survey)
{
	struct raw_sums sums = { 0 };

	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_target_report *report = survey->targets[i];
		const struct cfs_target *t = &map->targets[i];
		const bool offers_space = t->up || !s->writable; /* as in find_what_fits() */
		const bool is_awaited = t->state == CFS_TARGET_OUT && s->slots[i] && !s->writable;

		sums.impaired |= s->slots[i] && (!t->up || !tells_usage(report));
		sums.written_bytes += minus(s->free_bytes[i], free_bytes(t, report));
		if (t->state != CFS_TARGET_IN && !is_awaited)
			continue;
		sums.size_bytes += size_bytes(t, report);
		sums.uncertain |= s->slots[i] && !report;
		if (!report)
			continue;
		sums.uncertain |= (cfs_le32_to_cpu(report->flags) & CFS_TARGET_REPORT_CROWDED) != 0;
		sums.total_bytes +=
			offers_space ? cfs_le64_to_cpu(report->total_bytes) : used_bytes(report);
		if (offers_space)
			sums.free_bytes += cfs_le64_to_cpu(report->free_bytes);
		else
			sums.down_free_bytes += cfs_le64_to_cpu(report->free_bytes);
	}
	return sums;
}

/* Whether failures, moves or a recent loss of capacity may account for a shortage. */
static bool track_disturbance(struct cfs_cluster_node *n, const struct raw_sums *sums)
{
	const uint64_t now_ns = cfs_clock_boot_ns(n->host->p.clock);
	struct outlook_space *s = &n->outlook->space;
	const uint64_t remaining = sums->size_bytes / cfs_map_replicas(n->host->map);
	/* A target that is out counts until its groups have left it, as its data does. */
	const uint64_t capacity =
		sums->impaired ? s->capacity_bytes : cfs_min(s->capacity_bytes, remaining);
	const bool upset = sums->impaired || n->host->map->n_moves || s->is_vacating;
	const bool shrunk = capacity < s->peak_bytes - s->peak_bytes / PEAK_SLACK_PART;
	const bool recent = now_ns < s->peak_ns + n->host->p.down_out_ms * CFS_NSEC_PER_MSEC;

	/* The capacity of an undisturbed cluster falls too, as its journals grow. */
	if (upset || (shrunk && recent && now_ns < s->disturbed_until_ns))
		s->disturbed_until_ns = now_ns + STRAYS_NS;
	if (!shrunk || !recent || now_ns >= s->disturbed_until_ns) {
		s->peak_bytes = capacity;
		s->peak_ns = now_ns;
	}
	return now_ns < s->disturbed_until_ns;
}

/* The estimate includes what the moves that have just ended may have left on their sources. */
static uint64_t surely_stored_bytes(const struct outlook_space *s)
{
	const double strays = (double)s->ended_moves;
	const double part = strays / fmax(s->sampled_slots + strays, 1);

	return minus(s->stored_raw_bytes, (uint64_t)(part * (double)s->stored_raw_bytes));
}

/* How much more would be free if only the stored data took space. */
static uint64_t withheld_bytes(const struct outlook_space *s, const struct cfs_space *space,
			       uint32_t replicas)
{
	const double free_part = (double)minus(s->peak_bytes, surely_stored_bytes(s) / replicas) /
				 fmax((double)s->peak_bytes, 1);

	if (!s->writable)
		return CFS_ALL_WITHHELD;
	/* That part is too low if coded data lies where replicas cannot, as in a large rack. */
	return cfs_max(minus((uint64_t)(free_part * (double)space->total_bytes), space->free_bytes),
		       s->down_bytes);
}

/* Reservations do not shrink with the capacity, so a share of it would understate an outage. */
static uint64_t free_bytes_on_down_targets(const struct outlook_space *s,
					   const struct raw_sums *sums, uint64_t free_bytes,
					   uint32_t replicas)
{
	const uint64_t all_up_bytes = cfs_min((sums->free_bytes + sums->down_free_bytes) / replicas,
					      minus(s->fits_bytes, sums->written_bytes));

	return sums->down_free_bytes ? minus(all_up_bytes, free_bytes) : 0;
}

struct cfs_space cfs_outlook_space(struct cfs_cluster_node *n)
{
	const struct outlook_space *s = &n->outlook->space;
	const struct cfs_map *map = n->host->map;
	struct cfs_space space = { 0 };
	struct raw_sums sums;

	if (!map)
		return space;
	sums = sum_targets(s, map, refresh(n));
	sums.free_bytes = minus(sums.free_bytes, counted_twice_here(n));
	space.total_bytes = cfs_min(sums.total_bytes / cfs_map_replicas(map), s->capacity_bytes);
	space.free_bytes = cfs_min(sums.free_bytes / cfs_map_replicas(map),
				   minus(s->fits_bytes, sums.written_bytes));
	space.free_bytes = cfs_min(space.free_bytes, space.total_bytes);
	if (track_disturbance(n, &sums))
		space.withheld_bytes =
			cfs_max(withheld_bytes(s, &space, cfs_map_replicas(map)),
				free_bytes_on_down_targets(s, &sums, space.free_bytes,
							   cfs_map_replicas(map)));
	if (sums.uncertain) /* how much data it holds is not known */
		space.withheld_bytes =
			cfs_max(space.withheld_bytes, space.total_bytes - space.free_bytes);
	return space;
}

/* ---- other maps ---- */

static void find_sizes(const struct cfs_cluster_node *n, const struct cfs_map *next,
		       uint64_t sizes[CFS_MAP_TARGETS_MAX])
{
	for (uint32_t i = 0; i < next->n_targets; i++)
		sizes[i] = size_bytes(&next->targets[i], report_of(n, &next->targets[i]));
}

struct cfs_fill cfs_outlook_fill(struct cfs_cluster_node *n, const struct cfs_map *next)
{
	const uint32_t replicas = cfs_map_replicas(n->host->map);
	const uint64_t evictable = cfs_replica_evictable_in_cluster(n->root) * replicas;
	const uint64_t reserved = cfs_replica_reserved_in_cluster(n->root) * replicas;
	struct cfs_fill fill = { .least_percent = INFINITY };
	uint64_t sizes[CFS_MAP_TARGETS_MAX];

	refresh(n);
	find_sizes(n, next, sizes);
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		const uint32_t width = next->pools[id].width;
		uint64_t capacity;
		double percent;

		if (!next->pools[id].n_pgs)
			continue;
		capacity = cfs_capacity_planned(next, sizes, width, !n->host->p.no_balance);
		percent = 100 *
			  (double)minus(n->outlook->space.stored_raw_bytes + reserved, evictable) /
			  fmax((double)capacity, 1);
		if (id == CFS_POOL_REPLICATED) {
			fill.capacity_bytes = capacity / width;
			percent = percent * width / replicas;
		}
		fill.least_percent = fmin(fill.least_percent, percent);
		fill.most_percent = fmax(fill.most_percent, percent);
	}
	return fill;
}

/*
 * The part of each target that such moves may fill. Reservations need their space too, and statfs
 * still counts the groups that cannot move, so its size may be well above the capacity of @next.
 */
static double fillable_part(struct cfs_cluster_node *n, const struct cfs_map *next)
{
	const uint32_t replicas = cfs_map_replicas(next);
	uint64_t sizes[CFS_MAP_TARGETS_MAX], capacity, left_free;

	find_sizes(n, next, sizes);
	capacity = cfs_capacity_planned(next, sizes, replicas, false) / replicas;
	left_free = cfs_max(cfs_outlook_space(n).total_bytes, capacity) / 100 * LEFT_FREE_PERCENT +
		    cfs_replica_reserved_in_cluster(n->root);
	return (double)minus(capacity, left_free) / fmax((double)capacity, 1);
}

/* What writers could store once the targets have received @headroom, which may be NULL. */
static uint64_t free_after(const struct cfs_cluster_node *n, const struct cfs_map *next,
			   const uint64_t *headroom)
{
	const uint32_t replicas = cfs_map_replicas(next);
	uint64_t left[CFS_MAP_TARGETS_MAX];

	for (uint32_t i = 0; i < next->n_targets; i++) {
		const struct cfs_target *t = &next->targets[i];

		/* With 0 bytes, a target would count as absent and not as full. */
		left[i] = minus(free_bytes(t, report_of(n, t)), headroom ? headroom[i] : 0) + 1;
	}
	return cfs_capacity_planned(next, left, replicas, false) / replicas;
}

/* Targets that are above their part lack free space, which the others must then keep. */
static void allow_for_full_targets(struct cfs_cluster_node *n, const struct cfs_map *next)
{
	const uint64_t wanted = cfs_outlook_space(n).total_bytes / 100 * LEAST_FREE_PERCENT +
				cfs_replica_reserved_in_cluster(n->root);
	const uint64_t present = free_after(n, next, NULL);
	const uint64_t least = cfs_min(wanted, present - present / ROUNDING_PART);
	uint64_t *headroom = n->outlook->plan.headroom;

	for (uint32_t step = 0; step <= HALVINGS_MAX && free_after(n, next, headroom) < least;
	     step++)
		for (uint32_t i = 0; i < next->n_targets; i++)
			headroom[i] = step < HALVINGS_MAX ? headroom[i] / 2 : 0;
}

/*
 * The present groups may hold far more than the planned ones, as when a small rack is new. A moved
 * byte takes at most one from statfs, so the targets can always share what that has to spare.
 */
static void share_spare_space(struct cfs_cluster_node *n, const struct cfs_map *next)
{
	const struct cfs_space space = cfs_outlook_space(n);
	const uint64_t kept = space.total_bytes / 100 * LEFT_FREE_PERCENT +
			      cfs_replica_reserved_in_cluster(n->root);
	uint64_t *headroom = n->outlook->plan.headroom;

	for (uint32_t i = 0; i < next->n_targets; i++) {
		const struct cfs_target *t = &next->targets[i];
		const struct cfs_target_report *report = report_of(n, t);
		const uint64_t share = minus(space.free_bytes, kept) / next->n_targets;
		const uint64_t own = minus(free_bytes(t, report),
					   size_bytes(t, report) / 100 * LEFT_FREE_PERCENT);

		if (report)
			headroom[i] = cfs_max(headroom[i], cfs_min(share, own));
	}
}

/* The first complete group ends the degraded writes, which may be all that avoids a full target. */
static bool would_displace_writers(struct cfs_cluster_node *n, const struct cfs_map *next)
{
	const struct cfs_space space = cfs_outlook_space(n);
	const uint64_t wanted =
		space.total_bytes / 100 * SHORT_PERCENT + cfs_replica_reserved_in_cluster(n->root);

	return n->outlook->space.writable && !n->host->map->pools[CFS_POOL_REPLICATED].complete &&
	       free_after(n, next, NULL) < cfs_min(wanted, space.free_bytes / 2);
}

/*
 * Each pool is taken to hold all data, and no move to have copied any. Both can only delay a move,
 * until the reports show what the earlier ones have taken.
 */
static void find_headroom(struct cfs_cluster_node *n, const struct cfs_map *next)
{
	struct cfs_plan_space *plan = &n->outlook->plan;
	const struct outlook_space *s = &n->outlook->space;
	const double part = fillable_part(n, next);

	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++)
		plan->slot_bytes[id] = s->stored_raw_bytes /
				       cfs_max(next->pools[id].n_pgs * next->pools[id].width, 1u);
	for (uint32_t i = 0; i < next->n_targets; i++) {
		const struct cfs_target_report *report = report_of(n, &next->targets[i]);
		const uint64_t size = size_bytes(&next->targets[i], report);

		plan->headroom[i] =
			report ? minus((uint64_t)((double)size * part), used_bytes(report)) : 0;
	}
	allow_for_full_targets(n, next);
	share_spare_space(n, next);
	if (would_displace_writers(n, next))
		memset(plan->headroom, 0, next->n_targets * sizeof(plan->headroom[0]));
	/* Writers need some groups on the targets that are left, however full those are. */
	for (uint32_t i = 0; i < next->n_targets && !s->writable; i++)
		plan->headroom[i] =
			cfs_max(plan->headroom[i], plan->slot_bytes[CFS_POOL_REPLICATED]);
	for (const struct cfs_move *m = next->moves; m < next->moves + next->n_moves; m++) {
		uint64_t *headroom = &plan->headroom[destination(next, m)];

		*headroom = minus(*headroom, plan->slot_bytes[cfs_pg_pool(m->pg)]);
	}
	for (uint32_t i = 0; i < n->host->map->n_targets; i++)
		plan->headroom[i] =
			minus(plan->headroom[i],
			      s->added_slots[i] * plan->slot_bytes[CFS_POOL_REPLICATED]);
}

struct cfs_plan_space *cfs_outlook_plan_space(struct cfs_cluster_node *n,
					      const struct cfs_map *next)
{
	n->outlook->plan.blocked = false;
	if (cfs_outlook_fill(n, next).most_percent <= CFS_FITS_PERCENT)
		return NULL;
	find_headroom(n, next);
	return &n->outlook->plan;
}

bool cfs_outlook_is_blocked(const struct cfs_cluster_node *n, uint32_t *ret_target)
{
	if (n->outlook->plan.blocked)
		*ret_target = n->outlook->plan.blocked_target;
	return n->outlook->plan.blocked;
}

bool cfs_outlook_rebuild_waits(const struct cfs_cluster_node *n)
{
	return n->outlook->plan.blocked || cfs_recovery_is_blocked(n->recovery);
}
