// SPDX-License-Identifier: MIT
/*
 * headers.c - a cache of object header blocks, so that a small read takes one device request. An entry
 * names its segment's incarnation and its own place, so it never has to be invalidated. A reader is not
 * told of deletions, so each insertion checks a few entries, and frees those of deleted objects.
 */
#include "server/store/store_i.h"

#include "base/limit.h"
#include "placement/map.h"

#include <stdlib.h>
#include <string.h>

#define WAYS 4u
#define SETS_MIN 64u
CFS_LIMIT(SETS_MAX, 1u << 18, 1); /* 4 GiB of headers, which cover 4 TiB of large objects */
#define CHECKS 3u /* for each insertion: about a third of the entries can be of deleted objects */
CFS_LIMIT(IDLE_TRIMS, 240u, 1); /* without a lookup, after which the cache is freed */
CFS_LIMIT(FREED_PER_TRIM, 4096u, 1);

struct entry {
	struct cfs_list link;
	struct cfs_oid oid;
	uint8_t block[BLK];
};

struct cfs_header_cache {
	struct cfs_list entries; /* the first is checked next */
	size_t n_sets;
	unsigned victim; /* the way that a full set loses next */
	unsigned idle_trims;
	struct entry *sets[][WAYS];
};

/* Takes half of the store's memory that read buffers cannot use. */
static struct cfs_header_cache *create(const struct cfs_store *st)
{
	const uint64_t left = st->cache_bytes - cfs_min(cfs_read_bytes_max(st), st->cache_bytes);
	const size_t n_sets =
		cfs_min(cfs_max(left / 2 / WAYS / BLK, (uint64_t)SETS_MIN), (uint64_t)SETS_MAX);
	struct cfs_header_cache *cache =
		calloc(1, sizeof(*cache) + n_sets * sizeof(cache->sets[0]));

	if (cache) {
		cfs_list_init(&cache->entries);
		cache->n_sets = n_sets;
	}
	return cache;
}

/* The way that has the entry of @oid, or else the one for a new entry. */
static struct entry **way_of(struct cfs_header_cache *cache, const struct cfs_oid *oid)
{
	struct entry **set = cache->sets[cfs_oid_hash(oid) % cache->n_sets];
	struct entry **spare = &set[cache->victim];

	for (struct entry **way = set; way < set + WAYS; way++) {
		if (!*way)
			spare = way;
		else if (cfs_oid_eq(&(*way)->oid, oid))
			return way;
	}
	return spare;
}

const void *cfs_headers_get(struct cfs_store *st, const struct cfs_oid *oid,
			    const struct cfs_loc *loc, const struct cfs_seg_id *id)
{
	struct entry *e = st->headers ? *way_of(st->headers, oid) : NULL;

	if (st->headers)
		st->headers->idle_trims = 0;
	return e && cfs_oid_eq(&e->oid, oid) ? cfs_obj_header(e->block, id, loc->block, 0) : NULL;
}

static void drop_deleted(struct cfs_store *st)
{
	struct cfs_list *entries = &st->headers->entries, *pos, *next;
	unsigned checks = 0;

	cfs_list_for_each_safe(pos, next, entries) {
		struct entry *e = cfs_list_entry(pos, struct entry, link);
		struct cfs_seg_id id;
		struct cfs_loc loc;

		if (checks++ == CHECKS)
			break;
		cfs_list_del(&e->link);
		if (cfs_object_find(st, &e->oid, &loc, &id)) {
			cfs_list_add_tail(entries, &e->link);
		} else {
			*way_of(st->headers, &e->oid) = NULL;
			free(e);
		}
	}
}

void cfs_headers_put(struct cfs_store *st, const struct cfs_oid *oid, const void *header)
{
	struct entry **way;

	if (!st->headers)
		st->headers = create(st);
	if (!st->headers)
		return;
	drop_deleted(st);
	st->headers->victim = (st->headers->victim + 1) % WAYS;
	way = way_of(st->headers, oid);
	if (!*way) {
		*way = malloc(sizeof(**way));
		if (!*way)
			return;
		cfs_list_add_tail(&st->headers->entries, &(*way)->link);
	}
	(*way)->oid = *oid;
	memcpy((*way)->block, header, BLK);
}

bool cfs_headers_trim(struct cfs_store *st)
{
	struct cfs_header_cache *cache = st->headers;
	struct cfs_list *pos, *next;
	unsigned freed = 0;

	if (!cache || ++cache->idle_trims < IDLE_TRIMS)
		return cache != NULL;
	cfs_list_for_each_safe(pos, next, &cache->entries) {
		struct entry *e = cfs_list_entry(pos, struct entry, link);

		if (freed++ == FREED_PER_TRIM)
			return true;
		cfs_list_del(&e->link);
		*way_of(cache, &e->oid) = NULL;
		free(e);
	}
	free(cache);
	st->headers = NULL;
	return false;
}

void cfs_headers_free(struct cfs_store *st)
{
	struct cfs_list *pos, *next;

	if (!st->headers)
		return;
	cfs_list_for_each_safe(pos, next, &st->headers->entries)
		free(cfs_list_entry(pos, struct entry, link));
	free(st->headers);
	st->headers = NULL;
}
