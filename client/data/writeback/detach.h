/* SPDX-License-Identifier: MIT */
/*
 * detach.h - lets a caller of the library cancel its wait for work that must not be left halfway
 * (cfs_call_steadily()). The work runs on another thread, and goes on after the caller has left.
 */
#ifndef CFS_CLIENT_DATA_WRITEBACK_DETACH_H
#define CFS_CLIENT_DATA_WRITEBACK_DETACH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CFS_DETACHED_MAX 256u /* beyond these, work runs in its caller's thread */

struct cfs_client;
struct cfs_data;

struct cfs_detach_ops {
	/* Whether this thread serves a call that has a cancellation token. */
	bool (*cancellable)(struct cfs_client *c);
	/* As cfs_jobs_submit(), to a pool of CFS_DETACHED_MAX threads. */
	int (*submit)(struct cfs_client *c, void (*fn)(struct cfs_client *c, void *arg), void *arg);
};

struct cfs_detach_work {
	void (*fn)(void *arg);
	void *arg; /* fn gets a copy, which is copied back if the caller is still waiting */
	size_t arg_bytes;
};

bool cfs_data_may_detach(const struct cfs_data *d);
/* Runs @work, which may use @d. The caller holds no lock. Return: 0, -EINTR or -ETIMEDOUT. */
int cfs_data_detach(struct cfs_data *d, const struct cfs_detach_work *work);

#endif
