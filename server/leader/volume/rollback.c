// SPDX-License-Identifier: MIT
/*
 * rollback.c - the lane of rollback jobs. They take turns: a step plans a round of actions, and
 * the lane's next round performs them. `subcursor` is the job whose step came last.
 */
#include "server/leader/volume/jobs_i.h"
#include "server/meta/rollback/rollback.h"

#define AGING_NS (60 * CFS_NSEC_PER_SEC) /* a finished job lasts for two steps, so far apart */

static void submit_action(void *arg, const void *body, uint32_t len)
{
	jobs_submit(arg, CFS_LOG_ROLLBACK, body, len);
}

static void age_finished(struct cfs_shard *s, struct lane *lane)
{
	struct cfs_rollback job;

	if (s->now_ns - lane->last < AGING_NS)
		return;
	lane->last = s->now_ns;
	for (uint64_t id = 0; cfs_meta_next_rollback(s->p.meta, &id, &job); id++)
		if (job.phase >= CFS_ROLLBACK_DONE)
			jobs_step(s, CFS_STEP_ROLLBACK, id, 0);
}

/* The first running job at or after *id. There are at most 2 * CFS_ROLLBACKS_MAX of any kind. */
static bool next_running(struct cfs_shard *s, uint64_t *id, struct cfs_rollback *ret)
{
	for (; cfs_meta_next_rollback(s->p.meta, id, ret); ++*id)
		if (ret->phase < CFS_ROLLBACK_DONE)
			return true;
	return false;
}

bool rollback_run(struct cfs_shard *s, struct lane *lane)
{
	struct cfs_rollback job;

	if (lane->subcursor)
		cfs_meta_rollback_actions(s->p.meta, lane->subcursor, submit_action, s);
	lane->subcursor = 0;
	if (lane->busy)
		return true;
	age_finished(s, lane);
	if (!next_running(s, &lane->cursor, &job)) {
		lane->cursor = 0;
		if (!next_running(s, &lane->cursor, &job))
			return false;
	}
	shard_space(s);
	lane->subcursor = lane->cursor++;
	jobs_step(s, CFS_STEP_ROLLBACK, lane->subcursor, s->state_full ? ENOSPC : 0);
	return true;
}

bool rollback_has_work(struct cfs_meta *meta)
{
	struct cfs_rollback job;
	uint64_t id = 0;

	return cfs_meta_next_rollback(meta, &id, &job);
}
