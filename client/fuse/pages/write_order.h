/* SPDX-License-Identifier: MIT */
/*
 * write_order.h - restores the order in which the kernel sent direct writes.
 *
 * The requests of one asynchronous write are queued together, and workers race to serve them. The
 * kernel numbers requests consecutively, so a worker can tell when every earlier request has
 * arrived, and then wait for those that write to its inode. Thread-safe.
 */
#ifndef CFS_CLIENT_WRITE_ORDER_H
#define CFS_CLIENT_WRITE_ORDER_H

#include "base/list.h"

#include <stdint.h>

struct cfs_client;
struct cfs_write_order;

/* A write that is being served. It belongs to its worker. */
struct cfs_write_turn {
	struct cfs_list link;
	uint64_t unique, ino;
};

/* Return: 0 or -ENOMEM. */
int cfs_write_order_create(struct cfs_write_order **ret_order);
void cfs_write_order_destroy(struct cfs_write_order *order);

/* Request @unique has arrived, and no write has to wait for it. Takes no lock. */
void cfs_write_order_skip(struct cfs_write_order *order, uint64_t unique);

/* Between these two calls, later writes to the inode can wait for @turn. */
void cfs_write_order_enter(struct cfs_write_order *order, struct cfs_write_turn *turn);
void cfs_write_order_leave(struct cfs_write_order *order, struct cfs_write_turn *turn);

/*
 * Waits until the earlier writes to the inode have left. A number that never arrives, because its
 * sender was killed first, costs two seconds once. Return: 0, or -EINTR as cfs_call_interrupted().
 */
int cfs_write_order_wait(struct cfs_client *c, const struct cfs_write_turn *turn);

#endif
