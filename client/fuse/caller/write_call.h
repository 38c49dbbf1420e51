/* SPDX-License-Identifier: MIT */
/* write_call.h - decodes the synchronous write system call in which a thread sleeps (caller.h). */
#ifndef CFS_CLIENT_WRITE_CALL_H
#define CFS_CLIENT_WRITE_CALL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

struct cfs_write_call {
	uint32_t tid;
	unsigned fd;
	bool append; /* by O_APPEND, RWF_APPEND and RWF_NOAPPEND together */
	/* The rest is filled in for appends, and is zero if the vector could not be read. */
	uint64_t total_bytes;
	uint64_t last_bytes; /* of its last direct I/O request, if no earlier one has that size */
	struct iovec first; /* its first non-empty buffer, in the caller's address space */
};

/**
 * cfs_write_call_get() - examines write(2), pwrite(2), writev(2), pwritev(2) or pwritev2(2).
 * @wait_ms: as for cfs_caller_syscall()
 * @o_append: the descriptor has O_APPEND
 * Return: false if @tid is in none of them, or if that is unknown.
 */
bool cfs_write_call_get(uint32_t tid, uint32_t wait_ms, bool o_append,
			struct cfs_write_call *ret_call);

/* Whether a request for inode @ino with these bytes can be the first one of the append @call. */
bool cfs_write_call_starts_with(const struct cfs_write_call *call, uint64_t ino, const char *buf,
				size_t size);

/* Copies the bytes that @tid is writing to @ino at @off. False for an append, or if unknown. */
bool cfs_write_call_read(uint32_t tid, uint64_t ino, uint64_t off, void *buf, size_t size);

#endif
