// SPDX-License-Identifier: MIT
/* access.c - see access.h. */
#include "client/fuse/pages/access.h"

#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/caller/own_call.h"
#include "client/fuse/caller/task.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

/* Without the SETATTR, until some reply has probably been applied. */
#define SETTLE_NS (10 * CFS_NSEC_PER_SEC)
#define SETTLE_REPLIES 8u

struct cfs_told_access cfs_told_access(const struct cfs_attr *attr)
{
	return (struct cfs_told_access){ .mode = cfs_le32_to_cpu(attr->mode),
					 .uid = cfs_le32_to_cpu(attr->uid),
					 .gid = cfs_le32_to_cpu(attr->gid) };
}

void cfs_told_access_changed(struct cfs_told_access *told)
{
	told->changed_ns = cfs_boot_ns();
	told->replies_due = SETTLE_REPLIES;
}

static void observe(struct cfs_told_access *told, const struct cfs_attr *attr)
{
	const struct cfs_told_access now = cfs_told_access(attr);

	if (told->mode == now.mode && told->uid == now.uid && told->gid == now.gid)
		return;
	*told = now;
	cfs_told_access_changed(told);
}

bool cfs_told_access_is_new(struct cfs_inode *inode, const struct cfs_attr *attr, bool counts)
{
	struct cfs_told_access *told = &cfs_fuse_inode(inode)->access;
	bool is_new;

	CFS_LOCKED(&inode->lock);
	observe(told, attr);
	is_new = told->changed_ns &&
		 (told->replies_due || cfs_boot_ns() - told->changed_ns < SETTLE_NS);
	told->replies_due -= counts && told->replies_due;
	return is_new;
}

void cfs_told_access_set(const struct cfs_op *op, const struct cfs_attr *attr, uint32_t valid)
{
	struct cfs_inode *inode = cfs_inode_find(op->c, cfs_attr_ino(attr));
	const struct cfs_told_access now = cfs_told_access(attr);
	struct cfs_told_access *told;

	if (!inode)
		return;
	told = &cfs_fuse_inode(inode)->access;
	pthread_mutex_lock(&inode->lock);
	if (valid & CFS_SA_MODE)
		told->mode = now.mode;
	if (valid & CFS_SA_UID)
		told->uid = now.uid;
	if (valid & CFS_SA_GID)
		told->gid = now.gid;
	observe(told, attr);
	pthread_mutex_unlock(&inode->lock);
	cfs_inode_put(op->c, inode);
}

/* The SETATTR would wait for such a caller. No write overlaps its request either. */
static bool holds_inode_lock(uint32_t tid)
{
	struct cfs_syscall call;

	if (!cfs_caller_syscall(tid, CFS_CALLER_SLEEP_MS, &call))
		return false;
	switch (call.number) {
	case SYS_setxattr:
	case SYS_lsetxattr:
	case SYS_fsetxattr:
	case SYS_removexattr:
	case SYS_lremovexattr:
	case SYS_fremovexattr:
	case SYS_utimensat:
		return true;
	default:
		return false;
	}
}

/* Of all changes, this one does the least harm if a successor of the daemon carries it out. */
static enum cfs_own_result set_atime(struct cfs_own_call *call, int fd, uint64_t arg)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_NOW }, { .tv_nsec = UTIME_OMIT } };

	(void)call, (void)arg;
	return utimensat(fd, "", times, AT_EMPTY_PATH) ? CFS_OWN_NOT_DONE : CFS_OWN_DONE;
}

bool cfs_told_access_is_refresh(const struct cfs_op *op, uint32_t valid)
{
	return valid == CFS_SA_ATIME_NOW && cfs_task_is_own(op->tid);
}

static bool refresh(struct cfs_op *op, struct cfs_inode *inode, const struct cfs_attr *attr)
{
	struct cfs_fuse_inode *fuse = cfs_fuse_inode(inode);
	struct cfs_own_file file = { .ino = inode->ino, .generation = cfs_le64_to_cpu(attr->gen) };
	uint64_t change;
	bool done;

	pthread_mutex_lock(&inode->lock);
	observe(&fuse->access, attr);
	change = fuse->access.tried || fuse->io.mode == CFS_IO_CLOSED ? 0 : fuse->access.changed_ns;
	file.tid = cfs_kcopy_of(inode)->writers.tids[0];
	pthread_mutex_unlock(&inode->lock);
	if (!change || cfs_task_is_own(op->tid))
		return false;
	cfs_op_unguard(op);
	if (holds_inode_lock(op->tid))
		return true;
	done = cfs_own_call(op, &file, set_atime, 0) == CFS_OWN_DONE;
	if (!done)
		cfs_count(op->c, access_refresh_failed);
	pthread_mutex_lock(&inode->lock);
	if (fuse->access.changed_ns == change) {
		fuse->access.tried = !done;
		fuse->access.changed_ns = done ? 0 : change;
	}
	pthread_mutex_unlock(&inode->lock);
	return true;
}

bool cfs_told_access_refresh(struct cfs_op *op, const struct cfs_attr *attr)
{
	struct cfs_inode *inode = S_ISREG(cfs_le32_to_cpu(attr->mode)) ?
					  cfs_inode_find(op->c, cfs_attr_ino(attr)) :
					  NULL;
	const bool unguarded = inode && refresh(op, inode, attr);

	cfs_inode_put(op->c, inode);
	return unguarded;
}
