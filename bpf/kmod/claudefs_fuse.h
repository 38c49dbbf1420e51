/* SPDX-License-Identifier: GPL-2.0 */
/*
 * claudefs_fuse.h - the contract between the module and the BPF program that it calls: what the program sees of one FUSE
 * request, what it may answer, and what it registers. Included by both; types are those of linux/types.h.
 */
#ifndef CLAUDEFS_FUSE_H
#define CLAUDEFS_FUSE_H

#include <linux/types.h>

/* raised with every incompatible change of what is below; the program says which one it was written for */
#define CFS_FUSE_ABI	3
#define CFS_FUSE_ABI_NO_OPENS	2	/* the same without OPEN, FLUSH, RELEASE and IOCTL */

/*
 * One request: LOOKUP, GETATTR, STATX, GETXATTR, OPEN, FLUSH, RELEASE or IOCTL. Modules before
 * release 0.4 show no IOCTL, and the programs of those releases pass it on.
 */
struct cfs_fuse_req {
	__u64 nodeid;
	__u32 opcode;
	__u32 name_len;		/* LOOKUP, GETXATTR: bytes, without a NUL */
	__u32 arg;		/* GETATTR, STATX: getattr_flags; GETXATTR: size of the buffer; OPEN: its flags;
				 * FLUSH, RELEASE: the low half of the file handle; IOCTL: the command */
	__u32 out_size;		/* bytes of the reply; 0: it has none, or only an error can be answered */
	void *unused;		/* NULL. The verifier would accept any memory for a struct of scalars */
};

/*
 * The program's answer: 0 when it has filled in what cfs_fuse_reply() gave it, or a negative errno that the application gets, or
 * CFS_FUSE_PASS: the request goes on to the daemon, as it would without the program.
 */
#define CFS_FUSE_PASS	1

/* the struct_ops. fuse_fd is the daemon's open /dev/fuse: it says which mount, and proves the right to answer for it */
struct claudefs_fuse_ops {
	int (*handle)(struct cfs_fuse_req *req);
	__s32 fuse_fd;
	__u32 abi;		/* CFS_FUSE_ABI */
};

/*
 * For the program:
 *
 * __u8 *cfs_fuse_key(struct cfs_fuse_req *req, const size_t rdwr_buf_size)
 *	nodeid, then the name padded with zeros: rdwr_buf_size bytes of the module's, to look up with. NULL: the name is
 *	too long for them, or there is none. What an earlier call gave is overwritten.
 * __u8 *cfs_fuse_reply(struct cfs_fuse_req *req, const size_t rdwr_buf_size)
 *	where the reply goes, what is there now being of no interest. NULL: rdwr_buf_size exceeds out_size.
 *	The rest of a longer reply is zeroed. Modules up to release 0.4 accept only out_size itself
 */
#define CFS_FUSE_KEY_MAX	264u

#endif
