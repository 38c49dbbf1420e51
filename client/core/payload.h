/* SPDX-License-Identifier: MIT */
/* payload.h - the bytes of a write, which a zero-copy transport leaves in the kernel. */
#ifndef CFS_CLIENT_PAYLOAD_H
#define CFS_CLIENT_PAYLOAD_H

#include <stdint.h>
#include <sys/types.h>

/* Belongs to the thread that serves the request. The functions are needed while `bytes` is NULL. */
struct cfs_payload {
	const char *bytes;
	uint64_t writer; /* tells the threads that write one file apart; only a hint */
	/* Copies them into memory and sets `bytes`. 0 or -errno */
	int (*load)(struct cfs_payload *p);
	/* Writes the first @len of them to a file. Returns how many were written, or -errno. */
	ssize_t (*store)(struct cfs_payload *p, uint32_t len, int fd, uint64_t off);
};

static inline int cfs_payload_load(struct cfs_payload *p)
{
	return p->bytes ? 0 : p->load(p);
}

#endif
