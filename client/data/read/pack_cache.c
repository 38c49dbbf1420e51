// SPDX-License-Identifier: MIT
/* pack_cache.c - see pack_cache.h. */
#include "client/data/read/pack_cache.h"

#include "client/core/jobs.h"
#include "client/data/read/read.h"

CFS_LIMIT(SLOTS, 256u, 1); /* 16 MiB */
#define THREADS_MAX 8u
#define UNUSED_MS 30000u
#define SHARED_WAIT_MS 1000u /* for another file's fetch, which no recall of this file ends */

enum state {
	STATE_FREE,
	STATE_QUEUED,
	STATE_FETCHING,
	STATE_CACHED,
	STATE_FAILED, /* or refused to this client, so its files are fetched one by one */
};

struct slot {
	struct cfs_pack_cache *cache;
	enum state state;
	unsigned users; /* threads and jobs that fetch it, or wait for it */
	uint64_t session, used_ms;
	uint64_t ino; /* a file whose extent `ext` is in it */
	struct cfs_ext ext;
	unsigned char *bytes;
};

struct cfs_pack_cache {
	struct cfs_data_ctx *g;
	pthread_mutex_t lock;
	pthread_cond_t fetched;
	struct cfs_jobs *jobs;
	struct slot slots[SLOTS_FULL];
};

static bool is_cacheable(const struct cfs_ext *ext)
{
	return cfs_oid_is_pack(&ext->oid) && ext->obj_len <= CFS_PACK_BYTES_MAX;
}

static void clear(struct slot *slot)
{
	free(slot->bytes);
	*slot = (struct slot){ .cache = slot->cache };
}

/* The pack's slot, or else the one that was used least recently, as a queued one. May be NULL. */
static struct slot *find_or_claim(struct cfs_pack_cache *cache, uint64_t session, uint64_t ino,
				  const struct cfs_ext *ext)
{
	struct slot *oldest = NULL;

	for (struct slot *slot = cache->slots; slot < cache->slots + SLOTS; slot++) {
		if (slot->state != STATE_FREE && slot->session == session &&
		    !memcmp(&slot->ext.oid, &ext->oid, sizeof(ext->oid)))
			return slot->ext.obj_len == ext->obj_len ? slot : NULL;
		if (!slot->users && (!oldest || slot->used_ms < oldest->used_ms))
			oldest = slot;
	}
	if (!oldest)
		return NULL;
	clear(oldest);
	oldest->bytes = malloc(ext->obj_len);
	if (!oldest->bytes)
		return NULL;
	oldest->state = STATE_QUEUED;
	oldest->session = session;
	oldest->used_ms = cfs_data_now_ms();
	oldest->ino = ino;
	oldest->ext = *ext;
	return oldest;
}

/* Drops the lock. The caller is one of the users. */
static int fetch(struct cfs_pack_cache *cache, struct slot *slot, uint64_t ino,
		 const struct cfs_ext *ext)
{
	struct cfs_data_fetch whole = {
		.ext = *ext, .len = ext->obj_len, .dst = slot->bytes, .unmasked = true
	};

	slot->state = STATE_FETCHING;
	pthread_mutex_unlock(&cache->lock);
	cfs_data_fetch(cache->g, ino, &whole, 1);
	free(whole.bounce);
	pthread_mutex_lock(&cache->lock);
	slot->state = whole.rc ? STATE_FAILED : STATE_CACHED;
	pthread_cond_broadcast(&cache->fetched);
	return cfs_given_up(whole.rc) ? whole.rc : 0;
}

static void fetch_unless_taken(struct cfs_client *c, void *arg)
{
	struct slot *slot = arg;

	(void)c;
	CFS_LOCKED(&slot->cache->lock);
	if (slot->state == STATE_QUEUED)
		fetch(slot->cache, slot, slot->ino, &slot->ext);
	slot->users--;
}

void cfs_pack_cache_prefetch(struct cfs_pack_cache *cache, uint64_t ino, const struct cfs_ext *ext)
{
	const uint64_t session = cfs_client_session(cache->g->c, ino);
	struct slot *slot;

	if (!is_cacheable(ext))
		return;
	CFS_LOCKED(&cache->lock);
	slot = find_or_claim(cache, session, ino, ext);
	if (slot && slot->state == STATE_QUEUED && !slot->users)
		slot->users += !cfs_jobs_submit(cache->jobs, fetch_unless_taken, slot);
}

static int await_fetch(struct cfs_pack_cache *cache, const struct slot *slot)
{
	const uint64_t until_ms = cfs_data_now_ms() + SHARED_WAIT_MS;
	uint64_t since_ms = 0;
	int rc = 0;

	while (!rc && slot->state == STATE_FETCHING && cfs_data_now_ms() < until_ms)
		rc = cfs_data_wait_on(cache->g, &cache->fetched, &cache->lock, &since_ms);
	return rc;
}

int cfs_pack_cache_take(struct cfs_pack_cache *cache, uint64_t ino, struct cfs_data_fetch *f)
{
	struct slot *slot;
	uint64_t session;
	int rc;

	if (!is_cacheable(&f->ext))
		return 0;
	session = cfs_client_session(cache->g->c, ino);
	CFS_LOCKED(&cache->lock);
	slot = find_or_claim(cache, session, ino, &f->ext);
	if (!slot)
		return 0;
	slot->users++;
	rc = slot->state == STATE_QUEUED ? fetch(cache, slot, ino, &f->ext) :
					   await_fetch(cache, slot);
	slot->users--;
	if (rc || slot->state != STATE_CACHED)
		return rc;
	slot->used_ms = cfs_data_now_ms();
	memcpy(f->dst, slot->bytes + f->obj_off, f->len);
	f->len = 0;
	return 0;
}

void cfs_pack_cache_expire(struct cfs_pack_cache *cache)
{
	const uint64_t now_ms = cfs_data_now_ms();

	CFS_LOCKED(&cache->lock);
	for (struct slot *slot = cache->slots; slot < cache->slots + SLOTS; slot++)
		if (slot->state != STATE_FREE && !slot->users && now_ms > slot->used_ms + UNUSED_MS)
			clear(slot);
}

struct cfs_pack_cache *cfs_pack_cache_new(struct cfs_data_ctx *g)
{
	struct cfs_pack_cache *cache = calloc(1, sizeof(*cache));

	if (!cache || cfs_jobs_create_with(g->c, THREADS_MAX, &cache->jobs)) {
		free(cache);
		return NULL;
	}
	cache->g = g;
	pthread_mutex_init(&cache->lock, NULL);
	cfs_cond_init(&cache->fetched);
	for (unsigned i = 0; i < SLOTS; i++)
		cache->slots[i].cache = cache;
	return cache;
}

void cfs_pack_cache_free(struct cfs_pack_cache *cache)
{
	if (!cache)
		return;
	cfs_jobs_destroy(cache->jobs);
	for (unsigned i = 0; i < SLOTS; i++)
		free(cache->slots[i].bytes);
	pthread_cond_destroy(&cache->fetched);
	pthread_mutex_destroy(&cache->lock);
	free(cache);
}
