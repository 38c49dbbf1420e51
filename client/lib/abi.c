// SPDX-License-Identifier: MIT
/* abi.c - see abi.h. */
#include "client/lib/abi.h"

#include "client/core/thread.h"

#include <errno.h>
#include <string.h>

enum { STRUCT_SIZE_MAX = 4096 };

_Static_assert(sizeof(struct claudefs_attr) == 192, "ABI");
_Static_assert(sizeof(struct claudefs_dirent) == 472, "ABI");
_Static_assert(sizeof(struct claudefs_lock) == 32, "ABI");
_Static_assert(sizeof(struct claudefs_usage) == 128, "ABI");
_Static_assert(CLAUDEFS_ROOT_INO == CFS_INO_ROOT, "root");
_Static_assert(CLAUDEFS_NAME_MAX == CFS_NAME_MAX, "names");
_Static_assert(CLAUDEFS_PATH_MAX == CFS_SYMLINK_MAX + 1, "link targets");

int cfs_abi_import(void *dst, size_t dst_size, const void *src, size_t min_size)
{
	const uint8_t *bytes = src;
	uint32_t size;

	if (!src)
		return -EINVAL;
	memcpy(&size, src, sizeof(size));
	if (size < min_size || size > STRUCT_SIZE_MAX)
		return -EINVAL;
	for (size_t i = dst_size; i < size; i++)
		if (bytes[i])
			return -E2BIG;
	memset(dst, 0, dst_size);
	memcpy(dst, src, cfs_min((size_t)size, dst_size));
	return 0;
}

static struct claudefs_time export_time(const struct cfs_time *time)
{
	return (struct claudefs_time){ .sec = (int64_t)cfs_le64_to_cpu(time->sec),
				       .nsec = cfs_le32_to_cpu(time->nsec) };
}

void cfs_abi_export_attr(const struct cfs_attr *attr, struct claudefs_attr *ret_attr)
{
	const uint32_t rdev = cfs_le32_to_cpu(attr->rdev);
	const uint32_t flags = cfs_le32_to_cpu(attr->flags);

	if (!ret_attr)
		return;
	*ret_attr = (struct claudefs_attr){
		.ino = cfs_le64_to_cpu(attr->ino),
		.generation = cfs_le64_to_cpu(attr->gen),
		.change = cfs_le64_to_cpu(attr->change),
		.size = cfs_le64_to_cpu(attr->size),
		.blocks = (cfs_le64_to_cpu(attr->alloc) + 511) / 512,
		.atime = export_time(&attr->atime),
		.mtime = export_time(&attr->mtime),
		.ctime = export_time(&attr->ctime),
		.btime = export_time(&attr->btime),
		.mode = cfs_le32_to_cpu(attr->mode),
		.nlink = cfs_le32_to_cpu(attr->nlink),
		.uid = cfs_le32_to_cpu(attr->uid),
		.gid = cfs_le32_to_cpu(attr->gid),
		.rdev_major = (rdev >> 8) & CFS_ABI_MAJOR_MAX,
		.rdev_minor = (rdev & 0xff) | ((rdev >> 12) & 0xfff00),
		.flags = (flags & CFS_IF_IMMUTABLE ? CLAUDEFS_ATTR_IMMUTABLE : 0) |
			 (flags & CFS_IF_ACL ? CLAUDEFS_ATTR_ACL : 0),
		.io_size = CFS_IO_MAX,
	};
}

uint32_t cfs_abi_rdev(uint32_t major, uint32_t minor)
{
	return (minor & 0xff) | (major << 8) | ((minor & ~0xffu) << 12);
}
