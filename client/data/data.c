/* SPDX-License-Identifier: MIT */
/*
 * data.c - the table of inodes with cached data: lookup and references. See data.h and data_i.h.
 *
 * An inode stays in the table while somebody refers to it, or while it holds a lease, unsaved data or an error that
 * nobody has been told; and for the sake of bytes that outlived its lease, until they are evicted or there are too many inodes. The shard's lock guards references only; content has the inode's own lock.
 */
#include "client/data/passthrough/pass.h"
#include "client/data/read/read.h"

#define WHOLE_SHARE 64u	/* beyond this part of p.inodes, files without references are packed */
CFS_LIMIT(WHOLE_MAX, 4096u, 1); /* and beyond so many */
CFS_LIMIT(SHARDS_USED, CFS_DATA_SHARDS, 1);
CFS_LIMIT(WALK_MAX, 65536u, 16); /* inodes in one step of a walk */

/* ---- the table ------------------------------------------------------------------- */
static struct cfs_data_shard *shard_of(struct cfs_data_ctx *g, uint64_t ino)
{
	return &g->shards[cfs_htable_shard(ino, SHARDS_USED)];
}

static struct cfs_data *data_new(struct cfs_data_ctx *g, uint64_t ino)
{
	struct cfs_data *d = calloc(1, sizeof(*d));

	if (!d)
		return NULL;
	d->g = g;
	d->ino =  ino;
	d->used_ms = cfs_data_now_ms();
	if (g->p.inherited)
		cfs_pages_inherit(d);
	cfs_content_init(d);
	cfs_data_init_in_place(d);
	__atomic_add_fetch(&g->n_inodes, 1, __ATOMIC_RELAXED);
	return d;
}

static void destroy(struct cfs_data *d)
{
	struct cfs_data_ctx *g = d->g;

	CFS_ASSERT(cfs_medium_is_plain(d) || cfs_medium_is_local(d));
	cfs_dirty_free(d);
	cfs_content_drop(d);
	cfs_content_end_rescue(d);
	cfs_pass_free(cfs_data_pass(d));
	cfs_pages_free(d);
	pthread_mutex_destroy(&d->lock);
	pthread_cond_destroy(&d->cond);
	__atomic_sub_fetch(&g->n_inodes, 1, __ATOMIC_RELAXED);
	cfs_readahead_free(d);
	free(d->spare);
	free(d);
}

struct cfs_data *cfs_data_get(struct cfs_client *c, const struct cfs_attr *attr)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	return g ? cfs_data_get_ino(g, cfs_le64_to_cpu(attr->ino)) : NULL;
}

/* Unpacks the inode, and takes a reference. The shard is locked. */
static struct cfs_data *hold(struct cfs_data_ctx *g, struct cfs_data_shard *s, struct cfs_data_node *node)
{
	struct cfs_data *d = node->packed ? cfs_data_unpack(g, node) : cfs_container_of(node, struct cfs_data, node);

	if (node->packed) {
		cfs_htable_del(&s->table, &node->link);
		cfs_htable_link(&s->table, &d->node.link);
	}
	d->refs++;
	return d;
}

static struct cfs_data *lookup(struct cfs_data_ctx *g, uint64_t ino, bool create)
{
	struct cfs_data_shard *s = shard_of(g, ino);
	struct cfs_data_node *node;
	struct cfs_data *d;

	CFS_LOCKED(&s->lock);
	node = cfs_htable_find(&s->table, ino, struct cfs_data_node, link);
	if (!node && create && (d = data_new(g, ino))) {
		node = &d->node;
		cfs_htable_add(&s->table, &node->link, ino);
	}
	return node ? hold(g, s, node) : NULL;
}

struct cfs_data *cfs_data_get_ino(struct cfs_data_ctx *g, uint64_t ino)
{
	return lookup(g, ino, true);
}

struct cfs_data *cfs_data_find(struct cfs_client *c, uint64_t ino)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	return g ? lookup(g, ino, false) : NULL;
}

bool cfs_data_excl(struct cfs_client *c, uint64_t ino)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	struct cfs_data_node *node;

	if (!g)
		return false;
	CFS_LOCKED(&shard_of(g, ino)->lock);
	node = cfs_htable_find(&shard_of(g, ino)->table, ino, struct cfs_data_node, link);
	if (node && !node->packed)
		return cfs_lease_mode(cfs_container_of(node, struct cfs_data, node)) == CFS_LEASE_EXCL;
	return node && node->excl;
}

void cfs_data_ref(struct cfs_data *d)
{
	struct cfs_data_shard *s = shard_of(d->g, d->ino);

	CFS_LOCKED(&s->lock);
	CFS_ASSERT(d->refs > 0);
	d->refs++;
}

/* Whether an inode without references stays in the table. No other thread can see it, so this needs no lock. */
static bool is_needed(const struct cfs_data *d)
{
	return cfs_lease_mode(d) != CFS_LEASE_NONE || d->n_open || cfs_acquire_has_claim(d) || cfs_dirty_is_stranded(d) ||
	       (cfs_pages_are_kept(d) && !cfs_attrs_is_gone(d)) || cfs_dirty_loss_unreported(d) ||
	       (cfs_content_old_bytes(d) && cfs_data_inodes(d->g) <= d->g->p.inodes);
}

/* Drops a reference. True: the inode has left the table. */
static bool release(struct cfs_data *d)
{
	struct cfs_data_shard *s = shard_of(d->g, d->ino);

	CFS_LOCKED(&s->lock);
	CFS_ASSERT(d->refs > 0);
	if (--d->refs || (is_needed(d) && cfs_data_inodes(d->g) <= cfs_min(d->g->p.inodes / WHOLE_SHARE, WHOLE_MAX)))
		return false;
	cfs_htable_del(&s->table, &d->node.link);
	if (!is_needed(d))
		return true;
	cfs_htable_link(&s->table, &cfs_data_pack(d)->link);
	return false;
}

void cfs_data_put(struct cfs_data *d)
{
	if (d && release(d))
		destroy(d);
}

bool cfs_data_is_crowded(struct cfs_data_ctx *g)
{
	return cfs_data_inodes(g) > g->p.inodes / 8 * 7;
}

void cfs_data_unlock_put(struct cfs_data *const *d)
{
	if (*d)
		cfs_data_unlock(*d);
	cfs_data_put(*d);
}

static bool is_skipped(const struct cfs_data_walk *w, const struct cfs_data_node *node)
{
	return (w->only_cached && node->packed && !node->cached) || (w->only_mds && !(w->only_mds >> cfs_shard_of(node->link.key) & 1));
}

/* Takes whole buckets. @max is far above the length of a chain, so the next call has space for one that does not fit. */
static unsigned walk_shard(struct cfs_data_walk *w, struct cfs_data **ret, unsigned max)
{
	struct cfs_data_shard *s = &w->g->shards[w->shard % CFS_DATA_SHARDS];
	unsigned n = 0;

	CFS_LOCKED(&s->lock);
	for (; s->table.n && w->bucket <= s->table.mask; w->bucket++) {
		struct cfs_hcursor at = { .next = cfs_htable_chain(&s->table, w->bucket) };
		const unsigned before = n;
		struct cfs_data_node *node;

		while (n < max && (node = cfs_hcursor_take(&at, offsetof(struct cfs_data_node, link))))
			if (!is_skipped(w, node))
				ret[n++] = hold(w->g, s, node);
		CFS_TEST_ASSERT(!at.next || before);
		if (at.next && before) {
			while (n > before)
				ret[--n]->refs--;
			break;
		}
	}
	return n;
}

unsigned cfs_data_walk(struct cfs_data_walk *w, struct cfs_data **ret, unsigned max)
{
	const unsigned end = w->end_shard ? w->end_shard : CFS_DATA_SHARDS;
	unsigned n = 0;

	for (; w->g && w->shard < end && !(n = walk_shard(w, ret, cfs_min(max, WALK_MAX))); w->shard++)
		w->bucket = 0;
	return n;
}

void cfs_data_for_each(struct cfs_data_walk w, bool (*visit)(struct cfs_data *d, void *arg), void *arg)
{
	struct cfs_data *v[64];
	bool more = true;
	unsigned n;

	while (more && (n = cfs_data_walk(&w, v, CFS_ARRAY_SIZE(v)))) {
		for (unsigned i = 0; i < n; i++) {
			cfs_data_lock(v[i]);
			more = more && visit(v[i], arg);
			cfs_data_unlock_put(&v[i]);
		}
	}
}

void cfs_data_destroy_all(struct cfs_data_ctx *g)
{
	struct cfs_data_node *node;

	for (struct cfs_data_shard *s = g->shards; s < g->shards + CFS_DATA_SHARDS; s++) {
		cfs_htable_for_each(node, &s->table, link)
			destroy(node->packed ? cfs_data_unpack(g, node) : cfs_container_of(node, struct cfs_data, node));
		cfs_htable_free(&s->table);
	}
}
