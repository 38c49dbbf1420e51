// SPDX-License-Identifier: MIT
/* sizes.c - see sizes.h. */
#include "client/fuse/pages/sizes.h"

#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/pages/page_writers.h"
#include "client/fuse/pages/size_probe.h"
#include "client/fuse/pages/size_replies.h"
#include "client/fuse/pages/write_repair.h"
#include "client/fuse/caller/task.h"

#include <string.h>

#define SHRINK_TRIES 3u

struct view {
	bool open; /* as a regular file */
	bool cached;
	bool written; /* through the page cache */
	bool inherited;
	uint64_t size; /* the kernel has at least this */
};

static struct view view_of(struct cfs_inode *inode)
{
	const struct cfs_fuse_inode *fuse = cfs_fuse_inode(inode);
	const struct cfs_kcopy *copy = cfs_kcopy_of(inode);
	const bool shared = cfs_kcopy_is_shared(inode);
	struct view view;

	CFS_LOCKED(&inode->lock);
	view.open = fuse->io.mode != CFS_IO_CLOSED;
	view.cached = fuse->io.mode == CFS_IO_CACHED;
	view.written = copy->writers.any;
	view.inherited = copy->phase == CFS_KCOPY_INHERITED;
	view.size = (shared && view.written) || copy->size.is_local_doubtful ?
			    copy->size.announced :
			    cfs_kcopy_least_size(inode);
	return view;
}

/* Before a notification raises the size: drops the pages whose zeros it could expose. */
static void drop_exposed(struct cfs_inode *inode, uint64_t size)
{
	const struct cfs_kcopy *copy = cfs_kcopy_of(inode);
	const bool shared = cfs_kcopy_is_shared(inode);
	uint64_t from, to;

	cfs_data_await_drops(inode->data);
	pthread_mutex_lock(&inode->lock);
	from = cfs_kcopy_least_size(inode);
	/* A write zeroes the page before its request arrives. */
	to = copy->writers.any ? cfs_min(copy->tail_end, size) : 0;
	if (copy->size.has_shrunk || (shared && copy->writers.any))
		to = size;
	pthread_mutex_unlock(&inode->lock);
	if (from < to)
		cfs_data_drop_pages(inode->data, from, to, false);
}

void cfs_sizes_announce(struct cfs_client *c, struct cfs_inode *inode, uint64_t size)
{
	bool grown, misplaces; /* appends land at the kernel's outdated size */
	uint64_t ticket;

	pthread_mutex_lock(&inode->lock);
	grown = size > cfs_kcopy_of(inode)->size.announced;
	misplaces = cfs_fuse_inode(inode)->append.examine;
	pthread_mutex_unlock(&inode->lock);
	if (!grown)
		return;
	ticket = cfs_kcopy_raise_begins(inode, size);
	cfs_size_replies_void(c, inode, size);
	drop_exposed(inode, size);
	size = cfs_size_replies_notify(c, inode, size, misplaces || cfs_kcopy_is_shared(inode));
	cfs_kcopy_raise_ends(inode, ticket, size);
}

/* Drops the bytes of a READ in the gap up to @off, which the kernel zeroes. */
static void extend(struct cfs_inode *inode, uint64_t off, uint64_t end, bool by_write)
{
	const struct cfs_range zeroed = cfs_kcopy_extended(inode, off, end);

	if (zeroed.off < zeroed.end)
		cfs_data_drop_pages(inode->data, zeroed.off, zeroed.end, by_write);
}

void cfs_sizes_written(struct cfs_inode *inode, uint64_t off, uint64_t end)
{
	extend(inode, off, end, true);
}

void cfs_sizes_extended(struct cfs_client *c, struct cfs_inode *inode, uint64_t off, uint64_t end)
{
	const struct view view = view_of(inode);

	extend(inode, off, end, false);
	if (view.cached && end && off > view.size)
		cfs_size_replies_notify(c, inode, end, false);
}

bool cfs_sizes_before_xattr(struct cfs_op *op, uint64_t ino, const char *name)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, ino);
	const bool written = inode && view_of(inode).written;

	if (written && !strcmp(name, "security.capability")) {
		cfs_kcopy_writer_held(inode, op->tid, true);
		cfs_cuts_await(op, inode);
		cfs_kcopy_writer_held(inode, op->tid, false);
	}
	cfs_inode_put(op->c, inode);
	return written;
}

bool cfs_sizes_await_smaller(struct cfs_op *op, const struct cfs_attr *attr)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, cfs_attr_ino(attr));
	bool pending;

	if (!inode)
		return false;
	pending = cfs_size_replies_pending(inode, op->tid, cfs_le64_to_cpu(attr->size));
	if (pending) {
		cfs_op_unguard(op);
		cfs_size_replies_wait(op->c, inode, UINT64_MAX);
	}
	cfs_inode_put(op->c, inode);
	return pending;
}

/* True if the reply probably changes the size. @binding: it must not be discarded. */
static bool note_reply(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size, bool grows,
		       bool binding)
{
	const enum cfs_kcopy_cut cut =
		cfs_kcopy_cut(op->c, inode, size, grows, binding ? UINT64_MAX : op->t->took_ns);

	if (cut == CFS_CUT_OVERTAKEN)
		cfs_notify_void_replies(op->c, inode->ino);
	if (cut == CFS_CUT_CHANGES_SIZE && !op->tid)
		cfs_kcopy_reply_given(inode, 0, size);
	return cut == CFS_CUT_CHANGES_SIZE;
}

/*
 * If the kernel discarded a smaller size, the next write would not ask for security.capability, and
 * would look as if it had raced (write_repair.h).
 */
static void apply_size(struct cfs_op *op, struct cfs_inode *inode, struct cfs_entry *entry)
{
	cfs_op_unguard(op);
	for (unsigned i = 0; i < SHRINK_TRIES; i++)
		if (cfs_size_probe(op, inode, cfs_le64_to_cpu(entry->attr.size)) !=
		    CFS_OWN_NOT_DONE)
			break;
	cfs_cuts_settle(op, inode);
	cfs_op_guard(op);
	entry->attr_timeout = 0;
}

static void verify_inherited(struct cfs_op *op, struct cfs_inode *inode, struct cfs_entry *entry)
{
	const uint64_t size = cfs_le64_to_cpu(entry->attr.size);

	cfs_kcopy_identified(inode, cfs_le64_to_cpu(entry->attr.gen));
	cfs_op_unguard(op);
	if (cfs_size_peek(op, inode, size) == CFS_OWN_DONE)
		cfs_kcopy_inherited_size_seen(inode, size);
	cfs_op_guard(op);
	entry->attr_timeout = 0;
	op->after.mirror_ino = 0;
}

/* A size probe cannot wait for writers, so its reply may only lower the size. */
static bool void_if_larger(struct cfs_op *op, struct cfs_inode *inode, struct cfs_entry *entry,
			   struct view *view)
{
	const uint64_t size = cfs_le64_to_cpu(entry->attr.size);
	enum cfs_own_result is_larger;

	cfs_op_unguard(op);
	is_larger = cfs_size_peek(op, inode, size - 1);
	if (is_larger == CFS_OWN_DONE)
		cfs_notify_void_replies(op->c, inode->ino);
	if (is_larger == CFS_OWN_NOT_DONE)
		view->size = size;
	cfs_op_guard(op);
	entry->attr_timeout = 0;
	return is_larger == CFS_OWN_DONE;
}

void cfs_sizes_before_attr(struct cfs_op *op, struct cfs_entry *entry, bool reading)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, cfs_attr_ino(&entry->attr));
	const uint64_t size = cfs_le64_to_cpu(entry->attr.size);
	struct view view;
	bool announce, new_access;

	if (!inode)
		return;
	view = view_of(inode);
	new_access = view.open && cfs_told_access_is_new(inode, &entry->attr, !reading);
	announce = (reading || !new_access) && size > view.size;
	if (new_access || view.written)
		op->after.mirror_ino = 0; /* the BPF program takes none of these precautions */
	if (view.cached && view.written && size > view.size && cfs_task_is_own(op->tid) &&
	    void_if_larger(op, inode, entry, &view)) {
		cfs_inode_put(op->c, inode);
		return;
	}
	if (view.cached && view.inherited && !cfs_task_is_own(op->tid))
		verify_inherited(op, inode, entry);
	if (view.cached && size != view.size && !cfs_task_is_own(op->tid)) {
		cfs_op_unguard(op);
		if (announce)
			cfs_sizes_announce(op->c, inode, size);
		else
			cfs_page_writers_await_idle(op->c, inode);
		if (announce && size > view_of(inode).size)
			cfs_notify_void_replies(op->c, inode->ino);
		cfs_op_guard(op);
		entry->attr_timeout = 0;
		op->after.mirror_ino = 0;
	}
	if (view.open && !view.cached) /* a descriptor that uses the page cache may follow */
		note_reply(op, inode, size, false, new_access);
	if (view.cached &&
	    (note_reply(op, inode, size, !announce && size > view.size, new_access) ||
	     cfs_cuts_need_settling(inode, size)) &&
	    view.written && !cfs_task_is_own(op->tid))
		apply_size(op, inode, entry);
	cfs_inode_put(op->c, inode);
}

void cfs_sizes_before_entry(struct cfs_op *op, const struct cfs_attr *attr)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, cfs_attr_ino(attr));
	const uint64_t size = cfs_le64_to_cpu(attr->size);
	struct view view;
	bool resizes, new_access;

	if (!inode)
		return;
	view = view_of(inode);
	resizes = view.cached && (size != view.size || cfs_cuts_need_settling(inode, size));
	new_access = view.open && cfs_told_access_is_new(inode, attr, false);
	if (new_access || view.written)
		op->after.mirror_ino = 0;
	if ((resizes && !new_access) || cfs_size_replies_pending(inode, op->tid, size)) {
		cfs_notify_void_replies(op->c, inode->ino);
		op->after.mirror_ino = 0; /* the BPF program would give the same size */
	} else if (view.open) {
		note_reply(op, inode, size, view.cached && size > view.size, true);
	}
	cfs_inode_put(op->c, inode);
}

/* If the reply raised the size, the kernel might zero the bytes in between. A failure keeps @attr. */
static void send_current_size(struct cfs_op *op, struct cfs_inode *inode, struct cfs_attr *attr)
{
	struct cfs_entry current;
	uint64_t size;

	if (cfs_fs_getattr(op, inode->ino, NULL, &current))
		return;
	cfs_op_unguard(op);
	*attr = current.attr;
	size = cfs_le64_to_cpu(attr->size);
	drop_exposed(inode, size);
	size = cfs_size_replies_notify(op->c, inode, size, false);
	size = cfs_kcopy_reply_forced(inode, size);
	note_reply(op, inode, size, false, true);
	attr->size = cfs_cpu_to_le64(size);
}

static bool may_change_size(struct cfs_inode *inode, const struct cfs_attr *attr)
{
	const struct view view = view_of(inode);

	return cfs_kcopy_is_shared(inode) ||
	       (view.written && cfs_le64_to_cpu(attr->size) > view.size);
}

struct cfs_inode *cfs_sizes_renew(struct cfs_op *op, struct cfs_entry *entry)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, cfs_attr_ino(&entry->attr));

	if (!inode || !may_change_size(inode, &entry->attr)) {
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

void cfs_sizes_sent(const struct cfs_op *op, struct cfs_inode *inode)
{
	if (!inode)
		return;
	cfs_kcopy_reply_released(inode, op->tid);
	cfs_inode_put(op->c, inode);
}
