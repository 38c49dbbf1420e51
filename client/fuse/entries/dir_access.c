// SPDX-License-Identifier: MIT
/* dir_access.c - see dir_access.h. */
#include "client/fuse/entries/dir_access.h"

#include "base/hash.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/own_call.h"
#include "client/fuse/caller/task.h"

#include <fcntl.h>
#include <sys/stat.h>

#define ATTEMPTS_MAX 32u

static uint64_t *slot_of(struct cfs_client *c, const struct cfs_attr *attr)
{
	const bool is_dir = S_ISDIR(cfs_le32_to_cpu(attr->mode));

	return &c->kernel->dir_access[is_dir]
				     [cfs_hash_u64(cfs_attr_ino(attr)) % CFS_DIR_ACCESS_SLOTS];
}

/* The upper half identifies the inode, and the lower half its mode and owner. */
static uint64_t digest(const struct cfs_attr *attr)
{
	const uint64_t owner =
		(uint64_t)cfs_le32_to_cpu(attr->uid) << 32 | cfs_le32_to_cpu(attr->gid);

	return cfs_hash_u64(cfs_attr_ino(attr)) >> 32 << 32 |
	       (uint32_t)(cfs_hash_u64(owner) ^ cfs_le32_to_cpu(attr->mode));
}

bool cfs_dir_access_is_outdated(struct cfs_client *c, const struct cfs_attr *attr)
{
	const uint64_t told = __atomic_load_n(slot_of(c, attr), __ATOMIC_ACQUIRE),
		       now = digest(attr);

	return told != now && told >> 32 == now >> 32;
}

static bool is_open_file(struct cfs_client *c, uint64_t ino)
{
	struct cfs_inode *inode = cfs_inode_find(c, ino);
	bool is_open;

	if (!inode)
		return false;
	pthread_mutex_lock(&inode->lock);
	is_open = cfs_fuse_inode(inode)->io.mode != CFS_IO_CLOSED;
	pthread_mutex_unlock(&inode->lock);
	cfs_inode_put(c, inode);
	return is_open;
}

void cfs_dir_access_told(struct cfs_client *c, const struct cfs_attr *attr, bool applied)
{
	uint64_t *slot = slot_of(c, attr);

	if (applied || __atomic_load_n(slot, __ATOMIC_ACQUIRE) >> 32 != digest(attr) >> 32)
		__atomic_store_n(slot, digest(attr), __ATOMIC_RELEASE);
}

static enum cfs_own_result stat_until_applied(struct cfs_own_call *call, int fd, uint64_t arg)
{
	const unsigned mask = STATX_MODE | STATX_UID | STATX_GID;
	struct statx replied, cached;

	(void)call, (void)arg;
	for (unsigned i = 0; i < ATTEMPTS_MAX; i++) {
		if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, mask, &replied) ||
		    statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, mask, &cached))
			break;
		if (cached.stx_mode == replied.stx_mode && cached.stx_uid == replied.stx_uid &&
		    cached.stx_gid == replied.stx_gid)
			return CFS_OWN_DONE;
	}
	return CFS_OWN_NOT_DONE;
}

bool cfs_dir_access_refresh(struct cfs_op *op, const struct cfs_attr *attr)
{
	const uint64_t ino = cfs_attr_ino(attr);
	const struct cfs_own_file file = {
		.ino = ino, .generation = ino == FUSE_ROOT_ID ? 0 : cfs_le64_to_cpu(attr->gen)
	};

	if (!cfs_dir_access_is_outdated(op->c, attr) || is_open_file(op->c, ino) ||
	    cfs_task_is_own(op->tid))
		return false;
	cfs_op_unguard(op);
	if (cfs_own_call(op, &file, stat_until_applied, 0) != CFS_OWN_DONE)
		cfs_count(op->c, access_refresh_failed);
	cfs_dir_access_told(op->c, attr, true);
	return true;
}
