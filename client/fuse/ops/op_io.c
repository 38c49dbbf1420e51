// SPDX-License-Identifier: MIT
/* op_io.c - FUSE handlers for file content. The kernel refuses FICLONE, so cp(1) copies ranges. */
#include "client/core/persist.h"
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/data/data_sync.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/snapshot/frozen.h"

/*
 * Read-ahead advice, and splice(2) from a descriptor with FOPEN_DIRECT_IO, fill the page cache even
 * of a file that is passed through. Nothing would update those pages when the backing file is
 * written. Only direct reads name a lock owner.
 */
static bool would_cache_stale_pages(struct cfs_fh *fh, const struct fuse_file_info *fi)
{
	return cfs_fuse_fh(fh)->io == CFS_IO_PASSTHROUGH && !fi->lock_owner &&
	       (!cfs_fuse_fh(fh)->direct || cfs_data_bypasses_pages(fh->i->data));
}

/* @result: a count or -errno */
static int64_t checked(struct cfs_op *op, uint64_t ino, int64_t result)
{
	const int err = cfs_frozen_check(op, ino, result < 0 ? (int)-result : 0);

	return err ? -err : result;
}

static void note_page_read(struct cfs_inode *inode, uint64_t end)
{
	uint64_t *highest = &cfs_fuse_inode(inode)->pages_read_end;
	uint64_t seen = __atomic_load_n(highest, __ATOMIC_SEQ_CST);

	while (seen < end && !__atomic_compare_exchange_n(highest, &seen, end, true,
							  __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
		;
}

static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	char *buf = cfs_thread_io_buf(op.t);
	struct cfs_data_loan loan;
	bool answers = false;
	int64_t n;

	if (!fh)
		return;
	if (would_cache_stale_pages(fh, fi)) {
		cfs_fuse_status(&op, EINVAL); /* callers of sendfile(2) fall back to read(2) */
		return;
	}
	/* Before the lease is checked: a recall during this READ must wait for its pages. */
	cfs_kernel_has_pages(op.c, ino);
	if (!fi->lock_owner) {
		__atomic_store_n(&op.t->fills_pages, true, __ATOMIC_RELEASE);
		note_page_read(fh->i, (uint64_t)off + size);
		cfs_data_pages_locked(fh->i->data, (uint64_t)off, (uint64_t)off + size, true);
		cfs_page_writers_wait(&op, fh->i);
	}
	/* A ring entry has to get a copy anyway. */
	cfs_data_loan_begin(&loan, buf, op.t->ring_buf ? 0 : size);
	if (size > CFS_IO_MAX)
		n = -EIO;
	else if (fi->lock_owner)
		n = cfs_fs_read(&op, fh, buf, size, (uint64_t)off, fi->flags & O_DIRECT);
	else
		n = cfs_read_pages(&op, fh, buf, size, (uint64_t)off);
	if (!fi->lock_owner) {
		answers = cfs_data_answer_begins(fh->i->data, (uint64_t)off, (uint64_t)off + size);
		cfs_data_pages_locked(fh->i->data, (uint64_t)off, (uint64_t)off + size, false);
	}
	n = checked(&op, ino, n);
	if (n > 0 && !fi->lock_owner)
		cfs_tail_page_read(fh->i, (uint64_t)(off + n));
	if (n >= 0 && (size_t)n < size && !fi->lock_owner)
		cfs_fuse_told_size(fh->i, (uint64_t)(off + n));
	cfs_op_finish(&op);
	if (n < 0)
		fuse_reply_err(req, (int)-n);
	else
		fuse_reply_buf(req, loan.bytes, (size_t)n);
	if (answers)
		cfs_data_answer_ends(op.c, ino, (uint64_t)off, (uint64_t)off + size);
	cfs_data_loan_end(&loan);
	cfs_op_end(&op);
}

/* @n: bytes or -errno */
static void reply_written(struct cfs_op *op, int64_t n)
{
	cfs_op_finish(op);
	if (n < 0)
		fuse_reply_err(cfs_fuse_req(op), (int)-n);
	else
		fuse_reply_write(cfs_fuse_req(op), (size_t)n);
	cfs_op_end(op);
}

/* The kernel's offset is final for the pages of a mapping, and for a scratch file. */
static int64_t place_and_write(struct cfs_op *op, struct cfs_fh *fh, struct cfs_write *w)
{
	int64_t n;
	int err;

	if (w->io.how & CFS_DATA_MAPPED || cfs_data_pass(fh->i->data))
		return cfs_fs_write(op, fh, &w->io);
	err = cfs_fs_admit_write(op, fh, &w->io);
	if (err)
		return -err;
	n = cfs_append_write(op, w);
	return n < 0 ? -cfs_op_errno((int)n) : n;
}

static int64_t write_or_defer(struct cfs_op *op, struct cfs_fh *fh, struct cfs_write *w)
{
	int64_t n = -cfs_knfsd_write_begin(op, fh->i->ino);
	int err;

	if (!n && !w->direct && !(w->io.how & CFS_DATA_MAPPED))
		n = cfs_write_repair(op, fh->i, &w->io);
	if (!n)
		n = place_and_write(op, fh, w);
	err = cfs_knfsd_write_end(op, fh->i->ino, n < 0 ? (int)-n : 0);
	return err ? -err : n;
}

/* The kernel sends FSYNC after a synchronous write, but not with FOPEN_DIRECT_IO: then @sync. */
static int finish_write(struct cfs_op *op, struct cfs_fh *fh, bool sync, uint32_t loss_mark)
{
	/* NFS clients resend what a dead daemon had cached, so even a persistent mount may cache. */
	if (!sync && op->c->persist && cfs_knfsd_is_caller(op->tid))
		return 0;
	return cfs_fs_written(op, fh, sync, loss_mark);
}

/*
 * With FOPEN_DIRECT_IO, the kernel may drop the pages of a write only before it sends the request,
 * so a READ can have brought the old bytes back. The data path does the same for appends.
 */
static void drop_raced_pages(struct cfs_inode *inode, uint64_t off, uint64_t end)
{
	if (off < __atomic_load_n(&cfs_fuse_inode(inode)->pages_read_end, __ATOMIC_SEQ_CST))
		cfs_data_drop_pages(inode->data, off, end, false);
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
		     struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_write_order *order = op.c->kernel->write_order;
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	struct cfs_payload in_request = { .bytes = buf };
	struct cfs_write w = {
		.io = { .payload = &in_request,
			.size = size,
			.off = (uint64_t)off,
			.unprivileged = fi->kill_suidgid },
		.o_append = fi->flags & O_APPEND,
		.turn = { .unique = cfs_thread_unique(op.t), .ino = ino },
	};
	uint32_t loss_mark;
	bool uncached;
	int64_t n;

	if (!fh)
		return;
	cfs_kernel_has_pages(op.c, ino);
	uncached =
		!fi->writepage && (cfs_fuse_fh(fh)->io == CFS_IO_DIRECT || cfs_fuse_fh(fh)->direct);
	w.inode = fh->i;
	w.io.payload->writer = op.tid ? (uint64_t)op.tid : fh->id;
	w.io.how = fi->writepage ? CFS_DATA_MAPPED : uncached ? CFS_DATA_DIRECT : 0;
	w.direct = uncached || (!fi->writepage && (fi->flags & O_DIRECT));
	if (w.direct)
		cfs_write_order_enter(order, &w.turn);
	else
		cfs_write_order_skip(order, w.turn.unique);
	if (!w.direct && !fi->writepage) {
		cfs_persist_fh_writer(op.c->persist, fh->id, op.tid);
		cfs_data_page_write_arrives(fh->i->data, (uint64_t)off + size);
	}
	loss_mark = cfs_data_loss_mark(fh->i->data);
	n = cfs_append_resent(&op, &w);
	if (!n)
		n = write_or_defer(&op, fh, &w);
	if (w.direct)
		cfs_write_order_leave(order, &w.turn);
	else if (!fi->writepage)
		cfs_data_page_write_leaves(fh->i->data);
	if (n > 0 && uncached && cfs_fuse_fh(fh)->io == CFS_IO_DIRECT && !w.o_append)
		drop_raced_pages(fh->i, (uint64_t)off, (uint64_t)(off + n));
	if (n > 0) {
		const int err = finish_write(&op, fh, uncached && (fi->flags & O_DSYNC), loss_mark);

		n = err ? -err : n;
	}
	if (n < 0 && n != -EDQUOT && fi->writepage)
		cfs_data_rescue_pages(fh->i->data, buf, size, (uint64_t)off, (int)n);
	if (n > 0 && fi->writepage && op.c->persist)
		cfs_data_pages_committed(fh->i->data, (uint64_t)off, (uint64_t)n);
	if (!w.direct && !fi->writepage && n < (int64_t)size)
		cfs_data_drop_refused(fh->i->data, (uint64_t)(off + cfs_max(n, (int64_t)0)),
				      (uint64_t)off + size);
	if (op.c->persist && !fi->writepage &&
	    (n < 0 || (w.io.how & (CFS_DATA_APPEND | CFS_DATA_MORE)) == CFS_DATA_APPEND))
		cfs_data_end_append(fh->i->data);
	if (!fi->writepage) {
		cfs_tail_page_extended(fh->i, (uint64_t)off, n > 0 ? (uint64_t)(off + n) : 0, true);
		cfs_page_writers_written(fh->i, w.direct ? 0 : op.tid);
		if (!w.direct && cfs_page_writers_await_resume(&op, fh->i))
			cfs_size_replies_await_forced(op.c, fh->i, (uint64_t)off);
	}
	/*
	 * For a refused page, close(2) would return EIO without a FLUSH (mapping_set_error()). The
	 * data path reports the true error, unless a takeover forgets it.
	 */
	reply_written(&op, n == -EDQUOT && fi->writepage && !op.c->persist ? (int64_t)size : n);
	cfs_persist_write_done(op.c->persist, w.turn.unique);
	if (w.io.how & CFS_DATA_APPEND)
		cfs_persist_append_done(op.c->persist, w.turn.unique);
	if (n < 0 && fi->writepage) /* the kernel keeps the refused page, as a clean one */
		cfs_data_drop_pages_later(op.c, ino);
	/* A buffered append left its page where the kernel assumed the end. */
	if (n > 0 && !w.direct &&
	    (w.io.how & (CFS_DATA_APPEND | CFS_DATA_AT_END)) == CFS_DATA_APPEND)
		cfs_data_drop_pages_later(op.c, ino);
}

static int sync_or_defer(struct cfs_op *op, struct cfs_fh *fh)
{
	int err = cfs_knfsd_admit_fsync(&op->c->kernel->knfsd, op->tid, cfs_data_loss_seq(op->c));

	if (!err)
		err = cfs_knfsd_write_begin(op, fh->i->ino);
	if (!err)
		err = cfs_fs_fsync(op, fh);
	return cfs_knfsd_write_end(op, fh->i->ino, err);
}

static void op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);

	(void)ino, (void)datasync;
	if (fh)
		cfs_fuse_status(&op, fh->dir ? cfs_fs_fsync(&op, fh) : sync_or_defer(&op, fh));
}

static void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len,
			 struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	int err;

	(void)ino;
	if (!fh)
		return;
	err = cfs_fs_fallocate(&op, fh, mode, off, len);
	if (!err && !(mode & FALLOC_FL_KEEP_SIZE)) {
		cfs_append_extended(fh->i, (uint64_t)(off + len));
		cfs_sizes_extended(op.c, fh->i, (uint64_t)(off + len), (uint64_t)(off + len));
	}
	cfs_fuse_status(&op, err);
}

static void op_copy_file_range(fuse_req_t req, fuse_ino_t ino_in, off_t off_in,
			       struct fuse_file_info *fi_in, fuse_ino_t ino_out, off_t off_out,
			       struct fuse_file_info *fi_out, size_t len, int flags)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *in = cfs_fuse_file(&op, fi_in);
	struct cfs_fh *out = in ? cfs_fuse_file(&op, fi_out) : NULL;
	int64_t n;

	(void)ino_in, (void)ino_out;
	if (!out)
		return;
	n = flags ? -EINVAL : cfs_fs_copy(&op, in, (uint64_t)off_in, out, (uint64_t)off_out, len);
	if (n >= 0 && len)
		cfs_append_extended(out->i, n ? (uint64_t)(off_out + n) : 0);
	cfs_sizes_extended(op.c, out->i, (uint64_t)off_out, n > 0 ? (uint64_t)(off_out + n) : 0);
	reply_written(&op, n);
}

static void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
		     struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	int64_t pos;

	if (!fh)
		return;
	pos = checked(&op, ino, cfs_fs_seek(&op, fh, off, whence));
	cfs_op_finish(&op);
	if (pos < 0)
		fuse_reply_err(req, (int)-pos);
	else
		fuse_reply_lseek(req, (off_t)pos);
	cfs_op_end(&op);
}

void cfs_fuse_io_ops(struct fuse_lowlevel_ops *ops)
{
	ops->read = op_read;
	ops->write = op_write;
	ops->fsync = op_fsync;
	ops->fsyncdir = op_fsync;
	ops->fallocate = op_fallocate;
	ops->copy_file_range = op_copy_file_range;
	ops->lseek = op_lseek;
}
