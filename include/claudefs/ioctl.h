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
/* The number of servers that hold the inode's metadata, or that of the way to it if that is less. */
#define CFS_IOC_GET_METADATA_SERVERS _IOR(0xcf, 0x85, uint32_t)

/* Proves for one minute that a caller has had a file or directory of this mount open. */
struct cfs_ioc_token {
	uint64_t ino; /* 0: no token */
	uint64_t expires_ns;
	uint8_t signature[32];
};
#define CFS_IOC_TOKEN _IOR(0xcf, 0x84, struct cfs_ioc_token)

/*
 * A QUERY or CONTROL request (wire_volume.h) about an open directory. The mount fills in `ino`,
 * `source` and the caller's credentials. The ioctl fails with the request's status, or with:
 *   EROFS        CONTROL through a read-only mount
 *   EKEYEXPIRED  the token is too old, or not from this mount
 *   ESRCH        the mount cannot tell who calls: the thread is outside its PID namespace, or uses an
 *                ID-mapped mount. CFS_QUERY_TOTALS needs no credentials
 */
#define CFS_IOC_VOLUME_BYTES 12288u
#define CFS_IOC_VOLUME_FLUSH 1u /* write the mount's dirty data back first */
struct cfs_ioc_volume {
	uint32_t len; /* in: a cfs_volume_req without groups, and its name; out: the reply */
	uint32_t flags; /* CFS_IOC_VOLUME_* */
	struct cfs_ioc_token source;
	uint8_t bytes[CFS_IOC_VOLUME_BYTES];
};
#define CFS_IOC_VOLUME _IOWR(0xcf, 0x83, struct cfs_ioc_volume)

#endif
