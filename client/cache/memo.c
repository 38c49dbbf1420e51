// SPDX-License-Identifier: MIT
/* memo.c - see memo.h. Each shard has a lock, a hash table and an LRU list. */
#include "client/cache/memo.h"

#include "base/base.h"
#include "base/hash.h"
#include "base/htable.h"
#include "base/limit.h"
#include "base/list.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define SHARDS 16u
CFS_LIMIT(BYTES_MIN, CFS_MEMO_BYTES_MIN, 16384);
#define BYTES_PER_BUCKET 256u
#define MALLOC_OVERHEAD 16u

struct item {
	struct cfs_hnode node; /* by hash_of() */
	struct cfs_list lru;
	uint64_t ino, stamp, args[2];
	uint32_t len, name_len;
	int status;
	uint16_t opcode;
	uint8_t bytes[]; /* the name, then the reply */
};

struct memo_shard {
	pthread_mutex_t lock;
	struct cfs_htable items;
	struct cfs_list lru; /* most recently used first */
	size_t bytes;
};

struct cfs_memo {
	size_t max_bytes; /* of each shard */
	struct memo_shard shards[SHARDS];
};

static uint64_t hash_of(const struct cfs_memo_key *key)
{
	const uint64_t words[] = { key->ino, key->args[0], key->args[1] };
	const uint64_t hash = cfs_hash64(words, sizeof(words), key->opcode);

	return key->name_len ? cfs_hash64(key->name, key->name_len, hash) : hash;
}

static size_t cost(size_t name_len, size_t len)
{
	return sizeof(struct item) + name_len + len + MALLOC_OVERHEAD;
}

/* Ignores the stamp, so that a new reply replaces an outdated one. */
static struct item *find(const struct memo_shard *shard, const struct cfs_memo_key *key,
			 uint64_t hash)
{
	struct item *item;

	cfs_htable_for_key(item, &shard->items, hash, node)
		if (item->ino == key->ino && item->opcode == key->opcode &&
		    !memcmp(item->args, key->args, sizeof(item->args)) &&
		    item->name_len == key->name_len &&
		    (!key->name_len || !memcmp(item->bytes, key->name, key->name_len)))
			return item;
	return NULL;
}

static void evict(struct memo_shard *shard, struct item *item)
{
	cfs_htable_del(&shard->items, &item->node);
	cfs_list_del(&item->lru);
	shard->bytes -= cost(item->name_len, item->len);
	free(item);
}

int cfs_memo_create(size_t max_bytes, struct cfs_memo **ret_memo)
{
	const size_t shard_bytes = cfs_max(max_bytes, BYTES_MIN) / SHARDS;
	struct cfs_memo *memo = calloc(1, sizeof(*memo));
	const size_t max_buckets = shard_bytes / BYTES_PER_BUCKET;

	if (!memo)
		return -ENOMEM;
	memo->max_bytes = shard_bytes - max_buckets * sizeof(struct item *);
	for (struct memo_shard *shard = memo->shards; shard < memo->shards + SHARDS; shard++) {
		pthread_mutex_init(&shard->lock, NULL);
		cfs_list_init(&shard->lru);
		shard->items.max_buckets = max_buckets;
	}
	*ret_memo = memo;
	return 0;
}

void cfs_memo_destroy(struct cfs_memo *memo)
{
	if (!memo)
		return;
	for (struct memo_shard *shard = memo->shards; shard < memo->shards + SHARDS; shard++) {
		struct cfs_list *pos, *tmp;

		cfs_list_for_each_safe(pos, tmp, &shard->lru)
			free(cfs_list_entry(pos, struct item, lru));
		cfs_htable_free(&shard->items);
		pthread_mutex_destroy(&shard->lock);
	}
	free(memo);
}

static struct item *item_new(const struct cfs_memo_key *key, const struct cfs_memo_value *value)
{
	struct item *item = malloc(sizeof(*item) + key->name_len + value->len);

	if (!item)
		return NULL;
	*item = (struct item){ .ino = key->ino,
			       .stamp = key->stamp,
			       .args = { key->args[0], key->args[1] },
			       .len = value->len,
			       .name_len = (uint32_t)key->name_len,
			       .status = value->status,
			       .opcode = key->opcode };
	if (key->name_len)
		memcpy(item->bytes, key->name, key->name_len);
	if (value->len)
		memcpy(item->bytes + key->name_len, value->data, value->len);
	return item;
}

void cfs_memo_put(struct cfs_memo *memo, const struct cfs_memo_key *key,
		  const struct cfs_memo_value *value)
{
	const size_t bytes = cost(key->name_len, value->len);
	struct item *item = key->stamp && bytes <= memo->max_bytes ? item_new(key, value) : NULL;
	const uint64_t hash = hash_of(key);
	struct memo_shard *shard = &memo->shards[hash % SHARDS];
	struct item *old;

	if (!item)
		return;
	pthread_mutex_lock(&shard->lock);
	old = find(shard, key, hash);
	if (old)
		evict(shard, old);
	while (shard->bytes + bytes > memo->max_bytes)
		evict(shard, cfs_list_entry(shard->lru.prev, struct item, lru));
	cfs_htable_add(&shard->items, &item->node, hash);
	cfs_list_add_head(&shard->lru, &item->lru);
	shard->bytes += bytes;
	pthread_mutex_unlock(&shard->lock);
}

/* @value may be NULL. */
static bool look_up(struct cfs_memo *memo, const struct cfs_memo_key *key,
		    struct cfs_memo_value *value)
{
	const uint64_t hash = hash_of(key);
	struct memo_shard *shard = &memo->shards[hash % SHARDS];
	struct item *item;
	bool found;

	pthread_mutex_lock(&shard->lock);
	item = find(shard, key, hash);
	found = item && item->stamp == key->stamp && (!value || item->len <= value->len);
	if (found && value) {
		memcpy(value->data, item->bytes + item->name_len, item->len);
		value->len = item->len;
		value->status = item->status;
		cfs_list_del(&item->lru);
		cfs_list_add_head(&shard->lru, &item->lru);
	}
	pthread_mutex_unlock(&shard->lock);
	return found;
}

bool cfs_memo_get(struct cfs_memo *memo, const struct cfs_memo_key *key,
		  struct cfs_memo_value *value)
{
	return look_up(memo, key, value);
}

bool cfs_memo_has(struct cfs_memo *memo, const struct cfs_memo_key *key)
{
	return look_up(memo, key, NULL);
}
