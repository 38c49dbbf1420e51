/* SPDX-License-Identifier: MIT */
/* abi.h - conversions between the structures of claudefs.h and the internal ones. */
#ifndef CFS_LIB_ABI_H
#define CFS_LIB_ABI_H

#include <claudefs/claudefs.h>
#include <claudefs/types.h>

/*
 * Copies an input structure that begins with its size. @min_size is its size in the first release,
 * and members that an older program lacks become 0. Returns 0, -EINVAL or -E2BIG.
 */
int cfs_abi_import(void *dst, size_t dst_size, const void *src, size_t min_size);

#define CFS_ABI_SIZE_THROUGH(type, member) \
	(offsetof(type, member) + sizeof(__typeof__(((type *)0)->member)))

/* @ret_attr may be NULL. */
void cfs_abi_export_attr(const struct cfs_attr *attr, struct claudefs_attr *ret_attr);

enum { CFS_ABI_MAJOR_MAX = 0xfff, CFS_ABI_MINOR_MAX = 0xfffff };

/* The encoding of cfs_attr.rdev. */
uint32_t cfs_abi_rdev(uint32_t major, uint32_t minor);

#endif
