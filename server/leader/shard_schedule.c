// SPDX-License-Identifier: MIT
/* shard_schedule.c - the lane that takes and expires scheduled snapshots. */
#include "server/leader/jobs_i.h"

bool schedule_run(struct cfs_shard *s, struct lane *lane)
{
	const uint64_t now_s = cfs_clock_real_ns(s->p.clock) / CFS_NSEC_PER_SEC;
	struct cfs_schedule_state rule = { .dir = lane->cursor, .seconds = lane->subcursor };
	const bool found = cfs_meta_next_schedule(s->p.meta, &rule);

	lane->cursor = found ? rule.dir : 0;
	lane->subcursor = found ? rule.seconds + 1 : 0;
	if (!found)
		return false;
	shard_space(s);
	if (rule.expired.len) {
		lane->subcursor--;
		jobs_unlink(s, cfs_ino_in_slot(rule.dir, CFS_SLOT_SNAPDIR), rule.expired.bytes,
			    rule.expired.len, true);
	} else if (!s->state_full &&
		   (!rule.rule.last_ns ||
		    now_s / rule.seconds > rule.rule.last_ns / CFS_NSEC_PER_SEC / rule.seconds)) {
		const struct cfs_scheduled body = { cfs_cpu_to_le64(rule.dir),
						    cfs_cpu_to_le64(rule.seconds),
						    cfs_cpu_to_le64(now_s) };

		jobs_submit(s, CFS_LOG_SNAPSHOT, &body, sizeof(body));
	}
	return true;
}
