// SPDX-License-Identifier: MIT
/* budget.c - see budget.h. Shards have their own threads, so waiters poll and nobody wakes them. */
#include "server/s3/budget.h"

#include "server/s3/tier_i.h"

#include <pthread.h>

#define POLL_NS (20 * CFS_NSEC_PER_MSEC)

struct cfs_s3_budget_pool {
	pthread_mutex_t lock;
	uint64_t total_bytes, held_bytes;
	struct cfs_list waiting; /* at most one account for each job of each shard */
};

struct cfs_s3_budget {
	struct cfs_s3_budget_pool pools[CFS_S3_BUDGET_CLASSES];
};

struct cfs_s3_budget *cfs_s3_budget_new(const struct cfs_s3_policy *policy)
{
	struct cfs_s3_budget *budget = calloc(1, sizeof(*budget));

	for (enum cfs_s3_budget_class kind = 0; budget && kind < CFS_S3_BUDGET_CLASSES; kind++) {
		struct cfs_s3_budget_pool *pool = &budget->pools[kind];

		pthread_mutex_init(&pool->lock, NULL);
		cfs_list_init(&pool->waiting);
		pool->total_bytes = cfs_s3_budget_bytes(policy, kind);
	}
	return budget;
}

void cfs_s3_budget_free(struct cfs_s3_budget *budget)
{
	for (enum cfs_s3_budget_class kind = 0; budget && kind < CFS_S3_BUDGET_CLASSES; kind++) {
		CFS_ASSERT(!budget->pools[kind].held_bytes);
		pthread_mutex_destroy(&budget->pools[kind].lock);
	}
	free(budget);
}

static void stop_waiting(struct cfs_s3_account *account)
{
	cfs_timer_cancel(account->tier->p.clock, &account->timer);
	pthread_mutex_lock(&account->pool->lock);
	cfs_list_del(&account->link);
	pthread_mutex_unlock(&account->pool->lock);
}

static void poll_later(struct cfs_s3_account *account)
{
	cfs_timer_set(account->tier->p.clock, &account->timer, tier_now(account->tier) + POLL_NS);
}

static void on_poll(struct cfs_timer *timer)
{
	struct cfs_s3_account *account = cfs_container_of(timer, struct cfs_s3_account, timer);

	if (!account->asked) {
		stop_waiting(account);
		return;
	}
	account->asked = false;
	cfs_tier_kick(account->tier);
	poll_later(account);
}

bool cfs_s3_budget_take(struct cfs_s3_tier *t, struct cfs_s3_account *account,
			enum cfs_s3_budget_class kind, uint64_t bytes)
{
	struct cfs_s3_budget_pool *pool = &t->p.policy.budget->pools[kind];
	bool granted;

	if (!account->pool) {
		*account = (struct cfs_s3_account){ .tier = t, .pool = pool, .timer.fn = on_poll };
		cfs_list_init(&account->link);
	}
	CFS_ASSERT(account->pool == pool);
	pthread_mutex_lock(&pool->lock);
	if (cfs_list_empty(&account->link))
		cfs_list_add_tail(&pool->waiting, &account->link);
	granted = pool->waiting.next == &account->link &&
		  (!pool->held_bytes || pool->held_bytes + bytes <= pool->total_bytes);
	if (granted) {
		pool->held_bytes += bytes;
		account->held_bytes += bytes;
		cfs_list_del(&account->link);
	}
	pthread_mutex_unlock(&pool->lock);
	account->asked = !granted;
	if (granted)
		cfs_timer_cancel(t->p.clock, &account->timer);
	else if (!cfs_timer_armed(&account->timer))
		poll_later(account);
	return granted;
}

void cfs_s3_budget_give(struct cfs_s3_account *account, uint64_t bytes)
{
	CFS_ASSERT(bytes <= account->held_bytes);
	if (!bytes)
		return;
	account->held_bytes -= bytes;
	pthread_mutex_lock(&account->pool->lock);
	account->pool->held_bytes -= bytes;
	pthread_mutex_unlock(&account->pool->lock);
}

void cfs_s3_budget_release(struct cfs_s3_account *account)
{
	if (!account->pool)
		return;
	stop_waiting(account);
	cfs_s3_budget_give(account, account->held_bytes);
}

bool cfs_s3_budget_is_wanted(const struct cfs_s3_account *account)
{
	struct cfs_s3_budget_pool *pool = account->pool;
	bool wanted;

	if (!pool)
		return false;
	pthread_mutex_lock(&pool->lock);
	wanted = !cfs_list_empty(&pool->waiting) && pool->waiting.next != &account->link;
	pthread_mutex_unlock(&pool->lock);
	return wanted;
}
