/* SPDX-License-Identifier: MIT */
/*
 * htable.h - an intrusive chained hash table with 64-bit keys. The caller locks it.
 *
 * A zeroed table is empty. The buckets double when the nodes outnumber them, and never shrink.
 * Adding cannot fail: without memory, the chains get longer. Nodes may share a key, so the owner of
 * a longer key passes a hash of it, and compares the candidates. The order of a walk depends only
 * on the keys and on the order of the calls.
 */
#ifndef CFS_BASE_HTABLE_H
#define CFS_BASE_HTABLE_H

#include "base/base.h"
#include "base/hash.h"

#include <stdlib.h>

#define CFS_HTABLE_FIRST_BUCKETS 256u

struct cfs_hnode {
	struct cfs_hnode *next;
	uint64_t key;
};

struct cfs_htable {
	struct cfs_hnode **buckets;
	struct cfs_hnode *only_chain; /* while there are no buckets */
	size_t mask; /* the number of chains - 1 */
	size_t n;
	size_t max_buckets; /* the owner may set this limit on doubling; 0: none */
};

struct cfs_hcursor {
	struct cfs_hnode *next;
	size_t chain;
};

/* Spreads keys over several tables, by bits of the hash that do not select the bucket. */
static inline unsigned cfs_htable_shard(uint64_t key, unsigned n_shards)
{
	return (cfs_hash_u64(key) >> 32) % n_shards;
}

static inline struct cfs_hnode *cfs_htable_chain(const struct cfs_htable *t, uint64_t hash)
{
	return t->buckets ? t->buckets[hash & t->mask] : t->only_chain;
}

static inline struct cfs_hnode **cfs_htable_head(struct cfs_htable *t, uint64_t key)
{
	return t->buckets ? &t->buckets[cfs_hash_u64(key) & t->mask] : &t->only_chain;
}

static inline struct cfs_hcursor cfs_htable_seek(const struct cfs_htable *t, uint64_t key)
{
	return (struct cfs_hcursor){ .next = cfs_htable_chain(t, cfs_hash_u64(key)) };
}

/* Passes the next node, and returns the object that has it at @offset, or NULL. */
static inline void *cfs_hcursor_take(struct cfs_hcursor *at, size_t offset)
{
	struct cfs_hnode *node = at->next;

	if (!node)
		return NULL;
	at->next = node->next;
	return (char *)node - offset;
}

static inline void *cfs_hcursor_match(struct cfs_hcursor *at, uint64_t key, size_t offset)
{
	while (at->next && at->next->key != key)
		at->next = at->next->next;
	return cfs_hcursor_take(at, offset);
}

static inline void *cfs_hcursor_walk(struct cfs_hcursor *at, const struct cfs_htable *t,
				     size_t offset)
{
	while (!at->next && t->n && at->chain <= (t->buckets ? t->mask : 0))
		at->next = cfs_htable_chain(t, at->chain++);
	return cfs_hcursor_take(at, offset);
}

static inline void *cfs_htable_lookup(const struct cfs_htable *t, uint64_t key, size_t offset)
{
	struct cfs_hcursor at = cfs_htable_seek(t, key);

	return cfs_hcursor_match(&at, key, offset);
}

/* An object with @key, or NULL. */
#define cfs_htable_find(t, key, type, member) \
	((type *)cfs_htable_lookup(t, key, offsetof(type, member)))

/*
 * These point @item at each object, or each with @key, and leave it NULL at the end. The body may
 * delete and free @item, but must not change the table otherwise. @t and @key are evaluated often.
 */
#define cfs_htable_for_each(item, t, member)                  \
	for (struct cfs_hcursor item##_at = { .next = NULL }; \
	     ((item) = cfs_hcursor_walk(&item##_at, t, offsetof(__typeof__(*(item)), member)));)
#define cfs_htable_for_key(item, t, key, member)                     \
	for (struct cfs_hcursor item##_at = cfs_htable_seek(t, key); \
	     ((item) =                                               \
		      cfs_hcursor_match(&item##_at, key, offsetof(__typeof__(*(item)), member)));)

/* Empties the table without touching the nodes. */
static inline void cfs_htable_free(struct cfs_htable *t)
{
	free((void *)t->buckets);
	*t = (struct cfs_htable){ .max_buckets = t->max_buckets };
}

static inline void cfs_htable_link(struct cfs_htable *t, struct cfs_hnode *node)
{
	struct cfs_hnode **head = cfs_htable_head(t, node->key);

	node->next = *head;
	*head = node;
	t->n++;
}

/* @n_buckets is a power of two. Without memory, nothing changes. */
static inline void cfs_htable_resize(struct cfs_htable *t, size_t n_buckets)
{
	struct cfs_htable resized = { .mask = n_buckets - 1, .max_buckets = t->max_buckets };
	struct cfs_hcursor at = { .next = NULL };
	struct cfs_hnode *node;

	resized.buckets = (struct cfs_hnode **)calloc(n_buckets, sizeof(struct cfs_hnode *));
	if (!resized.buckets)
		return;
	while ((node = cfs_hcursor_walk(&at, t, 0)))
		cfs_htable_link(&resized, node);
	cfs_htable_free(t);
	*t = resized;
}

static inline void cfs_htable_add(struct cfs_htable *t, struct cfs_hnode *node, uint64_t key)
{
	const size_t doubled = 2 * (t->mask + 1);

	if (!t->buckets)
		cfs_htable_resize(t, CFS_HTABLE_FIRST_BUCKETS);
	else if (t->n > t->mask && (!t->max_buckets || doubled <= t->max_buckets))
		cfs_htable_resize(t, doubled);
	node->key = key;
	cfs_htable_link(t, node);
}

static inline void cfs_htable_del(struct cfs_htable *t, const struct cfs_hnode *node)
{
	struct cfs_hnode **link = cfs_htable_head(t, node->key);

	while (*link != node) {
		CFS_ASSERT(*link);
		link = &(*link)->next;
	}
	*link = node->next;
	t->n--;
}

/* Copies the keys for a walk without the lock. The caller frees them. NULL: no memory. */
static inline uint64_t *cfs_htable_keys(const struct cfs_htable *t, size_t *ret_n)
{
	uint64_t *keys = calloc(t->n + 1, sizeof(*keys));
	struct cfs_hcursor at = { .next = NULL };
	const struct cfs_hnode *node;

	if (!keys)
		return NULL;
	for (size_t i = 0; (node = cfs_hcursor_walk(&at, t, 0)); i++)
		keys[i] = node->key;
	*ret_n = t->n;
	return keys;
}

#endif
