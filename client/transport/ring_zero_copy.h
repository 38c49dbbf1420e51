/* SPDX-License-Identifier: MIT */
/*
 * ring_zero_copy.h - zero-copy writes for the uring tier (Linux 7.3, CAP_SYS_ADMIN).
 *
 * For a file that was opened for it, the kernel does not copy the bytes of a WRITE. It registers
 * their pages as a fixed buffer of the serving thread's ring, and WRITE_FIXED moves them into the
 * cache file. Only write-only files are opened so: what is read comes from the network and has to
 * be verified in memory anyway.
 *
 * A zero-copy queue must take all other payloads from a pool, in which the kernel picks the buffer.
 */
#ifndef CFS_CLIENT_TRANSPORT_RING_ZERO_COPY_H
#define CFS_CLIENT_TRANSPORT_RING_ZERO_COPY_H

#include <stdbool.h>
#include <stdint.h>

struct ring_ent;
struct ring_queue;
struct ring_thread;

/* By a queue's first thread, before it registers. Sets q->pool if the kernel agrees. */
void cfs_zero_copy_add_queue(struct ring_thread *t);
void cfs_zero_copy_free_queue(struct ring_queue *q);

/* After the thread has made its ring. 0 or -errno */
int cfs_zero_copy_thread_init(struct ring_thread *t);
void cfs_zero_copy_thread_fini(struct ring_thread *t);

/* Sets e->reply_buf and, for a WRITE, its thread's payload for the request in the entry. False: it is malformed. */
bool cfs_zero_copy_take(struct ring_ent *e);
/* Asks for zero copy in the reply of @len bytes, if that opens a suitable file. */
void cfs_zero_copy_mark_open(struct ring_ent *e, uint32_t len);

#endif
