// SPDX-License-Identifier: MIT
/* statfs.c - the free space of the cluster, or under a directory's quota, cached for a second. */
#include "client/fs/fs.h"

#include <stdlib.h>

enum {
	STATFS_MS = 1000, /* the maximum age of an answer, and the wait for a new one */
	FIRST_STATFS_MS = 5000, /* for the top: silent servers must not hang df or umount */
};

struct answer {
	struct cfs_statfs_rep rep;
	bool valid;
	uint64_t ino; /* that it was asked for: others may be under other quotas */
	uint64_t fetched_ns; /* 0: expired */
};

struct cfs_statfs_cache {
	pthread_mutex_t lock;
	struct answer top, below; /* the last ones for the top directory, and for any other inode */
};

int cfs_statfs_cache_create(struct cfs_statfs_cache **ret_cache)
{
	*ret_cache = calloc(1, sizeof(**ret_cache));
	return *ret_cache ? -pthread_mutex_init(&(*ret_cache)->lock, NULL) : -ENOMEM;
}

void cfs_statfs_cache_destroy(struct cfs_statfs_cache *cache)
{
	if (cache)
		pthread_mutex_destroy(&cache->lock);
	free(cache);
}

void cfs_statfs_expire(struct cfs_client *c)
{
	struct cfs_statfs_cache *cache = c->fs->statfs;

	pthread_mutex_lock(&cache->lock);
	cache->top.fetched_ns = cache->below.fetched_ns = 0;
	pthread_mutex_unlock(&cache->lock);
}

static int current(struct cfs_op *op, uint64_t ino, struct cfs_statfs_rep *ret_rep)
{
	struct cfs_statfs_cache *cache = op->c->fs->statfs;
	const bool is_top = ino <= CFS_INO_ROOT;
	struct answer *const last = is_top ? &cache->top : &cache->below;
	const struct cfs_ino_req body = { .ino = cfs_cpu_to_le64(ino) };
	struct cfs_op_req r = { .opcode = CFS_OP_STATFS,
				.fixed = &body,
				.fixed_len = ino ? sizeof(body) : 0,
				.rep = ret_rep,
				.rep_max = sizeof(*ret_rep) };
	struct answer known;
	int rc;

	pthread_mutex_lock(&cache->lock);
	known = *last;
	pthread_mutex_unlock(&cache->lock);
	known.valid &= known.ino == ino;
	if (known.valid && known.fetched_ns &&
	    cfs_boot_ns() - known.fetched_ns < STATFS_MS * CFS_NSEC_PER_MSEC) {
		*ret_rep = known.rep;
		return 0;
	}
	r.timeout_ms = known.valid ? STATFS_MS : is_top ? FIRST_STATFS_MS : 0;
	rc = cfs_op_call_want(op, &r, sizeof(*ret_rep));
	if (rc && (!known.valid || (rc > 0 && rc < CFS_E_BADSESSION)))
		return rc;
	if (rc)
		*ret_rep = known.rep;
	pthread_mutex_lock(&cache->lock);
	*last = (struct answer){
		.rep = *ret_rep, .valid = true, .ino = ino, .fetched_ns = cfs_boot_ns()
	};
	pthread_mutex_unlock(&cache->lock);
	return 0;
}

static struct statvfs to_statvfs(const struct cfs_statfs_rep *rep)
{
	const uint64_t block = rep->block_bytes ? cfs_le32_to_cpu(rep->block_bytes) : 4096;
	const uint64_t free_blocks = cfs_le64_to_cpu(rep->free_bytes) / block;
	const uint64_t free_files = cfs_le64_to_cpu(rep->files_free);

	return (struct statvfs){
		.f_namemax = CFS_NAME_MAX,
		.f_bsize = block,
		.f_frsize = block,
		.f_blocks = cfs_le64_to_cpu(rep->total_bytes) / block,
		.f_bfree = free_blocks,
		.f_bavail = free_blocks,
		.f_files = cfs_le64_to_cpu(rep->files) + free_files,
		.f_ffree = free_files,
		.f_favail = free_files,
	};
}

int cfs_fs_statfs(struct cfs_op *op, uint64_t ino, struct statvfs *ret_stat)
{
	struct cfs_statfs_rep rep;
	const int rc = current(op, ino, &rep);

	if (rc)
		return cfs_op_errno(rc);
	*ret_stat = to_statvfs(&rep);
	return 0;
}

void cfs_fs_statfs_prime(struct cfs_client *c)
{
	struct cfs_op op = { .c = c, .t = cfs_thread_self(c) };
	struct statvfs unused;

	if (!cfs_fs_statfs(&op, CFS_INO_ROOT, &unused))
		cfs_statfs_expire(c);
}
