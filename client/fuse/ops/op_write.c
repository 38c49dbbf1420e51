// SPDX-License-Identifier: MIT
/* op_write.c - the FUSE handler for WRITE: a request is classified once, and follows `kinds`. */
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/data/data_sync.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/ops/persistent_writes.h"
#include "client/fuse/pages/page_writers.h"
#include "client/fuse/pages/size_replies.h"
#include "client/fuse/pages/sizes.h"
#include "client/fuse/pages/write_repair.h"

enum write_kind : uint8_t { WRITE_BUFFERED, WRITE_MAPPED, WRITE_DIRECT };

struct write_request {
	struct cfs_op op;
	struct cfs_fh *fh;
	struct cfs_payload payload;
	struct cfs_write write;
	int64_t result; /* bytes or -errno */
};

typedef void write_step(struct write_request *r);

static struct cfs_data *data_of(const struct write_request *r)
{
	return r->fh->i->data;
}

static uint64_t end_of(const struct write_request *r)
{
	return r->write.io.off + r->write.io.size;
}

/* The offset if nothing was stored. */
static uint64_t stored_end_of(const struct write_request *r)
{
	return r->write.io.off + (uint64_t)cfs_max(r->result, (int64_t)0);
}

static void store_at_offset(struct write_request *r)
{
	r->result = cfs_fs_write(&r->op, r->fh, &r->write.io);
}

/* For write(2), which may be an append. */
static void place_and_store(struct write_request *r)
{
	if (cfs_data_pass(data_of(r))) { /* the kernel's offset is final for a scratch file */
		store_at_offset(r);
		return;
	}
	r->result = -cfs_fs_admit_write(&r->op, r->fh, &r->write.io);
	if (r->result)
		return;
	r->result = cfs_append_write(&r->op, &r->write);
	if (r->result < 0)
		r->result = -cfs_op_errno((int)r->result);
}

static void settle_call(struct write_request *r, uint32_t page_writer)
{
	cfs_persistent_write_ends(&r->op, &r->write, r->result);
	cfs_sizes_written(r->fh->i, r->write.io.off, r->result > 0 ? stored_end_of(r) : 0);
	cfs_kcopy_write_sent(r->fh->i, page_writer);
}

/* ---- write(2) through the page cache ---- */

static void buffered_arrive(struct write_request *r)
{
	cfs_write_order_skip(r->op.c->kernel->write_order, r->write.turn.unique);
	cfs_persistent_writer_arrives(&r->op, r->fh);
	cfs_data_page_write_arrives(data_of(r), end_of(r));
}

static void buffered_store(struct write_request *r)
{
	r->result = cfs_write_repair(&r->op, r->fh->i, &r->write.io);
	if (!r->result)
		place_and_store(r);
}

static void buffered_leave(struct write_request *r)
{
	cfs_data_page_write_leaves(data_of(r));
}

static void buffered_settle(struct write_request *r)
{
	if (stored_end_of(r) < end_of(r))
		cfs_data_drop_refused(data_of(r), stored_end_of(r), end_of(r));
	settle_call(r, r->op.tid);
	if (cfs_page_writers_await_resume(&r->op, r->fh->i))
		cfs_size_replies_await_forced(r->op.c, r->fh->i, r->write.io.off);
}

/* An append has left its page where the kernel assumed the end. */
static bool buffered_misleads(const struct write_request *r)
{
	return r->result > 0 &&
	       (r->write.io.how & (CFS_DATA_APPEND | CFS_DATA_AT_END)) == CFS_DATA_APPEND;
}

/* ---- the write-back of a mapping's pages ---- */

static void mapped_arrive(struct write_request *r)
{
	cfs_write_order_skip(r->op.c->kernel->write_order, r->write.turn.unique);
}

static void mapped_settle(struct write_request *r)
{
	const struct cfs_io *io = &r->write.io;

	if (r->result < 0 && r->result != -EDQUOT)
		cfs_data_rescue_pages(data_of(r), r->payload.bytes, io->size, io->off,
				      (int)r->result);
	cfs_persistent_write_ends(&r->op, &r->write, r->result);
}

/* The kernel keeps a refused page, as a clean one. */
static bool mapped_misleads(const struct write_request *r)
{
	return r->result < 0;
}

/* ---- write(2) past the page cache ---- */

static void direct_arrive(struct write_request *r)
{
	cfs_write_order_enter(r->op.c->kernel->write_order, &r->write.turn);
}

/*
 * With FOPEN_DIRECT_IO, the kernel may drop the pages of a write only before it sends the request,
 * so a READ can have brought the old bytes back. Old kernels drop none, not even those of an earlier
 * open. The data path does the same for appends.
 */
static void direct_leave(struct write_request *r)
{
	const uint64_t off = r->write.io.off;

	cfs_write_order_leave(r->op.c->kernel->write_order, &r->write.turn);
	if (r->result > 0 && cfs_fuse_fh(r->fh)->io == CFS_IO_DIRECT && !r->write.o_append &&
	    (!r->op.c->kernel->drops_for_direct_write || cfs_kcopy_was_read(r->fh->i, off)))
		cfs_data_drop_pages(data_of(r), off, stored_end_of(r), false);
}

static void direct_settle(struct write_request *r)
{
	settle_call(r, 0);
}

/* ---- the request ---- */

/* In the order of the steps. */
static const struct write_steps {
	write_step *arrive;
	write_step *store; /* unless a previous daemon has, or the NFS server has to try again */
	write_step *leave; /* optional; before a wait for durability */
	write_step *settle; /* last before the reply */
	/* Optional, after the reply, when the file may be gone: whether its pages must be dropped. */
	bool (*misleads)(const struct write_request *r);
} kinds[] = {
	[WRITE_BUFFERED] = { buffered_arrive, buffered_store, buffered_leave, buffered_settle,
			     buffered_misleads },
	[WRITE_MAPPED] = { mapped_arrive, store_at_offset, nullptr, mapped_settle,
			   mapped_misleads },
	[WRITE_DIRECT] = { direct_arrive, place_and_store, direct_leave, direct_settle, nullptr },
};

static enum write_kind classify(struct write_request *r, const struct fuse_file_info *fi)
{
	const struct cfs_fuse_fh *fh = cfs_fuse_fh(r->fh);
	const bool is_uncached = fh->io == CFS_IO_DIRECT || fh->direct;

	if (fi->writepage) {
		r->write.io.how = CFS_DATA_MAPPED;
		return WRITE_MAPPED;
	}
	r->write.io.how = is_uncached ? CFS_DATA_DIRECT : 0;
	r->write.direct = is_uncached || (fi->flags & O_DIRECT);
	return r->write.direct ? WRITE_DIRECT : WRITE_BUFFERED;
}

static void store_once(struct write_request *r, write_step *store)
{
	const uint64_t ino = r->fh->i->ino;
	int err;

	r->result = cfs_append_resent(&r->op, &r->write);
	if (r->result)
		return;
	r->result = -cfs_knfsd_write_begin(&r->op, ino);
	if (!r->result)
		store(r);
	err = cfs_knfsd_write_end(&r->op, ino, r->result < 0 ? (int)-r->result : 0);
	if (err)
		r->result = -err;
}

/* The kernel sends FSYNC after a synchronous write, but not with FOPEN_DIRECT_IO. */
static void make_durable(struct write_request *r, int flags, uint32_t loss_mark)
{
	const bool sync = r->write.io.how & CFS_DATA_DIRECT && flags & O_DSYNC;
	int err;

	if (r->result <= 0 || (!sync && cfs_persistent_write_is_repeatable(&r->op)))
		return;
	err = cfs_fs_written(&r->op, r->fh, sync, loss_mark);
	if (err)
		r->result = -err;
}

/*
 * For a refused page, close(2) would return EIO without a FLUSH (mapping_set_error()). The data path
 * reports the true error instead.
 */
static void reply(struct write_request *r)
{
	const bool defers_error = r->result == -EDQUOT && r->write.io.how & CFS_DATA_MAPPED &&
				  !cfs_persistent_forgets_errors(r->op.c);

	cfs_fuse_written(&r->op, defers_error ? (int64_t)r->write.io.size : r->result);
	cfs_persistent_write_answered(r->op.c, &r->write);
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
		     struct fuse_file_info *fi)
{
	struct write_request r = { .op = cfs_fuse_begin(req), .payload = { .bytes = buf } };
	const struct write_steps *steps;
	uint32_t loss_mark;

	r.fh = cfs_fuse_file(&r.op, fi);
	if (!r.fh)
		return;
	r.payload.writer = r.op.tid ? (uint64_t)r.op.tid : r.fh->id;
	r.write = (struct cfs_write){
		.io = { .payload = &r.payload,
			.size = size,
			.off = (uint64_t)off,
			.unprivileged = fi->kill_suidgid },
		.inode = r.fh->i,
		.o_append = fi->flags & O_APPEND,
		.turn = { .unique = cfs_thread_unique(r.op.t), .ino = ino },
	};
	steps = &kinds[classify(&r, fi)];
	cfs_kernel_has_pages(r.op.c, ino);
	steps->arrive(&r);
	loss_mark = cfs_data_loss_mark(data_of(&r));
	store_once(&r, steps->store);
	if (steps->leave)
		steps->leave(&r);
	make_durable(&r, fi->flags, loss_mark);
	steps->settle(&r);
	reply(&r);
	if (steps->misleads && steps->misleads(&r))
		cfs_data_drop_pages_later(r.op.c, ino);
}

void cfs_fuse_write_ops(struct fuse_lowlevel_ops *ops)
{
	ops->write = op_write;
}
