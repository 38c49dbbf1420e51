// SPDX-License-Identifier: MIT
/* shared_blocks.c - see shared_blocks.h. Blocks are copied without the lock. */
#include "server/store/shared_blocks.h"

#include "base/hash.h"
#include "base/htable.h"
#include "base/limit.h"
#include "base/list.h"

#include <claudefs/disk.h>
#include <claudefs/wire.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

CFS_LIMIT(RECENT_READS, 2048u, 1); /* of 1 MiB each: a second reader may be about 2 GiB behind */
CFS_LIMIT(CLIENT_SLOTS, 1024u, 1); /* after a collision, a block may be read twice */
CFS_LIMIT(TRIM_OBJECTS, 64u, 1);

_Static_assert(CFS_OBJECT_CRCS <= 64, "a mask has a bit for each block");

struct cfs_shared_object {
	struct cfs_hnode node;
	struct cfs_list lru;
	struct cfs_shared_key key;
	uint64_t used_ns;
	uint64_t present, filling; /* masks of blocks, which both count in the cache's bytes */
	uint32_t users;
	uint8_t *blocks[CFS_OBJECT_CRCS];
	uint8_t header[CFS_DISK_BLOCK]; /* every present block was verified with these bytes */
};

struct history {
	struct recent_read {
		uint64_t range, client, until_ns;
	} reads[RECENT_READS_FULL];
	struct sharer {
		uint64_t client, until_ns;
	} sharers[CLIENT_SLOTS_FULL];
};

struct cfs_shared_blocks {
	pthread_mutex_t lock;
	uint64_t bytes, max_bytes;
	struct cfs_htable objects; /* by the hash of the key */
	struct cfs_list lru; /* the least recently used first */
	struct history *history; /* NULL before the first read */
};

static uint64_t bytes_of(uint64_t mask)
{
	return (uint64_t)__builtin_popcountll(mask) * CFS_CRC_BLOCK;
}

static uint64_t mask_of(const struct cfs_shared_read *read)
{
	const uint32_t count = (read->len + CFS_CRC_BLOCK - 1) / CFS_CRC_BLOCK;

	return UINT64_MAX >> (64 - count) << (read->off / CFS_CRC_BLOCK);
}

/* ---- with the lock held ---- */

static void evict(struct cfs_shared_blocks *cache, struct cfs_shared_object *object)
{
	cache->bytes -= sizeof(*object) + bytes_of(object->present);
	cfs_htable_del(&cache->objects, &object->node);
	cfs_list_del(&object->lru);
	for (unsigned i = 0; i < CFS_OBJECT_CRCS; i++)
		free(object->blocks[i]);
	free(object);
}

/* One of two reads got a wrong header block. Its tail is verified only with the last block. */
static void discard(struct cfs_shared_object *object, uint64_t mask)
{
	for (unsigned i = 0; i < CFS_OBJECT_CRCS; i++) {
		if (mask >> i & 1) {
			free(object->blocks[i]);
			object->blocks[i] = NULL;
		}
	}
}

/* It passes over objects in use, of which there are no more than read buffers. */
static bool reserve(struct cfs_shared_blocks *cache, uint64_t bytes)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &cache->lru) {
		struct cfs_shared_object *object =
			cfs_list_entry(pos, struct cfs_shared_object, lru);

		if (cache->bytes + bytes <= cache->max_bytes)
			break;
		if (!object->users)
			evict(cache, object);
	}
	if (cache->bytes + bytes > cache->max_bytes)
		return false;
	cache->bytes += bytes;
	return true;
}

static struct sharer *sharer_slot(struct history *history, uint64_t client)
{
	return &history->sharers[cfs_hash_u64(client) % CLIENT_SLOTS];
}

/* Returns whether the client has lately read the same range as another one. */
static bool note_read(struct history *history, const struct cfs_shared_read *read, uint64_t now_ns)
{
	const uint64_t range = cfs_hash64(&read->key, sizeof(read->key), read->off);
	const uint64_t until_ns = now_ns + CFS_SHARED_IDLE_NS;
	struct recent_read *last = &history->reads[range % RECENT_READS];
	const struct sharer *own = sharer_slot(history, read->client);

	if (last->range == range && last->client != read->client && now_ns < last->until_ns) {
		*sharer_slot(history, last->client) = (struct sharer){ last->client, until_ns };
		*sharer_slot(history, read->client) = (struct sharer){ read->client, until_ns };
	}
	*last = (struct recent_read){ range, read->client, until_ns };
	return own->client == read->client && now_ns < own->until_ns;
}

static struct cfs_shared_object *find(struct cfs_shared_blocks *cache,
				      const struct cfs_shared_key *key, bool create)
{
	const uint64_t hash = cfs_hash64(key, sizeof(*key), 0);
	struct cfs_shared_object *object =
		cfs_htable_find(&cache->objects, hash, struct cfs_shared_object, node);

	if (object)
		return memcmp(&object->key, key, sizeof(*key)) == 0 ? object : NULL;
	object = create ? calloc(1, sizeof(*object)) : NULL;
	if (!object || !reserve(cache, sizeof(*object))) {
		free(object);
		return NULL;
	}
	object->key = *key;
	cfs_htable_add(&cache->objects, &object->node, hash);
	cfs_list_add_tail(&cache->lru, &object->lru);
	return object;
}

/* A hit and a fill make the read a user of its object. */
static enum cfs_shared_result classify(struct cfs_shared_blocks *cache,
				       struct cfs_shared_read *read, uint64_t now_ns)
{
	const bool shares = cache->history && note_read(cache->history, read, now_ns);
	struct cfs_shared_object *object = find(cache, &read->key, shares);

	if (!object)
		return CFS_SHARED_BYPASS;
	object->used_ns = now_ns;
	cfs_list_del(&object->lru);
	cfs_list_add_tail(&cache->lru, &object->lru);
	if (object->filling & mask_of(read))
		return CFS_SHARED_WAIT;
	read->object = object;
	read->claimed = mask_of(read) & ~object->present;
	object->users++;
	if (!read->claimed)
		return CFS_SHARED_HIT;
	if (!reserve(cache, bytes_of(read->claimed))) {
		object->users--;
		return CFS_SHARED_BYPASS;
	}
	object->filling |= read->claimed;
	return CFS_SHARED_FILL;
}

/* ---- the calls ---- */

enum cfs_shared_result cfs_shared_blocks_get(struct cfs_shared_blocks *cache,
					     struct cfs_shared_read *read, uint64_t now_ns)
{
	enum cfs_shared_result result;

	CFS_ASSERT(read->len && read->off % CFS_CRC_BLOCK == 0);
	CFS_ASSERT(read->off + read->len <= CFS_OBJECT_MAX);
	pthread_mutex_lock(&cache->lock);
	if (!cache->history)
		cache->history = calloc(1, sizeof(*cache->history));
	result = classify(cache, read, now_ns);
	pthread_mutex_unlock(&cache->lock);
	if (result != CFS_SHARED_HIT)
		return result;

	memcpy(read->buf, read->object->header, CFS_DISK_BLOCK);
	for (uint32_t at = 0; at < read->len; at += CFS_CRC_BLOCK)
		memcpy(read->buf + CFS_DISK_BLOCK + at,
		       read->object->blocks[(read->off + at) / CFS_CRC_BLOCK],
		       cfs_min(read->len - at, CFS_CRC_BLOCK));
	pthread_mutex_lock(&cache->lock);
	read->object->users--;
	pthread_mutex_unlock(&cache->lock);
	return result;
}

void cfs_shared_blocks_fill(struct cfs_shared_blocks *cache, struct cfs_shared_read *read,
			    bool verified)
{
	struct cfs_shared_object *object = read->object;
	uint64_t filled = 0;

	for (uint32_t at = 0; verified && at < read->len; at += CFS_CRC_BLOCK) {
		const uint32_t i = (read->off + at) / CFS_CRC_BLOCK;
		uint8_t *block = read->claimed >> i & 1 ? malloc(CFS_CRC_BLOCK) : NULL;

		if (!block)
			continue;
		memcpy(block, read->buf + CFS_DISK_BLOCK + at,
		       cfs_min(read->len - at, CFS_CRC_BLOCK));
		object->blocks[i] = block;
		filled |= UINT64_C(1) << i;
	}
	pthread_mutex_lock(&cache->lock);
	if (filled && !object->present)
		memcpy(object->header, read->buf, CFS_DISK_BLOCK);
	if (filled && memcmp(object->header, read->buf, CFS_DISK_BLOCK) != 0) {
		discard(object, filled);
		filled = 0;
	}
	object->present |= filled;
	object->filling &= ~read->claimed;
	object->users--;
	cache->bytes -= bytes_of(read->claimed & ~filled);
	pthread_mutex_unlock(&cache->lock);
}

uint64_t cfs_shared_blocks_trim(struct cfs_shared_blocks *cache, uint64_t now_ns)
{
	unsigned left = TRIM_OBJECTS;
	struct cfs_list *pos, *next;
	uint64_t bytes;

	pthread_mutex_lock(&cache->lock);
	cfs_list_for_each_safe(pos, next, &cache->lru) {
		struct cfs_shared_object *object =
			cfs_list_entry(pos, struct cfs_shared_object, lru);

		if (!left || now_ns < object->used_ns + CFS_SHARED_IDLE_NS)
			break;
		left--;
		if (!object->users)
			evict(cache, object);
	}
	bytes = cache->bytes;
	pthread_mutex_unlock(&cache->lock);
	return bytes;
}

struct cfs_shared_blocks *cfs_shared_blocks_new(uint64_t max_bytes)
{
	struct cfs_shared_blocks *cache = calloc(1, sizeof(*cache));

	if (!cache)
		return NULL;
	pthread_mutex_init(&cache->lock, NULL);
	cfs_list_init(&cache->lru);
	cache->max_bytes = max_bytes;
	return cache;
}

void cfs_shared_blocks_free(struct cfs_shared_blocks *cache)
{
	struct cfs_list *pos, *next;

	if (!cache)
		return;
	cfs_list_for_each_safe(pos, next, &cache->lru)
		evict(cache, cfs_list_entry(pos, struct cfs_shared_object, lru));
	cfs_htable_free(&cache->objects);
	pthread_mutex_destroy(&cache->lock);
	free(cache->history);
	free(cache);
}
