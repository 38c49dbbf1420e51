// SPDX-License-Identifier: MIT
/* op_read.c - the FUSE handler for READ. Only a direct read names a lock owner. */
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/pages/page_writers.h"
#include "client/fuse/snapshot/frozen.h"

struct read_request {
	struct cfs_op op;
	struct cfs_fh *fh;
	uint64_t off, end;
	struct cfs_data_loan loan;
};

/* Returns the buffer. The data path may lend its own bytes instead. */
static void *begin(struct read_request *r)
{
	char *buf = cfs_thread_io_buf(r->op.t);

	/* A ring entry has to get a copy anyway. */
	cfs_data_loan_begin(&r->loan, buf, r->op.t->ring_buf ? 0 : r->end - r->off);
	return buf;
}

/* @n, here and below: a count or -errno */
static int64_t check_snapshot(struct read_request *r, int64_t n)
{
	const int err = cfs_frozen_check(&r->op, r->fh->i->ino, n < 0 ? (int)-n : 0);

	return err ? -err : n;
}

/* The file may be gone afterwards. */
static void reply(struct read_request *r, int64_t n)
{
	cfs_op_finish(&r->op);
	if (n < 0)
		fuse_reply_err(cfs_fuse_req(&r->op), (int)-n);
	else
		fuse_reply_buf(cfs_fuse_req(&r->op), r->loan.bytes, (size_t)n);
}

static void read_directly(struct read_request *r, bool o_direct)
{
	const int64_t n = cfs_fs_read(&r->op, r->fh, begin(r), r->end - r->off, r->off, o_direct);

	reply(r, check_snapshot(r, n));
}

/* The kernel keeps the pages locked until the reply. */
static void fill_pages(struct read_request *r)
{
	struct cfs_inode *inode = r->fh->i;
	const uint64_t ino = inode->ino;
	bool answers;
	int64_t n;

	__atomic_store_n(&r->op.t->fills_pages, true, __ATOMIC_RELEASE);
	cfs_kcopy_read_arrives(inode, r->end);
	cfs_data_pages_locked(inode->data, r->off, r->end, true);
	cfs_page_writers_wait(&r->op, inode);
	n = cfs_read_pages(&r->op, r->fh, begin(r), r->end - r->off, r->off);
	answers = cfs_data_answer_begins(inode->data, r->off, r->end);
	cfs_data_pages_locked(inode->data, r->off, r->end, false);
	n = check_snapshot(r, n);
	if (n > 0)
		cfs_kcopy_read_sent(inode, r->off + (uint64_t)n);
	if (n >= 0 && r->off + (uint64_t)n < r->end)
		cfs_kcopy_size_sent(inode, r->off + (uint64_t)n);
	reply(r, n);
	if (answers)
		cfs_data_answer_ends(r->op.c, ino, r->off, r->end);
}

/*
 * Read-ahead advice, and splice(2) from a descriptor with FOPEN_DIRECT_IO, fill the page cache even
 * of a file that is passed through. Nothing would update those pages when the backing file is
 * written.
 */
static bool would_cache_stale_pages(struct cfs_fh *fh)
{
	return cfs_fuse_fh(fh)->io == CFS_IO_PASSTHROUGH &&
	       (!cfs_fuse_fh(fh)->direct || cfs_data_bypasses_pages(fh->i->data));
}

static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi)
{
	const bool is_direct = fi->lock_owner;
	struct read_request r = { .op = cfs_fuse_begin(req),
				  .off = (uint64_t)off,
				  .end = (uint64_t)off + size };

	r.fh = cfs_fuse_file(&r.op, fi);
	if (!r.fh)
		return;
	if (size > CFS_IO_MAX) {
		cfs_fuse_status(&r.op, EIO);
		return;
	}
	if (!is_direct && would_cache_stale_pages(r.fh)) {
		cfs_fuse_status(&r.op, EINVAL); /* callers of sendfile(2) fall back to read(2) */
		return;
	}
	/* Before the lease is checked: a recall during this READ must wait for its pages. */
	cfs_kernel_has_pages(r.op.c, ino);
	if (is_direct)
		read_directly(&r, fi->flags & O_DIRECT);
	else
		fill_pages(&r);
	cfs_data_loan_end(&r.loan);
	cfs_op_end(&r.op);
}

void cfs_fuse_read_ops(struct fuse_lowlevel_ops *ops)
{
	ops->read = op_read;
}
