// SPDX-License-Identifier: MIT
/* busy_dirs.c - see busy_dirs.h. */
#include "client/fs/busy_dirs.h"

#include "base/hash.h"
#include "client/fs/op.h"

#include <errno.h>
#include <stdlib.h>

#define SLOTS 61u
#define KEPT_NS (250 * CFS_NSEC_PER_MSEC)

struct busy_dir {
	struct cfs_attr attr;
	uint64_t since, lease_epoch, until_ns;
};

struct cfs_busy_dirs {
	pthread_mutex_t lock;
	uint64_t until_ns; /* atomic; the latest of any slot */
	struct busy_dir slots[SLOTS];
};

int cfs_busy_dirs_create(struct cfs_busy_dirs **ret_dirs)
{
	struct cfs_busy_dirs *dirs = calloc(1, sizeof(*dirs));

	if (!dirs)
		return -ENOMEM;
	pthread_mutex_init(&dirs->lock, NULL);
	*ret_dirs = dirs;
	return 0;
}

void cfs_busy_dirs_destroy(struct cfs_busy_dirs *dirs)
{
	if (dirs)
		pthread_mutex_destroy(&dirs->lock);
	free(dirs);
}

void cfs_busy_dirs_put(struct cfs_client *c, const struct cfs_attr *attr, uint64_t since)
{
	struct cfs_busy_dirs *dirs = c->fs->busy_dirs;
	const uint64_t dir = cfs_attr_ino(attr);
	const struct busy_dir entry = { .attr = *attr,
					.since = since,
					.lease_epoch = cfs_dcache_dir_epoch(c->dcache, dir),
					.until_ns = cfs_boot_ns() + KEPT_NS };

	if (!entry.lease_epoch)
		return;
	pthread_mutex_lock(&dirs->lock);
	dirs->slots[cfs_hash_u64(dir) % SLOTS] = entry;
	__atomic_store_n(&dirs->until_ns, entry.until_ns, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&dirs->lock);
}

bool cfs_busy_dirs_get(struct cfs_client *c, uint64_t dir, struct cfs_attr *ret_attr)
{
	struct cfs_busy_dirs *dirs = c->fs->busy_dirs;
	const uint64_t now_ns = cfs_boot_ns();
	struct busy_dir entry;

	if (now_ns >= __atomic_load_n(&dirs->until_ns, __ATOMIC_RELAXED))
		return false;
	pthread_mutex_lock(&dirs->lock);
	entry = dirs->slots[cfs_hash_u64(dir) % SLOTS];
	pthread_mutex_unlock(&dirs->lock);
	if (cfs_attr_ino(&entry.attr) != dir || now_ns >= entry.until_ns ||
	    !cfs_op_ttl(c, dir).until_ns ||
	    entry.lease_epoch != cfs_dcache_dir_epoch(c->dcache, dir) ||
	    cfs_breaks_attr(&c->breaks, entry.since, dir, dir))
		return false;
	*ret_attr = entry.attr;
	return true;
}
