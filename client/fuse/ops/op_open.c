// SPDX-License-Identifier: MIT
/*
 * op_open.c - FUSE handlers that open and close files, and the choice of their data path.
 *
 * Pages stay in the kernel across close and open, because the data path drops them with the lease.
 * Files opened for appending bypass them: the kernel would cache the data at the end it assumes.
 */
#include "client/core/persist.h"
#include "client/data/data_coherence.h"
#include "client/data/passthrough/pass.h"
#include "client/fs/order.h"
#include "client/fs/privs.h"
#include "client/fuse/adapter.h"
#include "client/fuse/ops/fuse_fh.h"
#include "client/fuse/pages/size_replies.h"
#include "client/fuse/pages/write_repair.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/fuse/snapshot/node_handles.h"

/* With the inode's lock held: the backing file of a file that is being opened, or 0. */
static int32_t backing_id(const struct cfs_open *open)
{
	struct cfs_data *data = open->fh->i->data;
	struct cfs_pass *pass = cfs_data_pass(data);
	const enum cfs_iomode mode = cfs_fuse_inode(open->fh->i)->io.mode;

	if (pass)
		return cfs_pass_id(pass);
	if (mode == CFS_IO_PASSTHROUGH)
		return cfs_data_gate_id(data);
	return mode == CFS_IO_CLOSED ? cfs_data_gate_begin(data, open->flags, &open->attr) : 0;
}

static bool is_empty(const struct cfs_open *open)
{
	uint64_t size = cfs_le64_to_cpu(open->attr.size);

	cfs_data_exclusive_size(open->fh->i->data, &size); /* with the dirty data */
	return !size || (open->flags & O_TRUNC);
}

/*
 * Whether the kernel could run the writes of a write-only file in parallel, which it does only for
 * overwrites with FOPEN_DIRECT_IO. With O_DSYNC, each request of a long write would then be flushed
 * by itself.
 */
static bool overwrites_directly(const struct cfs_open *open)
{
	return (open->flags & (O_DIRECT | O_DSYNC)) == O_DIRECT && !is_empty(open);
}

static bool bypasses_pages(const struct cfs_op *op, const struct cfs_open *open)
{
	if (op->c->o.cache_none)
		return true;
	/* Only a buffered write makes the kernel replace its cached set-id bits. */
	if (cfs_privs_runs_setid(cfs_le32_to_cpu(open->attr.mode)))
		return false;
	if ((open->flags & O_APPEND) || (open->flags & O_ACCMODE) != O_WRONLY)
		return open->flags & O_APPEND;
	/*
	 * The pages of a write-only, written-through file would be dropped at every write. An NFS
	 * client has its own copy.
	 */
	return cfs_data_is_contended(open->fh->i->data) || cfs_knfsd_is_caller(op->tid) ||
	       overwrites_directly(open);
}

static void count_open(struct cfs_client *c, enum cfs_iomode mode, int flags)
{
	if (mode == CFS_IO_PASSTHROUGH) {
		__atomic_add_fetch(&c->pass.all_opens, 1, __ATOMIC_RELAXED);
		cfs_count(c, opens_passthrough);
	} else if (mode == CFS_IO_DIRECT || (flags & O_DIRECT)) {
		cfs_count(c, opens_direct);
	} else {
		cfs_count(c, opens_cached);
	}
}

static void choose_path(struct cfs_op *op, const struct cfs_open *open, struct fuse_file_info *fi)
{
	struct cfs_client *c = op->c;
	struct cfs_fh *fh = open->fh;
	enum cfs_iomode mode = bypasses_pages(op, open) ? CFS_IO_DIRECT : CFS_IO_CACHED;
	struct cfs_pst_fh record = { .ino = fh->i->ino,
				     .flags = (uint32_t)fh->flags,
				     .kind = CFS_PST_FILE };

	pthread_mutex_lock(&fh->i->lock);
	fi->backing_id = backing_id(open);
	if (fi->backing_id)
		mode = CFS_IO_PASSTHROUGH;
	cfs_fuse_fh(fh)->io = cfs_iostate_open(&cfs_fuse_inode(fh->i)->io, mode);
	pthread_mutex_unlock(&fh->i->lock);
	/* An inode has a backing file from its first open file on, or none. */
	CFS_ASSERT(cfs_fuse_fh(fh)->io == mode);
	count_open(c, mode, open->flags);
	if (mode == CFS_IO_CACHED && (open->flags & O_ACCMODE) != O_RDONLY &&
	    !(open->flags & O_DIRECT)) {
		cfs_kcopy_opened_by_writer(fh->i, op->tid);
		if (!op->tid)
			cfs_kcopy_opened_by_unknown_writer(fh->i);
	}
	/*
	 * Other programs expect whole calls to exclude each other. The kernel still serialises
	 * appends, writes beyond the end, and all writes while a descriptor uses the page cache.
	 */
	fi->parallel_direct_writes = mode == CFS_IO_DIRECT && (open->flags & O_DIRECT);
	fi->fh = fh->id;
	fi->direct_io = cfs_fuse_fh(fh)->direct =
		mode == CFS_IO_DIRECT ||
		(fi->backing_id && cfs_data_gate_direct(fh->i->data, open->flags, &open->attr));
	/* The kernel refuses this flag together with a backing file. */
	fi->keep_cache =
		mode != CFS_IO_PASSTHROUGH && !c->o.cache_none && !cfs_data_inherited(fh->i->data);
	/* FLUSH releases locks and reports write-back errors. */
	fi->noflush = c->o.local_posix && c->o.local_flock && (open->flags & O_ACCMODE) == O_RDONLY;
	record.io = (uint8_t)mode;
	record.unique = cfs_thread_unique(op->t);
	cfs_persist_fh_offer(c->persist, fh->id, &record);
	cfs_persist_annex_put(c->persist, fh->id, (struct cfs_pst_annex){ .dir = fh->parent });
}

/* @rc: of the reply. If the caller was interrupted, no RELEASE will come. */
static void end_open(struct cfs_op *op, int rc, struct cfs_fh *fh, uint64_t id)
{
	cfs_op_end(op);
	if (rc)
		cfs_fh_put(op->c, fh);
	else
		cfs_persist_fh_opened(op->c->persist, id);
}

/* A write that is passed through makes no request that could wait. */
static int order_unseen_writes(const struct cfs_op *op, const struct cfs_fh *fh,
			       const struct fuse_file_info *fi)
{
	if (!fi->backing_id || (fi->flags & O_ACCMODE) == O_RDONLY ||
	    fi->flags & (O_APPEND | O_TRUNC))
		return 0;
	return cfs_order_overwrite(op, fh->i->data, fh->i->ino, 0);
}

static void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct cfs_open open = { .flags = fi->flags, .unprivileged = fi->kill_suidgid };
	struct cfs_op op = cfs_fuse_begin(req);
	int err;

	if (cfs_frozen_of(op.c)) { /* the kernel sends no further OPEN or RELEASE */
		cfs_fuse_status(&op, ENOSYS);
		return;
	}
	if (fi->flags & O_TRUNC)
		cfs_size_truncate_begin(op.c, ino);
	err = (fi->flags & (O_ACCMODE | O_TRUNC)) == O_WRONLY ? cfs_knfsd_write_begin(&op, ino) : 0;
	if (!err)
		err = cfs_fs_open(&op, ino, &open);
	err = cfs_knfsd_write_end(&op, ino, err);
	if (fi->flags & O_TRUNC)
		cfs_size_truncate_end(op.c, ino);
	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	CFS_ASSERT(open.fh);
	choose_path(&op, &open, fi);
	err = order_unseen_writes(&op, open.fh, fi);
	if (err) {
		cfs_fh_put(op.c, open.fh);
		cfs_fuse_status(&op, err);
		return;
	}
	if (fi->flags & O_TRUNC) {
		cfs_kcopy_size_sent(open.fh->i, 0);
		cfs_append_truncated(op.c, ino, 0);
	} else {
		cfs_stored_size_correct(op.c, &open);
	}
	/* A size that was sent while the file had no writer could zero this one's first write. */
	if ((fi->flags & O_ACCMODE) != O_RDONLY && !op.guarded) {
		cfs_size_replies_wait(op.c, open.fh->i, UINT64_MAX);
		if (!op.tid) /* its first write could not be checked against the earlier cuts */
			cfs_cuts_settle(&op, open.fh->i);
	}
	cfs_kernel_opens_offer(op.c, &open);
	cfs_pin_opened(op.c, op.tid); /* after the reply the process may need another pin */
	cfs_op_finish(&op);
	end_open(&op, fuse_reply_open(req, fi), open.fh, fi->fh);
}

static void op_create(fuse_req_t req, fuse_ino_t dir, const char *name, mode_t mode,
		      struct fuse_file_info *fi)
{
	struct cfs_mk mk = { .dir = dir, .name = name, .mode = S_IFREG | (mode & 07777) };
	struct cfs_open open = { .flags = fi->flags, .unprivileged = fi->kill_suidgid };
	struct cfs_op op = cfs_fuse_begin(req);
	struct fuse_entry_param e;
	struct cfs_entry entry;
	int err;

	op.retry = cfs_pin_wanted(op.c, op.tid);
	err = cfs_fs_create(&op, &mk, &open);
	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	choose_path(&op, &open, fi);
	cfs_fs_created(&op, &mk, &entry);
	e = cfs_fuse_entry_param(&op, &entry);
	cfs_op_finish(&op);
	end_open(&op, fuse_reply_create(req, &e, fi), open.fh, fi->fh);
}

static void op_tmpfile(fuse_req_t req, fuse_ino_t dir, mode_t mode, struct fuse_file_info *fi)
{
	op_create(req, dir, NULL, mode, fi);
}

static void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh;

	(void)ino;
	if (cfs_frozen_of(op.c)) {
		cfs_fuse_status(&op, ENOSYS);
		return;
	}
	fh = cfs_fuse_file(&op, fi);
	if (fh)
		cfs_fuse_status(&op, cfs_fs_flush(&op, fh, fi->lock_owner));
}

/*
 * A detached mapping of a gate does not hold the FUSE file. One open file is therefore parked until
 * the last such mapping is gone. False if this one is not needed.
 */
static bool park(struct cfs_fuse_fh *fh)
{
	struct cfs_inode *base = fh->base.i;
	struct cfs_fuse_inode *inode = cfs_fuse_inode(base);
	bool needed;

	if (fh->io != CFS_IO_PASSTHROUGH)
		return false;
	CFS_LOCKED(&base->lock);
	needed = !inode->parked && cfs_data_gate_mapped(base->data);
	if (needed)
		inode->parked = fh;
	return needed;
}

void cfs_fh_unmapped(struct cfs_client *c, uint64_t ino)
{
	struct cfs_inode *base = cfs_inode_find(c, ino);
	struct cfs_fuse_inode *inode;
	struct cfs_fuse_fh *fh = NULL;

	if (!base)
		return;
	inode = cfs_fuse_inode(base);
	pthread_mutex_lock(&base->lock);
	if (inode->parked && !cfs_data_gate_mapped(base->data)) {
		fh = inode->parked;
		inode->parked = NULL;
	}
	pthread_mutex_unlock(&base->lock);
	if (fh)
		cfs_fh_put(c, &fh->base);
	cfs_inode_put(c, base);
}

static void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const uint64_t *flock_owner = fi->flock_release ? &fi->lock_owner : NULL;
	struct cfs_fh *fh;

	if (cfs_is_kernel_open(fi->fh)) {
		cfs_kernel_open_release(&op, ino, fi->fh, flock_owner);
		return;
	}
	fh = cfs_fuse_released(&op, fi);
	if (!fh)
		return;
	cfs_fs_release(&op, fh, flock_owner);
	if (park(cfs_fuse_fh(fh)))
		cfs_fuse_status(&op, 0);
	else
		cfs_fuse_close(&op, fh);
}

/* RELEASE requests that were still queued at the unmount never come. */
void cfs_fh_drop_all(struct cfs_client *c)
{
	const struct cfs_frozen *frozen = cfs_frozen_of(c);

	if (frozen)
		cfs_node_handles_close_all(frozen->handles, c);
	cfs_pins_drop(c);
	cfs_fh_close_all(c);
}

void cfs_fuse_open_ops(struct fuse_lowlevel_ops *ops)
{
	ops->open = op_open;
	ops->create = op_create;
	ops->tmpfile = op_tmpfile;
	ops->flush = op_flush;
	ops->release = op_release;
}
