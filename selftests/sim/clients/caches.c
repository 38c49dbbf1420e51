// SPDX-License-Identifier: MIT
/* caches.c - see caches.h. */
#include "selftests/sim/clients/caches.h"

#include <claudefs/wire_shard.h>
#include <claudefs/wire_volume.h>

#include "selftests/sim/clients/kernel.h"
#include "selftests/sim/clients/mount.h"

static uint64_t look_up(struct cfs_meta *meta, uint64_t dir, const char *name)
{
	static uint8_t reply[CFS_BODY_MAX];
	const uint32_t length = (uint32_t)strlen(name);
	struct {
		struct cfs_lookup_req head;
		char name[NAME_BYTES];
	} request = { .head = { .dir = cfs_cpu_to_le64(dir),
				.name_len = cfs_cpu_to_le32(length) } };
	uint32_t size;

	memcpy(request.name, name, length);
	if (cfs_meta_read(meta, CFS_OP_LOOKUP, 0, &request, sizeof(request.head) + length, reply,
			  &size))
		return 0;
	return cfs_get_le64(reply + offsetof(struct cfs_entry_rep, attr.ino));
}

/* The kernel has the volume's root, which the directory's shard does not know. */
static bool is_junction(const struct kernel_inode *dir, const struct dentry *d)
{
	return d->ino && cfs_shard_of(d->ino) != cfs_shard_of(dir->ino);
}

static void audit(struct cfs_meta *meta, const struct mount *mount,
		  const struct kernel_inode *inode)
{
	const struct cfs_attr *cached = &inode->attr;
	struct cfs_attr attr;

	if (cfs_meta_getattr(meta, inode->ino, &attr))
		return;
	if (now() < inode->attr_until_ns &&
	    (attr.mode != cached->mode || attr.uid != cached->uid || attr.gid != cached->gid))
		fail("m%u caches an old mode or owner of inode %" PRIu64, mount->id, inode->ino);
	for (const struct dentry *d = inode->entries; d; d = d->next)
		if (now() < d->until_ns && d->name[0] != '.' && !is_junction(inode, d) &&
		    look_up(meta, inode->ino, d->name) != d->ino)
			fail("m%u caches %s of directory %" PRIu64 " as inode %" PRIu64
			     " until %.6f",
			     mount->id, d->name, inode->ino, d->ino, in_seconds(d->until_ns));
}

/* A mount may be ahead of the servers by its `nowsync` operations, or behind during its own call. */
void caches_audit(struct cfs_meta *meta, uint64_t ino)
{
	for (unsigned seat = 0; seat < n_seats && !cfs_ino_is_view(ino); seat++) {
		struct kernel_inode *inode = mounts[seat]->inodes;

		while (inode && inode->ino != ino)
			inode = inode->next;
		if (!inode || mounts[seat]->nowsync || mounts[seat]->detached ||
		    pthread_rwlock_tryrdlock(&inode->lock))
			continue;
		audit(meta, mounts[seat], inode);
		pthread_rwlock_unlock(&inode->lock);
	}
}
