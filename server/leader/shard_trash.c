// SPDX-License-Identifier: MIT
/* shard_trash.c - the lane that expires trash, by age and when space is short. */
#include "server/leader/jobs_i.h"

#define PRESSURE_DIVISOR 10u /* the trash expires early while less than this part is free */

bool trash_under_pressure(struct cfs_shard *s)
{
	shard_space(s);
	return s->p.space &&
	       (space_pool(s) < s->space_total / PRESSURE_DIVISOR ||
		s->space.state_limit - cfs_min(s->space.state_used, s->space.state_limit) <
			s->space.state_limit / PRESSURE_DIVISOR);
}

/* Under pressure the oldest entries go, but only after the last ones have given their space back. */
bool trash_run(struct cfs_shard *s, struct lane *lane)
{
	const uint64_t now_ns = cfs_clock_real_ns(s->p.clock);
	uint64_t oldest_ns, seconds, victim = 0, victim_ns = UINT64_MAX;
	bool more = true;

	for (unsigned left = JOBS_LOOKS_MAX; left; left--, lane->cursor++) {
		more = cfs_meta_next_trash(s->p.meta, &lane->cursor, &oldest_ns, &seconds);
		if (!more) {
			lane->cursor = 0;
			break;
		}
		if (oldest_ns + seconds * CFS_NSEC_PER_SEC < now_ns) {
			jobs_step(s, CFS_STEP_EXPIRE, lane->cursor,
				  now_ns - seconds * CFS_NSEC_PER_SEC);
			return true;
		}
		if (oldest_ns < victim_ns) {
			victim = lane->cursor;
			victim_ns = oldest_ns;
		}
	}
	if (victim && !cfs_meta_dying(s->p.meta) && trash_under_pressure(s)) {
		cfs_shard_delete_soon(s);
		jobs_step(s, CFS_STEP_EXPIRE, victim, UINT64_MAX);
	}
	return more;
}
