// SPDX-License-Identifier: MIT
/* fuse_sync.c - see fuse_sync.h. */
#include "client/fuse/fuse_sync.h"

#include "claudefs/ioctl.h"
#include "client/data/data_sync.h"
#include "client/fuse/caller.h"
#include "client/fuse/fuse_ops_i.h"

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
	uint32_t before = __atomic_load_n(&c->syncfs_seen, __ATOMIC_RELAXED), seen = before;
	const int rc = cfs_data_sync_all(c, &seen);

	if (seen != before && !discards_result(tid))
		__atomic_compare_exchange_n(&c->syncfs_seen, &before, seen, false, __ATOMIC_RELAXED,
					    __ATOMIC_RELAXED);
	return cfs_op_errno(rc);
}

void cfs_fuse_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg,
		    struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_size,
		    size_t out_size)
{
	struct cfs_op op = cfs_op_begin(req);
	const int err = cmd == CFS_IOC_SYNC ? cfs_fuse_syncfs(op.c, 0) : ENOTTY;

	(void)ino, (void)arg, (void)fi, (void)flags, (void)in, (void)in_size, (void)out_size;
	if (err) {
		cfs_op_err(&op, err);
		return;
	}
	op.t->req = NULL;
	fuse_reply_ioctl(req, 0, NULL, 0);
}

bool cfs_fuse_final_drain(struct cfs_client *c)
{
	if (__atomic_load_n(&c->drain_stalled, __ATOMIC_RELAXED))
		return false;
	if (!cfs_has_data(c) || cfs_data_drain(c, c->o.umount_timeo_ms))
		return true;
	__atomic_store_n(&c->drain_stalled, true, __ATOMIC_RELAXED);
	return false;
}
