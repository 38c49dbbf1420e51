// SPDX-License-Identifier: MIT
/* write_order.c - see write_order.h. */
#include "client/fuse/pages/write_order.h"

#include "base/cond.h"
#include "client/core/client.h"
#include "client/core/persist.h"
#include "client/fuse/caller/task_wait.h"
#include "client/fuse/kernel.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

enum {
	UNIQUE_STEP = 2, /* FUSE_REQ_ID_STEP; odd numbers are interrupts */
	SLOTS = 16384,
	LOOK_BACK = 1024, /* requests that may lie between two of the same system call */
	ARRIVAL_MS = 2000,
	ARRIVAL_POLL_US = 50,
	INTERRUPT_POLL_MS = 100,
};

struct cfs_write_order {
	pthread_mutex_t lock;
	pthread_cond_t left;
	struct cfs_list turns; /* at most one for each worker */
	uint64_t arrived[SLOTS]; /* atomic: the highest number seen in each slot */
};

int cfs_write_order_create(struct cfs_write_order **ret_order)
{
	struct cfs_write_order *order = calloc(1, sizeof(*order));

	if (!order)
		return -ENOMEM;
	pthread_mutex_init(&order->lock, NULL);
	cfs_cond_init(&order->left);
	cfs_list_init(&order->turns);
	*ret_order = order;
	return 0;
}

void cfs_write_order_destroy(struct cfs_write_order *order)
{
	if (!order)
		return;
	pthread_cond_destroy(&order->left);
	pthread_mutex_destroy(&order->lock);
	free(order);
}

static bool has_arrived(const struct cfs_write_order *order, uint64_t unique)
{
	return __atomic_load_n(&order->arrived[unique / UNIQUE_STEP % SLOTS], __ATOMIC_ACQUIRE) >=
	       unique;
}

void cfs_write_order_skip(struct cfs_write_order *order, uint64_t unique)
{
	unique &= ~CFS_UNIQUE_RESENT;
	if (unique % UNIQUE_STEP == 0 && !has_arrived(order, unique))
		__atomic_store_n(&order->arrived[unique / UNIQUE_STEP % SLOTS], unique,
				 __ATOMIC_RELEASE);
}

void cfs_write_order_enter(struct cfs_write_order *order, struct cfs_write_turn *turn)
{
	pthread_mutex_lock(&order->lock);
	cfs_list_add_tail(&order->turns, &turn->link);
	pthread_mutex_unlock(&order->lock);
	cfs_write_order_skip(order, turn->unique);
}

void cfs_write_order_leave(struct cfs_write_order *order, struct cfs_write_turn *turn)
{
	CFS_LOCKED(&order->lock);
	cfs_list_del(&turn->link);
	pthread_cond_broadcast(&order->left);
}

static void await_arrivals(struct cfs_write_order *order, uint64_t unique, uint64_t deadline_ns)
{
	for (unsigned i = 0; i < LOOK_BACK && unique > UNIQUE_STEP; i++) {
		unique -= UNIQUE_STEP;
		while (!has_arrived(order, unique)) {
			if (cfs_boot_ns() < deadline_ns)
				usleep(ARRIVAL_POLL_US);
			else if (cfs_tasks_were_starved(0)) /* a worker may have the request */
				deadline_ns = cfs_boot_ns() + ARRIVAL_MS * CFS_NSEC_PER_MSEC;
			else
				cfs_write_order_skip(order, unique);
		}
	}
}

static bool has_predecessor(struct cfs_write_order *order, const struct cfs_write_turn *turn)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &order->turns) {
		const struct cfs_write_turn *other =
			cfs_list_entry(pos, struct cfs_write_turn, link);

		if (other->ino == turn->ino && other->unique < turn->unique)
			return true;
	}
	return false;
}

int cfs_write_order_wait(struct cfs_client *c, const struct cfs_write_turn *turn)
{
	struct cfs_write_order *order = c->kernel->write_order;
	const uint64_t start_ns = cfs_boot_ns();
	int rc = 0;

	await_arrivals(order, turn->unique, start_ns + ARRIVAL_MS * CFS_NSEC_PER_MSEC);
	CFS_LOCKED(&order->lock);
	while (!rc && has_predecessor(order, turn)) {
		cfs_cond_wait_ms(&order->left, &order->lock, INTERRUPT_POLL_MS);
		if (cfs_call_interrupted(c, (cfs_boot_ns() - start_ns) / CFS_NSEC_PER_MSEC))
			rc = -EINTR;
	}
	return rc;
}
