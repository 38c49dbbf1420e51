// SPDX-License-Identifier: MIT
/*
 * front.c - see front.h. Invalidations are delivered at once, so none is ever queued. Only open
 * files keep a removed inode, and there is no page cache, so the hooks for both have no work.
 */
#include "client/lib/front.h"

#include "client/lib/permission.h"
#include "client/lib/stored.h"
#include "client/lib/upcall.h"

/* Set between await_unknown_entries() and flush_entries(), when a directory's lease ends. */
static __thread bool lease_ending;

/* An evicted directory's lease is not returned before this deadline. */
static void given_attr(struct cfs_client *c, const struct cfs_attr *attr, uint64_t until_ns)
{
	const uint64_t hash = cfs_bpf_hash(cfs_attr_governor(attr));

	if (cfs_lib_of_client(c)->stored)
		cfs_lease_raise(&c->gate->home_until[hash % CFS_BPF_BUSY], until_ns);
}

static void await_unknown_entries(const struct cfs_client *c)
{
	(void)c;
	lease_ending = true;
}

/* @dir 0: all leases */
static void recall_stored(struct cfs_client *c, uint64_t dir)
{
	struct cfs_stored *stored = cfs_lib_of_client(c)->stored;

	if (stored)
		cfs_stored_recall(stored, dir, cfs_upcall_recall_inode, c);
}

static void flush_entries(struct cfs_client *c, uint64_t dir)
{
	if (lease_ending)
		recall_stored(c, dir);
	lease_ending = false;
}

static void flush_all_entries(struct cfs_client *c)
{
	recall_stored(c, 0);
}

static void inval_entry(struct cfs_client *c, uint64_t dir, const struct cfs_dcache_item *item,
			enum cfs_entry_action action)
{
	(void)dir, (void)action;
	cfs_upcall_recall_entry(c, item);
}

void cfs_lib_inval_data(void *client, uint64_t ino, int64_t off, int64_t len)
{
	(void)off, (void)len;
	cfs_reply_barrier(client);
	cfs_upcall_recall_inode(client, ino);
}

static bool unprivileged(const struct cfs_op *op)
{
	return !cfs_lib_is_root(cfs_lib_call_of(op));
}

static bool acts_as_owner(const struct cfs_op *op, uint32_t uid)
{
	return op->uid == uid || !unprivileged(op);
}

static bool in_group(const struct cfs_op *op, uint32_t gid)
{
	return cfs_perm_in_group(&cfs_lib_call_of(op)->caller, gid);
}

static bool never(struct cfs_client *c, uint64_t ino)
{
	(void)c, (void)ino;
	return false;
}

static void ignore_client(struct cfs_client *c)
{
	(void)c;
}

static void ignore_dir(struct cfs_client *c, uint64_t dir)
{
	(void)c, (void)dir;
}

static void dir_moving(struct cfs_client *c, const struct cfs_dcache_item *from,
		       const struct cfs_dcache_item *to)
{
	(void)c, (void)from, (void)to;
}

static bool hold_local(struct cfs_client *c, uint64_t ino, const char *name)
{
	(void)c, (void)ino, (void)name;
	return false;
}

static bool hold_remote(struct cfs_client *c, uint64_t ino, bool open)
{
	(void)c, (void)ino, (void)open;
	return false;
}

static void renaming(struct cfs_client *c, const char *old_name, const char *new_name)
{
	(void)c, (void)old_name, (void)new_name;
}

static int pin(struct cfs_op *op, const struct cfs_attr *attr)
{
	(void)op, (void)attr;
	return 0;
}

static void first_open(struct cfs_client *c, struct cfs_inode *inode, const struct cfs_attr *attr)
{
	(void)c, (void)inode, (void)attr;
}

static void ignore_inode(struct cfs_client *, uint64_t)
{
}

static void closing(struct cfs_fh *fh)
{
	(void)fh;
}

static void size_known(struct cfs_client *c, struct cfs_fh *fh, uint64_t size)
{
	(void)c, (void)fh, (void)size;
}

_Static_assert(sizeof(struct claudefs_dir) <= sizeof(struct claudefs_file), "fh_size");

static void adopt_nothing(struct cfs_client *c, struct cfs_inode *inode)
{
	(void)c, (void)inode;
}

const struct cfs_front_ops cfs_lib_front = {
	.cache = {
		.given_attr = given_attr,
		.has_attrs = never, /* flush_entries() invalidates them */
		.inval_attr = cfs_upcall_recall_inode,
		.inval_mode = cfs_upcall_recall_inode,
		.inval_entry = inval_entry,
		.entries_queued = never,
		.flush_entries = flush_entries,
		.flush_all_entries = flush_all_entries,
		.block_entries = ignore_dir,
		.await_unknown_entries = await_unknown_entries,
		.dir_moving = dir_moving,
	},
	.refs = {
		.hold_local = hold_local,
		.hold_remote = hold_remote,
		.renaming = renaming,
		.in_use = never,
		.pin = pin,
		.adopt = adopt_nothing,
		.expire = ignore_client,
	},
	.inode_size = sizeof(struct cfs_lib_inode),
	.fh_size = sizeof(struct claudefs_file),
	.first_open = first_open,
	.closing = closing,
	.size_known = size_known,
	.unprivileged = unprivileged,
	.in_group = in_group,
	.acts_as_owner = acts_as_owner,
	.lock_wanted = ignore_inode,
	.lock_done = cfs_lib_lock_done,
};
