// SPDX-License-Identifier: GPL-2.0
/*
 * claudefs_nfsd.c - lets the kernel's NFS server offer user xattrs on ClaudeFS mounts.
 *
 * nfsd tells its clients that a file system has them only if xattr_supports_user_prefix() finds a
 * handler named "user.". FUSE has one handler for all names, so the answer is no, although the
 * operations work. A return probe corrects that answer for ClaudeFS, and changes nothing else.
 */
#include <linux/fs.h>
#include <linux/kprobes.h>
#include <linux/magic.h>
#include <linux/module.h>
#include <linux/ptrace.h>

#include "check_kernel.h"

/* Calls in progress at once. The function does not sleep, so only preempted threads add up. */
#define CALLS_MAX 1024

/* Returns non-zero to leave the call alone. */
static int on_entry(struct kretprobe_instance *call, struct pt_regs *regs)
{
	const struct inode *inode = (const struct inode *)regs_get_kernel_argument(regs, 0);
	const struct super_block *sb = inode->i_sb;

	return sb->s_magic != FUSE_SUPER_MAGIC || !sb->s_subtype ||
	       strcmp(sb->s_subtype, "claudefs") || !(inode->i_opflags & IOP_XATTR);
}

static int on_return(struct kretprobe_instance *call, struct pt_regs *regs)
{
	regs_set_return_value(regs, 0);
	return 0;
}

static struct kretprobe probe = {
	.kp.symbol_name = "xattr_supports_user_prefix",
	.entry_handler = on_entry,
	.handler = on_return,
	.maxactive = CALLS_MAX,
};

static int __init claudefs_nfsd_init(void)
{
	return cfs_check_kernel() ?: register_kretprobe(&probe);
}

static void __exit claudefs_nfsd_exit(void)
{
	unregister_kretprobe(&probe);
}

module_init(claudefs_nfsd_init);
module_exit(claudefs_nfsd_exit);
MODULE_LICENSE("GPL");
MODULE_AUTHOR("The ClaudeFS authors");
MODULE_DESCRIPTION("User xattrs of ClaudeFS mounts for the kernel's NFS server");
MODULE_VERSION(CFS_MODULE_VERSION);
