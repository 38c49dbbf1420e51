/* SPDX-License-Identifier: MIT */
/*
 * budget.h - the part of buffer_size that the tiers of all shards on a server share.
 *
 * Each class has its own memory (policy.h), so no kind of work can exhaust another's. Within a class,
 * jobs are served in the order in which they began to wait. A job that waits must not need more
 * memory of that class to give back what it holds.
 */
#ifndef CFS_SERVER_S3_BUDGET_H
#define CFS_SERVER_S3_BUDGET_H

#include "base/clock.h"
#include "base/list.h"
#include "server/s3/policy.h"

struct cfs_s3_tier;

/* NULL if out of memory. Free it after all tiers; NULL is fine. */
struct cfs_s3_budget *cfs_s3_budget_new(const struct cfs_s3_policy *policy);
void cfs_s3_budget_free(struct cfs_s3_budget *budget);

/* What one job has of one class. It starts zeroed, and belongs to the tier's thread. */
struct cfs_s3_account {
	uint64_t held_bytes;

	/* private */
	struct cfs_s3_tier *tier;
	struct cfs_s3_budget_pool *pool;
	struct cfs_list link;
	struct cfs_timer timer; /* armed while it waits */
	bool asked; /* since the timer was set */
};

/*
 * Never blocks. After false, the tier's jobs are stepped again within 20 ms, and the account keeps its
 * place in the queue for as long as each of those steps asks again. A request for more than the
 * class has is granted when nothing else is held.
 */
bool cfs_s3_budget_take(struct cfs_s3_tier *t, struct cfs_s3_account *account,
			enum cfs_s3_budget_class kind, uint64_t bytes);
void cfs_s3_budget_give(struct cfs_s3_account *account, uint64_t bytes);
/* Gives everything back and ends the wait. Call it before the account's memory is freed. */
void cfs_s3_budget_release(struct cfs_s3_account *account);
/* Whether another job is next in the queue, so that idle memory should be given back. */
bool cfs_s3_budget_is_wanted(const struct cfs_s3_account *account);

#endif
