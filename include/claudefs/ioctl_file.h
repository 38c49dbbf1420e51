/* SPDX-License-Identifier: MIT */
/*
 * ioctl_file.h - the ioctls behind `claudefs info` and `claudefs warmup`. They need only an open
 * file, so the kernel's permission check at open(2) decides who may use them.
 */
#ifndef CFS_IOCTL_FILE_H
#define CFS_IOCTL_FILE_H

#include <stdint.h>
#include <sys/ioctl.h>

/* Amounts of a file's data, in bytes and without redundancy. */
enum cfs_file_amount {
	CFS_FILE_INLINE, /* stored in the metadata */
	CFS_FILE_REPLICATED,
	CFS_FILE_CODED,
	CFS_FILE_MOVING, /* in placement groups that are changing targets */
	CFS_FILE_IN_S3,
	CFS_FILE_ONLY_IN_S3,
	CFS_FILE_LOST_IN_S3,
	CFS_FILE_MAYBE_IN_S3, /* The server is too old to say. */
	CFS_FILE_CACHED, /* on this mount, including the dirty data */
	CFS_FILE_DIRTY,
	CFS_FILE_AMOUNTS
};

struct cfs_ioc_holder {
	uint64_t bytes; /* of replicas and fragments */
	uint32_t target;
	uint32_t up;
	char server[64]; /* HOST:PORT */
};

/* Describes a regular file in parts, whose amounts add up. It writes nothing back. */
#define CFS_IOC_HOLDERS_MAX 96u /* ppc64 limits the argument of an ioctl to 8 KiB. */
struct cfs_ioc_info {
	uint64_t offset; /* in: 0, or the previous call's; out: 0 after the last part */
	uint64_t bytes[CFS_FILE_AMOUNTS];
	uint32_t replicas; /* of each replicated object; 0 if this part has none */
	uint32_t n_holders;
	struct cfs_ioc_holder holders[CFS_IOC_HOLDERS_MAX];
};
_Static_assert(sizeof(struct cfs_ioc_info) == 7776, "cfs_ioc_info");
#define CFS_IOC_INFO _IOWR(0xcf, 0x86, struct cfs_ioc_info)

/*
 * Fetches [offset, end) of a regular file into the mount's cache. An empty range only returns the
 * limits, also on a directory. It fails with ENOSPC if the file does not fit, and with EBUSY if
 * other mounts keep changing it.
 */
struct cfs_ioc_warm {
	uint64_t offset, end; /* in */
	uint64_t fetched_bytes;
	uint64_t limit_bytes, limit_files; /* The cache holds this much without evicting it. */
	uint32_t persistent; /* The cache survives a remount. */
	uint32_t pad;
};
#define CFS_IOC_WARM _IOWR(0xcf, 0x87, struct cfs_ioc_warm)

#endif
