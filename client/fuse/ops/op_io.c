// SPDX-License-Identifier: MIT
/*
 * op_io.c - FUSE handlers for file content, other than READ and WRITE. The kernel refuses FICLONE, so
 * cp(1) copies ranges.
 */
#include "client/data/data.h"
#include "client/data/data_sync.h"
#include "client/fuse/adapter.h"
#include "client/fuse/pages/sizes.h"
#include "client/fuse/snapshot/frozen.h"

static int sync_or_defer(struct cfs_op *op, struct cfs_fh *fh)
{
	int err = cfs_knfsd_admit_fsync(&op->c->kernel->knfsd, op->tid, cfs_data_loss_seq(op->c));

	if (!err)
		err = cfs_knfsd_write_begin(op, fh->i->ino);
	if (!err)
		err = cfs_fs_fsync(op, fh);
	return cfs_knfsd_write_end(op, fh->i->ino, err);
}

static void op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);

	(void)ino, (void)datasync;
	if (fh)
		cfs_fuse_status(&op, fh->dir ? cfs_fs_fsync(&op, fh) : sync_or_defer(&op, fh));
}

static void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len,
			 struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	int err;

	(void)ino;
	if (!fh)
		return;
	err = cfs_fs_fallocate(&op, fh, mode, off, len);
	if (!err && !(mode & FALLOC_FL_KEEP_SIZE)) {
		cfs_append_extended(fh->i, (uint64_t)(off + len));
		cfs_sizes_extended(op.c, fh->i, (uint64_t)(off + len), (uint64_t)(off + len));
	}
	cfs_fuse_status(&op, err);
}

static void op_copy_file_range(fuse_req_t req, fuse_ino_t ino_in, off_t off_in,
			       struct fuse_file_info *fi_in, fuse_ino_t ino_out, off_t off_out,
			       struct fuse_file_info *fi_out, size_t len, int flags)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *in = cfs_fuse_file(&op, fi_in);
	struct cfs_fh *out = in ? cfs_fuse_file(&op, fi_out) : NULL;
	int64_t n;

	(void)ino_in, (void)ino_out;
	if (!out)
		return;
	n = flags ? -EINVAL : cfs_fs_copy(&op, in, (uint64_t)off_in, out, (uint64_t)off_out, len);
	if (n >= 0 && len)
		cfs_append_extended(out->i, n ? (uint64_t)(off_out + n) : 0);
	cfs_sizes_extended(op.c, out->i, (uint64_t)off_out, n > 0 ? (uint64_t)(off_out + n) : 0);
	cfs_fuse_written(&op, n);
}

static void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
		     struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	int64_t pos;
	int err;

	if (!fh)
		return;
	pos = cfs_fs_seek(&op, fh, off, whence);
	err = cfs_frozen_check(&op, ino, pos < 0 ? (int)-pos : 0);
	cfs_op_finish(&op);
	if (err)
		fuse_reply_err(req, err);
	else
		fuse_reply_lseek(req, (off_t)pos);
	cfs_op_end(&op);
}

void cfs_fuse_io_ops(struct fuse_lowlevel_ops *ops)
{
	ops->fsync = op_fsync;
	ops->fsyncdir = op_fsync;
	ops->fallocate = op_fallocate;
	ops->copy_file_range = op_copy_file_range;
	ops->lseek = op_lseek;
}
