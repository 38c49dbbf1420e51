// SPDX-License-Identifier: MIT
/* kernel_opens.c - see kernel_opens.h. */
#include "client/fuse/ops/kernel_opens.h"

#include "client/bpf/accel.h"
#include "client/cache/open_table.h"
#include "client/data/data.h"
#include "client/fs/atime/atime.h"
#include "client/fuse/adapter.h"

_Static_assert(CFS_FHS_MAX < CFS_OPEN_HANDLE_TAG, "the client's own handles lack the tag");

/* An open that has not chosen its path yet may be a writer's, or may want passthrough. */
void cfs_kernel_opens_offer(struct cfs_client *c, const struct cfs_open *open)
{
	struct cfs_inode *base = open->fh->i;
	const struct cfs_fuse_inode *inode = cfs_fuse_inode(base);

	if (!cfs_client_opens(c) || open->flags & (O_ACCMODE | O_TRUNC | O_DIRECT))
		return;
	cfs_accel_resume_opens(c);
	pthread_mutex_lock(&base->lock);
	if (base->n_open == inode->io.n[CFS_IO_CACHED] && !base->orphan && !inode->opens.locked)
		cfs_data_offer(base->data, &open->attr);
	pthread_mutex_unlock(&base->lock);
	cfs_atime_check_offer(c, &open->attr);
}

/* ---- with the inode's lock held ---- */

static struct cfs_fuse_fh *new_handle(struct cfs_client *c, struct cfs_inode *inode,
				      const struct cfs_attr *attr)
{
	struct cfs_fuse_fh *fh = cfs_fuse_fh(cfs_fh_adopt(c, inode, attr));

	fh->io = cfs_iostate_open(&cfs_fuse_inode(inode)->io, CFS_IO_CACHED);
	CFS_ASSERT(fh->io == CFS_IO_CACHED);
	return fh;
}

/* False if there is no descriptor. */
static bool adopt(struct cfs_client *c, struct cfs_inode *inode, struct cfs_attr *ret_attr)
{
	struct cfs_kernel_opens *opens = &cfs_fuse_inode(inode)->opens;

	if (!cfs_open_table_adopt(cfs_client_opens(c), inode->ino,
				  opens->locked ? CFS_OPEN_LOCKED : 0, ret_attr))
		return false;
	if (!opens->shared)
		opens->shared = new_handle(c, inode, ret_attr);
	return true;
}

void cfs_kernel_opens_adopt(struct cfs_client *c, struct cfs_inode *inode)
{
	struct cfs_attr attr;

	if (cfs_open_table_withdraw(cfs_client_opens(c), inode->ino))
		adopt(c, inode, &attr);
}

static struct cfs_fuse_fh **find_locker(struct cfs_inode *inode, uint64_t number)
{
	struct cfs_fuse_fh **link = &cfs_fuse_inode(inode)->opens.lockers;

	while (*link && (*link)->number != number)
		link = &(*link)->next;
	return link;
}

/* ---- requests ---- */

struct cfs_fh *cfs_kernel_open_handle(struct cfs_client *c, uint64_t ino, uint64_t number)
{
	struct cfs_inode *inode = cfs_inode_get(c, ino);
	struct cfs_fuse_fh *fh;
	struct cfs_attr attr;

	if (!inode)
		return NULL;
	pthread_mutex_lock(&inode->lock);
	if (!cfs_fuse_inode(inode)->opens.shared)
		adopt(c, inode, &attr);
	fh = *find_locker(inode, number) ?: cfs_fuse_inode(inode)->opens.shared;
	pthread_mutex_unlock(&inode->lock);
	cfs_inode_put(c, inode);
	return fh ? &fh->base : NULL;
}

struct cfs_fh *cfs_kernel_opens_lock(struct cfs_client *c, struct cfs_fh *fh, uint64_t number)
{
	struct cfs_inode *inode = fh->i;
	struct cfs_attr attr;

	pthread_mutex_lock(&inode->lock);
	cfs_fuse_inode(inode)->opens.locked = true;
	if (cfs_open_table_withdraw(cfs_client_opens(c), inode->ino) && adopt(c, inode, &attr) &&
	    cfs_is_kernel_open(number)) {
		struct cfs_fuse_fh **link = find_locker(inode, number);

		if (!*link) {
			*link = new_handle(c, inode, &attr);
			(*link)->number = number;
		}
		fh = &(*link)->base;
	}
	pthread_mutex_unlock(&inode->lock);
	return fh->id ? fh : NULL;
}

void cfs_kernel_open_release(struct cfs_op *op, uint64_t ino, uint64_t number,
			     const uint64_t *flock_owner)
{
	struct cfs_client *c = op->c;
	struct cfs_fuse_fh *locker = NULL, *shared = NULL;
	struct cfs_inode *inode = cfs_open_table_release_plain(cfs_client_opens(c), ino) ?
					  NULL :
					  cfs_inode_find(c, ino);

	if (cfs_client_opens(c))
		cfs_accel_count_release(c);
	if (inode) {
		struct cfs_kernel_opens *opens = &cfs_fuse_inode(inode)->opens;
		struct cfs_fuse_fh **link;

		pthread_mutex_lock(&inode->lock);
		link = find_locker(inode, number);
		locker = *link;
		if (locker)
			*link = locker->next;
		if (cfs_open_table_release(cfs_client_opens(c), ino)) {
			shared = opens->shared;
			opens->shared = NULL;
		}
		pthread_mutex_unlock(&inode->lock);
	}
	if (locker)
		cfs_fs_release(op, &locker->base, flock_owner);
	cfs_fuse_status(op, 0);
	if (locker)
		cfs_fh_put(c, &locker->base);
	if (shared)
		cfs_fh_put(c, &shared->base);
	cfs_inode_put(c, inode);
}
