// SPDX-License-Identifier: MIT
/* kernel_features.c - prints "NAME yes" or "NAME no" for each feature of kernel_probe.h. */
#include "selftests/lib/c/kernel_probe.h"

#include <stdio.h>

static const char *const names[CFS_KERNEL_FEATURES] = {
	[CFS_KERNEL_FUSE_PASSTHROUGH] = "fuse-passthrough",
	[CFS_KERNEL_FUSE_RESEND] = "fuse-resend",
	[CFS_KERNEL_FUSE_EPOCH] = "fuse-epoch",
	[CFS_KERNEL_FUSE_EXPIRE] = "fuse-expire",
	[CFS_KERNEL_FUSE_DIRECT_MMAP] = "fuse-direct-mmap",
	[CFS_KERNEL_FUSE_IDMAP] = "fuse-idmap",
	[CFS_KERNEL_FUSE_STATX] = "fuse-statx",
	[CFS_KERNEL_FUSE_SYNCFS] = "fuse-syncfs",
	[CFS_KERNEL_FUSE_TRACEPOINTS] = "fuse-tracepoints",
	[CFS_KERNEL_BPF_MAPS] = "bpf-maps",
	[CFS_KERNEL_BPF_ITERATORS] = "bpf-iterators",
	[CFS_KERNEL_URING_FILE_TABLE] = "uring-file-table",
};

int main(void)
{
	for (enum cfs_kernel_feature f = 0; f < CFS_KERNEL_FEATURES; f++)
		printf("%s %s\n", names[f], cfs_kernel_has(f) ? "yes" : "no");
	return 0;
}
