/* SPDX-License-Identifier: MIT */
/* blksize.h - st_blksize, which the client and its BPF program must agree on. */
#ifndef CLAUDEFS_BLKSIZE_H
#define CLAUDEFS_BLKSIZE_H

#include <stdint.h>

#define CFS_BLKSIZE_READ (16u << 10)
#define CFS_BLKSIZE_BULK (1u << 20) /* the largest FUSE request */

/*
 * Programs size their buffers by it when they open a file, and Python fills its whole buffer after
 * each seek. So a file with data reports little. An empty one is about to be written, and a
 * directory to be listed, which large requests do faster.
 */
static inline uint32_t cfs_blksize(uint32_t mode, uint64_t size)
{
	return (mode & 0170000) == 0100000 && size ? CFS_BLKSIZE_READ : CFS_BLKSIZE_BULK;
}

#endif
