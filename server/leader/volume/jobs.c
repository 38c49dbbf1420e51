// SPDX-License-Identifier: MIT
/*
 * jobs.c - the leader's background work on volumes. All progress is replicated state, so a new
 * leader simply goes on.
 *
 * Each kind of work has a lane with one round of records in the log at a time, or with a few if they
 * can wait for clients. A lane starts its next round at once if the last one advanced, and otherwise
 * at the next tick. Requests run in between.
 *
 * The lanes for snapshots have a record for each of thousands of homes. While clients are active, each
 * starts one record in PACE_NS, so that no request waits behind a large entry.
 */
#include "base/errname.h"
#include "server/leader/volume/jobs_i.h"
#include "server/meta/rollback/rollback.h"

#include <inttypes.h>

#include "base/limit.h"

CFS_LIMIT(UNLINKS_MAX, 128u, 1); /* of one round */
#define CLONE_IDLE_NS (60 * CFS_NSEC_PER_SEC)
#define PACE_NS (2 * CFS_NSEC_PER_MSEC)
#define ACTIVE_NS (250 * CFS_NSEC_PER_MSEC) /* after a client's request */
#define WARN_EVERY_NS (600 * CFS_NSEC_PER_SEC)

enum lane_id {
	LANE_SCAN,
	LANE_CLONE,
	LANE_REMOVE,
	LANE_ROLLBACK,
	LANE_REAP,
	LANE_FORGET,
	LANE_COVER,
	LANE_SCHEDULE,
	LANE_TRASH,
	LANES
};

struct shard_jobs {
	struct cfs_shard *shard;
	struct cfs_timer next_turn;
	struct lane lanes[LANES];
	enum lane_id current; /* whose round is being started */
	uint64_t removing_dir;
	struct cover_work covers;
	uint64_t warned_ns;
	struct clone {
		uint64_t job, polled_ns;
		bool incomplete; /* its snapshot is, and may be gone before the last poll */
	} clones[CFS_CLONES_MAX];
};

void jobs_submit(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len)
{
	struct shard_op *op = record_new(s, opcode, body, (uint32_t)len);

	if (!op)
		return;
	op->lane = (uint8_t)(s->jobs->current + 1);
	op->status = EAGAIN; /* unless it is applied */
	s->jobs->lanes[s->jobs->current].busy++;
	s->jobs->lanes[s->jobs->current].stirred = true;
	s->space.reaping += s->jobs->current == LANE_REAP;
	request_schedule(s, op);
}

void jobs_step(struct cfs_shard *s, enum cfs_step_kind kind, uint64_t id, uint64_t value)
{
	const struct cfs_step body = { cfs_cpu_to_le64(kind), cfs_cpu_to_le64(id),
				       cfs_cpu_to_le64(value) };

	jobs_submit(s, CFS_LOG_STEP, &body, sizeof(body));
}

void jobs_unlink(void *arg, uint64_t dir, const char *name, uint32_t len, bool is_dir)
{
	struct {
		struct cfs_unlink_req req;
		char name[CFS_NAME_MAX];
	} body = { .req = { .dir = cfs_cpu_to_le64(dir),
			    .name_len = cfs_cpu_to_le32(len),
			    .rmdir = is_dir,
			    .pad = { CFS_SNAP_BY_ROOT } } };

	memcpy(body.name, name, len);
	jobs_submit(arg, CFS_LOG_UNLINK, &body, sizeof(body.req) + len);
}

/* ---- the lanes. Each returns true if it has more to examine ---- */

/* At the end of a pass. False if another one would find nothing. */
static bool rewind_lane(struct lane *lane)
{
	const bool again = lane->stirred;

	lane->cursor = 0;
	lane->stirred = false;
	return again;
}

static bool run_scan(struct cfs_shard *s, struct lane *lane)
{
	const struct cfs_volumes_state *state = cfs_meta_volumes(s->p.meta);

	(void)lane;
	if (state->phase == CFS_COUNT_ENTRIES || state->phase == CFS_COUNT_INODES)
		jobs_step(s, CFS_STEP_COUNT, 0, 0);
	else if (state->converting)
		jobs_step(s, CFS_STEP_CONVERT, 0, 0);
	return false;
}

/* A new job takes the place that has been idle longest. */
static struct clone *clone_of(struct cfs_shard *s, uint64_t job)
{
	struct shard_jobs *j = s->jobs;
	unsigned oldest = 0;

	for (unsigned i = 0; i < CFS_CLONES_MAX; i++) {
		if (j->clones[i].job == job)
			return &j->clones[i];
		if (j->clones[i].polled_ns < j->clones[oldest].polled_ns)
			oldest = i;
	}
	j->clones[oldest] = (struct clone){ .job = job, .polled_ns = s->now_ns };
	return &j->clones[oldest];
}

void jobs_clone_incomplete(struct cfs_shard *s, uint64_t job)
{
	clone_of(s, job)->incomplete = true;
}

void jobs_clone_polled(struct cfs_shard *s, const struct cfs_msg *msg)
{
	struct cfs_volume_row *row = (void *)(s->out + sizeof(struct cfs_rows_rep));
	struct cfs_volume_req req;
	struct clone *clone;

	memcpy(&req, msg->body, sizeof(req));
	if (cfs_le32_to_cpu(req.action) != CFS_QUERY_CLONE)
		return;
	clone = clone_of(s, cfs_le64_to_cpu(req.args.clone.job));
	clone->polled_ns = s->now_ns;
	if (clone->incomplete)
		row->flags |= cfs_cpu_to_le32(CFS_ROW_INCOMPLETE);
}

/* The next job in turn. False once in each pass. */
static bool next_job(struct cfs_shard *s, struct lane *lane, uint64_t *ret_id,
		     struct cfs_tree_job *ret)
{
	*ret_id = lane->cursor;
	if (!cfs_meta_next_job(s->p.meta, ret_id, ret))
		return false;
	lane->cursor = *ret_id + 1;
	return true;
}

static bool run_clone(struct cfs_shard *s, struct lane *lane)
{
	struct cfs_tree_job job;
	uint64_t id;

	if (!cfs_meta_volumes(s->p.meta)->clones)
		return false;
	for (unsigned left = JOBS_LOOKS_MAX; left && !lane->busy; left--) {
		if (!next_job(s, lane, &id, &job))
			return rewind_lane(lane);
		if (job.state == CFS_JOB_REMOVING)
			continue;
		shard_space(s);
		if (s->now_ns - clone_of(s, id)->polled_ns > CLONE_IDLE_NS)
			jobs_step(s, CFS_STEP_FAIL, id, 0);
		else if (job.state == CFS_CLONE_COPYING)
			jobs_step(s, s->state_full ? CFS_STEP_FAIL : CFS_STEP_CLONE, id, ENOSPC);
	}
	return true;
}

static bool run_remove(struct cfs_shard *s, struct lane *lane)
{
	struct cfs_tree_job job;
	uint64_t id;

	for (unsigned left = JOBS_LOOKS_MAX; left; left--) {
		int rc;

		if (!next_job(s, lane, &id, &job))
			return rewind_lane(lane);
		if (job.state != CFS_JOB_REMOVING)
			continue;
		rc = cfs_meta_removable(s->p.meta, id, &s->jobs->removing_dir, UNLINKS_MAX,
					jobs_unlink, s);
		if (rc == -ENOENT)
			jobs_step(s, CFS_STEP_END, id, 0);
		else if (!rc)
			lane->cursor = id;
		return rc >= 0;
	}
	return true;
}

/*
 * A snapshot that a client keeps open must not delay the others, so they are forgotten in turn.
 * Small ones are reaped together, up to the size of one step.
 */
static bool run_deleted(struct cfs_shard *s, struct lane *lane)
{
	const bool forgets = s->jobs->current == LANE_FORGET;
	uint32_t slot;
	bool reaped, alone;

	if (!lane->cursor && lane->busy) /* a pass must not repeat what the last one has begun */
		return false;
	if (!lane->cursor)
		lane->last = cfs_meta_volumes(s->p.meta)->last_id;
	for (unsigned left = JOBS_LOOKS_MAX; left; left--, lane->cursor++) {
		if (!cfs_meta_next_deleted(s->p.meta, &lane->cursor, &slot, &reaped))
			return rewind_lane(lane);
		if (lane->cursor > lane->last) {
			rewind_lane(lane);
			return true;
		}
		if (reaped != forgets)
			continue;
		alone = !forgets && cfs_meta_saves_more(s->p.meta, lane->cursor,
							CFS_STEP_ITEMS / JOBS_CUTS_MAX);
		if (alone && lane->busy)
			return false;
		jobs_step(s, forgets ? CFS_STEP_FORGET : CFS_STEP_REAP, lane->cursor, slot);
		if (alone)
			return false;
		if (lane->busy > lane->slack) {
			lane->cursor++;
			break;
		}
	}
	return true;
}

uint32_t jobs_forgets(const struct shard_op *op)
{
	const uint8_t *body = op->body;

	return op->lane == LANE_FORGET + 1 ?
		       (uint32_t)cfs_get_le64(body + offsetof(struct cfs_step, value)) :
		       0;
}

bool jobs_enter_covers(struct cfs_shard *s)
{
	s->jobs->current = LANE_COVER;
	return s->jobs->lanes[LANE_COVER].busy < JOBS_CUTS_MAX + 2 * CFS_SHARDS_MAX;
}

struct cover_work *jobs_cover_work(struct cfs_shard *s)
{
	return &s->jobs->covers;
}

/* ---- running them ---- */

static bool has_work(struct cfs_meta *meta)
{
	const struct cfs_volumes_state *state = cfs_meta_volumes(meta);
	struct cfs_cover_state first;

	first.id = (struct cfs_cover_id){ 0 };
	return (state->phase != CFS_COUNT_ABSENT && state->phase != CFS_COUNT_READY) ||
	       state->converting || state->jobs || state->deleting || state->schedules ||
	       state->trash_entries || cfs_meta_next_cover(meta, &first) || rollback_has_work(meta);
}

static void run_soon(struct cfs_shard *s)
{
	if (s->ready && !cfs_timer_armed(&s->jobs_timer) && has_work(s->p.meta))
		cfs_timer_set(s->p.clock, &s->jobs_timer, s->now_ns + 1);
}

/* False if the lane has to wait for its next turn. */
static bool pace(struct cfs_shard *s, struct lane *lane)
{
	const uint64_t turn = s->now_ns / PACE_NS;

	lane->slack = JOBS_CUTS_MAX - 1;
	if (!s->request_ns || s->now_ns - s->request_ns > ACTIVE_NS)
		return true;
	if (lane->turn == turn) {
		cfs_timer_set(s->p.clock, &s->jobs->next_turn, (turn + 1) * PACE_NS);
		return false;
	}
	lane->slack = cfs_min(lane->slack, lane->busy);
	return true;
}

static void begin_turn(struct cfs_timer *timer)
{
	struct cfs_shard *s = cfs_container_of(timer, struct shard_jobs, next_turn)->shard;

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	run_soon(s);
}

void jobs_run(struct cfs_shard *s)
{
	static bool (*const run[LANES])(struct cfs_shard *, struct lane *) = {
		[LANE_SCAN] = run_scan,		[LANE_CLONE] = run_clone,
		[LANE_REMOVE] = run_remove,	[LANE_REAP] = run_deleted,
		[LANE_FORGET] = run_deleted,	[LANE_SCHEDULE] = schedule_run,
		[LANE_TRASH] = trash_run,	[LANE_COVER] = cover_run,
		[LANE_ROLLBACK] = rollback_run,
	};
	struct shard_jobs *j = s->jobs;

	/* During the grace period, not every lease that must be recalled is known. */
	for (j->current = 0; !s->grace && j->current < LANES; j->current++) {
		struct lane *lane = &j->lanes[j->current];
		const bool paced = j->current >= LANE_REAP && j->current <= LANE_SCHEDULE;
		const unsigned before = lane->busy;

		if (lane->resting || (paced && !pace(s, lane)) || lane->busy > lane->slack)
			continue;
		lane->resting = !run[j->current](s, lane);
		if (lane->busy > before)
			lane->turn = s->now_ns / PACE_NS;
		if (lane->busy < (paced ? JOBS_CUTS_MAX : 1) && !lane->resting)
			run_soon(s);
	}
}

void jobs_kick(struct cfs_shard *s)
{
	for (struct lane *lane = s->jobs->lanes; lane < s->jobs->lanes + LANE_SCHEDULE; lane++) {
		lane->resting = false;
		lane->stirred |= lane->cursor != 0;
	}
	run_soon(s);
}

/* Samples the space, and logs the age of a shortage for the next leader. */
static void shortage_tick(struct cfs_shard *s)
{
	shard_space(s);
	if (shortage_is_unlogged(s))
		jobs_step(s, CFS_STEP_SHORTAGE, s->space.data_short_ns, s->space.state_short_ns);
}

void jobs_tick(struct cfs_shard *s)
{
	s->jobs->current = LANE_TRASH;
	if (!s->jobs->lanes[LANE_TRASH].busy)
		shortage_tick(s);
	s->jobs->lanes[LANE_SCHEDULE].fresh = true;
	s->jobs->lanes[LANE_SCHEDULE].resting = s->jobs->lanes[LANE_TRASH].resting = false;
	jobs_kick(s);
}

void jobs_op_done(struct cfs_shard *s, const struct shard_op *op)
{
	struct shard_jobs *j = s->jobs;
	struct lane *lane = &j->lanes[op->lane - 1];

	if (op->opcode == CFS_LOG_SNAPSHOT && op->status && op->status != EAGAIN &&
	    (!j->warned_ns || s->now_ns - j->warned_ns > WARN_EVERY_NS)) {
		j->warned_ns = s->now_ns;
		cfs_warn("directory %" PRIu64 ": its scheduled snapshot cannot be taken: %s",
			 cfs_get_le64(op->body), cfs_error_name(op->status));
	}
	lane->busy--;
	s->space.reaping -= op->lane == LANE_REAP + 1;
	lane->fresh |= !op->status;
	lane->resting = op->status && op->opcode != CFS_LOG_SNAPSHOT &&
			!(op->opcode == CFS_LOG_ROLLBACK && op->status == ESTALE);
	if (op->status)
		run_soon(s);
	else
		jobs_kick(s);
}

void jobs_stop(struct cfs_shard *s)
{
	cfs_timer_cancel(s->p.clock, &s->jobs_timer);
	cfs_timer_cancel(s->p.clock, &s->jobs->next_turn);
	memset(s->jobs->clones, 0, sizeof(s->jobs->clones));
	s->jobs->covers.found = true;
}

int jobs_init(struct cfs_shard *s)
{
	s->jobs = calloc(1, sizeof(*s->jobs));
	if (!s->jobs)
		return -ENOMEM;
	s->jobs->shard = s;
	s->jobs->next_turn.fn = begin_turn;
	return 0;
}

void jobs_free(struct cfs_shard *s)
{
	free(s->jobs);
}
