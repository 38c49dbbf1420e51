// SPDX-License-Identifier: MIT
/* append.c - see append.h. */
#include "client/fuse/pages/append.h"

#include "client/core/persist.h"
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/caller/write_call.h"

#include <stdlib.h>
#include <unistd.h>

/* The inode at one moment. */
struct view {
	struct cfs_append_state state;
	uint64_t size; /* 0 unless exclusive */
	bool exclusive;
	bool in_step; /* exclusive, and no other client has changed the size */
};

static struct view view_of(struct cfs_inode *inode)
{
	struct view v = { .size = 0 };

	v.exclusive = cfs_data_exclusive_size(inode->data, &v.size);
	CFS_LOCKED(&inode->lock);
	v.in_step = v.exclusive && v.size == cfs_fuse_inode(inode)->append.local_size;
	if (!v.in_step)
		cfs_fuse_inode(inode)->append.size_confirmed = false;
	v.state = cfs_fuse_inode(inode)->append;
	return v;
}

/*
 * Whether another request of the same call can follow. Direct I/O is split when the request's page
 * slots are used up (fuse_get_user_pages()), buffered I/O also after a partly written page
 * (fuse_fill_write_pages()).
 */
static bool may_continue(const struct cfs_write *w)
{
	const uint64_t page = (uint64_t)getpagesize();

	if (w->direct)
		return w->io.size >= CFS_IO_MAX / page;
	return (w->io.off + w->io.size) % page == 0 &&
	       (w->io.off % page || w->io.size == CFS_IO_MAX);
}

/* The read can wait for a recall, which must not wait for the page that @w may hold. */
static int64_t read_stored(const struct cfs_write *w, char *buf, uint64_t off)
{
	const uint64_t page = (uint64_t)getpagesize();
	const uint64_t end = cfs_align_up(w->io.off + w->io.size, page);
	struct cfs_data *d = w->inode->data;
	int64_t n;

	if (w->direct)
		return cfs_data_read(d, buf, w->io.size, off);
	cfs_data_drop_pages(d, w->io.off, end, false);
	cfs_data_pages_locked(d, end - page, end, true);
	n = cfs_data_read(d, buf, w->io.size, off);
	cfs_data_pages_locked(d, end - page, end, false);
	return n;
}

/* Whether the previous daemon stored this append and died before it replied. */
static bool already_appended(const struct cfs_op *op, const struct cfs_write *w)
{
	uint64_t off;
	char *stored;
	bool same;

	if (cfs_likely(!w->maybe_appended) || w->io.size > CFS_IO_MAX ||
	    !cfs_persist_append_find(op->c->persist, w->turn.unique, &off))
		return false;
	stored = malloc(w->io.size);
	same = stored && read_stored(w, stored, off) == (int64_t)w->io.size &&
	       !memcmp(stored, w->io.payload->bytes, w->io.size);
	free(stored);
	return same;
}

int64_t cfs_append_resent(const struct cfs_op *op, struct cfs_write *w)
{
	const struct fuse_in_header *in = op->t->in;
	uint8_t outcome;

	if (cfs_likely(!(in->unique & CFS_UNIQUE_RESENT)) || !op->c->takeover)
		return 0;
	outcome = cfs_persist_write_outcome(op->c, w->turn.unique);
	if (!(outcome & CFS_PST_STORED)) {
		w->maybe_appended = outcome & (CFS_PST_IN_DOUBT | CFS_PST_PARTLY);
		return outcome & CFS_PST_IN_DOUBT && !(outcome & CFS_PST_APPEND) ? -EIO : 0;
	}
	w->io.how |= (outcome & CFS_PST_APPEND ? CFS_DATA_APPEND : 0) |
		     (outcome & CFS_PST_MORE ? CFS_DATA_MORE : 0);
	/* Its pages may be misplaced, or have been read again since the kernel filled them. */
	if (!w->direct && !(w->io.how & CFS_DATA_MAPPED))
		cfs_data_drop_pages(w->inode->data, w->io.off, w->io.off + w->io.size, false);
	return (int64_t)w->io.size;
}

bool cfs_append_resume(struct cfs_client *c, uint64_t ino, uint32_t tid)
{
	struct cfs_inode *inode = cfs_inode_find(c, ino);
	const bool open = inode && inode->data;

	if (open) {
		cfs_fuse_inode(inode)->append =
			(struct cfs_append_state){ .examine = true,
						   .split = { .tid = tid, .inherited = true } };
		cfs_data_inherit_append(inode->data);
	}
	cfs_inode_put(c, inode);
	return open;
}

static int64_t store(struct cfs_write *w, unsigned how)
{
	const int64_t n = cfs_fs_store(w->inode, &w->io, how);
	struct cfs_append_state *state = &cfs_fuse_inode(w->inode)->append;

	if (n != -EAGAIN)
		w->io.how |= how;
	if (n <= 0)
		return n;
	CFS_LOCKED(&w->inode->lock);
	if ((how & CFS_DATA_APPEND) || w->io.off + (uint64_t)n > state->local_size)
		state->local_size = w->io.off + (uint64_t)n;
	if (how & CFS_DATA_AT_END)
		state->size_confirmed = true;
	return n;
}

/* Appends at the kernel's offset if that is the end, so that its cached pages stay valid. */
static int64_t append_in_place(struct cfs_write *w, const struct view *v, unsigned how)
{
	return v->exclusive && w->io.off == v->size ?
		       store(w, how | CFS_DATA_APPEND | CFS_DATA_AT_END) :
		       -EAGAIN;
}

/* The common cases, in which the kind of call makes no difference. -EAGAIN for the others. */
static int64_t write_unexamined(const struct cfs_op *op, struct cfs_write *w)
{
	struct view v = view_of(w->inode);

	if (w->direct && v.in_step &&
	    w->io.off > v.size) { /* it may have overtaken its predecessor */
		const int rc = cfs_write_order_wait(op->c, &w->turn);

		if (rc)
			return rc;
		v = view_of(w->inode);
	}
	if (!v.in_step || v.state.examine)
		return -EAGAIN;
	if (w->io.off != v.size)
		return w->o_append ? -EAGAIN : store(w, 0);
	if (!v.state.sampled && may_continue(w))
		return -EAGAIN;
	if (w->o_append)
		return append_in_place(w, &v, 0);
	/* A persistent mount must record every append, for already_appended(). */
	return op->c->persist ? -EAGAIN : store(w, CFS_DATA_AT_END);
}

static bool examine_call(const struct cfs_op *op, const struct cfs_write *w,
			 struct cfs_write_call *ret_call)
{
	const uint32_t tid = op->tid;
	struct cfs_append_state *state = &cfs_fuse_inode(w->inode)->append;
	const struct view v = view_of(w->inode);
	/* A write that extends the file always blocks its caller (fuse_direct_IO()). */
	const bool sleeps =
		!w->direct || tid != v.state.async_tid || w->io.off == v.state.local_size;
	const bool known =
		cfs_write_call_get(tid, sleeps ? CFS_CALLER_SLEEP_MS : 0, w->o_append, ret_call);

	CFS_LOCKED(&w->inode->lock);
	state->sampled |= may_continue(w);
	if (!known)
		state->async_tid = tid;
	else if (state->async_tid == tid)
		state->async_tid = 0;
	if (known && (ret_call->append != w->o_append ||
		      (ret_call->append &&
		       (ret_call->total_bytes > w->io.size || (v.exclusive && !v.in_step)))))
		state->examine = true;
	return known;
}

/* AIO, io_uring, a kernel thread, or a caller that cannot be examined. */
static int64_t write_for_unknown_call(const struct cfs_op *op, struct cfs_write *w)
{
	const struct view v = view_of(w->inode);
	int64_t n;

	/* An append cannot lie below the kernel's size, so that write has RWF_NOAPPEND. */
	if (!w->o_append || (v.state.size_confirmed && w->io.off < v.size))
		return store(w, 0);
	n = v.in_step ? append_in_place(w, &v, 0) : -EAGAIN;
	if (n != -EAGAIN)
		return n;
	n = w->direct ? cfs_write_order_wait(op->c, &w->turn) : 0;
	return n ? n : store(w, CFS_DATA_APPEND);
}

/* Appends, and keeps other clients out until the last request of @call. */
static int64_t append_for_call(const struct cfs_op *op, struct cfs_write *w,
			       const struct cfs_write_call *call)
{
	/* O_DIRECT on a cached file sends even a synchronous call's requests together. */
	const bool parallel = w->direct && !(w->io.how & CFS_DATA_DIRECT);
	int64_t n = parallel ? cfs_write_order_wait(op->c, &w->turn) : 0;
	struct cfs_append_state *state = &cfs_fuse_inode(w->inode)->append;
	const struct view v = view_of(w->inode);
	const bool continues = v.state.split.tid == call->tid &&
			       (v.state.split.inherited || v.state.split.next_off == w->io.off);
	const uint64_t done_bytes = (continues ? v.state.split.done_bytes : 0) + w->io.size;
	const bool more = done_bytes < call->total_bytes &&
			  (w->direct ? w->io.size != call->last_bytes :
				       (w->io.off + w->io.size) % (uint64_t)getpagesize() == 0);

	if (n)
		return n;
	/* The request may belong to asynchronous I/O that the thread submitted before this call. */
	if (w->direct && !w->o_append && !continues &&
	    !cfs_write_call_starts_with(call, w->inode->ino, w->io.payload->bytes, w->io.size))
		return store(w, 0);
	n = append_in_place(w, &v, more ? CFS_DATA_MORE : 0);
	if (n == -EAGAIN)
		n = store(w, CFS_DATA_APPEND | (more ? CFS_DATA_MORE : 0));
	CFS_LOCKED(&w->inode->lock);
	state->split.tid = more && n == (int64_t)w->io.size ? call->tid : 0;
	state->split.next_off = w->io.off + w->io.size;
	state->split.done_bytes = done_bytes;
	state->split.inherited = false;
	return n;
}

int64_t cfs_append_write(struct cfs_op *op, struct cfs_write *w)
{
	struct cfs_write_call call;
	int64_t n;

	if (already_appended(op, w)) {
		w->io.how |= CFS_DATA_APPEND;
		return (int64_t)w->io.size;
	}
	n = write_unexamined(op, w);
	if (n != -EAGAIN)
		return n;
	if (!examine_call(op, w, &call))
		return write_for_unknown_call(op, w);
	return call.append ? append_for_call(op, w, &call) : store(w, 0);
}

bool cfs_append_is_stale_rollback(struct cfs_inode *inode, uint32_t tid)
{
	struct cfs_syscall call;

	return !view_of(inode).in_step && cfs_caller_syscall(tid, CFS_CALLER_SLEEP_MS, &call) &&
	       cfs_syscall_writes(call.number);
}

void cfs_append_truncated(struct cfs_client *c, uint64_t ino, uint64_t size)
{
	struct cfs_inode *inode = cfs_inode_find(c, ino);

	if (!inode)
		return;
	cfs_kcopy_truncated(inode, size);
	pthread_mutex_lock(&inode->lock);
	cfs_fuse_inode(inode)->append.local_size = size;
	cfs_fuse_inode(inode)->append.size_confirmed = false;
	pthread_mutex_unlock(&inode->lock);
	cfs_inode_put(c, inode);
}

void cfs_append_extended(struct cfs_inode *inode, uint64_t size)
{
	CFS_LOCKED(&inode->lock);
	cfs_fuse_inode(inode)->append.local_size =
		cfs_max(cfs_fuse_inode(inode)->append.local_size, size);
	cfs_fuse_inode(inode)->append.size_confirmed = false;
}
