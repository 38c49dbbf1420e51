/* SPDX-License-Identifier: MIT */
/* file_info.h - where a file's data is, according to its extents and the cluster map. */
#ifndef CFS_CLIENT_FS_IOCTL_FILE_INFO_H
#define CFS_CLIENT_FS_IOCTL_FILE_INFO_H

#include "claudefs/ioctl_file.h"
#include "client/fs/op.h"

/* Describes the part at info->offset; the rest of @info must be zero. Returns 0 or an errno. */
int cfs_fs_file_info(struct cfs_op *op, uint64_t ino, struct cfs_ioc_info *info);

#endif
