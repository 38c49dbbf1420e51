// SPDX-License-Identifier: MIT
/* write_call.c - see write_call.h. */
#include "client/fuse/caller/write_call.h"

#include "base/base.h"
#include "client/core/thread.h"
#include "client/fuse/caller/caller.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef RWF_NOAPPEND
#define RWF_NOAPPEND 0x20 /* Linux 6.9 */
#endif

enum { ARG_FD = 0, ARG_BUFFER = 1, ARG_COUNT = 2, ARG_OFFSET = 3, ARG_RWF = 5, COMPARE_MAX = 4096 };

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

static bool is_vectored(long number)
{
	return number == SYS_writev || number == SYS_pwritev || number == SYS_pwritev2;
}

static bool sleeps_in_write(uint32_t tid, uint32_t wait_ms, struct cfs_syscall *ret_sys)
{
	return cfs_caller_syscall(tid, wait_ms, ret_sys) &&
	       (is_vectored(ret_sys->number) || ret_sys->number == SYS_write ||
		ret_sys->number == SYS_pwrite64);
}

static bool appends(const struct cfs_syscall *sys, bool o_append)
{
	const unsigned long rwf = sys->number == SYS_pwritev2 ? sys->args[ARG_RWF] : 0;

	return (rwf & RWF_APPEND) || (o_append && !(rwf & RWF_NOAPPEND));
}

bool cfs_write_call_get(uint32_t tid, uint32_t wait_ms, bool o_append,
			struct cfs_write_call *ret_call)
{
	struct cfs_syscall sys;

	if (!sleeps_in_write(tid, wait_ms, &sys))
		return false;
	*ret_call = (struct cfs_write_call){
		.tid = tid,
		.fd = (unsigned)sys.args[ARG_FD],
		.append = appends(&sys, o_append),
	};
	if (ret_call->append && is_vectored(sys.number))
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

static bool read_vector(uint32_t tid, const struct iovec *iov, size_t count, uint64_t skip,
			char *buf, size_t size)
{
	for (size_t i = 0; i < count && size; i++) {
		const size_t skipped = cfs_min(skip, (uint64_t)iov[i].iov_len);
		const size_t n = cfs_min(size, iov[i].iov_len - skipped);

		if (n && !cfs_caller_read(tid, (uintptr_t)iov[i].iov_base + skipped, buf, n))
			return false;
		skip -= skipped;
		buf += n;
		size -= n;
	}
	return !size;
}

bool cfs_write_call_read(uint32_t tid, uint64_t ino, uint64_t off, void *buf, size_t size)
{
	struct iovec iov[IOV_MAX];
	struct cfs_syscall sys;
	size_t count = 1;
	uint64_t start;
	int flags;

	if (!sleeps_in_write(tid, CFS_CALLER_SLEEP_MS, &sys) ||
	    !cfs_caller_position(tid, (unsigned)sys.args[ARG_FD], ino, &start, &flags) ||
	    appends(&sys, flags & O_APPEND))
		return false;
	/* The descriptor's position moves only when the call returns. */
	if (sys.number != SYS_write && sys.number != SYS_writev &&
	    sys.args[ARG_OFFSET] != ULONG_MAX)
		start = sys.args[ARG_OFFSET];
	iov[0] = (struct iovec){ (void *)sys.args[ARG_BUFFER], sys.args[ARG_COUNT] };
	if (is_vectored(sys.number)) {
		count = sys.args[ARG_COUNT];
		if (count > IOV_MAX ||
		    !cfs_caller_read(tid, sys.args[ARG_BUFFER], iov, count * sizeof(iov[0])))
			return false;
	}
	return off >= start && read_vector(tid, iov, count, off - start, buf, size);
}
