// SPDX-License-Identifier: MIT
/* async.c - see async.h. Predictions must match server/meta/ops/op_namespace.c and op_attr.c exactly. */
#include "client/fs/async.h"

#include "client/fs/intents.h"
#include "client/fs/junction.h"

#include <claudefs/wire_trash.h>
#include <linux/fs.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <linux/xattr.h>
#include <sched.h>
#include <time.h>

enum {
	CLAIM_YIELDS = 32,
	CLAIM_NAPS = 20, /* then the operation is synchronous */
	CLAIM_NAP_NS = 50000,
};

struct attempt {
	struct cfs_op *op;
	struct cfs_op_req *r;
	struct cfs_new_intent intent;
	struct cfs_attr dir;
	uint64_t claimed[CFS_INTENT_DIRS];
	unsigned n_claimed;
};

static uint32_t mode_of(const struct cfs_attr *attr)
{
	return cfs_le32_to_cpu(attr->mode);
}

static bool has_flag(const struct cfs_attr *attr, uint32_t flags)
{
	return cfs_le32_to_cpu(attr->flags) & flags;
}

/* Excludes this client's other mutations of @ino, whose results the cache may not show yet. */
static bool claim(struct attempt *a, uint64_t ino)
{
	for (unsigned i = 0; i < a->n_claimed; i++)
		if (cfs_busy_shared(a->claimed[i], ino))
			return true;
	for (unsigned tries = 0; !cfs_busy_try(a->op->c, ino); tries++) {
		if (tries == CLAIM_YIELDS + CLAIM_NAPS)
			return false;
		if (tries < CLAIM_YIELDS)
			sched_yield();
		else
			nanosleep(&(struct timespec){ .tv_nsec = CLAIM_NAP_NS }, NULL);
	}
	a->claimed[a->n_claimed++] = ino;
	return true;
}

static bool get_attr(const struct attempt *a, uint64_t ino, struct cfs_attr *ret_attr)
{
	return cfs_dcache_attr(a->op->c->dcache, ino, ret_attr) && ret_attr->nlink &&
	       !has_flag(ret_attr, CFS_IF_IMMUTABLE);
}

/*
 * For a mount without `nowsync`. The flag may be outdated, which costs one refused DELEGATE: the reply
 * to a change of an entry then corrects it. Other replies would not, so other changes do not ask.
 */
static bool volume_permits(const struct attempt *a, uint64_t dir)
{
	const bool changes_entry =
		a->r->opcode != CFS_OP_SETATTR && a->r->opcode != CFS_OP_SETXATTR;
	struct cfs_attr attr;

	if (!a->op->tid) /* An unknown caller may be the kernel's NFS server. */
		return false;
	if (!changes_entry)
		return cfs_intents_holds(a->op->c, dir);
	return get_attr(a, dir, &attr) && has_flag(&attr, CFS_IF_NOWSYNC);
}

static bool may_defer(const struct attempt *a, uint64_t dir)
{
	const struct cfs_op *op = a->op;

	return !cfs_ino_is_view(dir) && (op->c->o.nowsync || volume_permits(a, dir)) &&
	       !(op->is_knfsd && op->is_knfsd(op->tid)); /* it would send no fsync */
}

static bool enter(struct attempt *a, uint64_t dir)
{
	struct cfs_client *c = a->op->c;
	struct timespec now;

	if (!may_defer(a, dir) || !claim(a, dir) || !cfs_intents_delegate(c, dir) ||
	    !cfs_intents_reserve(c, dir))
		return false;
	a->r->break_gen = cfs_client_break_gen(c);
	if (!get_attr(a, dir, &a->dir) || has_flag(&a->dir, CFS_IF_AUTO_VOLUMES))
		return false;
	clock_gettime(CLOCK_REALTIME, &now);
	a->intent.time = (struct cfs_time){ .sec = cfs_cpu_to_le64((uint64_t)now.tv_sec),
					    .nsec = cfs_cpu_to_le32((uint32_t)now.tv_nsec) };
	a->intent.dirs[0] = dir;
	a->intent.dotdot = cfs_le64_to_cpu(a->dir.dotdot);
	return true;
}

static enum cfs_dcache_hit find(const struct attempt *a, const struct iovec *name,
				uint64_t *ret_ino)
{
	return cfs_dcache_name(a->op->c->dcache, a->intent.dirs[0], name->iov_base, name->iov_len,
			       0, ret_ino);
}

/* An inode that loses its entry: a file with no other link, or a delegated subdirectory. */
static bool take_child(struct attempt *a, uint64_t ino, unsigned slot, struct cfs_attr *ret_attr)
{
	if (!cfs_same_shard(ino, a->intent.dirs[0]) || !claim(a, ino) ||
	    !get_attr(a, ino, ret_attr))
		return false;
	if (!S_ISDIR(mode_of(ret_attr)))
		return ret_attr->parent == a->dir.ino;
	a->intent.dirs[slot] = ino;
	/* Another client may change it until the delegation is granted. */
	return cfs_intents_delegate(a->op->c, ino) && get_attr(a, ino, ret_attr) &&
	       !has_flag(ret_attr, CFS_IF_VOLUME | CFS_IF_SNAPSHOTS);
}

static void touch(const struct attempt *a, struct cfs_attr *attr)
{
	attr->ctime = cfs_time_after(attr->ctime, a->intent.time);
	attr->change = cfs_cpu_to_le64(cfs_le64_to_cpu(attr->change) + 1);
}

static void change_dir(struct attempt *a, int entries, int links)
{
	a->dir.size = cfs_cpu_to_le64(cfs_le64_to_cpu(a->dir.size) + (uint64_t)entries);
	a->dir.nlink = cfs_cpu_to_le32(cfs_le32_to_cpu(a->dir.nlink) + (uint32_t)links);
	a->dir.mtime = cfs_time_after(a->dir.mtime, a->intent.time);
	touch(a, &a->dir);
}

/* Returns the V bits for the victim. */
static uint32_t remove_link(const struct attempt *a, struct cfs_attr *victim, bool open)
{
	victim->nlink = 0;
	touch(a, victim);
	if (open && !S_ISDIR(mode_of(victim)))
		victim->parent = 0;
	return open ? 0 : CFS_V_GONE;
}

static void count_inode(struct attempt *a, cfs_le32 uid, cfs_le32 gid)
{
	a->intent.counts = true;
	a->intent.uid = cfs_le32_to_cpu(uid);
	a->intent.gid = cfs_le32_to_cpu(gid);
}

static bool commit_as(struct attempt *a, const struct cfs_op_req *r)
{
	a->intent.opcode = r->opcode;
	a->intent.body[0] = (struct iovec){ (void *)(uintptr_t)r->fixed, r->fixed_len };
	a->intent.body[1] = r->more[0];
	a->intent.body[2] = r->more[1];
	return cfs_intents_add(a->op->c, &a->intent);
}

static bool commit(struct attempt *a)
{
	return commit_as(a, a->r);
}

static bool reply(const struct attempt *a, const void *rep, size_t size)
{
	memcpy(a->r->rep ? a->r->rep : cfs_thread_buf(a->op->t), rep, size);
	a->r->rep_len = (uint32_t)size;
	return true;
}

static bool is_valid_node(uint32_t mode, const struct iovec *name, const struct iovec *target)
{
	if (cfs_name_check(name->iov_base, name->iov_len, false))
		return false;
	return S_ISLNK(mode) ? target->iov_len > 0 :
			       S_ISREG(mode) || S_ISDIR(mode) || S_ISFIFO(mode) || S_ISSOCK(mode) ||
				       S_ISCHR(mode) || S_ISBLK(mode);
}

static struct cfs_attr new_attr(const struct attempt *a, const struct cfs_mknode_req *req)
{
	const uint32_t asked = cfs_le32_to_cpu(req->mode) & (S_IFMT | 07777);
	const bool inherits_group = mode_of(&a->dir) & S_ISGID, is_dir = S_ISDIR(asked);
	const uint32_t mode = S_ISLNK(asked) ? S_IFLNK | 0777 :
					       asked & ~(cfs_le32_to_cpu(req->cred.umask) & 0777);
	const cfs_le64 ino = cfs_cpu_to_le64(a->intent.ino);
	const uint32_t layout =
		is_dir || S_ISREG(mode) ? cfs_le32_to_cpu(a->dir.flags) & CFS_IF_LAYOUT_MASK : 0;
	const uint32_t nowsync = is_dir ? cfs_le32_to_cpu(a->dir.flags) & CFS_IF_NOWSYNC : 0;

	return (struct cfs_attr){
		.ino = ino,
		.gen = cfs_cpu_to_le64(a->intent.gen),
		.size = cfs_cpu_to_le64(cfs_le32_to_cpu(req->target_len)),
		.atime = a->intent.time,
		.mtime = a->intent.time,
		.ctime = a->intent.time,
		.btime = a->intent.time,
		.change = cfs_cpu_to_le64(1),
		.parent = is_dir ? ino : a->dir.ino,
		.mode = cfs_cpu_to_le32(mode | (is_dir && inherits_group ? S_ISGID : 0)),
		.nlink = cfs_cpu_to_le32(is_dir ? 2 : 1),
		.uid = req->cred.uid,
		.gid = inherits_group ? a->dir.gid : req->cred.gid,
		.rdev = S_ISCHR(mode) || S_ISBLK(mode) ? req->rdev : 0,
		.flags = cfs_cpu_to_le32(layout | nowsync | (S_ISREG(mode) ? CFS_IF_BLOCKS : 0)),
		.dotdot = is_dir ? a->dir.ino : 0,
	};
}

static bool make(struct attempt *a, const struct cfs_mknode_req *req)
{
	const uint32_t mode = cfs_le32_to_cpu(req->mode), flags = cfs_le32_to_cpu(req->flags);
	const struct iovec *name = &a->r->more[0];
	struct cfs_make_rep rep = { .entry.inline_len = 0 };
	uint64_t ino;

	if ((flags & CFS_MK_TMPFILE) || !is_valid_node(mode, name, &a->r->more[1]) ||
	    !enter(a, cfs_le64_to_cpu(req->dir)) || has_flag(&a->dir, CFS_IF_ACL) ||
	    find(a, name, &ino) != CFS_DC_ABSENT)
		return false;
	a->intent.makes_dir = S_ISDIR(mode);
	count_inode(a, req->cred.uid, mode_of(&a->dir) & S_ISGID ? a->dir.gid : req->cred.gid);
	if (!commit(a))
		return false;
	rep.entry.attr = new_attr(a, req);
	rep.entry.valid =
		cfs_cpu_to_le32(CFS_V_ENTRY | CFS_V_ATTR | CFS_V_DIRATTR | a->intent.policy |
				(a->intent.policy & CFS_V_LIMITED ? CFS_V_CREDITED : 0));
	if (S_ISREG(mode) && (flags & CFS_MK_LEASE))
		rep.entry.lease = cfs_cpu_to_le32(CFS_LEASE_EXCL);
	change_dir(a, 1, S_ISDIR(mode));
	rep.dirattr = a->dir;
	return reply(a, &rep, sizeof(rep));
}

static bool unlink_entry(struct attempt *a, const struct cfs_unlink_req *req)
{
	const bool is_open = cfs_unlink_is_open(req);
	struct cfs_unlink_rep rep = { .orphan = cfs_cpu_to_le32(is_open) };

	if (!enter(a, cfs_le64_to_cpu(req->dir)) ||
	    find(a, &a->r->more[0], &a->intent.ino) != CFS_DC_PRESENT ||
	    a->intent.ino != cfs_le64_to_cpu(req->hint_ino) ||
	    !take_child(a, a->intent.ino, 1, &rep.attr))
		return false;
	count_inode(a, rep.attr.uid, rep.attr.gid);
	/* A directory's size is its number of entries. */
	if (S_ISDIR(mode_of(&rep.attr)) != req->rmdir || (req->rmdir && rep.attr.size) ||
	    !commit(a))
		return false;
	rep.valid =
		cfs_cpu_to_le32(CFS_V_ENTRY | CFS_V_DIRATTR | remove_link(a, &rep.attr, is_open));
	change_dir(a, -1, -req->rmdir);
	rep.dirattr = a->dir;
	return reply(a, &rep, sizeof(rep));
}

static bool may_replace(struct attempt *a, const struct cfs_attr *moved,
			struct cfs_attr *ret_victim)
{
	return a->intent.victim != a->intent.ino &&
	       take_child(a, a->intent.victim, 2, ret_victim) &&
	       S_ISDIR(mode_of(moved)) == S_ISDIR(mode_of(ret_victim)) &&
	       !(S_ISDIR(mode_of(ret_victim)) && ret_victim->size);
}

static bool rename_entry(struct attempt *a, const struct cfs_rename_req *req)
{
	const uint32_t flags = cfs_le32_to_cpu(req->flags);
	const struct iovec *new_name = &a->r->more[1];
	struct {
		struct cfs_rename_rep rep;
		struct cfs_attr dirattr;
	} out = { .rep.valid = 0 };
	uint32_t valid = CFS_V_ENTRY | CFS_V_ATTR | CFS_V_DIRATTR;

	if (req->old_dir != req->new_dir || (flags & ~(uint32_t)RENAME_NOREPLACE) ||
	    cfs_name_check(new_name->iov_base, new_name->iov_len, false) ||
	    !enter(a, cfs_le64_to_cpu(req->old_dir)) ||
	    find(a, &a->r->more[0], &a->intent.ino) != CFS_DC_PRESENT ||
	    find(a, new_name, &a->intent.victim) == CFS_DC_MISS ||
	    a->intent.victim != cfs_le64_to_cpu(req->hint_ino) ||
	    !take_child(a, a->intent.ino, 1, &out.rep.attr))
		return false;
	if (a->intent.victim &&
	    (flags || !req->stored || !may_replace(a, &out.rep.attr, &out.rep.other)))
		return false;
	if (a->intent.victim)
		count_inode(a, out.rep.other.uid, out.rep.other.gid);
	if (!commit(a))
		return false;
	touch(a, &out.rep.attr);
	if (a->intent.victim) {
		valid |= remove_link(a, &out.rep.other, req->hint_open);
		out.rep.orphan = cfs_cpu_to_le32(req->hint_open);
	}
	change_dir(a, -!!a->intent.victim, -S_ISDIR(mode_of(&out.rep.other)));
	out.rep.valid = cfs_cpu_to_le32(valid);
	out.dirattr = a->dir;
	return reply(a, &out, sizeof(out));
}

static void change_attr(const struct attempt *a, const struct cfs_setattr_req *req,
			struct cfs_attr *attr)
{
	const uint32_t valid = cfs_le32_to_cpu(req->valid);
	uint32_t mode = mode_of(attr);

	if (valid & CFS_SA_UID)
		attr->uid = req->uid;
	if (valid & CFS_SA_GID)
		attr->gid = req->gid;
	if ((valid & CFS_SA_KILLPRIV) && !S_ISDIR(mode))
		mode &= ~(uint32_t)(S_ISUID | (mode & S_IXGRP ? S_ISGID : 0));
	if (valid & CFS_SA_MODE)
		mode = (mode & S_IFMT) | (cfs_le32_to_cpu(req->mode) & 07777);
	attr->mode = cfs_cpu_to_le32(mode);
	touch(a, attr);
	if (valid & (CFS_SA_ATIME | CFS_SA_ATIME_NOW))
		attr->atime = valid & CFS_SA_ATIME_NOW ? a->intent.time : req->atime;
	if (valid & (CFS_SA_MTIME | CFS_SA_MTIME_NOW))
		attr->mtime = valid & CFS_SA_MTIME_NOW ? a->intent.time : req->mtime;
	if (valid & CFS_SA_CTIME)
		attr->ctime = req->ctime;
}

static bool has_valid_times(const struct cfs_setattr_req *req)
{
	const uint32_t valid = cfs_le32_to_cpu(req->valid);

	return !((valid & CFS_SA_ATIME) && cfs_le32_to_cpu(req->atime.nsec) >= CFS_NSEC_PER_SEC) &&
	       !((valid & CFS_SA_MTIME) && cfs_le32_to_cpu(req->mtime.nsec) >= CFS_NSEC_PER_SEC) &&
	       !((valid & CFS_SA_CTIME) && cfs_le32_to_cpu(req->ctime.nsec) >= CFS_NSEC_PER_SEC);
}

static bool is_chown(const struct cfs_setattr_req *req, const struct cfs_attr *attr)
{
	const uint32_t valid = cfs_le32_to_cpu(req->valid);

	return ((valid & CFS_SA_UID) && req->uid != attr->uid) ||
	       ((valid & CFS_SA_GID) && req->gid != attr->gid);
}

/* A chown must recall the inode's entry, which a directory's own delegation does not cover. */
static bool needs_entry_recall(const struct attempt *a, const struct cfs_attr *attr)
{
	const uint64_t parent = cfs_le64_to_cpu(attr->dotdot);

	return a->intent.chown && S_ISDIR(mode_of(attr)) &&
	       !(cfs_same_shard(parent, a->intent.ino) && cfs_intents_delegate(a->op->c, parent));
}

/* An inode without ACLs whose attributes are to change. */
static bool take_inode(struct attempt *a, uint64_t ino, struct cfs_attr *attr)
{
	if (!get_attr(a, ino, attr) || !attr->parent || !enter(a, cfs_le64_to_cpu(attr->parent)) ||
	    !claim(a, ino))
		return false;
	a->intent.ino = ino;
	return get_attr(a, ino, attr) && attr->parent == a->dir.ino &&
	       !has_flag(attr, CFS_IF_ACL | CFS_IF_CAPS) && cfs_op_owner_matches(a->op, attr);
}

static bool set_attr(struct attempt *a, const struct cfs_setattr_req *req)
{
	struct cfs_attr_rep rep = { .valid = cfs_cpu_to_le32(CFS_V_ATTR) };

	if ((cfs_le32_to_cpu(req->valid) &
	     (CFS_SA_SIZE | CFS_SA_IMMUTABLE | CFS_SA_MUTABLE | CFS_SA_LAYOUT)) ||
	    !has_valid_times(req) || !take_inode(a, cfs_le64_to_cpu(req->ino), &rep.attr))
		return false;
	a->intent.chown = is_chown(req, &rep.attr);
	if (needs_entry_recall(a, &rep.attr) || !commit(a))
		return false;
	change_attr(a, req, &rep.attr);
	return reply(a, &rep, sizeof(rep));
}

/* Returns the permission bits of an ACL that says no more than a mode, or -1. */
static int mode_of_acl(const void *value, size_t size)
{
	static const uint16_t tags[] = { ACL_USER_OBJ, ACL_GROUP_OBJ, ACL_OTHER };
	struct {
		struct posix_acl_xattr_header header;
		struct posix_acl_xattr_entry entries[CFS_ARRAY_SIZE(tags)];
	} acl;
	int mode = 0;

	if (size != sizeof(acl))
		return -1;
	memcpy(&acl, value, sizeof(acl));
	if (le32toh(acl.header.a_version) != POSIX_ACL_XATTR_VERSION)
		return -1;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(tags); i++) {
		const uint16_t permissions = le16toh(acl.entries[i].e_perm);

		if (le16toh(acl.entries[i].e_tag) != tags[i] || permissions > S_IRWXO)
			return -1;
		mode = mode << 3 | permissions;
	}
	return mode;
}

static bool is_named(const struct iovec *name, const char *text)
{
	return name->iov_len == strlen(text) && !memcmp(name->iov_base, text, name->iov_len);
}

/*
 * cp(1) sets modes through ACLs, and removes default ACLs that do not exist. On an inode without
 * ACLs, each of these equals a SETATTR.
 */
static bool set_acl(struct attempt *a, const struct cfs_setxattr_req *req)
{
	const struct iovec *name = &a->r->more[0], *value = &a->r->more[1];
	const bool is_access = is_named(name, XATTR_NAME_POSIX_ACL_ACCESS);
	const bool removes = cfs_le32_to_cpu(req->flags) == CFS_XATTR_REMOVE &&
			     (is_access || is_named(name, XATTR_NAME_POSIX_ACL_DEFAULT));
	const int permissions =
		is_access && !req->flags ? mode_of_acl(value->iov_base, value->iov_len) : -1;
	struct cfs_attr_rep rep = { .valid = cfs_cpu_to_le32(CFS_V_ATTR) };
	struct cfs_setattr_req set = { .ino = req->ino };
	const struct cfs_op_req equal = { .opcode = CFS_OP_SETATTR,
					  .fixed = &set,
					  .fixed_len = sizeof(set) };

	if ((!removes && permissions < 0) || !take_inode(a, cfs_le64_to_cpu(req->ino), &rep.attr) ||
	    S_ISLNK(mode_of(&rep.attr)))
		return false;
	if (!removes) {
		uint32_t special = mode_of(&rep.attr) & (S_ISUID | S_ISGID | S_ISVTX);

		if (cfs_le32_to_cpu(req->extra) & CFS_XATTR_KILL_SGID)
			special &= ~(uint32_t)S_ISGID;
		set.valid = cfs_cpu_to_le32(CFS_SA_MODE);
		set.mode = cfs_cpu_to_le32(special | (uint32_t)permissions);
	}
	if (!commit_as(a, &equal))
		return false;
	change_attr(a, &set, &rep.attr);
	return reply(a, &rep, sizeof(rep));
}

static bool run(struct attempt *a)
{
	switch (a->r->opcode) {
	case CFS_OP_MKNODE:
		return make(a, a->r->fixed);
	case CFS_OP_UNLINK:
		return unlink_entry(a, a->r->fixed);
	case CFS_OP_RENAME:
		return rename_entry(a, a->r->fixed);
	case CFS_OP_SETATTR:
		return set_attr(a, a->r->fixed);
	case CFS_OP_SETXATTR:
		return set_acl(a, a->r->fixed);
	default:
		return false;
	}
}

bool cfs_async_call(struct cfs_op *op, struct cfs_op_req *r)
{
	struct attempt a = { .op = op, .r = r };
	bool done;

	/* An operation that has already sent a mutation finishes synchronously. */
	if (!cfs_intents_enabled(op->c) || op->t->n_busy ||
	    !(cfs_client_features(op->c) & CFS_FEAT_DELEGATE) ||
	    !cfs_op_ttl(op->c, cfs_get_le64(r->fixed)).until_ns)
		return false;
	done = run(&a);
	for (unsigned i = 0; i < a.n_claimed; i++) {
		if (done)
			cfs_busy_end_later(op->c, a.claimed[i]);
		else
			cfs_busy_end(op->c, a.claimed[i]);
	}
	return done;
}
