/* SPDX-License-Identifier: MIT */
/*
 * kernel_probe.h - asks the kernel for a feature without running any ClaudeFS code.
 *
 * Tests skip on these answers only. If the product decided, a broken start-up would skip its own
 * tests.
 */
#ifndef CFS_TEST_KERNEL_PROBE_H
#define CFS_TEST_KERNEL_PROBE_H

#include <stdbool.h>

enum cfs_kernel_feature {
	CFS_KERNEL_FUSE_PASSTHROUGH, /* with backing files in the working directory */
	CFS_KERNEL_FUSE_RESEND,
	CFS_KERNEL_FUSE_EPOCH,
	CFS_KERNEL_FUSE_EXPIRE,
	CFS_KERNEL_FUSE_DIRECT_MMAP,
	CFS_KERNEL_FUSE_IDMAP,
	CFS_KERNEL_FUSE_STATX,
	CFS_KERNEL_FUSE_SYNCFS, /* to fuseblk mounts */
	CFS_KERNEL_FUSE_TRACEPOINTS, /* for BPF programs */
	CFS_KERNEL_BPF_MAPS, /* and a BPF file system to pin them in */
	CFS_KERNEL_BPF_ITERATORS, /* over map elements */
	CFS_KERNEL_URING_FILE_TABLE,
	CFS_KERNEL_FEATURES,
};

/* Whether this process can use @feature. Leaves no mount, file or BPF object behind. */
bool cfs_kernel_has(enum cfs_kernel_feature feature);

/* Whether the file system of @path reports extents (FS_IOC_FIEMAP). */
bool cfs_kernel_has_fiemap(const char *path);

#endif
