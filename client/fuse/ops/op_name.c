// SPDX-License-Identifier: MIT
/* op_name.c - FUSE handlers for names. */
#include "client/fuse/adapter.h"
#include "client/fuse/entries/told_owners.h"
#include "client/fuse/ops/ownership.h"
#include "client/fuse/pages/sizes.h"
#include "client/fuse/snapshot/frozen.h"

/* The kernel looks up "." for a file handle whose inode it lacks. That waits as GETATTR does. */
static int look_up(struct cfs_op *op, uint64_t dir, const char *name, struct cfs_entry *ret_entry)
{
	struct cfs_knfsd_turn *turn = NULL;
	int err = 0;

	if (!strcmp(name, "."))
		err = cfs_knfsd_turn_begin(op->c->kernel->knfsd_turns, dir, op->tid, &turn);
	if (!err)
		err = cfs_fs_lookup(op, dir, name, CFS_LOOKUP_STORED, ret_entry);
	cfs_knfsd_turn_end(turn);
	return err;
}

static void op_lookup(fuse_req_t req, fuse_ino_t dir, const char *name)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct fuse_entry_param e;
	struct cfs_entry entry = { .entry_timeout = 0 };
	int err;

	op.retry = cfs_pin_wanted(op.c, op.tid);
	err = cfs_frozen_check(&op, dir, look_up(&op, dir, name, &entry));
	/* The kernel caches a negative entry only if it comes as one. */
	if (!err && !entry.attr.ino && !(entry.entry_timeout > 0) && !cfs_frozen_of(op.c))
		err = ENOENT;
	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	cfs_stored_size_offer(op.c, &entry);
	e = cfs_fuse_entry_param(&op, &entry);
	if (!op.guarded)
		cfs_op_finish(&op);
	fuse_reply_entry(req, &e);
	cfs_op_end(&op);
}

static void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup)
{
	const struct cfs_client *c = fuse_req_userdata(req);

	cfs_told_owners_forget(c->kernel->owners, ino, nlookup);
	fuse_reply_none(req);
}

static void op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
	const struct cfs_client *c = fuse_req_userdata(req);

	for (size_t i = 0; i < count; i++)
		cfs_told_owners_forget(c->kernel->owners, forgets[i].ino, forgets[i].nlookup);
	fuse_reply_none(req);
}

static void op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const char *target;
	const int err = cfs_frozen_check(&op, ino, cfs_fs_readlink(&op, ino, &target));

	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	cfs_op_finish(&op);
	fuse_reply_readlink(req, target);
	cfs_op_end(&op);
}

static void make(fuse_req_t req, struct cfs_mk mk)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_entry entry;

	cfs_fuse_entry(&op, cfs_fs_make(&op, &mk, &entry), &entry);
}

static void op_mknod(fuse_req_t req, fuse_ino_t dir, const char *name, mode_t mode, dev_t rdev)
{
	make(req,
	     (struct cfs_mk){ .dir = dir, .name = name, .mode = mode, .rdev = (uint32_t)rdev });
}

static void op_mkdir(fuse_req_t req, fuse_ino_t dir, const char *name, mode_t mode)
{
	make(req, (struct cfs_mk){ .dir = dir, .name = name, .mode = S_IFDIR | (mode & 07777) });
}

static void op_symlink(fuse_req_t req, const char *target, fuse_ino_t dir, const char *name)
{
	make(req,
	     (struct cfs_mk){ .dir = dir, .name = name, .target = target, .mode = S_IFLNK | 0777 });
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t dir, const char *name)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_entry entry;
	const int err = cfs_fs_link(&op, ino, dir, name, &entry);
	struct cfs_inode *renewed = err ? NULL : cfs_sizes_renew(&op, &entry);

	if (!err && !renewed)
		cfs_stored_size_offer(op.c, &entry);
	cfs_fuse_entry(&op, err, &entry);
	cfs_sizes_sent(&op, renewed);
}

static void op_unlink(fuse_req_t req, fuse_ino_t dir, const char *name)
{
	struct cfs_op op = cfs_fuse_begin(req);

	cfs_fuse_status(&op, cfs_fs_remove(&op, dir, name, false));
}

static void op_rmdir(fuse_req_t req, fuse_ino_t dir, const char *name)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const int err = cfs_ownership_check_entry(&op, dir, name);

	cfs_fuse_status(&op, err ?: cfs_fs_remove(&op, dir, name, true));
}

static void op_rename(fuse_req_t req, fuse_ino_t old_dir, const char *old_name, fuse_ino_t new_dir,
		      const char *new_name, unsigned flags)
{
	struct cfs_op op = cfs_fuse_begin(req);
	int err;

	new_dir = cfs_ino_of_node(op.c, new_dir);
	err = cfs_ownership_check_entry(&op, old_dir, old_name) ?:
		      cfs_ownership_check_entry(&op, new_dir, new_name);
	cfs_fuse_status(&op,
			err ?: cfs_fs_rename(&op, old_dir, old_name, new_dir, new_name, flags));
}

void cfs_fuse_name_ops(struct fuse_lowlevel_ops *ops)
{
	ops->lookup = op_lookup;
	ops->forget = op_forget;
	ops->forget_multi = op_forget_multi;
	ops->readlink = op_readlink;
	ops->mknod = op_mknod;
	ops->mkdir = op_mkdir;
	ops->symlink = op_symlink;
	ops->link = op_link;
	ops->unlink = op_unlink;
	ops->rmdir = op_rmdir;
	ops->rename = op_rename;
}
