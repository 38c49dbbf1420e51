/* SPDX-License-Identifier: MIT */
/* backfill.h - how the drives at both ends of a pull, and their scrubs, share their budgets. */
#ifndef CFS_SERVER_TARGET_BACKFILL_H
#define CFS_SERVER_TARGET_BACKFILL_H

#include "server/target/service.h"

/*
 * Beyond these waits the answer is EBUSY, which keeps a pull within the leader's deadline. Reads have
 * the longer one, or the pulls that have been admitted could keep each other's sources busy for ever.
 */
#define CFS_PULL_WAIT_MAX_NS CFS_NSEC_PER_SEC
#define CFS_PULL_READ_WAIT_MAX_NS (2500 * CFS_NSEC_PER_MSEC)

struct cfs_local_target;

/*
 * Prepares @task, which will read or write @oid on the target for a pull. A rebuild suspends the
 * target's scrub. Returns how long the task would wait for the drive's budget.
 */
uint64_t cfs_backfill_prepare(struct cfs_reactor *r, struct cfs_local_target *t,
			      const struct cfs_oid *oid, struct cfs_task *task,
			      void (*fn)(struct cfs_task *task));

struct cfs_scrub_lag {
	uint64_t ns; /* how far the slowest target is behind its schedule */
	uint32_t target; /* that one */
	unsigned late; /* how many targets are too far behind */
};
/* On the main reactor. */
struct cfs_scrub_lag cfs_scrub_lag(const struct cfs_service *s);

#endif
