// SPDX-License-Identifier: MIT
/* op_lock.c - FUSE handlers for fcntl(2) and flock(2) locks. */
#include "client/fuse/adapter.h"

static void reply_unless_pending(struct cfs_op *op, int err)
{
	if (err == CFS_LOCK_PENDING)
		cfs_op_end(op);
	else
		cfs_fuse_status(op, err);
}

/* NULL if the request was answered with an error. */
static struct cfs_fh *file_to_lock(struct cfs_op *op, const struct fuse_file_info *fi)
{
	struct cfs_fh *fh = cfs_fuse_file(op, fi);

	if (fh && !(fh = cfs_kernel_opens_lock(op->c, fh, fi->fh)))
		cfs_fuse_status(op, ENOLCK);
	return fh;
}

static void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock,
		     int sleep)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = file_to_lock(&op, fi);

	(void)ino;
	if (fh)
		reply_unless_pending(&op, cfs_fs_setlk(&op, fh, fi->lock_owner, lock, sleep));
}

static void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int how)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = file_to_lock(&op, fi);

	(void)ino;
	if (fh)
		reply_unless_pending(&op, cfs_fs_flock(&op, fh, fi->lock_owner, how));
}

static void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	int err;

	(void)ino;
	if (!fh)
		return;
	err = cfs_fs_getlk(&op, fh, fi->lock_owner, lock);
	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	cfs_op_finish(&op);
	fuse_reply_lock(req, lock);
	cfs_op_end(&op);
}

void cfs_fuse_lock_ops(struct fuse_lowlevel_ops *ops)
{
	ops->getlk = op_getlk;
	ops->setlk = op_setlk;
	ops->flock = op_flock;
}
