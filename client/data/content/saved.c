// SPDX-License-Identifier: MIT
/*
 * saved.c - opens the cache directory, and keeps clean data there beyond the mount.
 *
 * A thread records idle cache files (cache_record.h), and so does the unmount. The next mount loads
 * them as old data (old.c), which serves no read until a lease confirms its key.
 */
#include "client/core/jobs.h"
#include "client/data/cachefile/read_history.h"
#include "client/data/content/content.h"

#define PASS_MS 5000u /* between two passes over all inodes; also how long a file must be idle */
#define UNMOUNT_MS 5000u /* for recording at unmount; the remaining files are deleted */
CFS_LIMIT(MEMORY_BYTES_MIN, 16 * CFS_MIB, 16 * CFS_KIB);

static bool out_of_time(const struct cfs_data_ctx *g)
{
	return cfs_data_now_ms() >= __atomic_load_n(&g->content.saver.until_ms, __ATOMIC_RELAXED);
}

static int checksum_piece(struct cfs_data *d, unsigned char *buf, uint64_t off, size_t len,
			  uint64_t *checksum)
{
	int rc = d->content.file.on_disk && !d->content.drop_later ? cfs_content_hold(d, true) :
								     -ESTALE;

	if (rc)
		return rc;
	cfs_data_unlock(d);
	rc = cfs_cachefile_read_pinned(&d->g->store, &d->content.file, buf, len, off);
	if (!rc)
		*checksum = cfs_cache_checksum(*checksum, buf, len);
	cfs_data_lock(d);
	cfs_content_release(d, true);
	return rc;
}

/* Works in pieces, so that a recall need not wait. -ESTALE: the cache file changed meanwhile. */
static int checksum_ranges(struct cfs_data *d, const struct cfs_rangeset *ranges, bool saving,
			   uint64_t *checksum)
{
	const uint64_t changes = d->content.file.changes;
	unsigned char *buf = malloc(CFS_CACHE_CHECKSUM_PIECE);
	struct cfs_range r;
	int rc = buf ? 0 : -ENOMEM;

	for (uint64_t pos = 0; !rc && cfs_rangeset_next(ranges, pos, &r);) {
		const uint64_t off = cfs_max(pos, r.off);

		pos = cfs_min(r.end, off + CFS_CACHE_CHECKSUM_PIECE);
		rc = checksum_piece(d, buf, off, pos - off, checksum);
		if (!rc && (d->content.file.changes != changes ||
			    (saving && (cfs_lease_is_recalled(d) || out_of_time(d->g)))))
			rc = -ESTALE;
	}
	free(buf);
	return rc;
}

/* ---- loading ---- */
static bool restore(void *arg, int dirfd, uint64_t ino, int fd)
{
	struct cfs_data_ctx *g = arg;
	struct cfs_cache_record record;
	struct cfs_data *d = NULL;
	bool sealed, kept = false;

	if (cfs_content_salvage(g, dirfd, ino, fd))
		return true;
	/* A program that has outlived the earlier client may still use it as its backing file. */
	if (!g->p.keep_cache || cfs_cachefile_sole_user(fd) == -EAGAIN ||
	    cfs_cache_record_load(fd, ino, &record, &sealed))
		return false;
	if (cfs_data_inodes(g) < g->p.inodes &&
	    record.ranges.v[record.ranges.n - 1].end <= CFS_CACHE_FAR)
		d = cfs_data_get_ino(g, ino);
	if (d && !d->content.old) {
		cfs_cachefile_adopt(&g->store, &d->content.file, fd);
		if (cfs_content_fits(g, 0))
			d->content.old = calloc(1, sizeof(*d->content.old));
		kept = d->content.old != NULL;
	}
	if (kept) {
		d->content.old->key = d->content.saved_key = record.key;
		d->content.old->keyed = true;
		d->content.old->unverified = !sealed;
		d->content.old->checksum = record.checksum;
		for (uint32_t i = 0; i < record.ranges.n; i++)
			cfs_content_old_add(d, record.ranges.v[i].off, record.ranges.v[i].end);
		stat_add(g, bytes_restored, record.ranges.bytes);
	}
	cfs_data_put(d);
	cfs_rangeset_clear(&record.ranges);
	return kept;
}

void cfs_content_verify_restored(struct cfs_data *d)
{
	struct cfs_rangeset ranges = { 0 };
	uint64_t checksum = 0, since = 0;
	int rc = 0;

	while (!rc && d->content.verifying)
		rc = cfs_data_wait(d, &since);
	if (rc || !d->content.old || !d->content.old->unverified)
		return;
	cfs_rangeset_add_set(&ranges, &d->content.old->valid);
	d->content.verifying = true;
	rc = checksum_ranges(d, &ranges, false, &checksum);
	d->content.verifying = false;
	cfs_data_wake(d);
	cfs_rangeset_clear(&ranges);
	if (!d->content.old || !d->content.old->unverified)
		return;
	if (!rc && checksum == d->content.old->checksum) {
		d->content.old->unverified = false;
		return;
	}
	cfs_warn("inode %" PRIu64 ": its cache file from an earlier mount is damaged; refetching",
		 d->ino);
	cfs_content_old_discard(d, 0, UINT64_MAX);
}

/* ---- saving ---- */
/* The key of the data that can be recorded now. False: there is none, or it may be changing. */
static bool clean_key(const struct cfs_data *d, struct cfs_cache_key *ret_key)
{
	if (!d->content.file.on_disk || d->content.file.n_slabs || d->content.file.bypass ||
	    d->content.file.abandoned || d->n_writers || cfs_attrs_is_resizing(d) ||
	    cfs_attrs_is_gone(d) || d->content.drop_later || cfs_stored(d)->is_inline ||
	    cfs_dirty_pending(d) || cfs_medium_is_tracked(d) ||
	    CFS_MEDIUM(d, access) == CFS_LEASE_EXCL)
		return false;
	if (cfs_lease_mode(d) != CFS_LEASE_NONE)
		return cfs_attrs_key(d, ret_key);
	if (!d->content.old || !d->content.old->keyed || d->content.old->unverified)
		return false;
	*ret_key = d->content.old->key;
	return true;
}

static void clean_ranges(const struct cfs_data *d, struct cfs_rangeset *ret_ranges)
{
	cfs_rangeset_add_set(ret_ranges, cfs_lease_mode(d) != CFS_LEASE_NONE ?
						 &d->content.valid :
						 &d->content.old->valid);
	cfs_rangeset_del_set(ret_ranges, &d->content.holes);
	cfs_rangeset_del(ret_ranges, CFS_CACHE_FAR, UINT64_MAX);
	if (ret_ranges->n > CFS_CACHE_RECORD_RANGES)
		cfs_rangeset_del(ret_ranges, ret_ranges->v[CFS_CACHE_RECORD_RANGES].off,
				 UINT64_MAX);
}

static void store(struct cfs_data *d, const struct cfs_cache_record *record)
{
	struct cfs_data_ctx *g = d->g;
	int rc = cfs_cachefile_pin(&g->store, &d->content.file);

	if (rc)
		return;
	rc = cfs_cache_record_store(d->content.file.fd, record);
	cfs_cachefile_unpin(&g->store, &d->content.file);
	if (!rc) {
		d->content.file.recorded = true;
		d->content.saved_key = record->key;
	} else if (rc == -EOPNOTSUPP &&
		   !__atomic_exchange_n(&g->content.saver.unsupported, true, __ATOMIC_RELAXED)) {
		cfs_warn(
			"cache directory %s: no extended attributes; the cache ends with the mount",
			g->cachedir);
	}
}

void cfs_content_save(struct cfs_data *d)
{
	struct cfs_cache_record record = { .ino = d->ino };
	struct cfs_cache_key key;

	if (!d->g->p.keep_cache ||
	    __atomic_load_n(&d->g->content.saver.unsupported, __ATOMIC_RELAXED) ||
	    !clean_key(d, &record.key) ||
	    (d->content.file.recorded && cfs_cache_key_equal(&d->content.saved_key, &record.key)))
		return;
	clean_ranges(d, &record.ranges);
	if (record.ranges.n && !checksum_ranges(d, &record.ranges, true, &record.checksum) &&
	    clean_key(d, &key) && cfs_cache_key_equal(&key, &record.key))
		store(d, &record);
	cfs_rangeset_clear(&record.ranges);
}

static bool save_if_idle(struct cfs_data *d, void *idle_ms)
{
	if (cfs_data_now_ms() - d->used_ms >= *(const uint32_t *)idle_ms)
		cfs_content_save(d);
	return !out_of_time(d->g);
}

static void save_idle(struct cfs_data_ctx *g, uint32_t idle_ms)
{
	cfs_data_for_each((struct cfs_data_walk){ .g = g, .only_cached = true }, save_if_idle,
			  &idle_ms);
}

static uint32_t save_pass(void *g)
{
	if (cfs_content_on_disk(g))
		save_idle(g, PASS_MS);
	return PASS_MS;
}

int cfs_content_start(struct cfs_data_ctx *g, const char *dir)
{
	const uint64_t memory_bytes = cfs_max(g->p.cache_bytes / 8, MEMORY_BYTES_MIN);
	int rc;

	g->content.history =
		cfs_read_history_new(g->p.cache_bytes, g->p.inodes, g->sizing.history_bytes);
	if (!g->content.history)
		return -ENOMEM;
	rc = cfs_jobs_create_with(g->c, g->sizing.flushers, &g->content.admitters);
	if (!rc)
		rc = cfs_cachestore_open(&g->store, dir, g->p.cache_fd > 0 ? g->p.cache_fd : -1,
					 cfs_min(memory_bytes, 64 * CFS_MIB),
					 g->sizing.cache_descriptors, restore, g);
	if (rc) {
		cfs_jobs_destroy(g->content.admitters);
		cfs_read_history_free(g->content.history);
		return rc;
	}
	g->store.reserve_bytes = g->p.reserve_bytes;
	g->store.slabs = g->p.cto ? NULL : cfs_slabs_new(g->p.dirty_bytes, g->sizing.slabs);
	g->content.saver.until_ms = UINT64_MAX;
	/* Without the thread, only the unmount records files. */
	if (g->p.keep_cache)
		cfs_poller_start(&g->content.saver.poller, save_pass, g);
	return 0;
}

void cfs_content_close(struct cfs_data_ctx *g)
{
	CFS_ASSERT(!cfs_content_total(g));
	cfs_jobs_destroy(g->content.admitters);
	cfs_cachestore_close(&g->store);
	cfs_read_history_free(g->content.history);
}

void cfs_content_saver_stop(struct cfs_data_ctx *g)
{
	__atomic_store_n(&g->content.saver.until_ms, 0, __ATOMIC_RELAXED);
	cfs_poller_stop(&g->content.saver.poller);
	cfs_jobs_stop(g->content.admitters);
}

void cfs_content_save_all(struct cfs_data_ctx *g)
{
	if (!g->p.keep_cache)
		return;
	__atomic_store_n(&g->content.saver.until_ms, cfs_data_now_ms() + UNMOUNT_MS,
			 __ATOMIC_RELAXED);
	save_idle(g, 0);
	__atomic_store_n(&g->store.closing, true, __ATOMIC_RELAXED);
}
