/* SPDX-License-Identifier: MIT */
/* file_warm.h - fetches a range of a file into the cache, for `claudefs warmup`. */
#ifndef CFS_CLIENT_FS_IOCTL_FILE_WARM_H
#define CFS_CLIENT_FS_IOCTL_FILE_WARM_H

#include "claudefs/ioctl_file.h"
#include "client/fs/op.h"

/* Implements CFS_IOC_WARM. Returns 0 or an errno. */
int cfs_fs_file_warm(struct cfs_op *op, uint64_t ino, struct cfs_ioc_warm *warm);

#endif
