/* SPDX-License-Identifier: MIT */
/* serving.h - the client's own view of the requests that it serves: counted, timed, and shown as long as somebody traces them */
#ifndef CFS_CLIENT_SERVING_H
#define CFS_CLIENT_SERVING_H

#include <stddef.h>
#include <stdint.h>

struct cfs_thread;
struct iovec;

/* a worker has taken the request t->in; an answer of `bytes` behind its header is about to be given, or is not going to be */
void cfs_serving_took(struct cfs_thread *t);
void cfs_serving_done(struct cfs_thread *t, int32_t error, size_t bytes);
/* The same for a reply as libfuse sends it: the header, and then the body. */
void cfs_serving_replied(struct cfs_thread *t, const struct iovec *iov, int count);

#endif
