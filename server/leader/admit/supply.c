// SPDX-License-Identifier: MIT
/* supply.c - samples the cluster's free space, and knows whether more is about to become free. */
#include "server/leader/admit/admit.h"

#include "placement/map.h"
#include "server/meta/generation.h"

#define TIER_GRACE_NS (5 * CFS_NSEC_PER_SEC) /* until the targets report what the tier has freed */
#define AWAITED_NS (5 * CFS_NSEC_PER_SEC) /* a writer that waits asks again much sooner */

void shard_space(struct cfs_shard *s)
{
	/* A new cluster has a leader before it has targets. */
	uint64_t every_ms = shard_space_tight(s) || !s->space_total ? SHARD_SPACE_TIGHT_MS :
								      SHARD_SPACE_EVERY_MS;

	if (!s->p.space)
		return;
	if (!s->space_ns || s->now_ns - s->space_ns >= every_ms * CFS_NSEC_PER_MSEC) {
		s->p.space(s->p.arg, &s->space_total, &s->space_free);
		s->space_ns = s->now_ns;
		space_sampled(s);
		space_sample_state(s);
		shortage_sampled(s);
		return;
	}
	space_sample_state(s);
}

void cfs_shard_space(struct cfs_shard *s, uint64_t *ret_total, uint64_t *ret_free)
{
	uint64_t kept;

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	if (!s->space_total) /* df must not show that for longer than it holds */
		s->space_ns = 0;
	shard_space(s);
	kept = shard_space_kept(s);
	*ret_total = s->space_total - kept;
	*ret_free = space_pool(s);
}

void supply_note_map(struct cfs_shard *s)
{
	struct cfs_map *map;
	const char *why;

	if (cfs_meta_map(s->p.meta, &map, &why))
		return;
	if (!s->ready) /* As a follower, it has skipped the maps. */
		late_forget_map(s);
	cfs_shard_set_map(s, map);
	cfs_map_put(map);
}

/* ---- the trash ---- */

bool supply_tier_frees_flash(struct cfs_shard *s)
{
	const uint64_t now_ns = cfs_clock_boot_ns(s->p.clock);

	if (s->p.tier_frees_flash && s->p.tier_frees_flash(s->p.arg))
		s->trash.spared_until_ns = now_ns + TIER_GRACE_NS;
	return now_ns < s->trash.spared_until_ns;
}

static bool lacks_data_space(struct cfs_shard *s)
{
	return space_lacks_for_good(s) && !supply_tier_frees_flash(s);
}

void cfs_shard_space_is_awaited(struct cfs_shard *s)
{
	s->space.awaited_until_ns = cfs_clock_boot_ns(s->p.clock) + AWAITED_NS;
}

bool supply_is_short(struct cfs_shard *s)
{
	shard_space(s);
	return s->p.space && ((lacks_data_space(s) && s->now_ns < s->space.awaited_until_ns) ||
			      state_lacks_for_good(s));
}

bool cfs_shard_lacks_space(struct cfs_shard *s)
{
	shard_space(s);
	return s->p.space && lacks_data_space(s);
}

bool trash_has_chosen(const struct cfs_shard *s)
{
	return s->leader && s->trash.epoch == s->epoch && s->trash.pass.last.last_id;
}

static bool trash_under_pressure(struct cfs_shard *s)
{
	const struct trash_choice *last = &s->trash.pass.last;

	return supply_is_short(s) &&
	       (!trash_has_chosen(s) || last->found || state_lacks_for_good(s) ||
		last->last_id != cfs_meta_volumes(s->p.meta)->last_id);
}

/* ---- space that is about to become free ---- */

static bool jobs_free_space(struct cfs_shard *s)
{
	const struct cfs_volumes_state *state = cfs_meta_volumes(s->p.meta);

	return state->jobs > state->clones || s->space.reaping ||
	       (state->trash_entries && s->leader && trash_under_pressure(s));
}

bool cfs_shard_room_coming(struct cfs_shard *s)
{
	if (!s->p.delete_objects ||
	    (!(s->p.making_room && s->p.making_room(s->p.arg)) && !cfs_meta_dying(s->p.meta) &&
	     !jobs_free_space(s)) ||
	    cfs_meta_holds_deletion(s->p.meta))
		return false;
	cfs_shard_delete_soon(s);
	return true;
}

void cfs_shard_room_progress(struct cfs_shard *s)
{
	s->space.freed_ns = cfs_clock_boot_ns(s->p.clock);
}

void cfs_shard_delete_soon(struct cfs_shard *s)
{
	uint64_t soon_ns;

	s->now_ns = s->wanted_ns = cfs_clock_boot_ns(s->p.clock);
	/* A round that is under way has a later deadline, and keeps it. */
	soon_ns = s->now_ns + SHARD_DEAD_EVERY_MS * CFS_NSEC_PER_MSEC;
	if (s->dead_next_ns <= soon_ns)
		s->dead_next_ns = cfs_min(s->dead_next_ns, s->now_ns);
}
