// SPDX-License-Identifier: MIT
/* progress.c - see progress.h. */
#include "server/target/serve_i.h"

#include "base/log.h"

#define STALL_NS CFS_NSEC_PER_SEC
/* A thread that was descheduled runs its timers before it sees the completions. */
#define CONFIRM_TICKS 2u
#define SCAN_NS CFS_NSEC_PER_SEC
/* A target that stays in service has no substitute, so its callers should not give up early. */
#define PATIENT_SCANS 10u

static bool is_out_of_service(struct cfs_reactor *r, const struct cfs_local_target *t)
{
	const struct cfs_map *map = cfs_reactor_map(r);
	const struct cfs_target *mapped = map ? cfs_map_target(map, t->id) : NULL;

	return mapped && !mapped->up;
}

/* ---- on the target's home ---- */

static bool confirm(unsigned *ticks, bool seen)
{
	*ticks = seen ? cfs_min(*ticks + 1, CONFIRM_TICKS) : 0;
	return *ticks == CONFIRM_TICKS;
}

bool cfs_target_refuses(struct cfs_local_target *t)
{
	return atomic_load(&t->drive.hung) && is_out_of_service(t->home, t);
}

void cfs_progress_tick(struct cfs_local_target *t)
{
	const struct cfs_gauge *gauge = cfs_store_gauge(t->store);
	const uint64_t now_ns = cfs_clock_boot_ns(t->home->clock);
	const uint64_t waiting_ns = cfs_gauge_waiting_ns(gauge);
	const bool hung = confirm(&t->progress.late_ticks, waiting_ns > CFS_DRIVE_DEADLINE_NS);

	atomic_store(&t->drive.waiting_ns, waiting_ns);
	atomic_store(&t->drive.stalled,
		     confirm(&t->progress.stalled_ticks, cfs_gauge_stalled_ns(gauge) > STALL_NS) ||
			     (hung && cfs_gauge_unchanged_ns(gauge) >= waiting_ns));
	if (atomic_exchange(&t->drive.hung, hung) != hung) {
		cfs_log(hung ? CFS_LOG_ERR : CFS_LOG_INFO, "target %s %s", t->path,
			hung ? "hangs: a request to its device is overdue" :
			       "completes its requests again");
		t->progress.cancelled_ns = now_ns;
	}
	/* Queued writes hold receive buffers, which the node's other targets need. */
	if (cfs_target_refuses(t) ||
	    (hung && now_ns > t->progress.cancelled_ns + PATIENT_SCANS * SCAN_NS)) {
		t->progress.cancelled_ns = now_ns;
		cfs_store_cancel_writes(t->store);
	}
}

/* ---- on the reactor that has the connection ---- */

static void expire(struct object_op *op)
{
	struct cfs_reactor *r = op->job.reactor;

	if (!op->target || !atomic_load(&op->target->drive.hung) || op->answered)
		return;
	if (op->overdue_scans++ < (is_out_of_service(r, op->target) ? 1 : PATIENT_SCANS))
		return;
	cfs_object_op_reply(op, CFS_E_GRACE, NULL, 0);
}

static bool has_hung_target(const struct cfs_reactor *r)
{
	for (unsigned i = 0; i < r->n_targets; i++)
		if (atomic_load(&r->targets[i]->drive.hung))
			return true;
	return false;
}

static void scan(struct cfs_timer *timer)
{
	struct cfs_reactor *r = cfs_container_of(timer, struct cfs_reactor, deadline_timer);
	struct cfs_list *pos;

	cfs_timer_set(r->clock, timer, cfs_clock_boot_ns(r->clock) + SCAN_NS);
	if (!has_hung_target(r))
		return;
	cfs_list_for_each(pos, &r->jobs) {
		struct object_op *op = cfs_object_op_of(cfs_list_entry(pos, struct cfs_job, link));

		if (op)
			expire(op);
	}
}

void cfs_progress_start(struct cfs_reactor *r)
{
	r->deadline_timer.fn = scan;
	scan(&r->deadline_timer);
}
