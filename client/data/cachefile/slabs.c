// SPDX-License-Identifier: MIT
/* slabs.c - see slabs.h. The memory is one memfd, so that sendfile(2) can take it. */
#include "client/data/cachefile/slabs.h"

#include "base/boottime.h"
#include "base/cond.h"
#include "base/crc32c.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25 /* Linux 6.1 */
#endif

#define HUGE_PAGE (2u << 20)
#define SLABS_MIN 4u
#define IDLE_NS (3 * CFS_NSEC_PER_SEC)
#define STALLED_NS CFS_NSEC_PER_SEC

struct cfs_cache_slab {
	struct cfs_slabs *pool;
	/* under the pool's lock */
	const void *owner;
	unsigned refs; /* with the owner's; 0: free */
	bool populated;
	uint64_t off;
	uint32_t len; /* atomic */
	uint64_t tail_seq; /* the owner's: counts appends and drafts, which overwrite older drafts */
	uint32_t crcs[CFS_OBJECT_CRCS]; /* the last one is unfinished */
};

struct cfs_slabs {
	int fd;
	uint8_t *reserved, *memory; /* the second is aligned */
	unsigned n;
	pthread_mutex_t lock; /* a leaf */
	pthread_cond_t freed;
	unsigned limit, used, claimed;
	unsigned n_touched; /* later ones have never been used */
	uint64_t taken_ns;
	struct cfs_cache_slab slabs[];
};

static size_t place_of(const struct cfs_cache_slab *slab)
{
	return (size_t)(slab - slab->pool->slabs) * CFS_OBJECT_MAX;
}

/* ---- the pool ---- */

struct cfs_slabs *cfs_slabs_new(uint64_t max_bytes, unsigned limit)
{
	struct cfs_slabs *pool;
	struct rlimit size;
	unsigned n;

	if (getrlimit(RLIMIT_FSIZE, &size))
		return NULL;
	n = (unsigned)cfs_min(cfs_min(max_bytes, (uint64_t)size.rlim_cur) / cfs_object_bytes(),
			      (uint64_t)CFS_SLABS_MAX);
	if (n < SLABS_MIN)
		return NULL;
	pool = calloc(1, sizeof(*pool) + n * sizeof(pool->slabs[0]));
	if (!pool)
		return NULL;
	pool->n = n;
	pool->limit = cfs_min(limit, n);
	pool->fd = -1;
	pthread_mutex_init(&pool->lock, NULL);
	cfs_cond_init(&pool->freed);
	for (unsigned i = 0; i < n; i++)
		pool->slabs[i].pool = pool;
	return pool;
}

static size_t reserved_bytes(const struct cfs_slabs *pool)
{
	return (size_t)pool->n * CFS_OBJECT_MAX + HUGE_PAGE;
}

static void unmap(struct cfs_slabs *pool)
{
	if (pool->reserved)
		munmap(pool->reserved, reserved_bytes(pool));
	if (pool->fd >= 0)
		close(pool->fd);
	pool->memory = pool->reserved = NULL;
	pool->fd = -1;
}

static bool map(struct cfs_slabs *pool)
{
	const size_t bytes = (size_t)pool->n * CFS_OBJECT_MAX;
	uint8_t *at =
		mmap(NULL, reserved_bytes(pool), PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (at == MAP_FAILED)
		return false;
	pool->reserved = at;
	at += -(uintptr_t)at % HUGE_PAGE;
	pool->fd = memfd_create("claudefs-slabs", MFD_CLOEXEC);
	if (pool->fd < 0 || ftruncate(pool->fd, (off_t)bytes) ||
	    mmap(at, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, pool->fd, 0) != at) {
		unmap(pool);
		return false;
	}
	madvise(at, bytes, MADV_DONTFORK);
	pool->memory = at;
	return true;
}

/*
 * Without memory, a store to the mapping would raise SIGBUS. Huge pages make sendfile(2) and the
 * receiver's copy cheaper, and the kernel collapses only a range that has a page.
 */
static bool populate(const struct cfs_cache_slab *slab)
{
	uint8_t *memory = slab->pool->memory + place_of(slab);

	for (size_t at = 0; at < cfs_object_bytes(); at += HUGE_PAGE)
		madvise(memory + at, 1, MADV_POPULATE_WRITE);
	madvise(memory, cfs_object_bytes(), MADV_COLLAPSE);
	if (fallocate(slab->pool->fd, 0, (off_t)place_of(slab), cfs_object_bytes()))
		return false;
	madvise(memory, cfs_object_bytes(), MADV_POPULATE_WRITE);
	return true;
}

void cfs_slabs_free(struct cfs_slabs *pool)
{
	if (!pool)
		return;
	unmap(pool);
	pthread_mutex_destroy(&pool->lock);
	pthread_cond_destroy(&pool->freed);
	free(pool);
}

/* Needs the lock. The first ones are used most, so the last may never need memory. */
static struct cfs_cache_slab *first_free(struct cfs_slabs *pool)
{
	for (struct cfs_cache_slab *slab = pool->slabs; slab < pool->slabs + pool->n; slab++)
		if (!slab->refs)
			return slab;
	return NULL;
}

void cfs_slabs_set_limit(struct cfs_slabs *pool, unsigned limit)
{
	if (!pool)
		return;
	CFS_LOCKED(&pool->lock);
	pool->limit = cfs_min(limit, pool->n);
}

bool cfs_slabs_scarce(struct cfs_slabs *pool)
{
	CFS_LOCKED(&pool->lock);
	return 2 * pool->used >= pool->limit;
}

static bool has_free(const struct cfs_slabs *pool, unsigned n)
{
	return pool->used + pool->claimed + n <= pool->limit;
}

int cfs_slabs_claim(struct cfs_slabs *pool, unsigned n)
{
	int rc = 0;

	CFS_LOCKED(&pool->lock);
	if (has_free(pool, n))
		pool->claimed += n;
	else if (n <= pool->limit && (pool->claimed || cfs_boot_ns() < pool->taken_ns + STALLED_NS))
		rc = -EAGAIN;
	else
		rc = -ENOSPC;
	return rc;
}

void cfs_slabs_unclaim(struct cfs_slabs *pool, unsigned n)
{
	CFS_LOCKED(&pool->lock);
	pool->claimed -= n;
	if (has_free(pool, 1))
		pthread_cond_signal(&pool->freed);
}

void cfs_slabs_wait(struct cfs_slabs *pool, unsigned n, uint32_t timeout_ms)
{
	CFS_LOCKED(&pool->lock);
	if (!has_free(pool, n))
		cfs_cond_wait_ms(&pool->freed, &pool->lock, timeout_ms);
}

/* Needs the lock. */
static void release(struct cfs_cache_slab *slab)
{
	if (--slab->refs)
		return;
	slab->pool->used--;
	pthread_cond_signal(&slab->pool->freed);
}

void cfs_slabs_idle(struct cfs_slabs *pool)
{
	if (!pool)
		return;
	CFS_LOCKED(&pool->lock);
	for (struct cfs_cache_slab *slab = pool->slabs; slab < pool->slabs + pool->n; slab++) {
		bool failed;

		if (!slab->populated || slab->refs || cfs_boot_ns() <= pool->taken_ns + IDLE_NS)
			continue;
		slab->refs = 1;
		pool->used++;
		pthread_mutex_unlock(&pool->lock);
		failed = fallocate(pool->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
				   (off_t)place_of(slab), CFS_OBJECT_MAX);
		pthread_mutex_lock(&pool->lock);
		slab->populated = failed;
		release(slab);
	}
}

struct cfs_cache_slab *cfs_slabs_take(struct cfs_slabs *pool, const void *owner, uint64_t off)
{
	struct cfs_cache_slab *slab;
	bool populated;

	pthread_mutex_lock(&pool->lock);
	slab = pool->memory || map(pool) ? first_free(pool) : NULL;
	populated = slab && slab->populated;
	if (slab) {
		*slab = (struct cfs_cache_slab){
			.pool = pool, .owner = owner, .refs = 2, .populated = true, .off = off
		};
		pool->taken_ns = cfs_boot_ns();
		pool->used++;
		pool->n_touched = cfs_max(pool->n_touched, (unsigned)(slab - pool->slabs) + 1);
	}
	pthread_mutex_unlock(&pool->lock);
	if (!slab || populated || populate(slab))
		return slab;
	pthread_mutex_lock(&pool->lock);
	*slab = (struct cfs_cache_slab){ .pool = pool, .refs = 1 };
	release(slab);
	pthread_mutex_unlock(&pool->lock);
	return NULL;
}

struct cfs_cache_slab *cfs_slabs_find(struct cfs_slabs *pool, const void *owner, uint64_t off,
				      uint64_t end)
{
	struct cfs_cache_slab *first = NULL;

	CFS_LOCKED(&pool->lock);
	for (struct cfs_cache_slab *slab = pool->slabs; slab < pool->slabs + pool->n_touched;
	     slab++)
		if (slab->owner == owner && slab->off < end &&
		    cfs_slab_range(slab).end > cfs_max(off, slab->off) &&
		    (!first || slab->off < first->off))
			first = slab;
	if (first)
		first->refs++;
	return first;
}

/* ---- one slab ---- */

void cfs_slab_put(struct cfs_cache_slab *slab)
{
	struct cfs_slabs *pool = slab ? slab->pool : NULL;

	if (!pool)
		return;
	CFS_LOCKED(&pool->lock);
	release(slab);
}

void cfs_slab_disown(struct cfs_cache_slab *slab)
{
	struct cfs_slabs *pool = slab->pool;

	CFS_LOCKED(&pool->lock);
	slab->owner = NULL;
	release(slab);
}

struct cfs_range cfs_slab_range(const struct cfs_cache_slab *slab)
{
	return (struct cfs_range){ slab->off,
				   slab->off + __atomic_load_n(&slab->len, __ATOMIC_ACQUIRE) };
}

const void *cfs_slab_bytes(const struct cfs_cache_slab *slab, uint64_t off)
{
	return slab->pool->memory + place_of(slab) + (off - slab->off);
}

static void copy_to_tail(const struct cfs_cache_slab *slab, const void *bytes, uint32_t len,
			 uint32_t *crcs)
{
	uint8_t *memory = slab->pool->memory + place_of(slab);
	const uint32_t first = slab->len, end = first + len;

	CFS_ASSERT(len <= cfs_object_bytes() - first);
	for (uint32_t at = first, part; at < end; at += part) {
		uint32_t *crc = &crcs[at / CFS_CRC_BLOCK];

		part = cfs_min(end - at, CFS_CRC_BLOCK - at % CFS_CRC_BLOCK);
		memcpy(memory + at, (const uint8_t *)bytes + (at - first), part);
		*crc = cfs_crc32c(*crc, memory + at, part);
	}
}

static void extend(struct cfs_cache_slab *slab, uint32_t len)
{
	slab->tail_seq++;
	__atomic_store_n(&slab->len, slab->len + len, __ATOMIC_RELEASE);
}

void cfs_slab_append(struct cfs_cache_slab *slab, const void *bytes, uint32_t len)
{
	copy_to_tail(slab, bytes, len, slab->crcs);
	extend(slab, len);
}

struct cfs_file_range cfs_slab_export(const struct cfs_cache_slab *slab, uint64_t off, uint32_t len,
				      cfs_le32 *ret_crcs)
{
	const uint32_t first = (uint32_t)(off - slab->off);

	for (uint32_t at = 0; at < len; at += CFS_CRC_BLOCK) {
		const uint32_t part = cfs_min(len - at, CFS_CRC_BLOCK);

		ret_crcs[at / CFS_CRC_BLOCK] = cfs_cpu_to_le32(
			part == CFS_CRC_BLOCK && first % CFS_CRC_BLOCK == 0 ?
				slab->crcs[(first + at) / CFS_CRC_BLOCK] :
				cfs_crc32c(0, cfs_slab_bytes(slab, off + at), part));
	}
	return (struct cfs_file_range){ .fd = slab->pool->fd,
					.len = len,
					.off = place_of(slab) + first };
}

/* ---- drafts ---- */

void cfs_slab_draft_begin(struct cfs_slab_draft *draft, struct cfs_cache_slab *last)
{
	draft->slab = last;
	draft->unowned = !last;
	if (!last)
		return;
	draft->tail_seq = ++last->tail_seq;
	memcpy(draft->crcs, last->crcs, sizeof(draft->crcs));
}

void cfs_slab_draft_copy(struct cfs_slab_draft *draft, struct cfs_slabs *pool, const void *bytes)
{
	if (draft->unowned)
		draft->slab = cfs_slabs_take(pool, NULL, draft->off);
	if (draft->slab)
		copy_to_tail(draft->slab, bytes, draft->len, draft->crcs);
}

bool cfs_slab_draft_follows(const struct cfs_slab_draft *draft, const struct cfs_cache_slab *last)
{
	if (!draft->slab)
		return false;
	return draft->unowned ? !last : draft->slab == last && last->tail_seq == draft->tail_seq;
}

void cfs_slab_draft_publish(struct cfs_slab_draft *draft, const void *owner)
{
	struct cfs_cache_slab *slab = draft->slab;

	/* Write-back may be reading the checksums of the complete blocks. */
	for (uint32_t i = slab->len / CFS_CRC_BLOCK; i < CFS_OBJECT_CRCS; i++)
		slab->crcs[i] = draft->crcs[i];
	extend(slab, draft->len);
	draft->slab = NULL;
	CFS_LOCKED(&slab->pool->lock);
	slab->owner = owner;
	release(slab);
}

void cfs_slab_draft_end(struct cfs_slab_draft *draft)
{
	if (draft->slab && draft->unowned)
		cfs_slab_disown(draft->slab);
	cfs_slab_put(draft->slab);
	draft->slab = NULL;
}
