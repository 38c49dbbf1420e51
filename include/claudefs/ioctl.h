/* SPDX-License-Identifier: MIT */
/* ioctl.h - the ioctls of a mount. They work on any open file or directory. */
#ifndef CFS_IOCTL_H
#define CFS_IOCTL_H

#include <stdint.h>
#include <sys/ioctl.h>

/* syncfs(2) for kernels that do not pass that call to the client. */
#define CFS_IOC_SYNC _IO(0xcf, 0x80)

/*
 * The layout of new data: 0 replicated, 1 for 2+1, 2 for 4+2, 3 for 8+3 (enum cfs_pool_id).
 * Setting fails with EINVAL for another value, EOPNOTSUPP if the cluster lacks that pool, EROFS, or
 * EPERM if the inode is immutable or the caller neither owns it nor has CAP_FOWNER.
 */
#define CFS_IOC_GET_LAYOUT _IOR(0xcf, 0x81, uint32_t)
#define CFS_IOC_SET_LAYOUT _IOW(0xcf, 0x82, uint32_t)

#endif
