/* SPDX-License-Identifier: MIT */
/*
 * scrub.c - reads every object of a target once in `scrub_ms`, at an even pace. The store records
 * what is corrupt (damage.c), and the leader has it repaired. The first pass starts at a random
 * place, so that a server that restarts often still covers everything.
 *
 * It waits while its drive takes part in a rebuild, and then catches up within the drive's budget.
 *
 * A verification goes first: it reads the objects that damage.c doubts, without pauses.
 */
#include "server/target/backfill.h"
#include "server/target/service_i.h"

#include "base/hash.h"
#include "base/limit.h"

#include <errno.h>
#include <inttypes.h>

CFS_LIMIT(BATCH, 256u, 2);
#define IDLE_NS (60 * CFS_NSEC_PER_SEC)
#define WATCH_NS CFS_NSEC_PER_SEC
#define PAUSE_MIN_NS CFS_NSEC_PER_MSEC
#define CATCH_UP_PAUSE_NS (PAUSE_MIN_NS / 10)
#define LATE_PART 10u /* of the period */

struct cfs_scrub {
	struct cfs_job job;
	struct cfs_local_target *target;
	struct cfs_task task, watch;
	struct cfs_request request;
	bool requesting, verifying;
	uint64_t cursor, batch_bytes;
	uint64_t due_ns; /* when the next object should be read */
	struct cfs_oid oids[BATCH_FULL];
	uint32_t lens[BATCH_FULL], count, at;
};

static uint64_t period_ns(const struct cfs_scrub *s)
{
	return s->target->service->p.scrub_ms * CFS_NSEC_PER_MSEC;
}

static uint64_t idle_ns(const struct cfs_scrub *s)
{
	return cfs_min(IDLE_NS, period_ns(s) / 16);
}

static uint64_t now(const struct cfs_scrub *s)
{
	return cfs_clock_boot_ns(s->task.clock);
}

static uint64_t late_ns(const struct cfs_service *service)
{
	return cfs_max(service->p.scrub_ms * CFS_NSEC_PER_MSEC / LATE_PART, (uint64_t)IDLE_NS);
}

/* One pass makes up for any delay, so the debt is limited. */
static uint64_t lag_ns(const struct cfs_scrub *s)
{
	const uint64_t most_ns = cfs_max(period_ns(s), 2 * late_ns(s->target->service));

	return period_ns(s) && now(s) > s->due_ns ? cfs_min(now(s) - s->due_ns, most_ns) : 0;
}

static void go_on(struct cfs_scrub *s, uint64_t delay_ns)
{
	s->requesting = false;
	if (s->task.closed)
		cfs_job_free(&s->job);
	else
		cfs_task_run(&s->task, delay_ns, s->at < s->count ? s->lens[s->at] : 0);
}

static void next_object(struct cfs_request *r)
{
	struct cfs_scrub *s = cfs_container_of(r, struct cfs_scrub, request);
	const uint64_t len = s->lens[s->at++];
	struct cfs_target_status status;
	double share;

	if (s->verifying) {
		go_on(s, 0);
		return;
	}
	/* The status may predate the batch, which must never take longer than a period. */
	cfs_target_snapshot(s->target, &status);
	share = (double)len / (double)cfs_max(status.store.live_bytes, s->batch_bytes);
	s->due_ns =
		cfs_max(s->due_ns, now(s) - lag_ns(s)) + (uint64_t)((double)period_ns(s) * share);
	if (lag_ns(s) > WATCH_NS)
		go_on(s, CATCH_UP_PAUSE_NS);
	else
		go_on(s, cfs_max(s->due_ns, now(s) + PAUSE_MIN_NS) - now(s));
}

static void read_done(struct cfs_request *r)
{
	if (r->status) {
		cfs_reactor_count(r->origin, CFS_COUNT_SCRUB_DAMAGED,
				  r->status == CFS_E_CORRUPT || r->status == EIO);
		next_object(r);
		return;
	}
	cfs_reactor_count(r->origin, CFS_COUNT_SCRUBBED, 1);
	cfs_reactor_count(r->origin, CFS_COUNT_SCRUBBED_BYTES, r->read.ret_len);
	cfs_request_release(r, next_object);
}

static void keep_doubtful(struct cfs_scrub *s, const struct cfs_request *r)
{
	s->at = s->count = 0;
	if (r->status) {
		go_on(s, CFS_NSEC_PER_SEC);
		return;
	}
	for (uint32_t i = 0; i < r->batch.count; i++)
		if (atomic_load(&s->target->doubts_all) ||
		    cfs_oid_filter_has(&s->target->damage.doubtful, &s->oids[i])) {
			s->oids[s->count] = s->oids[i];
			s->lens[s->count++] = s->lens[i];
		}
	s->cursor = r->batch.cursor;
	if (r->batch.count) {
		go_on(s, 0);
		return;
	}
	s->verifying = false;
	atomic_store(&s->target->verifying, false);
	s->cursor = cfs_hash_u64(cfs_clock_real_ns(s->job.reactor->clock));
	s->requesting = false;
	if (period_ns(s) || s->task.closed)
		go_on(s, idle_ns(s));
}

static void listed(struct cfs_request *r)
{
	struct cfs_scrub *s = cfs_container_of(r, struct cfs_scrub, request);

	if (s->verifying) {
		keep_doubtful(s, r);
		return;
	}
	if (r->status || (!s->cursor && !r->batch.count))
		s->due_ns = now(s) + idle_ns(s); /* there is nothing to read */
	s->at = 0;
	s->count = r->status ? 0 : r->batch.count;
	s->cursor = r->status ? 0 : r->batch.cursor;
	s->batch_bytes = 1;
	for (uint32_t i = 0; i < s->count; i++)
		s->batch_bytes += s->lens[i];
	if (!s->cursor)
		atomic_fetch_add(&s->target->scrub_passes, 1);
	go_on(s, s->count ? 0 : idle_ns(s));
}

static void step(struct cfs_task *task)
{
	struct cfs_scrub *s = cfs_container_of(task, struct cfs_scrub, task);
	const uint64_t resume_ns = atomic_load(&s->target->budget.rebuild_until_ns),
		       now_ns = now(s);

	if (resume_ns > now_ns && !s->verifying) {
		cfs_task_run(task, resume_ns - now_ns, 0);
		return;
	}
	if (s->at < s->count)
		s->request = (struct cfs_request){ .type = CFS_REQUEST_READ,
						   .done = read_done,
						   .read = { .oid = s->oids[s->at],
							     .len = s->lens[s->at] } };
	else
		s->request = (struct cfs_request){ .type = CFS_REQUEST_LIST,
						   .done = listed,
						   .batch = { .oids = s->oids,
							      .lens = s->lens,
							      .count = BATCH,
							      .cursor = s->cursor } };
	s->request.target = s->target;
	s->requesting = true;
	cfs_request_submit(s->job.reactor, &s->request);
}

/* The target's home may be another reactor, so its request for a verification is polled. */
static void watch(struct cfs_task *task)
{
	struct cfs_scrub *s = cfs_container_of(task, struct cfs_scrub, watch);
	const bool wanted = !s->verifying && atomic_load(&s->target->verifying);

	atomic_store(&s->target->scrub_lag_ns, lag_ns(s));
	cfs_task_run(task, wanted ? PAUSE_MIN_NS : WATCH_NS, 0);
	if (!wanted || s->requesting)
		return;
	s->verifying = true;
	s->cursor = s->at = s->count = 0;
	cfs_task_run(&s->task, 0, 0);
}

int cfs_scrub_start(struct cfs_local_target *t)
{
	struct cfs_reactor *r = cfs_target_worker(t);
	struct cfs_scrub *s = cfs_job_new(r, sizeof(*s), NULL);

	if (!s)
		return -ENOMEM;
	t->scrub = s;
	s->target = t;
	s->cursor = cfs_hash_u64(cfs_clock_real_ns(r->clock));
	cfs_task_init(&s->task, t->service->p.tasks, r->clock, step);
	cfs_task_init(&s->watch, t->service->p.tasks, r->clock, watch);
	s->task.drive = &t->budget;
	s->due_ns = now(s) + idle_ns(s);
	if (period_ns(s))
		cfs_task_run(&s->task, idle_ns(s), 0);
	watch(&s->watch);
	return cfs_reread_start(t);
}

void cfs_scrub_close(struct cfs_local_target *t)
{
	struct cfs_scrub *s = t->scrub;

	if (!s)
		return;
	cfs_reread_close(t);
	t->scrub = NULL;
	cfs_task_close(&s->task);
	cfs_task_close(&s->watch);
	if (!s->requesting)
		cfs_job_free(&s->job);
}

struct cfs_scrub_lag cfs_scrub_lag(const struct cfs_service *s)
{
	struct cfs_scrub_lag lag = { .ns = 0 };

	for (unsigned i = 0; i < s->n_targets; i++) {
		const uint64_t ns = atomic_load(&s->targets[i]->scrub_lag_ns);

		lag.late += ns > late_ns(s);
		if (ns > lag.ns) {
			lag.ns = ns;
			lag.target = s->targets[i]->id;
		}
	}
	return lag;
}
