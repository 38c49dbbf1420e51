// SPDX-License-Identifier: MIT
/* rdma_memlock.c - see rdma_memlock.h. */
#include "net/rdma/rdma_memlock.h"

#include <linux/capability.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define INITIAL_USER_NS_INO 0xeffffffdu

static _Atomic rlim_t exhausted_bytes;

/* ib_umem_get() honours CAP_IPC_LOCK only in the initial user namespace. */
static bool is_exempt(void)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
	struct stat ns;

	if (syscall(SYS_capget, &header, sets) ||
	    !(sets[CAP_TO_INDEX(CAP_IPC_LOCK)].effective & CAP_TO_MASK(CAP_IPC_LOCK)))
		return false;
	return stat("/proc/self/ns/user", &ns) || ns.st_ino == INITIAL_USER_NS_INO;
}

static rlim_t limit_bytes(void)
{
	struct rlimit limit;

	return is_exempt() || getrlimit(RLIMIT_MEMLOCK, &limit) ? RLIM_INFINITY : limit.rlim_cur;
}

bool cfs_rdma_memlock_suffices(void)
{
	const rlim_t bytes = limit_bytes();

	return bytes >= CFS_RDMA_POOL_BYTES && bytes > atomic_load(&exhausted_bytes);
}

void cfs_rdma_memlock_exhausted(void)
{
	const rlim_t bytes = limit_bytes();

	if (bytes != RLIM_INFINITY)
		atomic_store(&exhausted_bytes, bytes);
}
