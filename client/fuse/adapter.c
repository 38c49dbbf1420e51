// SPDX-License-Identifier: MIT
/* adapter.c - see adapter.h. */
#include "client/fuse/adapter.h"

#include "base/log.h"
#include "client/fuse/entries.h"
#include "client/fuse/notify.h"

struct cfs_op cfs_fuse_begin(fuse_req_t req)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);
	struct cfs_op op = cfs_op_begin(fuse_req_userdata(req), (struct cfs_request *)req);

	op.uid = ctx->uid;
	op.gid = ctx->gid;
	op.umask = ctx->umask;
	op.tid = (uint32_t)ctx->pid;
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

struct cfs_fh *cfs_fuse_file(struct cfs_op *op, const struct fuse_file_info *fi)
{
	struct cfs_fh *fh = cfs_fhtab_get(op->c->fs->fhtab, fi->fh);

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
		.st_ino = cfs_attr_ino(attr),
		.st_mode = cfs_le32_to_cpu(attr->mode),
		.st_nlink = cfs_le32_to_cpu(attr->nlink),
		.st_uid = cfs_le32_to_cpu(attr->uid),
		.st_gid = cfs_le32_to_cpu(attr->gid),
		.st_rdev =
			cfs_le32_to_cpu(attr->rdev), /* libfuse passes the kernel's encoding on */
		.st_size = (off_t)cfs_le64_to_cpu(attr->size),
		.st_blocks = (blkcnt_t)((cfs_le64_to_cpu(attr->alloc) + 511) / 512),
		.st_blksize = CFS_IO_MAX, /* one request; bpf/fuse_answer.h must agree */
		.st_atim = timespec_of(&attr->atime),
		.st_mtim = timespec_of(&attr->mtime),
		.st_ctim = timespec_of(&attr->ctime),
	};
}

/* An entry cannot wait as size_replies.h requires, so the kernel has to ask for its attributes. */
static void defer_larger_size(const struct cfs_op *op, const struct cfs_attr *attr)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, cfs_attr_ino(attr));

	if (!inode)
		return;
	if (cfs_size_replies_pending(inode, op->tid, cfs_le64_to_cpu(attr->size)))
		cfs_notify_void_replies(op->c, inode->ino);
	cfs_inode_put(op->c, inode);
}

struct fuse_entry_param cfs_fuse_entry_param(const struct cfs_op *op, const struct cfs_entry *entry)
{
	struct fuse_entry_param e = { .entry_timeout = entry->entry_timeout };
	struct cfs_client *c = op->c;

	if (entry->attr.ino) {
		e.ino = cfs_attr_ino(&entry->attr);
		e.generation = cfs_le64_to_cpu(entry->attr.gen);
		e.attr = cfs_fuse_stat(&entry->attr);
		e.attr_timeout =
			cfs_kernel_may_have_old_acl(c, &entry->attr) ? 0 : entry->attr_timeout;
		defer_larger_size(op, &entry->attr);
		cfs_fuse_told(op, &entry->attr);
	}
	cfs_entry_limit(c, &e);
	return e;
}

static void lower_size(struct cfs_fuse_inode *inode, uint64_t size)
{
	cfs_tail_page_sized(&inode->tail, size);
	if (size >= inode->kernel_size)
		return;
	inode->kernel_size = size;
	inode->size_gen++;
}

void cfs_fuse_told(const struct cfs_op *op, const struct cfs_attr *attr)
{
	struct cfs_inode *base = cfs_inode_find(op->c, cfs_attr_ino(attr));
	struct cfs_fuse_inode *inode = cfs_fuse_inode(base);

	if (!base)
		return;
	pthread_mutex_lock(&base->lock);
	inode->told = true;
	inode->told_mtime = attr->mtime;
	lower_size(inode, cfs_le64_to_cpu(attr->size));
	pthread_mutex_unlock(&base->lock);
	cfs_size_replies_add(op->c, base, op->tid, cfs_le64_to_cpu(attr->size));
	cfs_inode_put(op->c, base);
}

void cfs_fuse_told_size(struct cfs_inode *inode, uint64_t size)
{
	pthread_mutex_lock(&inode->lock);
	lower_size(cfs_fuse_inode(inode), size);
	cfs_size_replies_ends(&cfs_fuse_inode(inode)->size_replies, size);
	pthread_mutex_unlock(&inode->lock);
}

/* If the reply raised the size, the kernel might zero the bytes in between. A failure keeps @attr. */
static void send_current_size(struct cfs_op *op, struct cfs_inode *inode, struct cfs_attr *attr)
{
	enum { TRIES = 8 }; /* while reads show that the file may have been truncated since */

	for (unsigned i = 0; i < TRIES; i++) {
		const uint32_t mark = cfs_size_replies_mark(inode);
		struct cfs_entry current;
		uint64_t size;

		if (cfs_fs_getattr(op, inode->ino, NULL, &current))
			return;
		cfs_op_unguard(op);
		*attr = current.attr;
		size = cfs_le64_to_cpu(attr->size);
		cfs_tail_page_raising(inode, size);
		if (cfs_size_replies_limit(inode, mark, size) < size)
			continue;
		cfs_notify_grown(op->c, inode->ino, size);
		if (cfs_size_replies_limit(inode, mark, size) == size)
			return;
	}
}

struct cfs_inode *cfs_fuse_renew_size(struct cfs_op *op, struct cfs_entry *entry)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, cfs_attr_ino(&entry->attr));

	if (!inode || !cfs_size_replies_needed(inode)) {
		cfs_inode_put(op->c, inode);
		return NULL;
	}
	if (op->guarded)
		cfs_op_unguard(op);
	entry->entry_timeout = entry->attr_timeout = 0;
	cfs_size_replies_reserve(op->c, inode, op->tid);
	send_current_size(op, inode, &entry->attr);
	cfs_op_guard(op);
	return inode;
}

void cfs_fuse_size_sent(const struct cfs_op *op, struct cfs_inode *inode)
{
	if (!inode)
		return;
	cfs_size_replies_release(inode, op->tid);
	cfs_inode_put(op->c, inode);
}
