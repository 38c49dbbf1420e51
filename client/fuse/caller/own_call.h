/* SPDX-License-Identifier: MIT */
/*
 * own_call.h - makes system calls on an open file of the daemon's own mount, for changes to the
 * kernel's inode that no FUSE notification can make. Thread-safe.
 *
 * It reaches the file by its handle, which needs CAP_DAC_READ_SEARCH, or by a user's descriptor.
 */
#ifndef CFS_CLIENT_FUSE_OWN_CALL_H
#define CFS_CLIENT_FUSE_OWN_CALL_H

#include <stdint.h>

#define CFS_OWN_CALL_TIMEOUT_MS 2000u

struct cfs_op;
struct cfs_own_call;

struct cfs_own_file {
	uint64_t ino, generation;
	uint32_t tid; /* a thread that has the file open, or 0 */
};

enum cfs_own_result {
	CFS_OWN_DONE,
	CFS_OWN_NOT_DONE, /* or not in time */
	CFS_OWN_UNREACHABLE,
};

/* Runs in a thread that may outlive the caller. @fd is an O_PATH descriptor of the file. */
typedef enum cfs_own_result cfs_own_fn(struct cfs_own_call *call, int fd, uint64_t arg);

/* Needs another FUSE worker. The timeout applies to each way to the file, unless threads starve. */
enum cfs_own_result cfs_own_call(const struct cfs_op *op, const struct cfs_own_file *file,
				 cfs_own_fn *fn, uint64_t arg);
/* Lets the caller continue before the function returns. */
void cfs_own_call_answer(struct cfs_own_call *call, enum cfs_own_result result);

#endif
