// SPDX-License-Identifier: MIT
/* schedule.c - the lane that takes and expires scheduled snapshots. */
#include "server/leader/volume/jobs_i.h"

#include "base/hash.h"
#include "server/meta/scrub.h"

#define EXPIRY_WINDOW_NS (5 * CFS_NSEC_PER_SEC)
#define EXPIRY_PASSES 64u /* after that window, a rule's snapshots are counted this rarely */

static bool expire(struct cfs_shard *s, const struct lane *lane,
		   const struct cfs_schedule_state *rule)
{
	const uint64_t now_ns = batch_elapsed_ns(s), expiry_ns = rule->rule.expiry_ns;
	struct cfs_entry_name oldest;

	if (!cfs_meta_confirms(s->p.meta, CFS_VERDICT_SCHEDULE,
			       cfs_hash_u64(rule->dir) + rule->seconds, rule->rule.keep))
		return false;
	if (now_ns < expiry_ns || (expiry_ns && now_ns - expiry_ns > EXPIRY_WINDOW_NS &&
				   (lane->last + rule->dir) % EXPIRY_PASSES))
		return false;
	if (!cfs_meta_schedule_surplus(s->p.meta, rule, &oldest))
		return false;
	jobs_unlink(s, cfs_ino_in_slot(rule->dir, CFS_SLOT_SNAPDIR), oldest.bytes, oldest.len,
		    true);
	return true;
}

/* A rule that is faster than its covers would expire each one before it has reached all volumes. */
static bool is_covering(struct cfs_shard *s, uint64_t dir)
{
	struct cfs_cover_state c;

	c.id = (struct cfs_cover_id){ 0 };
	for (unsigned left = JOBS_LOOKS_MAX;
	     left && cfs_meta_next_cover(s->p.meta, &c) && !c.id.origin; left--, c.id.epoch++)
		if (c.cover.dir == dir && c.cover.local)
			return true;
	return false;
}

static void take(struct cfs_shard *s, const struct cfs_schedule_state *rule)
{
	struct cfs_scheduled body = { .dir = cfs_cpu_to_le64(rule->dir),
				      .seconds = cfs_cpu_to_le64(rule->seconds) };
	uint64_t due_s, late_ns;

	if (!cfs_meta_schedule_due(s->p.meta, rule, cfs_clock_real_ns(s->p.clock),
				   batch_elapsed_ns(s), &due_s, &late_ns) ||
	    is_covering(s, rule->dir))
		return;
	shard_space(s);
	body.due_s = cfs_cpu_to_le64(due_s);
	if (!s->state_full)
		jobs_submit(s, CFS_LOG_SNAPSHOT, &body, sizeof(body));
}

/* lane->last counts the passes. Each begins once the records of the one before have ended. */
bool schedule_run(struct cfs_shard *s, struct lane *lane)
{
	struct cfs_schedule_state rule = { .dir = lane->cursor, .seconds = lane->subcursor };

	if (!lane->cursor) {
		if (lane->busy || !lane->fresh)
			return false;
		lane->fresh = false;
		lane->last++;
	}
	for (unsigned left = JOBS_LOOKS_MAX; left && lane->busy <= lane->slack; left--) {
		if (!cfs_meta_next_schedule(s->p.meta, &rule)) {
			lane->cursor = lane->subcursor = 0;
			return lane->fresh && !lane->busy;
		}
		if (!expire(s, lane, &rule))
			take(s, &rule);
		lane->cursor = rule.dir;
		lane->subcursor = ++rule.seconds;
	}
	return true;
}
