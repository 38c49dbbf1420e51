// SPDX-License-Identifier: MIT
/* data_start.c - starts and stops the data path of a client, and reports its counters. */
#include "client/data/objects/local.h"
#include "client/data/read/pack_cache.h"
#include "client/data/read/read_pool.h"
#include "client/data/recall/recall.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* Dirty data cannot be evicted, so it must fit beside clean data, and hold a few objects. */
CFS_LIMIT(CACHE_BYTES_MIN, 32 * CFS_MIB, 128 * CFS_KIB);
CFS_LIMIT(DIRTY_BYTES_MIN, 8 * CFS_MIB, 32 * CFS_KIB);

static struct cfs_data_ctx *ctx_new(struct cfs_client *c, const struct cfs_data_params *p)
{
	struct cfs_data_ctx *g = calloc(1, sizeof(*g));

	if (!g)
		return NULL;
	g->c = c;
	g->p = *p;
	g->check = cfs_data_check;
	if (!g->p.inodes)
		g->p.inodes = CFS_DATA_INODES_DEFAULT;
	snprintf(g->cachedir, sizeof(g->cachedir), "%s", p->cachedir);
	g->p.cachedir = NULL;
	g->page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
	g->p.cache_bytes = cfs_max(p->cache_bytes, CACHE_BYTES_MIN);
	g->p.dirty_bytes = cfs_max(p->dirty_bytes, DIRTY_BYTES_MIN);
	g->p.dirty_bytes = cfs_min(g->p.dirty_bytes, g->p.cache_bytes / 2);
	g->p.flush_ms = p->flush_ms ? p->flush_ms : 5000;
	for (unsigned i = 0; i < CFS_DATA_SHARDS; i++)
		pthread_mutex_init(&g->shards[i].lock, NULL);
	g->sizing = p->sizing ? *p->sizing : cfs_sizing_here();
	g->p.sizing = NULL;
	cfs_extcache_set_budget(cfs_min(g->sizing.extent_bytes, g->p.cache_bytes / 16));
	cfs_acquire_start(g);
	cfs_writeback_start(g);
	g->local = cfs_local_new(p->local_reads);
	g->read_pool =
		cfs_read_pool_new(g, cfs_min(g->sizing.read_ahead_bytes, g->p.cache_bytes / 4));
	g->pack_cache = cfs_pack_cache_new(g);
	return g;
}

static void maintain(struct cfs_data_ctx *g, uint32_t mds)
{
	cfs_read_pool_expire(g->read_pool);
	cfs_pack_cache_expire(g->pack_cache);
	cfs_content_trim(g);
	cfs_recall_excess(g, mds);
}

static bool let_go(struct cfs_data *d, void *unused)
{
	(void)unused;
	cfs_data_gate_free(d);
	cfs_ranges_closed(d);
	cfs_readahead_end(d);
	cfs_dirty_discard(d, 0);
	return true;
}

static void ctx_free(struct cfs_data_ctx *g)
{
	cfs_read_pool_free(g->read_pool);
	cfs_pack_cache_free(g->pack_cache);
	cfs_writeback_free(g);
	cfs_acquire_free(g);
	cfs_local_free(g->local);
	free(g);
}

static void close_and_free(struct cfs_data_ctx *g)
{
	cfs_pages_stop(g);
	__atomic_store_n(cfs_client_data(g->c), NULL, __ATOMIC_RELEASE);
	cfs_data_for_each((struct cfs_data_walk){ .g = g, .only_cached = true }, let_go, NULL);
	cfs_data_destroy_all(g);
	CFS_TEST_ASSERT(!cfs_dirty_total(g) && !cfs_dirty_any_stranded(g) && !cfs_data_inodes(g));
	cfs_content_close(g);
	ctx_free(g);
}

int cfs_data_start(struct cfs_client *c, const struct cfs_data_params *p)
{
	struct cfs_data_ctx *g = ctx_new(c, p);
	int rc;

	if (!g)
		return -ENOMEM;
	rc = g->local && g->read_pool && g->pack_cache ? cfs_content_start(g, p->cachedir) :
							 -ENOMEM;
	if (rc) {
		ctx_free(g);
		return rc;
	}
	rc = cfs_pages_start(g);
	if (!rc)
		rc = cfs_dirty_start(g, (struct cfs_flusher_work){ cfs_writeback_many, maintain });
	if (!rc)
		rc = cfs_backings_start(g);
	__atomic_store_n(cfs_client_data(c), g, __ATOMIC_RELEASE);
	if (rc) {
		cfs_data_stop(c, 0);
		close_and_free(g);
	}
	return rc;
}

static void abandon(struct cfs_data *d)
{
	static const char why[] = "the file system was unmounted";

	cfs_ranges_abandon(d, why);
	cfs_acquire_abandon(d, -EIO, why);
}

/* everything dirty, once; returns how many inodes stayed dirty. lose: that is given up, also by a recall that tries to save it */
static unsigned flush_all(struct cfs_data_ctx *g, bool lose)
{
	struct cfs_data_walk walk = { .g = g };
	struct cfs_data *v[CFS_DATA_FLUSH_MANY];
	unsigned left = 0, n;

	while ((n = cfs_data_walk(&walk, v, CFS_ARRAY_SIZE(v)))) {
		cfs_writeback_many(g, v, n);
		for (unsigned i = 0; i < n; i++) {
			cfs_data_lock(v[i]);
			left += cfs_dirty_pending(v[i]);
			if (lose && cfs_dirty_pending(v[i]))
				abandon(v[i]);
			cfs_data_unlock_put(&v[i]);
		}
	}
	return left;
}

int cfs_data_stop(struct cfs_client *c, uint32_t timeout_ms)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	uint64_t end_ms = cfs_data_now_ms() + timeout_ms;
	struct timespec pause = { 0, 50 * 1000000 };
	unsigned left = 1, uncollected;

	if (!g)
		return 0;
	__atomic_store_n(&g->unmounting, true, __ATOMIC_RELAXED);
	cfs_content_saver_stop(g);
	uncollected = cfs_backings_stop(g);
	while (cfs_data_now_ms() < end_ms && (left = flush_all(g, false)))
		nanosleep(&pause, NULL);
	if (left)
		left = flush_all(g, true);
	left = cfs_max(left, uncollected);
	if (left)
		cfs_err("unmount: data of %u files could not be written back", left);
	cfs_dirty_stop(g);
	cfs_content_save_all(g);
	return left ? -EIO : 0;
}

void cfs_data_free(struct cfs_client *c)
{
	if (cfs_data_ctx_of(c))
		close_and_free(cfs_data_ctx_of(c));
}

void cfs_data_stat(struct cfs_client *c, struct cfs_data_stat *ret)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	memset(ret, 0, sizeof(*ret));
	if (!g)
		return;
	for (size_t i = 0; i < sizeof(*ret) / sizeof(uint64_t); i++)
		((uint64_t *)ret)[i] = __atomic_load_n((uint64_t *)&g->stat + i, __ATOMIC_RELAXED);
	ret->cache_disk_bytes = __atomic_load_n(&g->store.disk_bytes, __ATOMIC_RELAXED);
	ret->cached_bytes = cfs_content_total(g);
	ret->dirty_bytes = cfs_dirty_total(g);
	ret->inodes = cfs_data_inodes(g);
}
