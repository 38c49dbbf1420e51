/* SPDX-License-Identifier: MIT */
/*
 * send_buffer.h - long-lived payload buffers that direct.c sends with io_uring's SEND_ZC.
 *
 * Registrations belong to a ring, and a buffer moves between threads and connections. So each buffer
 * has a small ring of its own, which pins its pages once. That happens at the first zero-copy send:
 * a buffer that is never sent that way is ordinary memory.
 *
 * One thread at a time may use a buffer.
 */
#ifndef CFS_NET_SEND_BUFFER_H
#define CFS_NET_SEND_BUFFER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Below this RLIMIT_MEMLOCK, only root registers: MSG_ZEROCOPY and other rings need the quota. */
#define CFS_SEND_BUFFER_MEMLOCK_MIN (256u << 20)

/* Page-aligned memory, or NULL. */
uint8_t *cfs_send_buffer_alloc(size_t len);
void cfs_send_buffer_free(uint8_t *base);

/* ---- for direct.c ---- */

struct cfs_send_buffer;

/* The buffer that holds these bytes, registered. NULL if there is none or the kernel refuses. */
struct cfs_send_buffer *cfs_send_buffer_prepare(const uint8_t *bytes, size_t len);

/**
 * cfs_send_buffer_send() - as a non-blocking send(2) of prepared bytes.
 * Return: the bytes taken; -EOPNOTSUPP if they have to be sent in another way; socket errors.
 */
ssize_t cfs_send_buffer_send(struct cfs_send_buffer *b, int fd, const uint8_t *bytes, size_t len);

/* Takes the kernel's notifications. Returns a descriptor to poll for more, or -1 if none is due. */
int cfs_send_buffer_reap(struct cfs_send_buffer *b);

/**
 * cfs_send_buffer_finish() - end the sends of one payload. The buffer may then be changed.
 *
 * If notifications are still due, the kernel keeps its pages, and the buffer gets new ones with the
 * same address and contents.
 *
 * Return: whether the kernel reported that it had to copy.
 */
bool cfs_send_buffer_finish(struct cfs_send_buffer *b);

/* After fork(2): forgets the parent's buffers, which the child must not use or free. */
void cfs_send_buffer_reset_in_child(void);

#endif
