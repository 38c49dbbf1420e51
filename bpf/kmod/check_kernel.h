/* SPDX-License-Identifier: GPL-2.0 */
/*
 * check_kernel.h - keeps a module out of every kernel but the one that it was built for.
 *
 * vermagic does not: two builds may share a release, and with symbol versions the release is not
 * compared, which RHEL's weak-updates rely on. Neither covers private structures. BTF describes every
 * structure, so equal BTF means equal offsets. Modules can reach all of it only through sysfs.
 */
#ifndef CLAUDEFS_CHECK_KERNEL_H
#define CLAUDEFS_CHECK_KERNEL_H

#include <linux/crc32.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/slab.h>

#include "kernel_btf.h"

/* The checksum of cksum(1) over the first @bytes of @path. Return: 0 or -errno. */
static inline int cfs_cksum_file(const char *path, size_t bytes, u32 *ret_cksum)
{
	struct file *file = filp_open(path, O_RDONLY, 0);
	ssize_t n = -ENOMEM;
	loff_t pos = 0;
	u32 crc = 0;
	u8 *buffer;

	if (IS_ERR(file))
		return PTR_ERR(file);
	buffer = kmalloc(PAGE_SIZE, GFP_KERNEL);
	while (buffer && pos < bytes) {
		n = kernel_read(file, buffer, min_t(size_t, PAGE_SIZE, bytes - pos), &pos);
		if (n <= 0)
			break;
		crc = crc32_be(crc, buffer, n);
		cond_resched();
	}
	kfree(buffer);
	fput(file);
	if (n < 0)
		return n;
	for (; pos; pos >>= 8)
		crc = crc32_be(crc, &(u8){ pos & 0xff }, 1);
	*ret_cksum = ~crc;
	return 0;
}

static inline int cfs_check_btf(const char *path, size_t bytes, u32 built_for)
{
	u32 cksum = 0;
	const int err = cfs_cksum_file(path, bytes, &cksum);

	if (err) {
		pr_err(KBUILD_MODNAME ": cannot read %s to identify the kernel: error %d\n", path,
		       err);
		return -EIO;
	}
	if (cksum != built_for) {
		pr_err(KBUILD_MODNAME ": built for another kernel (%s differs): rebuild it\n",
		       path);
		return -ENOEXEC;
	}
	return 0;
}

/* The first call of a module's init function. Return: 0, or -errno after one line in the log. */
static inline int cfs_check_kernel(void)
{
	return cfs_check_btf("/sys/kernel/btf/vmlinux", VMLINUX_BTF_BYTES, VMLINUX_BTF_CKSUM);
}

/* The same for FUSE's types, if FUSE is a module. */
static inline int cfs_check_fuse(void)
{
#ifdef FUSE_BTF_BYTES
	return cfs_check_btf("/sys/kernel/btf/fuse", FUSE_BTF_BYTES, FUSE_BTF_CKSUM);
#else
	return 0;
#endif
}

#endif
