// SPDX-License-Identifier: MIT
/* scrub.c - paces the passes over a replica's state (docs/internals/deletion.md). */
#include "server/member/replica_i.h"

#include "server/meta/scrub.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#define FIRST_PASS_NS (10 * CFS_NSEC_PER_SEC)
#define PASS_PAUSE_MIN_NS (30 * CFS_NSEC_PER_SEC)
#define PASS_PAUSE_PER_STEP_NS (2 * CFS_NSEC_PER_SEC)
#define PASS_PAUSE_MAX_NS (3600 * CFS_NSEC_PER_SEC)
#define STEP_PAUSE_MIN_NS (2 * CFS_NSEC_PER_MSEC)
#define STEP_PAUSE_FACTOR 4u /* so a state that is not in memory takes a fifth of the thread */
#define RETRY_NS CFS_NSEC_PER_SEC

static uint64_t now(const struct cfs_replica *r)
{
	return cfs_clock_boot_ns(r->host->p.clock);
}

static void step_after(struct cfs_replica *r, uint64_t pause_ns)
{
	cfs_timer_set(r->host->p.clock, &r->scrub.timer, now(r) + pause_ns);
}

void cfs_replica_fail_damaged(struct cfs_replica *r)
{
	const bool alone = !r->id && cfs_raft_log_only_voter(r->raft);
	char why[sizeof(r->host->why)];

	cfs_meta_distrust(r->meta);
	snprintf(why, sizeof(why), "the state in %s is damaged; check its disk; %s", r->shard_dir,
		 alone ? "starting this server again rebuilds it from the journal" :
			 "it is rebuilt from the log");
	cfs_host_fail(r->host, alone ? -ESTALE : CFS_HOST_REBUILDS, why);
}

static int add_checksums(struct cfs_replica *r)
{
	const int rc = cfs_meta_add_checksums(r->meta);

	if (!cfs_meta_lacks_checksums(r->meta))
		cfs_info("the state in %s has a checksum for each record", r->shard_dir);
	return rc;
}

static void step(struct cfs_timer *timer)
{
	struct cfs_replica *r = cfs_container_of(timer, struct cfs_replica, scrub.timer);
	const uint64_t began_ns = now(r);
	int rc;

	if (!r->meta)
		return;
	rc = cfs_meta_scrub_step(r->meta);
	if ((!rc || rc == -EAGAIN) && cfs_meta_lacks_checksums(r->meta))
		rc = add_checksums(r) ?: rc;
	r->scrub.steps++;
	if (rc == -EUCLEAN) {
		cfs_replica_fail_damaged(r);
	} else if (rc == -EAGAIN) {
		step_after(r, cfs_max((now(r) - began_ns) * STEP_PAUSE_FACTOR,
				      (uint64_t)STEP_PAUSE_MIN_NS));
	} else if (rc) {
		step_after(r, RETRY_NS);
	} else {
		step_after(r, cfs_min(PASS_PAUSE_MIN_NS + r->scrub.steps * PASS_PAUSE_PER_STEP_NS,
				      PASS_PAUSE_MAX_NS));
		r->scrub.steps = 0;
	}
}

static void wake(void *arg)
{
	struct cfs_replica *r = arg;

	if (!r->scrub.steps && r->scrub.timer.fn)
		step_after(r, 0);
}

void cfs_replica_scrub_start(struct cfs_replica *r)
{
	cfs_meta_set_scrubber(r->meta, wake, r);
	r->scrub.timer.fn = step;
	r->scrub.steps = 0;
	step_after(r, FIRST_PASS_NS);
}

void cfs_replica_scrub_stop(struct cfs_replica *r)
{
	cfs_timer_cancel(r->host->p.clock, &r->scrub.timer);
	r->scrub.timer.fn = NULL;
}
