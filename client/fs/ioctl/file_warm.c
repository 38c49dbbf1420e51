// SPDX-License-Identifier: MIT
/* file_warm.c - see file_warm.h. */
#include "client/fs/ioctl/file_warm.h"

#include "client/data/data_warm.h"

int cfs_fs_file_warm(struct cfs_op *op, uint64_t ino, struct cfs_ioc_warm *warm)
{
	const struct cfs_data_warm_limits limits = cfs_data_warm_limits(op->c);
	struct cfs_attr attr;
	struct cfs_fh *fh;
	int err;

	warm->fetched_bytes = 0;
	warm->limit_bytes = limits.bytes;
	warm->limit_files = limits.files;
	warm->persistent = limits.persistent;
	if (warm->offset > warm->end || warm->end > CFS_FILE_SIZE_MAX)
		return EINVAL;
	if (warm->offset == warm->end)
		return 0;
	err = cfs_op_getattr(op, ino, &attr);
	if (err)
		return err;
	if (!S_ISREG(cfs_le32_to_cpu(attr.mode)))
		return EBADF;
	/* This bounds the work of one call, whoever makes it. */
	if (cfs_min(warm->end - warm->offset, cfs_le64_to_cpu(attr.alloc)) > limits.bytes)
		return ENOSPC;
	/* The kernel or the BPF program may have opened the caller's file without the client. */
	err = cfs_op_open_for(op, &attr, &fh);
	if (err)
		return err;
	err = -cfs_data_warm(op->c, ino, warm->offset, warm->end, &warm->fetched_bytes);
	cfs_fh_put(op->c, fh);
	return err;
}
