// SPDX-License-Identifier: MIT
/* digest.c - see digest.h. */
#include "placement/digest.h"

#include "base/base.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LEN_BITS 23u
#define LEN_MASK ((UINT64_C(1) << LEN_BITS) - 1)
#define BUCKETS 512u

_Static_assert(CFS_OBJECT_MAX <= LEN_MASK, "a length fits into a cell");

/* Its low bits choose the cells, and the others are the tail's check. */
static uint64_t hash_of(const struct cfs_digest_entry *entry)
{
	return cfs_hash_u64(cfs_oid_hash(&entry->oid) + ((uint64_t)entry->len << 32));
}

static uint64_t tail_of(const struct cfs_digest_entry *entry, uint64_t hash)
{
	return (hash & ~LEN_MASK) | entry->len;
}

static void toggle(struct cfs_digest *digest, const struct cfs_digest_entry *entry)
{
	uint64_t hash = hash_of(entry);
	const cfs_le64 tail = cfs_cpu_to_le64(tail_of(entry, hash));

	for (size_t row = 0; row < CFS_DIGEST_ROWS; row++, hash /= CFS_DIGEST_ROW_CELLS) {
		struct cfs_digest_cell *cell =
			&digest->cells[row * CFS_DIGEST_ROW_CELLS + hash % CFS_DIGEST_ROW_CELLS];

		cell->oid.owner ^= entry->oid.owner;
		cell->oid.seq ^= entry->oid.seq;
		cell->tail ^= tail;
	}
}

void cfs_digest_change(struct cfs_digest *digest, const struct cfs_digest_entry *entry,
		       bool present)
{
	const uint64_t objects = cfs_le64_to_cpu(digest->objects);

	digest->objects = cfs_cpu_to_le64(present ? objects + 1 : objects - 1);
	toggle(digest, entry);
}

static bool is_empty(const struct cfs_digest_cell *cell)
{
	return !(cell->oid.owner | cell->oid.seq | cell->tail);
}

/* Whether the cell has exactly one object. */
static bool read_cell(const struct cfs_digest_cell *cell, struct cfs_digest_entry *ret)
{
	const uint64_t tail = cfs_le64_to_cpu(cell->tail);

	*ret = (struct cfs_digest_entry){ cell->oid, (uint32_t)(tail & LEN_MASK) };
	return !is_empty(cell) && tail == tail_of(ret, hash_of(ret));
}

int cfs_digest_difference(const struct cfs_digest *a, const struct cfs_digest *b,
			  struct cfs_digest_entry ret[CFS_DIGEST_CELLS])
{
	struct cfs_digest rest = *a;
	unsigned count = 0, before;

	for (unsigned i = 0; i < CFS_DIGEST_CELLS; i++) {
		rest.cells[i].oid.owner ^= b->cells[i].oid.owner;
		rest.cells[i].oid.seq ^= b->cells[i].oid.seq;
		rest.cells[i].tail ^= b->cells[i].tail;
	}
	/* Taking out an object may leave a single one in its other cells. */
	do {
		before = count;
		for (unsigned i = 0; i < CFS_DIGEST_CELLS && count < CFS_DIGEST_CELLS; i++)
			if (read_cell(&rest.cells[i], &ret[count]))
				toggle(&rest, &ret[count++]);
	} while (count != before);
	for (unsigned i = 0; i < CFS_DIGEST_CELLS; i++)
		if (!is_empty(&rest.cells[i]))
			return -E2BIG;
	return (int)count;
}

/* ---- the digests of one target ---- */

struct node {
	struct node *next;
	uint64_t key;
	struct cfs_digest digest;
};

struct cfs_digests {
	struct cfs_map groups; /* has only the pools' `split`, for cfs_map_group() */
	uint32_t count;
	bool overflowed; /* a group without a node may have objects */
	struct node *buckets[BUCKETS];
};

struct cfs_digests *cfs_digests_new(const struct cfs_map *map)
{
	struct cfs_digests *digests = calloc(1, sizeof(*digests));

	for (unsigned pool = 0; digests && pool < CFS_POOLS; pool++)
		digests->groups.pools[pool].split = map->pools[pool].split;
	return digests;
}

void cfs_digests_free(struct cfs_digests *digests)
{
	for (unsigned i = 0; digests && i < BUCKETS; i++)
		while (digests->buckets[i]) {
			struct node *node = digests->buckets[i];

			digests->buckets[i] = node->next;
			free(node);
		}
	free(digests);
}

bool cfs_digests_fit(const struct cfs_digests *digests, const struct cfs_map *map)
{
	for (unsigned pool = 0; pool < CFS_POOLS; pool++)
		if (digests->groups.pools[pool].split != map->pools[pool].split)
			return false;
	return true;
}

/* After a move, a target may have fragments of several slots of a group. */
static uint64_t key_of(uint32_t pg, uint32_t slot)
{
	return (uint64_t)(cfs_pg_pool(pg) == CFS_POOL_REPLICATED ? 0 : slot) << 32 | pg;
}

static size_t bucket_of(uint64_t key)
{
	return cfs_hash_u64(key) % BUCKETS;
}

static struct node *add_node(struct cfs_digests *digests, uint64_t key)
{
	const bool fits = !digests->overflowed && digests->count < CFS_DIGESTS_MAX;
	struct node *node = fits ? calloc(1, sizeof(*node)) : NULL;

	digests->overflowed = !node;
	digests->count += node != NULL;
	if (node)
		node->key = key;
	return node;
}

void cfs_digests_change(struct cfs_digests *digests, const struct cfs_oid *stored, uint32_t len,
			bool present)
{
	const uint64_t key = key_of(cfs_map_group(&digests->groups, stored), cfs_oid_slot(stored));
	const struct cfs_digest_entry entry = { cfs_oid_object(stored), len };
	struct node **link = &digests->buckets[bucket_of(key)], *node;

	if (stored->owner == CFS_OID_OWNER_META)
		return;
	while (*link && (*link)->key != key)
		link = &(*link)->next;
	if (!*link)
		*link = add_node(digests, key);
	node = *link;
	if (!node)
		return;
	cfs_digest_change(&node->digest, &entry, present);
	if (node->digest.objects)
		return;
	*link = node->next;
	digests->count--;
	free(node);
}

int cfs_digests_get(const struct cfs_digests *digests, uint32_t pg, uint32_t slot,
		    struct cfs_digest *ret)
{
	const uint64_t key = key_of(pg, slot);
	const struct node *node = digests->buckets[bucket_of(key)];

	while (node && node->key != key)
		node = node->next;
	if (!node && digests->overflowed)
		return -ENODATA;
	if (node)
		*ret = node->digest;
	else
		memset(ret, 0, sizeof(*ret));
	return 0;
}
