// SPDX-License-Identifier: MIT
/*
 * headers.c - a cache of object header blocks, so that a small read takes one device request. An entry
 * names its segment's incarnation and its own place, so it never has to be invalidated.
 */
#include "server/store/store_i.h"

#include "placement/map.h"

#include <stdlib.h>
#include <string.h>

#define WAYS 4u
#define SETS_MIN 64u
#define SETS_MAX (1u << 18) /* 4 GiB of headers, which cover 4 TiB of large objects */

struct cfs_header_cache {
	size_t n_sets;
	struct set {
		struct cfs_oid oids[WAYS];
		void *blocks[WAYS];
		unsigned next; /* the way that is replaced next */
	} sets[];
};

/* Takes half of the store's memory that read buffers cannot use. */
static struct cfs_header_cache *create(const struct cfs_store *st)
{
	const uint64_t left = st->cache_bytes - cfs_min(cfs_read_bytes_max(st), st->cache_bytes);
	const size_t n_sets =
		cfs_min(cfs_max(left / 2 / WAYS / BLK, (uint64_t)SETS_MIN), (uint64_t)SETS_MAX);
	struct cfs_header_cache *cache = calloc(1, sizeof(*cache) + n_sets * sizeof(struct set));

	if (cache)
		cache->n_sets = n_sets;
	return cache;
}

static struct set *set_of(struct cfs_header_cache *cache, const struct cfs_oid *oid)
{
	return &cache->sets[cfs_oid_hash(oid) % cache->n_sets];
}

static void **find(struct set *set, const struct cfs_oid *oid)
{
	for (unsigned way = 0; way < WAYS; way++)
		if (set->blocks[way] && cfs_oid_eq(&set->oids[way], oid))
			return &set->blocks[way];
	return NULL;
}

const void *cfs_headers_get(struct cfs_store *st, const struct cfs_oid *oid,
			    const struct cfs_loc *loc, const struct cfs_seg_id *id)
{
	void **block = st->headers ? find(set_of(st->headers, oid), oid) : NULL;

	return block ? cfs_obj_header(*block, id, loc->block, 0) : NULL;
}

void cfs_headers_put(struct cfs_store *st, const struct cfs_oid *oid, const void *header)
{
	struct set *set;
	void **block;

	if (!st->headers)
		st->headers = create(st);
	if (!st->headers)
		return;
	set = set_of(st->headers, oid);
	block = find(set, oid);
	if (!block) {
		const unsigned way = set->next++ % WAYS;

		set->oids[way] = *oid;
		block = &set->blocks[way];
	}
	if (!*block)
		*block = malloc(BLK);
	if (*block)
		memcpy(*block, header, BLK);
}

void cfs_headers_free(struct cfs_store *st)
{
	for (size_t i = 0; st->headers && i < st->headers->n_sets * WAYS; i++)
		free(st->headers->sets[i / WAYS].blocks[i % WAYS]);
	free(st->headers);
	st->headers = NULL;
}
