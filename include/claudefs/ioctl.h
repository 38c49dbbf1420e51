/* SPDX-License-Identifier: MIT */
/* ioctl.h - the ioctls of a mount. They work on any open file or directory, for any user. */
#ifndef CFS_IOCTL_H
#define CFS_IOCTL_H

#include <sys/ioctl.h>

/* syncfs(2) for kernels that do not pass that call to the client. */
#define CFS_IOC_SYNC _IO(0xcf, 0x80)

#endif
