/* SPDX-License-Identifier: MIT */
/*
 * compat.h - what the portable build lacks, which has RHEL 9's glibc 2.34 and kernel headers.
 *
 * The wrappers are used with every C library, so that all builds run the same code. They return -1
 * and set errno, like the functions of glibc 2.36. Before that version, <sys/mount.h> must be
 * included ahead of this file and of <linux/fs.h>.
 */
#ifndef CFS_BASE_COMPAT_H
#define CFS_BASE_COMPAT_H

#include <linux/fuse.h>
#include <linux/ioctl.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef FUSE_SUPER_MAGIC /* Linux 5.17 */
#define FUSE_SUPER_MAGIC 0x65735546
#endif

/* Linux 5.17 added a second word of flags to FUSE's INIT. Every user of these includes this file. */
#ifndef FUSE_INIT_EXT
#define FUSE_INIT_EXT (1 << 30)
#define fuse_init_in cfs_fuse_init_in
#define fuse_init_out cfs_fuse_init_out

struct fuse_init_in {
	uint32_t major, minor, max_readahead, flags, flags2, unused[11];
};

struct fuse_init_out {
	uint32_t major, minor, max_readahead, flags;
	uint16_t max_background, congestion_threshold;
	uint32_t max_write, time_gran;
	uint16_t max_pages, map_alignment;
	uint32_t flags2, unused[7];
};
#endif
_Static_assert(sizeof(struct fuse_init_in) == 64 && sizeof(struct fuse_init_out) == 64, "FUSE ABI");

#define CFS_MPTCP_INFO 1 /* Linux 5.16 */
#define CFS_ETHTOOL_A_RINGS_TCP_DATA_SPLIT 11 /* 5.18 */
#define CFS_ETHTOOL_TCP_DATA_SPLIT_ENABLED 2
#define CFS_TLS_RX_EXPECT_NO_PAD 4 /* 6.0 */

/* Linux 5.19's struct nvme_uring_cmd. Its header conflicts with those of libnvme. */
struct cfs_nvme_uring_cmd {
	uint8_t opcode, flags;
	uint16_t rsvd1;
	uint32_t nsid, cdw2, cdw3;
	uint64_t metadata, addr;
	uint32_t metadata_len, data_len, cdw10, cdw11, cdw12, cdw13, cdw14, cdw15;
	uint32_t timeout_ms, rsvd2;
};
_Static_assert(sizeof(struct cfs_nvme_uring_cmd) == 72, "NVMe ABI");
#define CFS_NVME_URING_CMD_IO _IOWR('N', 0x80, struct cfs_nvme_uring_cmd)
#define CFS_NVME_URING_CMD_IO_VEC _IOWR('N', 0x81, struct cfs_nvme_uring_cmd)

static inline int cfs_fsopen(const char *type, unsigned flags)
{
	return (int)syscall(SYS_fsopen, type, flags);
}

static inline int cfs_fsconfig(int context, unsigned command, const char *key, const void *value,
			       int aux)
{
	return (int)syscall(SYS_fsconfig, context, command, key, value, aux);
}

static inline int cfs_fsmount(int context, unsigned flags, unsigned attributes)
{
	return (int)syscall(SYS_fsmount, context, flags, attributes);
}

static inline int cfs_open_tree(int dir, const char *path, unsigned flags)
{
	return (int)syscall(SYS_open_tree, dir, path, flags);
}

static inline int cfs_move_mount(int from_dir, const char *from, int to_dir, const char *to,
				 unsigned flags)
{
	return (int)syscall(SYS_move_mount, from_dir, from, to_dir, to, flags);
}

static inline int cfs_mount_setattr(int dir, const char *path, unsigned flags,
				    const struct mount_attr *attr, size_t size)
{
	return (int)syscall(SYS_mount_setattr, dir, path, flags, attr, size);
}

#endif
