// SPDX-License-Identifier: MIT
/* write_call.c - see write_call.h. */
#include "client/fuse/write_call.h"

#include "base/base.h"
#include "client/core/thread.h"
#include "client/fuse/caller.h"

#include <limits.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef RWF_NOAPPEND
#define RWF_NOAPPEND 0x20 /* Linux 6.9 */
#endif

enum { ARG_FD = 0, ARG_BUFFER = 1, ARG_COUNT = 2, ARG_RWF = 5, COMPARE_MAX = 4096 };

/*
 * Splits the vector as fuse_get_user_pages() in fs/fuse/file.c does: a request has a fixed number
 * of slots, and each page of each buffer takes one.
 */
static void measure(struct cfs_write_call *call, const struct iovec *iov, size_t count)
{
	const uint64_t page = (uint64_t)getpagesize(), slots_max = CFS_IO_MAX / page;
	uint64_t slots = 0, bytes = 0, smallest = UINT64_MAX;

	for (size_t i = 0; i < count; i++) {
		uint64_t left = cfs_min((uint64_t)iov[i].iov_len, INT_MAX - call->total_bytes);
		uint64_t skip = (uintptr_t)iov[i].iov_base % page;

		if (!call->first.iov_len)
			call->first = iov[i];
		call->total_bytes += left;
		while (left) {
			uint64_t step;

			if (slots == slots_max) {
				smallest = cfs_min(smallest, bytes);
				slots = bytes = 0;
			}
			step = cfs_min(left, (slots_max - slots) * page - skip);
			slots += (skip + step + page - 1) / page;
			bytes += step;
			left -= step;
			skip = 0;
		}
	}
	call->last_bytes = bytes < smallest ? bytes : 0;
}

static void measure_vector(struct cfs_write_call *call, unsigned long address, size_t count)
{
	struct iovec iov[IOV_MAX];

	if (count <= IOV_MAX && cfs_caller_read(call->tid, address, iov, count * sizeof(iov[0])))
		measure(call, iov, count);
}

bool cfs_write_call_get(uint32_t tid, uint32_t wait_ms, bool o_append,
			struct cfs_write_call *ret_call)
{
	struct cfs_syscall sys;
	unsigned long rwf;
	bool vector;

	if (!cfs_caller_syscall(tid, wait_ms, &sys))
		return false;
	vector =
		sys.number == SYS_writev || sys.number == SYS_pwritev || sys.number == SYS_pwritev2;
	if (!vector && sys.number != SYS_write && sys.number != SYS_pwrite64)
		return false;
	rwf = sys.number == SYS_pwritev2 ? sys.args[ARG_RWF] : 0;
	*ret_call = (struct cfs_write_call){
		.tid = tid,
		.fd = (unsigned)sys.args[ARG_FD],
		.append = (rwf & RWF_APPEND) || (o_append && !(rwf & RWF_NOAPPEND)),
	};
	if (ret_call->append && vector)
		measure_vector(ret_call, sys.args[ARG_BUFFER], sys.args[ARG_COUNT]);
	else if (ret_call->append)
		measure(ret_call,
			&(struct iovec){ (void *)sys.args[ARG_BUFFER], sys.args[ARG_COUNT] }, 1);
	return true;
}

bool cfs_write_call_starts_with(const struct cfs_write_call *call, uint64_t ino, const char *buf,
				size_t size)
{
	char start[COMPARE_MAX];
	size_t n = cfs_min(size, call->first.iov_len);

	n = cfs_min(n, sizeof(start));
	return size <= call->total_bytes && cfs_caller_has_open(call->tid, call->fd, ino) &&
	       cfs_caller_read(call->tid, (uintptr_t)call->first.iov_base, start, n) &&
	       !memcmp(start, buf, n);
}
