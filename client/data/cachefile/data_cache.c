// SPDX-License-Identifier: MIT
/* data_cache.c - writes to the cache file, and what to do when it is full. Under the inode's lock. */
#include "client/data/passthrough/backing.h"

#include "base/log.h"
#include "client/core/payload.h"

#include <inttypes.h>
#include <string.h>

#define IN_PLACE_MIN (128u << 10) /* bytes; the kernel hands such a copy to another thread */
#define SLAB_WAIT_MS 20u
#define DISK_FULL_MS 1000u /* between attempts to make space on a full disk by eviction */

int cfs_data_cache_empty(struct cfs_data *d)
{
	int rc;

	pthread_mutex_unlock(&d->lock);
	rc = cfs_data_flush(d);
	pthread_mutex_lock(&d->lock);
	if (!rc)
		rc = cfs_data_wait_idle(d);
	if (!rc && !d->wb.stranded)
		cfs_data_drop_clean(d);
	return rc;
}

static void evict_others(struct cfs_data *d, int err)
{
	struct cfs_data_ctx *g = d->g;
	uint64_t goal = g->p.cache_bytes / 4 * 3, now = cfs_data_now_ms();

	if (err != -ENOBUFS) {
		if (now < __atomic_load_n(&g->disk_full_ms, __ATOMIC_RELAXED))
			return;
		__atomic_store_n(&g->disk_full_ms, now + DISK_FULL_MS, __ATOMIC_RELAXED);
		cfs_warn("cache directory %s: %s; writing through", g->cachedir, strerror(-err));
		goal = 0;
	}
	pthread_mutex_unlock(&d->lock);
	cfs_data_evict(g, goal, UINT64_MAX);
	pthread_mutex_lock(&d->lock);
}

/* Has the kernel copy the bytes into the cache file. False: they need an ordinary write. */
static bool store_in_place(struct cfs_data *d, struct cfs_payload *payload, uint64_t size,
			   uint64_t off)
{
	struct cfs_cachestore *s = &d->g->store;
	uint64_t intact;
	ssize_t n;

	if (payload->bytes || size < IN_PLACE_MIN || off + size > CFS_CACHE_FAR ||
	    cfs_cachefile_spill_slabs(s, &d->cache.file, off, off + size) ||
	    cfs_cachefile_damaged(s, &d->cache.file, &intact) ||
	    cfs_cachefile_pin(s, &d->cache.file))
		return false;
	n = payload->store(payload, (uint32_t)size, d->cache.file.fd, off);
	if (n > 0)
		cfs_cachefile_wrote(s, &d->cache.file, off, off + (uint64_t)n);
	cfs_cachefile_unpin(s, &d->cache.file);
	return n == (ssize_t)size;
}

/* At the end of the file, or after a long run inside one that was sized in advance. */
static bool continues_stream(const struct cfs_data *d, uint64_t off)
{
	const struct cfs_range run = d->cache.write_run;

	return ((off == d->meta.size && off >= CFS_DATA_STREAM_MIN) ||
		(off == run.end && off - run.off >= CFS_DATA_STREAM_MIN)) &&
	       d->g->store.slabs && !d->cache.file.kept;
}

static void note_write(struct cfs_data *d, uint64_t off, uint64_t end)
{
	if (d->meta.size < CFS_DATA_STREAM_MIN)
		return;
	if (off != d->cache.write_run.end)
		d->cache.write_run.off = off;
	d->cache.write_run.end = end;
}

/* Waiting for write-back that keeps up costs less than the cache file does. Drops the lock. */
static bool awaits_slab(struct cfs_data *d, uint64_t size, uint64_t off)
{
	if (!continues_stream(d, off) || cfs_align_up(off, CFS_OBJECT_MAX) >= off + size ||
	    !d->cache.file.n_slabs || !(d->wb.flushing || d->wb.streaming) || d->lease.recalling ||
	    !cfs_slabs_worth_waiting(d->g->store.slabs))
		return false;
	cfs_cond_wait_ms(&d->cond, &d->lock, SLAB_WAIT_MS);
	return true;
}

static int store(struct cfs_data *d, struct cfs_payload *payload, uint64_t size, uint64_t off)
{
	struct cfs_cachestore *s = &d->g->store;
	const bool stream = continues_stream(d, off);
	uint64_t done;
	int rc;

	if (!stream && !cfs_data_tracked(d) && store_in_place(d, payload, size, off))
		return 0;
	rc = cfs_payload_load(payload);
	done = !rc && stream ? cfs_cachefile_append(s, &d->cache.file, payload->bytes, size, off) :
			       0;
	if (!rc)
		rc = cfs_cachefile_write(s, &d->cache.file, payload->bytes + done, size - done,
					 off + done);
	if (cfs_data_tracked(d))
		cfs_backing_modified(d);
	return rc;
}

int cfs_data_cache_write(struct cfs_data *d, struct cfs_payload *payload, uint64_t size,
			 uint64_t off, enum cfs_cache_remedy *remedy)
{
	struct cfs_data_ctx *g = d->g;
	int rc = 0;

	if (awaits_slab(d, size, off))
		return -EAGAIN;
	if (*remedy >= CFS_CACHE_BYPASS && !d->cache.file.on_disk)
		rc = cfs_cachefile_bypass(&g->store, &d->cache.file);
	else if (!d->cache.file.kept && !cfs_data_cache_fits(g, size))
		rc = -ENOBUFS;
	if (!rc)
		rc = store(d, payload, size, off);
	if (!rc) {
		note_write(d, off, off + size);
		return 0;
	}
	if (rc == -EFBIG || *remedy == CFS_CACHE_GIVE_UP) {
		cfs_err("inode %" PRIu64 ": cannot write to its cache file: %s", d->ino,
			strerror(-rc));
		return rc == -ENOBUFS ? -ENOSPC : rc;
	}
	if (rc == -ENODATA) {
		rc = cfs_data_cache_repair(d);
	} else if (*remedy == CFS_CACHE_EVICT) {
		evict_others(d, rc);
		rc = 0;
	} else {
		cfs_data_kick(g);
		rc = cfs_data_cache_empty(d);
	}
	(*remedy)++;
	return rc ? rc : -EAGAIN;
}

int cfs_data_cache_written(struct cfs_data *d)
{
	if (!d->cache.file.bypass)
		return 0;
	stat_add(d->g, writes_uncached, 1);
	return cfs_data_cache_empty(d);
}
