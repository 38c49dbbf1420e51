/* SPDX-License-Identifier: MIT */
/*
 * async_read.h - READ requests of O_DIRECT go to a thread with an engine (data/objects/engine.h),
 * which also answers them, so that their number in flight does not depend on the workers.
 * A request that the engine cannot finish is served like any other, by a pool of threads.
 */
#ifndef CFS_CLIENT_TRANSPORT_ASYNC_READ_H
#define CFS_CLIENT_TRANSPORT_ASYNC_READ_H

#include <stdbool.h>
#include <stddef.h>

struct cfs_async_reads;
struct cfs_chan;
struct cfs_client;

/* NULL if out of memory. The thread starts with the first request. */
struct cfs_async_reads *cfs_async_reads_new(struct cfs_client *c);
/* After the workers have ended. Answers what it has taken. Accepts NULL. */
void cfs_async_reads_free(struct cfs_async_reads *a);

/* Is it a READ of the kind that can be taken? */
bool cfs_async_read_fits(const void *request, size_t len);
/* Copies such a request, and answers it later on @chan. False: serve it as usual. */
bool cfs_async_read_take(struct cfs_async_reads *a, struct cfs_chan *chan, const void *request);
/* The requests that were taken and are unanswered. */
unsigned cfs_async_reads_taken(const struct cfs_async_reads *a);

#endif
