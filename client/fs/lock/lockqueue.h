/* SPDX-License-Identifier: MIT */
/*
 * lockqueue.h - chooses which blocking lock requests wait at the server.
 *
 * A request at the server takes a session slot and a credit of the connection, so only a window of
 * them is admitted. Of identical requests one is enough: while it is blocked, so are the others.
 * If more distinct requests wait than the window holds, they take turns. Used by the lock thread.
 */
#ifndef CFS_CLIENT_LOCKQUEUE_H
#define CFS_CLIENT_LOCKQUEUE_H

#include "client/fs/lock/locks.h"

#define CFS_LOCK_WINDOW_MAX 56u
#define CFS_LOCK_TURN_MS 100u

struct cfs_lock_window {
	unsigned n;
	struct cfs_lock_waiter *v[CFS_LOCK_WINDOW_MAX];
};

/**
 * cfs_lockqueue_schedule() - admit waiters in list order and mark those whose turn is over.
 * @waiters: of struct cfs_lock_waiter; the caller holds the list's lock
 * @credits: of the connection; some are left for cancellations
 * @ret_window: all admitted waiters
 */
void cfs_lockqueue_schedule(struct cfs_client *c, struct cfs_list *waiters, unsigned credits,
			    struct cfs_lock_window *ret_window);

#endif
