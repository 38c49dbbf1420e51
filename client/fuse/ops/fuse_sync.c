// SPDX-License-Identifier: MIT
/* fuse_sync.c - see fuse_sync.h. */
#include "client/fuse/ops/fuse_sync.h"

#include "client/fs/fs.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/kernel.h"

#include <sys/syscall.h>

/* sync(2) and a remount send SYNCFS too, and discard its result. */
static bool discards_result(uint32_t tid)
{
	struct cfs_syscall call;

	return cfs_caller_syscall(tid, CFS_CALLER_SLEEP_MS, &call) &&
	       (call.number == SYS_sync || call.number == SYS_mount || call.number == SYS_fsconfig);
}

int cfs_fuse_syncfs(struct cfs_client *c, uint32_t tid)
{
	uint32_t before = __atomic_load_n(&c->kernel->syncfs_seen, __ATOMIC_RELAXED), seen = before;
	const int err = cfs_fs_sync(c, &seen);

	if (seen != before && !discards_result(tid))
		__atomic_compare_exchange_n(&c->kernel->syncfs_seen, &before, seen, false,
					    __ATOMIC_RELAXED, __ATOMIC_RELAXED);
	return err;
}

bool cfs_fuse_final_drain(struct cfs_client *c)
{
	if (__atomic_load_n(&c->kernel->drain_stalled, __ATOMIC_RELAXED))
		return false;
	if (cfs_fs_drain(c))
		return true;
	__atomic_store_n(&c->kernel->drain_stalled, true, __ATOMIC_RELAXED);
	return false;
}
