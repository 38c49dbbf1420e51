// SPDX-License-Identifier: MIT
/* kernel.c - see kernel.h. */
#include "client/fuse/kernel.h"

#include "client/data/data.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/caller/knfsd_expire.h"
#include "client/fuse/entries/expire.h"
#include "client/fuse/ops/fuse_fh.h"
#include "client/fuse/entries/holds.h"
#include "client/fuse/entries/inherited.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/entries/replies.h"
#include "client/fuse/entries/told_owners.h"
#include "client/fuse/pages/sizes.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/fuse/snapshot/node_handles.h"

#include <linux/capability.h>
#include <stdlib.h>

static bool has_attrs(struct cfs_client *c, uint64_t dir)
{
	return cfs_dcache_kernel_keeps(c->dcache, cfs_kernel_attrs_until(c, dir));
}

static bool in_use(struct cfs_client *c, uint64_t ino)
{
	cfs_notify_prune(c, ino);
	return cfs_kernel_has_inode(c, ino);
}

static void first_open(struct cfs_client *c, struct cfs_inode *inode, const struct cfs_attr *attr)
{
	uint64_t *size = &cfs_fuse_inode(inode)->append.local_size;

	if (!cfs_data_exclusive_size(inode->data, size))
		*size = cfs_le64_to_cpu(attr->size);
	cfs_fuse_inode(inode)->access = cfs_told_access(attr);
	if (cfs_dir_access_is_outdated(c, attr))
		cfs_told_access_changed(&cfs_fuse_inode(inode)->access);
	cfs_kcopy_opened(inode, cfs_le64_to_cpu(attr->gen), *size,
			 cfs_size_event_count(c, inode->ino));
}

static void closing(struct cfs_fh *fh)
{
	struct cfs_iostate *io = &cfs_fuse_inode(fh->i)->io;

	if (cfs_fuse_fh(fh)->io != CFS_IO_CLOSED)
		cfs_iostate_close(io, cfs_fuse_fh(fh)->io);
	if (io->mode == CFS_IO_CLOSED)
		cfs_data_gate_end(fh->i->data);
}

/*
 * The kernel is about to read and asks where the file ends. It may discard the reply (notify.h)
 * and read with its old size, so a larger one is sent ahead as a notification.
 */
static void size_known(struct cfs_client *c, struct cfs_fh *fh, uint64_t size)
{
	cfs_sizes_announce(c, fh->i, size);
}

static bool unprivileged(const struct cfs_op *op)
{
	if (!op->tid || cfs_caller_is_kernel(op->tid))
		return op->uid != 0;
	return !cfs_caller_capable(op->tid, CAP_FSETID);
}

static bool in_group(const struct cfs_op *op, uint32_t gid)
{
	/* The groups of knfsd's users are unknown, and the set-gid bit in question grants nothing. */
	return cfs_caller_is_kernel(op->tid) || cfs_caller_in_group(op->tid, gid);
}

/*
 * If idmapped mounts are allowed, only requests that create an inode name their user. Who removes
 * something is then unknown for knfsd, but the kernel has checked the sticky bit.
 */
static bool acts_as_owner(const struct cfs_op *op, uint32_t uid)
{
	if (op->uid == uid)
		return true;
	if (!op->tid || cfs_caller_is_kernel(op->tid))
		return op->uid == 0 || op->uid == UINT32_MAX;
	return cfs_caller_capable(op->tid, CAP_FOWNER) ||
	       (op->uid == UINT32_MAX && cfs_caller_is_user(op->tid, uid));
}

static void expire(struct cfs_client *c)
{
	const struct cfs_frozen *frozen = cfs_frozen_of(c);

	cfs_pins_expire(c);
	if (frozen)
		cfs_node_handles_close_idle(frozen->handles, c);
}

static void lock_done(struct cfs_request *req, int err)
{
	fuse_reply_err((fuse_req_t)req, err);
}

const struct cfs_front_ops cfs_kernel_front = {
	.cache = {
		.given_attr = cfs_kernel_has_attr,
		.has_attrs = has_attrs,
		.inval_attr = cfs_notify_attr,
		.inval_mode = cfs_notify_void_replies,
		.inval_entry = cfs_expire_add,
		.entries_queued = cfs_expire_pending,
		.flush_entries = cfs_expire_flush,
		.flush_all_entries = cfs_expire_flush_all,
		.block_entries = cfs_expire_block,
		.await_unknown_entries = cfs_inherited_wait,
		.dir_moving = cfs_follow_start,
	},
	.refs = {
		.hold_local = cfs_hold_local,
		.hold_remote = cfs_hold_remote,
		.renaming = cfs_hold_renamed,
		.in_use = in_use,
		.pin = cfs_pin,
		.adopt = cfs_kernel_opens_adopt,
		.expire = expire,
	},
	.inode_size = sizeof(struct cfs_fuse_inode),
	.fh_size = sizeof(struct cfs_fuse_fh),
	.first_open = first_open,
	.closing = closing,
	.size_known = size_known,
	.unprivileged = unprivileged,
	.in_group = in_group,
	.acts_as_owner = acts_as_owner,
	.lock_wanted = cfs_knfsd_expire_lockers,
	.lock_done = lock_done,
};

int cfs_kernel_create(struct cfs_client *c)
{
	struct cfs_kernel *k = calloc(1, sizeof(*k));

	c->kernel = k;
	if (!k || cfs_holds_create(&k->holds) || cfs_pins_create(&k->pins) ||
	    cfs_write_order_create(&k->write_order) || cfs_replies_create(&k->replies) ||
	    cfs_told_owners_create(&k->owners))
		return -ENOMEM;
	return cfs_expire_create(c, &k->expire);
}

void cfs_kernel_stop(struct cfs_client *c)
{
	if (!c->kernel)
		return;
	cfs_expire_destroy(c->kernel->expire);
	c->kernel->expire = NULL;
}

void cfs_kernel_destroy(struct cfs_client *c)
{
	struct cfs_kernel *k = c->kernel;

	if (!k)
		return;
	cfs_kernel_stop(c);
	cfs_write_order_destroy(k->write_order);
	cfs_replies_destroy(k->replies);
	cfs_told_owners_destroy(k->owners);
	cfs_frozen_destroy(k->frozen);
	cfs_pins_destroy(k->pins);
	cfs_holds_destroy(k->holds);
	free(k);
	c->kernel = NULL;
}
