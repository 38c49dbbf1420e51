// SPDX-License-Identifier: MIT
/* op_ioctl.c - the FUSE handler for ioctl(2). */
#include "claudefs/ioctl.h"
#include "client/fuse/adapter.h"
#include "client/fuse/fuse_sync.h"

static void op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned cmd, void *arg,
		     struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_size,
		     size_t out_size)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const int err = cmd == CFS_IOC_SYNC ? cfs_fuse_syncfs(op.c, 0) : ENOTTY;

	(void)ino, (void)arg, (void)fi, (void)flags, (void)in, (void)in_size, (void)out_size;
	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	cfs_op_finish(&op);
	fuse_reply_ioctl(req, 0, NULL, 0);
	cfs_op_end(&op);
}

void cfs_fuse_ioctl_ops(struct fuse_lowlevel_ops *ops)
{
	ops->ioctl = op_ioctl;
}
