// SPDX-License-Identifier: MIT
/* op_ioctl.c - the FUSE handler for ioctl(2). */
#include "claudefs/ioctl.h"
#include "client/core/placement.h"
#include "client/fs/ioctl/file_info.h"
#include "client/fs/ioctl/file_warm.h"
#include "client/fuse/adapter.h"
#include "client/fuse/ops/fuse_sync.h"
#include "client/fuse/caller/mounts.h"
#include "client/fuse/ops/op_volume.h"
#include "client/fuse/ops/ownership.h"
#include "client/fuse/snapshot/frozen.h"
#include "placement/erasure.h"

#include <claudefs/ioctl_layout.h>
#include <linux/fs.h>

union file_flags {
	uint32_t flags; /* FS_*_FL */
	struct fsxattr extended;
};

static int get_flags(struct cfs_op *op, uint64_t ino, bool extended, union file_flags *ret_flags)
{
	struct cfs_attr attr;
	const int err = cfs_op_getattr(op, ino, &attr);
	const bool immutable = !err && (cfs_le32_to_cpu(attr.flags) & CFS_IF_IMMUTABLE);

	if (extended)
		ret_flags->extended.fsx_xflags = immutable ? FS_XFLAG_IMMUTABLE : 0;
	else
		ret_flags->flags = immutable ? FS_IMMUTABLE_FL : 0;
	return err;
}

/* The kernel has checked CAP_LINUX_IMMUTABLE (vfs_fileattr_set()). */
static int set_flags(struct cfs_op *op, uint64_t ino, bool extended, const union file_flags *wanted)
{
	const struct fsxattr *x = &wanted->extended;
	const uint32_t flags = extended ? x->fsx_xflags : wanted->flags;
	const uint32_t immutable = extended ? FS_XFLAG_IMMUTABLE : FS_IMMUTABLE_FL;
	union file_flags now = { .extended = { 0 } };
	int err;

	if ((flags & ~immutable) ||
	    (extended && (x->fsx_extsize || x->fsx_projid || x->fsx_cowextsize)))
		return EOPNOTSUPP;
	err = get_flags(op, ino, false, &now);
	if (err || !now.flags == !flags)
		return err;
	do
		err = cfs_ownership_check(op, ino, CFS_RIGHT_FOWNER) ?:
			      cfs_fs_set_immutable(op, ino, flags);
	while (cfs_op_owner_changed(op, &err));
	return err;
}

static int get_layout(struct cfs_op *op, uint64_t ino, uint32_t *ret_pool)
{
	struct cfs_attr attr;
	const int err = cfs_op_getattr(op, ino, &attr);

	if (!err)
		*ret_pool = cfs_attr_layout(&attr);
	return err;
}

/* The kernel checks nothing for an ioctl that it does not know. */
static int set_layout(struct cfs_op *op, uint64_t ino, uint32_t pool)
{
	struct cfs_attr attr;
	const int err = cfs_op_getattr(op, ino, &attr);

	if (err)
		return err;
	if (cfs_mounts_read_only(op->c, op->tid))
		return EROFS;
	if ((!op->tid && op->uid == UINT32_MAX) || /* nothing is known of the caller */
	    !cfs_front(op->c)->acts_as_owner(op, cfs_le32_to_cpu(attr.uid)))
		return EPERM;
	return cfs_fs_set_layout(op, ino, pool);
}

static void reply(struct cfs_op *op, fuse_req_t req, uint64_t ino, int err, const void *value,
		  size_t size)
{
	if (!err)
		err = cfs_frozen_check(op, ino, 0);
	if (err) {
		cfs_fuse_status(op, err);
		return;
	}
	cfs_op_finish(op);
	fuse_reply_ioctl(req, 0, value, size);
	cfs_op_end(op);
}

static void serve_info(struct cfs_op *op, fuse_req_t req, uint64_t ino, const void *in)
{
	struct cfs_ioc_info info = { 0 };

	memcpy(&info.offset, in, sizeof(info.offset));
	reply(op, req, ino, cfs_fs_file_info(op, ino, &info), &info, sizeof(info));
}

static void serve_warm(struct cfs_op *op, fuse_req_t req, uint64_t ino, const void *in)
{
	struct cfs_ioc_warm warm;

	memcpy(&warm, in, sizeof(warm));
	reply(op, req, ino, cfs_fs_file_warm(op, ino, &warm), &warm, sizeof(warm));
}

static void op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned cmd, void *arg,
		     struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_size,
		     size_t out_size)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const bool extended = cmd == FS_IOC_FSGETXATTR || cmd == FS_IOC_FSSETXATTR;
	union file_flags value = { .extended = { 0 } };
	size_t reply_size = 0;
	int err = ENOTTY;

	(void)arg, (void)fi, (void)flags;
	if (cmd == CFS_IOC_VOLUME) {
		cfs_fuse_volume(&op, ino, in, in_size);
		return;
	}
	if (cmd == CFS_IOC_GET_LAYOUTS) {
		struct cfs_ioc_layouts layouts;

		cfs_client_layouts(op.c, &layouts);
		reply(&op, req, ino, 0, &layouts, cfs_min(out_size, sizeof(layouts)));
		return;
	}
	if (cmd == CFS_IOC_TOKEN) {
		cfs_fuse_token(&op, ino);
		return;
	}
	if (cmd == CFS_IOC_INFO && in_size == sizeof(struct cfs_ioc_info)) {
		serve_info(&op, req, ino, in);
		return;
	}
	if (cmd == CFS_IOC_WARM && in_size == sizeof(struct cfs_ioc_warm)) {
		serve_warm(&op, req, ino, in);
		return;
	}
	if (cmd == CFS_IOC_SYNC) {
		err = cfs_fuse_syncfs(op.c, 0);
	} else if (cmd == CFS_IOC_GET_LAYOUT) {
		reply_size = cfs_min(out_size, sizeof(value.flags));
		err = get_layout(&op, ino, &value.flags);
	} else if (cmd == CFS_IOC_SET_LAYOUT && in_size == sizeof(value.flags)) {
		memcpy(&value.flags, in, in_size);
		err = set_layout(&op, ino, value.flags);
	} else if (cmd == CFS_IOC_GET_METADATA_SERVERS) {
		reply_size = cfs_min(out_size, sizeof(value.flags));
		value.flags = cfs_client_metadata_servers(op.c, ino);
		err = 0;
	} else if (cmd == FS_IOC_GETFLAGS || cmd == FS_IOC_FSGETXATTR) {
		reply_size =
			cfs_min(out_size, extended ? sizeof(value.extended) : sizeof(value.flags));
		err = get_flags(&op, ino, extended, &value);
	} else if ((cmd == FS_IOC_SETFLAGS || cmd == FS_IOC_FSSETXATTR) &&
		   in_size >= sizeof(value.flags)) {
		memcpy(&value, in, cfs_min(in_size, sizeof(value)));
		err = set_flags(&op, ino, extended, &value);
	}
	reply(&op, req, ino, err, &value, reply_size);
}

void cfs_fuse_ioctl_ops(struct fuse_lowlevel_ops *ops)
{
	ops->ioctl = op_ioctl;
}
