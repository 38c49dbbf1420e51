/* SPDX-License-Identifier: MIT */
/* luks.h - whether what is written to a path reaches drives only through LUKS2. Calls may block. */
#ifndef CFS_CRYPT_LUKS_H
#define CFS_CRYPT_LUKS_H

#include <stdbool.h>

#define CFS_TEXT_NOT_ON_LUKS "is not on LUKS2, and encryption is required"

enum cfs_protection {
	CFS_PROTECTION_NONE, /* or unknown */
	CFS_PROTECTION_LUKS,
	CFS_PROTECTION_MEMORY,
};

/* Of a block device, a file or a directory. An absent path counts as its nearest ancestor. */
enum cfs_protection cfs_protection_of(const char *path);
/* @device is the directory of a block device in sysfs. */
bool cfs_block_is_on_luks(const char *device);

static inline bool cfs_is_on_luks(const char *path)
{
	return cfs_protection_of(path) == CFS_PROTECTION_LUKS;
}

#endif
