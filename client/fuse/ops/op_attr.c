// SPDX-License-Identifier: MIT
/* op_attr.c - FUSE handlers for attributes, statfs and extended attributes. */
#include "client/data/data_coherence.h"
#include "client/fs/privs.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/entries/expire.h"
#include "client/fuse/entries/follow.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/ops/ownership.h"
#include "client/fuse/pages/sizes.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/fuse/snapshot_nodes.h"

#include <linux/capability.h>
#include <linux/xattr.h>
#include <sys/syscall.h>

/*
 * Only the kernel's own reads ask with an open file. While this mount holds the file exclusively,
 * they get the true size with the mtime that the kernel knows, and no timeout.
 */
static bool keep_known_mtime(struct cfs_client *c, struct cfs_fh *fh, struct cfs_entry *entry)
{
	struct cfs_attr copy = entry->attr;

	if (!S_ISREG(cfs_le32_to_cpu(copy.mode)) || !fh->i->data || !cfs_has_data(c) ||
	    !cfs_data_attr(fh->i->data, &copy))
		return false;
	entry->attr.mtime = cfs_kcopy_mtime_kept(fh->i, copy.mtime);
	entry->attr_timeout = 0;
	return true;
}

/* False if the request was answered with an error. */
static bool get_attr(struct cfs_op *op, uint64_t ino, const struct fuse_file_info *fi,
		     struct cfs_entry *ret_entry)
{
	struct cfs_fh *fh = fi && fi->fh ? cfs_fuse_find_file(op, fi) : NULL;
	struct cfs_knfsd_turn *turn = NULL;
	/* A read must not fail for another request's sake. */
	int err = fh ? 0 : cfs_knfsd_turn_begin(op->c->kernel->knfsd_turns, ino, op->tid, &turn);

	if (err) {
		cfs_fuse_status(op, err);
		return false;
	}
	err = cfs_fs_getattr(op, ino, fh, ret_entry);
	cfs_knfsd_turn_end(turn);
	if (!err && !fh && cfs_told_access_refresh(op, &ret_entry->attr))
		err = cfs_fs_getattr(op, ino, fh, ret_entry);
	if (!err && cfs_dir_access_refresh(op, &ret_entry->attr))
		err = cfs_fs_getattr(op, ino, fh, ret_entry);
	if (!err && cfs_sizes_await_smaller(op, &ret_entry->attr))
		err = cfs_fs_getattr(op, ino, fh, ret_entry);
	if (!err && cfs_snapshot_node_is_stale(&ret_entry->attr)) {
		op->after.mirror_ino = 0; /* the BPF program must not answer for it either */
		cfs_op_unguard(op);
		cfs_dcache_drop_attr(op->c->dcache, ino);
		err = ESTALE;
	}
	if (!err)
		cfs_sizes_before_attr(op, ret_entry, fh);
	err = cfs_frozen_check(op, ino, err);
	if (cfs_frozen_of(op->c))
		ret_entry->attr_timeout = CFS_FROZEN_TIMEOUT_S;
	if (err)
		cfs_fuse_status(op, err);
	else if (!fh || !keep_known_mtime(op->c, fh, ret_entry))
		cfs_fuse_told(op, &ret_entry->attr);
	else
		cfs_kcopy_size_sent(fh->i, cfs_le64_to_cpu(ret_entry->attr.size));
	return !err;
}

static void reply_attr(struct cfs_op *op, const struct cfs_entry *entry)
{
	const struct stat st = cfs_fuse_stat(&entry->attr);

	cfs_op_finish(op);
	fuse_reply_attr(cfs_fuse_req(op), &st, entry->attr_timeout);
	cfs_op_end(op);
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const int rc = cfs_expire_admit(op.c, ino, op.tid);
	struct cfs_entry entry;

	cfs_follow_admit(op.c, ino, op.tid);
	if (rc)
		cfs_fuse_status(&op, -rc);
	else if (get_attr(&op, ino, fi, &entry))
		reply_attr(&op, &entry);
}

static struct statx_timestamp timestamp_of(const struct cfs_time *time)
{
	return (struct statx_timestamp){ .tv_sec = (int64_t)cfs_le64_to_cpu(time->sec),
					 .tv_nsec = cfs_le32_to_cpu(time->nsec) };
}

static struct statx statx_of(const struct cfs_attr *attr)
{
	const struct stat st = cfs_fuse_stat(attr);
	const uint32_t rdev = (uint32_t)st.st_rdev;

	return (struct statx){
		.stx_mask = STATX_BASIC_STATS | STATX_BTIME,
		.stx_blksize = (uint32_t)st.st_blksize,
		.stx_nlink = (uint32_t)st.st_nlink,
		.stx_uid = st.st_uid,
		.stx_gid = st.st_gid,
		.stx_mode = (uint16_t)st.st_mode,
		.stx_ino = st.st_ino,
		.stx_size = (uint64_t)st.st_size,
		.stx_blocks = (uint64_t)st.st_blocks,
		.stx_atime = timestamp_of(&attr->atime),
		.stx_mtime = timestamp_of(&attr->mtime),
		.stx_ctime = timestamp_of(&attr->ctime),
		.stx_btime = timestamp_of(&attr->btime),
		/* new_encode_dev(): minor bits 0-7 and 20-31, major bits 8-19 */
		.stx_rdev_major = (rdev >> 8) & 0xfff,
		.stx_rdev_minor = (rdev & 0xff) | ((rdev >> 12) & 0xfff00),
	};
}

static void op_statx(fuse_req_t req, fuse_ino_t ino, int flags, int mask, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_entry entry;
	struct statx sx;

	(void)flags, (void)mask;
	if (!get_attr(&op, ino, fi, &entry))
		return;
	sx = statx_of(&entry.attr);
	if (!op.guarded)
		cfs_op_finish(&op);
	fuse_reply_statx(req, 0, &sx, entry.attr_timeout);
	cfs_op_end(&op);
}

static struct cfs_time time_of(const struct timespec *ts)
{
	return (struct cfs_time){ .sec = cfs_cpu_to_le64((uint64_t)ts->tv_sec),
				  .nsec = cfs_cpu_to_le32((uint32_t)ts->tv_nsec) };
}

static struct cfs_setattr decode_setattr(const struct stat *st, int to_set)
{
	static const struct {
		int fuse;
		uint32_t sets, replaces;
	} bits[] = {
		{ FUSE_SET_ATTR_MODE, CFS_SA_MODE, 0 },
		{ FUSE_SET_ATTR_UID, CFS_SA_UID, 0 },
		{ FUSE_SET_ATTR_GID, CFS_SA_GID, 0 },
		{ FUSE_SET_ATTR_SIZE, CFS_SA_SIZE, 0 },
		{ FUSE_SET_ATTR_ATIME, CFS_SA_ATIME, 0 },
		{ FUSE_SET_ATTR_ATIME_NOW, CFS_SA_ATIME_NOW, CFS_SA_ATIME },
		{ FUSE_SET_ATTR_MTIME, CFS_SA_MTIME, 0 },
		{ FUSE_SET_ATTR_MTIME_NOW, CFS_SA_MTIME_NOW, CFS_SA_MTIME },
		{ FUSE_SET_ATTR_CTIME, CFS_SA_CTIME, 0 },
		{ FUSE_SET_ATTR_KILL_SUID, CFS_SA_KILLPRIV, 0 },
	};
	struct cfs_setattr set = {
		.mode = st->st_mode,
		.uid = st->st_uid,
		.gid = st->st_gid,
		.size = (uint64_t)st->st_size,
		.atime = time_of(&st->st_atim),
		.mtime = time_of(&st->st_mtim),
		.ctime = time_of(&st->st_ctim),
		.unprivileged = to_set & FUSE_SET_ATTR_KILL_SUID,
	};

	for (size_t i = 0; i < CFS_ARRAY_SIZE(bits); i++)
		if (to_set & bits[i].fuse)
			set.valid = (set.valid & ~bits[i].replaces) | bits[i].sets;
	return set;
}

static bool is_chown(long number)
{
#ifdef SYS_chown
	if (number == SYS_chown || number == SYS_lchown)
		return true;
#endif
	return number == SYS_fchown || number == SYS_fchownat;
}

/*
 * fuse_setattr() sends an empty request both for chown(-1, -1), without a permission check, and
 * before a buffered write to a privileged file. The write would clear the bits too, but only the
 * reply to SETATTR replaces the kernel's mode unconditionally.
 */
static int empty_setattr(struct cfs_op *op, uint64_t ino)
{
	struct cfs_syscall call;
	struct cfs_attr attr;
	const int err = cfs_op_getattr(op, ino, &attr);

	if (err || S_ISDIR(cfs_le32_to_cpu(attr.mode)))
		return err == ESTALE ? 0 : err; /* SETATTR itself handles removed inodes */
	if (!cfs_privs_loses_setid(op, &attr) ||
	    !cfs_caller_syscall(op->tid, CFS_CALLER_SLEEP_MS, &call))
		return 0;
	if (cfs_syscall_writes(call.number))
		return cfs_kernel_front.unprivileged(op) ? cfs_privs_clear_all(op, &attr) : 0;
	if (!is_chown(call.number))
		return 0;
	if (cfs_caller_is_user(op->tid, cfs_le32_to_cpu(attr.uid)) ||
	    cfs_caller_capable(op->tid, CAP_FOWNER))
		return cfs_privs_clear_all(op, &attr);
	return EPERM;
}

static int take_stores(struct cfs_client *c, uint64_t ino)
{
	struct cfs_data *d = cfs_has_data(c) ? cfs_data_find(c, ino) : NULL;
	const int rc = d ? cfs_data_take_stores(d) : 0;

	if (d)
		cfs_data_put(d);
	return cfs_op_errno(rc);
}

/*
 * No fsync can follow a truncation by name. knfsd sends none after any SETATTR, although NFS
 * requires it to be durable, and a caller that this client cannot see may be knfsd.
 */
static bool must_be_durable(const struct cfs_op *op, const struct cfs_setattr *set,
			    const struct fuse_file_info *fi)
{
	if (set->valid & CFS_SA_SIZE)
		return !fi;
	return !op->tid || cfs_knfsd_is_caller(op->tid);
}

static enum cfs_owner_right setattr_right(uint32_t valid)
{
	const uint32_t now = CFS_SA_ATIME_NOW | CFS_SA_MTIME_NOW;

	if (valid & (CFS_SA_UID | CFS_SA_GID))
		return CFS_RIGHT_CHOWN;
	if (valid & CFS_SA_MODE)
		return CFS_RIGHT_FOWNER;
	/* Those times come with a truncation, or from the kernel itself. */
	if (valid & (CFS_SA_SIZE | CFS_SA_CTIME) || !(valid & (now | CFS_SA_ATIME | CFS_SA_MTIME)))
		return CFS_RIGHT_NONE;
	return (valid & now) == now ? CFS_RIGHT_TOUCH : CFS_RIGHT_FOWNER;
}

static int set_attr(struct cfs_op *op, uint64_t ino, struct cfs_fh *fh,
		    const struct cfs_setattr *set, struct cfs_entry *ret_entry)
{
	int err;

	do
		err = cfs_ownership_check(op, ino, setattr_right(set->valid)) ?:
			      cfs_fs_setattr(op, ino, fh, set, ret_entry);
	while (cfs_op_owner_changed(op, &err));
	return err;
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set,
		       struct fuse_file_info *fi)
{
	struct cfs_setattr set = decode_setattr(st, to_set);
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_inode *renewed = NULL;
	struct cfs_fh *fh = NULL;
	struct cfs_entry entry;
	int err = to_set ? 0 : empty_setattr(&op, ino);

	set.sync = must_be_durable(&op, &set, fi);
	if (fi && (set.valid & CFS_SA_SIZE)) {
		fh = cfs_fuse_file(&op, fi);
		if (!fh)
			return;
		if (fh->i->data && cfs_append_is_stale_rollback(fh->i, op.tid))
			err = EBUSY; /* the kernel ignores the result */
	}
	/* The kernel writes no page back during a truncation. */
	if (!err && (set.valid & (CFS_SA_MTIME | CFS_SA_SIZE)) == CFS_SA_MTIME)
		err = take_stores(op.c, ino);
	if (set.valid & CFS_SA_SIZE)
		cfs_size_truncate_begin(op.c, ino);
	if (cfs_told_access_is_refresh(&op, set.valid))
		err = cfs_fs_getattr(&op, ino, NULL, &entry);
	else if (!err)
		err = set_attr(&op, ino, fh, &set, &entry);
	if (set.valid & CFS_SA_SIZE)
		cfs_size_truncate_end(op.c, ino);
	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	if (set.valid & CFS_SA_SIZE)
		cfs_append_truncated(op.c, ino, set.size);
	else
		renewed = cfs_sizes_renew(&op, &entry);
	op.after.mirror_ino = 0;
	cfs_told_access_set(&op, &entry.attr, set.valid);
	cfs_dir_access_told(op.c, &entry.attr, true);
	cfs_fuse_told(&op, &entry.attr);
	reply_attr(&op, &entry);
	cfs_sizes_sent(&op, renewed);
}

static void op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct statvfs sv;
	const int err = cfs_fs_statfs(&op, ino, &sv);

	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	cfs_op_finish(&op);
	fuse_reply_statfs(req, &sv);
	cfs_op_end(&op);
}

static void reply_value(struct cfs_op *op, int err, const struct iovec *value, size_t size)
{
	if (err || (size && value->iov_len > size)) {
		cfs_fuse_status(op, err ? err : ERANGE);
		return;
	}
	cfs_op_finish(op);
	if (size)
		fuse_reply_buf(cfs_fuse_req(op), value->iov_base, value->iov_len);
	else
		fuse_reply_xattr(cfs_fuse_req(op), value->iov_len);
	cfs_op_end(op);
}

static void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct iovec value;
	static const char acl[] = "system.posix_acl_";
	const bool written = cfs_sizes_before_xattr(&op, ino, name);
	const int err = cfs_frozen_check(&op, ino, cfs_fs_getxattr(&op, ino, name, &value));

	if (written)
		op.after.mirror_ino = 0; /* the kernel may not have that size yet */
	if (!err && !strncmp(name, acl, sizeof(acl) - 1))
		cfs_kernel_has_acl(op.c, ino);
	reply_value(&op, err, &value, size);
}

static void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct iovec names;
	const int err = cfs_frozen_check(&op, ino, cfs_fs_listxattr(&op, ino, &names));

	reply_value(&op, err, &names, size);
}

/* The kernel has just fetched a sticky directory's attributes, but only after it tested the owner. */
static enum cfs_owner_right setxattr_right(struct cfs_op *op, uint64_t ino, const char *name)
{
	struct cfs_attr attr;

	if (!strncmp(name, XATTR_SYSTEM_PREFIX, XATTR_SYSTEM_PREFIX_LEN) ||
	    !strcmp(name, XATTR_NAME_SELINUX))
		return CFS_RIGHT_FOWNER;
	if (strncmp(name, XATTR_USER_PREFIX, XATTR_USER_PREFIX_LEN) != 0 ||
	    !cfs_dcache_attr(op->c->dcache, ino, &attr))
		return CFS_RIGHT_NONE;
	return S_ISDIR(cfs_le32_to_cpu(attr.mode)) && cfs_le32_to_cpu(attr.mode) & S_ISVTX ?
		       CFS_RIGHT_FOWNER :
		       CFS_RIGHT_NONE;
}

static int set_xattr(struct cfs_op *op, uint64_t ino, const struct cfs_setxattr *set)
{
	const enum cfs_owner_right right = setxattr_right(op, ino, set->name);
	int err;

	do
		err = cfs_ownership_check(op, ino, right) ?: cfs_fs_setxattr(op, ino, set);
	while (cfs_op_owner_changed(op, &err));
	return err;
}

static void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value,
			size_t size, int flags)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const struct fuse_in_header *head = op.t->in;
	const struct fuse_setxattr_in *in = (const struct fuse_setxattr_in *)(head + 1);
	const struct cfs_setxattr set = {
		.name = name,
		.value = value,
		.size = size,
		.flags = (uint32_t)flags,
		/* libfuse does not pass this flag on */
		.kill_sgid = op.c->kernel->setxattr_ext &&
			     (in->setxattr_flags & FUSE_SETXATTR_ACL_KILL_SGID),
	};

	cfs_fuse_status(&op, set_xattr(&op, ino, &set));
}

static void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	const struct cfs_setxattr set = { .name = name, .flags = CFS_XATTR_REMOVE };
	struct cfs_op op = cfs_fuse_begin(req);

	cfs_fuse_status(&op, set_xattr(&op, ino, &set));
}

void cfs_fuse_attr_ops(struct fuse_lowlevel_ops *ops)
{
	ops->getattr = op_getattr;
	ops->statx = op_statx;
	ops->setattr = op_setattr;
	ops->statfs = op_statfs;
	ops->getxattr = op_getxattr;
	ops->listxattr = op_listxattr;
	ops->setxattr = op_setxattr;
	ops->removexattr = op_removexattr;
}
