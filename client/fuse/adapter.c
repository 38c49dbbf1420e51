// SPDX-License-Identifier: MIT
/* adapter.c - see adapter.h. */
#include "client/fuse/adapter.h"

#include "base/log.h"
#include "client/cache/numbering.h"
#include "client/core/usage/later.h"
#include "client/fuse/entries/entries.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/entries/told_owners.h"
#include "client/fuse/pages/size_replies.h"
#include "client/fuse/pages/sizes.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/fuse/snapshot/node_handles.h"
#include "client/fuse/snapshot_nodes.h"

#include <claudefs/blksize.h>
#include <linux/fuse.h>

/*
 * The caller of a READ or WRITE may hold its mmap_lock. A move between cpusets waits for that, and
 * blocks /proc/TID/cgroup meanwhile. These requests are normally charged to the file's opener.
 */
static struct cfs_payer find_payer(const struct cfs_op *op)
{
	const uint32_t opcode = ((const struct fuse_in_header *)op->t->in)->opcode;
	const struct cfs_usage_caller caller = { op->tid, op->uid };

	if (opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR) /* they name no caller */
		return (struct cfs_payer){ 0 };
	if (opcode != FUSE_READ && opcode != FUSE_WRITE)
		return cfs_accounts_identify(op->c->accounts, caller);
	return cfs_accounts_identify_later(op->c, caller);
}

struct cfs_op cfs_fuse_begin(fuse_req_t req)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);
	struct cfs_op op = cfs_op_begin(fuse_req_userdata(req), (struct cfs_request *)req);

	op.uid = ctx->uid;
	op.gid = ctx->gid;
	op.umask = ctx->umask;
	op.tid = (uint32_t)ctx->pid;
	op.is_knfsd = cfs_knfsd_is_caller;
	cfs_payer_set(find_payer(&op));
	return op;
}

void cfs_fuse_status(struct cfs_op *op, int err)
{
	cfs_op_finish(op);
	if (err == ESTALE) /* the kernel tries again, once */
		cfs_pin_stale(op->c, op->tid);
	fuse_reply_err(cfs_fuse_req(op), err);
	cfs_op_end(op);
}

void cfs_fuse_entry(struct cfs_op *op, int err, const struct cfs_entry *entry)
{
	struct fuse_entry_param e;

	if (err) {
		cfs_fuse_status(op, err);
		return;
	}
	e = cfs_fuse_entry_param(op, entry);
	cfs_op_finish(op);
	fuse_reply_entry(cfs_fuse_req(op), &e);
	cfs_op_end(op);
}

void cfs_fuse_written(struct cfs_op *op, int64_t n)
{
	cfs_op_finish(op);
	if (n < 0)
		fuse_reply_err(cfs_fuse_req(op), (int)-n);
	else
		fuse_reply_write(cfs_fuse_req(op), (size_t)n);
	cfs_op_end(op);
}

struct cfs_fh *cfs_fuse_find_file(const struct cfs_op *op, const struct fuse_file_info *fi)
{
	const struct fuse_in_header *request = op->t->in;

	return cfs_is_kernel_open(fi->fh) ? cfs_kernel_open_handle(op->c, request->nodeid, fi->fh) :
					    cfs_fhtab_get(op->c->fs->fhtab, fi->fh);
}

/* A mount that is remounted read-write passes writes on, since no OPEN has refused them. */
static int open_node(struct cfs_op *op, const struct cfs_frozen *frozen, int flags,
		     struct cfs_fh **ret_fh)
{
	const struct fuse_in_header *request = op->t->in;
	const uint64_t ino = request->nodeid;
	int err;

	switch (request->opcode) {
	case FUSE_READDIR:
	case FUSE_READDIRPLUS:
	case FUSE_FSYNCDIR:
		return cfs_node_handles_use(frozen->handles, op, ino, O_DIRECTORY, ret_fh);
	case FUSE_READ:
	case FUSE_LSEEK:
	case FUSE_FSYNC:
		err = cfs_node_handles_use(frozen->handles, op, ino, flags & O_DIRECT, ret_fh);
		return err ? cfs_frozen_check(op, ino, err) : 0;
	default:
		return EROFS;
	}
}

struct cfs_fh *cfs_fuse_file(struct cfs_op *op, const struct fuse_file_info *fi)
{
	const struct cfs_frozen *frozen = cfs_frozen_of(op->c);
	struct cfs_fh *fh = NULL;

	if (frozen && !fi->fh) {
		const int err = open_node(op, frozen, fi->flags, &fh);

		if (err)
			cfs_fuse_status(op, err);
		return fh;
	}
	fh = cfs_fuse_find_file(op, fi);
	if (cfs_unlikely(!fh)) {
		cfs_err("the kernel names an unknown open file %llx", (unsigned long long)fi->fh);
		cfs_fuse_status(op, EBADF);
	}
	return fh;
}

struct cfs_fh *cfs_fuse_released(struct cfs_op *op, const struct fuse_file_info *fi)
{
	if (op->c->takeover && !cfs_fhtab_get(op->c->fs->fhtab, fi->fh)) {
		cfs_fuse_status(op, 0);
		return NULL;
	}
	return cfs_fuse_file(op, fi);
}

/* Nobody waits for the reply. In a persistent mount it comes last, so that a successor retries. */
void cfs_fuse_close(struct cfs_op *op, struct cfs_fh *fh)
{
	if (op->c->persist)
		cfs_fh_put(op->c, fh);
	cfs_fuse_status(op, 0);
	if (!op->c->persist)
		cfs_fh_put(op->c, fh);
}

static struct timespec timespec_of(const struct cfs_time *time)
{
	return (struct timespec){ .tv_sec = (time_t)cfs_le64_to_cpu(time->sec),
				  .tv_nsec = cfs_le32_to_cpu(time->nsec) };
}

struct stat cfs_fuse_stat(const struct cfs_attr *attr)
{
	return (struct stat){
		.st_ino = cfs_reported_ino(cfs_attr_ino(attr)),
		.st_mode = cfs_le32_to_cpu(attr->mode),
		.st_nlink = cfs_le32_to_cpu(attr->nlink),
		.st_uid = cfs_le32_to_cpu(attr->uid),
		.st_gid = cfs_le32_to_cpu(attr->gid),
		.st_rdev =
			cfs_le32_to_cpu(attr->rdev), /* libfuse passes the kernel's encoding on */
		.st_size = (off_t)cfs_le64_to_cpu(attr->size),
		.st_blocks = (blkcnt_t)((cfs_le64_to_cpu(attr->alloc) + 511) / 512),
		.st_blksize = cfs_blksize(cfs_le32_to_cpu(attr->mode), cfs_le64_to_cpu(attr->size)),
		.st_atim = timespec_of(&attr->atime),
		.st_mtim = timespec_of(&attr->mtime),
		.st_ctim = timespec_of(&attr->ctime),
	};
}

struct fuse_entry_param cfs_fuse_entry_param(struct cfs_op *op, const struct cfs_entry *entry)
{
	struct fuse_entry_param e = { .entry_timeout = entry->entry_timeout };
	struct cfs_client *c = op->c;

	if (entry->attr.ino) {
		e.ino = cfs_node_of_ino(c, cfs_attr_ino(&entry->attr));
		if (cfs_attr_ino(&entry->attr) != CFS_INO_ROOT)
			e.generation = cfs_le64_to_cpu(entry->attr.gen);
		e.attr = cfs_fuse_stat(&entry->attr);
		e.attr_timeout =
			cfs_kernel_may_have_old_acl(c, &entry->attr) ? 0 : entry->attr_timeout;
		cfs_sizes_before_entry(op, &entry->attr);
		cfs_snapshot_node_given(&entry->attr);
		cfs_fuse_told(op, &entry->attr);
	}
	if (cfs_frozen_of(c))
		e.entry_timeout = e.attr_timeout = CFS_FROZEN_TIMEOUT_S;
	else
		cfs_entry_limit(c, &e);
	return e;
}

void cfs_fuse_told(const struct cfs_op *op, const struct cfs_attr *attr)
{
	struct cfs_inode *base = cfs_inode_find(op->c, cfs_attr_ino(attr));

	cfs_dir_access_told(op->c, attr, false);
	cfs_told_owners_note(op, attr);
	if (!base)
		return;
	cfs_kcopy_attr_sent(base, attr);
	cfs_size_replies_add(op->c, base, op->tid, cfs_le64_to_cpu(attr->size));
	cfs_inode_put(op->c, base);
}
