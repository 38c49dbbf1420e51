/* SPDX-License-Identifier: MIT */
/*
 * adapter.h - what the FUSE handlers share. A handler decodes a request, calls client/fs and
 * replies exactly once. Node ids are inode numbers, except as in hidden_root.h; st_ino can differ
 * (claudefs/st_ino.h).
 */
#ifndef CFS_CLIENT_ADAPTER_H
#define CFS_CLIENT_ADAPTER_H

#define FUSE_USE_VERSION FUSE_MAKE_VERSION(3, 18)
#include "base/cond.h"
#include "client/fs/fs.h"
#include "client/fuse/pages/access.h"
#include "client/fuse/pages/append.h"
#include "client/fuse/pages/iomode.h"
#include "client/fuse/pages/kcopy.h"
#include "client/fuse/kernel.h"
#include "client/fuse/ops/kernel_opens.h"

#include <fuse3/fuse_lowlevel.h>

/* An open inode, with what the kernel knows of it. Under base.lock. */
struct cfs_fuse_inode {
	struct cfs_inode base;
	struct cfs_iostate io;
	struct cfs_fuse_fh *parked; /* released by the kernel, but the file is still mapped */
	struct cfs_kernel_opens opens;
	struct cfs_append_state append;
	struct cfs_told_access access;
	struct cfs_kcopy kcopy; /* only pages/kcopy.c names it */
};

struct cfs_fuse_fh {
	struct cfs_fh base;
	enum cfs_iomode io; /* CFS_IO_CLOSED: the kernel does not have it */
	bool direct; /* FOPEN_DIRECT_IO, which a passed-through file can have too */
	struct cfs_kept_listing *listing; /* of a directory with FOPEN_CACHE_DIR, else NULL */
	/* of a descriptor that the BPF program has opened, and that takes locks */
	uint64_t number;
	struct cfs_fuse_fh *next;
};

static inline struct cfs_fuse_inode *cfs_fuse_inode(struct cfs_inode *inode)
{
	return (struct cfs_fuse_inode *)inode;
}

static inline struct cfs_fuse_fh *cfs_fuse_fh(struct cfs_fh *fh)
{
	return (struct cfs_fuse_fh *)fh;
}

static inline fuse_req_t cfs_fuse_req(const struct cfs_op *op)
{
	return (fuse_req_t)op->req;
}

struct cfs_op cfs_fuse_begin(fuse_req_t req);
/* Replies with an errno or 0, and ends the operation. */
void cfs_fuse_status(struct cfs_op *op, int err);
/* The same with an entry unless @err is set. */
void cfs_fuse_entry(struct cfs_op *op, int err, const struct cfs_entry *entry);
/* The same with a count of bytes, or -errno. */
void cfs_fuse_written(struct cfs_op *op, int64_t n);
/* The open file of a request, or NULL. */
struct cfs_fh *cfs_fuse_find_file(const struct cfs_op *op, const struct fuse_file_info *fi);
/* The same, also where opens are declined. NULL: the request was answered with an error. */
struct cfs_fh *cfs_fuse_file(struct cfs_op *op, const struct fuse_file_info *fi);
/* The same for RELEASE, which a takeover can repeat: then it is answered with 0. */
struct cfs_fh *cfs_fuse_released(struct cfs_op *op, const struct fuse_file_info *fi);
/* Replies to RELEASE or RELEASEDIR and drops the kernel's reference. */
void cfs_fuse_close(struct cfs_op *op, struct cfs_fh *fh);

struct stat cfs_fuse_stat(const struct cfs_attr *attr);
/* Inside a guard: converts an entry that is about to be sent, and limits its timeout. */
struct fuse_entry_param cfs_fuse_entry_param(struct cfs_op *op, const struct cfs_entry *entry);
/* These attributes are being sent to the kernel. */
void cfs_fuse_told(const struct cfs_op *op, const struct cfs_attr *attr);

/* fuse_pin.c: a process was answered ESTALE; whether it is retrying; it has opened its file. */
void cfs_pin_stale(struct cfs_client *c, uint32_t pid);
bool cfs_pin_wanted(struct cfs_client *c, uint32_t pid);
void cfs_pin_opened(struct cfs_client *c, uint32_t pid);
/* Opens a file for the process that looks it up. Returns 0 or an errno; ESTALE: it is gone. */
int cfs_pin(struct cfs_op *op, const struct cfs_attr *attr);
int cfs_pins_create(struct cfs_pins **ret_pins);
void cfs_pins_destroy(struct cfs_pins *pins);

/* Each adds its handlers to the table. */
void cfs_fuse_name_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_attr_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_dir_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_open_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_read_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_write_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_io_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_lock_ops(struct fuse_lowlevel_ops *ops);
void cfs_fuse_ioctl_ops(struct fuse_lowlevel_ops *ops);

#endif
