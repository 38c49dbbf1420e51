/* SPDX-License-Identifier: MIT */
/* extcache.c - see extcache.h. */
#include "client/data/extents/extcache.h"

#include "base/hash.h"
#include "base/limit.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

CFS_LIMIT(LEAF_MAX, 256u, 2); /* extents: 12 KiB */
CFS_LIMIT(KNOWN_MAX, 65536u, 2); /* ranges */
CFS_LIMIT(OWN_MAX, CFS_EXTCACHE_MAX, 8);	/* extents that need no budget */

struct cfs_ext_leaf {
	uint32_t n, cap;
	struct cfs_ext v[];
};

/* of an extent; leaf == n_leaves: behind the last */
struct place {
	uint32_t leaf, index;
};

static uint64_t budget, budget_used;	/* atomic; in extents */

void cfs_extcache_set_budget(uint64_t bytes)
{
	__atomic_store_n(&budget, bytes / sizeof(struct cfs_ext), __ATOMIC_RELAXED);
}

static void set_cap(struct cfs_extcache *x, uint32_t cap)
{
	const uint64_t before = cfs_max(x->cap, OWN_MAX), after = cfs_max(cap, OWN_MAX);

	if (after != before)
		__atomic_add_fetch(&budget_used, after - before, __ATOMIC_RELAXED);
	x->cap = cap;
}

/* ---- leaves ---- */
static struct cfs_ext_leaf *leaf_at(const struct cfs_extcache *x, uint32_t i)
{
	return x->n_leaves > 1 ? x->leaves[i] : x->leaf;
}

static struct place find(const struct cfs_extcache *x, uint64_t pos)
{
	const struct cfs_ext_leaf *leaf;
	struct place at = { 0, 0 };

	for (uint32_t hi = x->n_leaves; at.leaf < hi;) {
		const uint32_t mid = at.leaf + (hi - at.leaf) / 2;

		leaf = leaf_at(x, mid);
		if (leaf->v[leaf->n - 1].end <= pos)
			at.leaf = mid + 1;
		else
			hi = mid;
	}
	if (at.leaf == x->n_leaves)
		return at;
	leaf = leaf_at(x, at.leaf);
	for (uint32_t hi = leaf->n; at.index < hi;) {
		const uint32_t mid = at.index + (hi - at.index) / 2;

		if (leaf->v[mid].end <= pos)
			at.index = mid + 1;
		else
			hi = mid;
	}
	return at;
}

const struct cfs_ext *cfs_extcache_next(const struct cfs_extcache *x, uint64_t pos)
{
	const struct place at = find(x, pos);

	return at.leaf < x->n_leaves ? &leaf_at(x, at.leaf)->v[at.index] : NULL;
}

const struct cfs_ext *cfs_extcache_prev(const struct cfs_extcache *x, uint64_t pos)
{
	const struct place at = find(x, pos);
	const struct cfs_ext_leaf *leaf;

	if (at.index)
		return &leaf_at(x, at.leaf)->v[at.index - 1];
	leaf = at.leaf ? leaf_at(x, at.leaf - 1) : NULL;
	return leaf ? &leaf->v[leaf->n - 1] : NULL;
}

/* A new leaf number i, with a copy of n extents. */
static int leaf_add(struct cfs_extcache *x, uint32_t i, const struct cfs_ext *v, uint32_t n)
{
	struct cfs_ext_leaf *leaf = malloc(sizeof(*leaf) + n * sizeof(*v)), **leaves;

	if (!leaf)
		return -ENOMEM;
	if (x->n_leaves) {
		leaves = reallocarray(x->n_leaves > 1 ? x->leaves : NULL, x->n_leaves + 1, sizeof(struct cfs_ext_leaf *));
		if (!leaves) {
			free(leaf);
			return -ENOMEM;
		}
		if (x->n_leaves == 1)
			leaves[0] = x->leaf;
		memmove(leaves + i + 1, leaves + i, (x->n_leaves - i) * sizeof(struct cfs_ext_leaf *));
		leaves[i] = leaf;
		x->leaves = leaves;
	} else {
		x->leaf = leaf;
	}
	leaf->n = leaf->cap = n;
	memcpy(leaf->v, v, n * sizeof(*v));
	x->n_leaves++;
	x->n += n;
	set_cap(x, x->cap + n);
	return 0;
}

static void leaf_del(struct cfs_extcache *x, uint32_t i)
{
	struct cfs_ext_leaf *leaf = leaf_at(x, i), **leaves = x->leaves;

	x->n -= leaf->n;
	set_cap(x, x->cap - leaf->cap);
	free(leaf);
	if (!--x->n_leaves) {
		x->leaf = NULL;
		return;
	}
	memmove(leaves + i, leaves + i + 1, (x->n_leaves - i) * sizeof(struct cfs_ext_leaf *));
	if (x->n_leaves == 1) {
		x->leaf = leaves[0];
		free(leaves);
	}
}

static int leaf_resize(struct cfs_extcache *x, uint32_t i, uint32_t cap)
{
	struct cfs_ext_leaf *leaf = realloc(leaf_at(x, i), sizeof(*leaf) + cap * sizeof(leaf->v[0]));

	if (!leaf)
		return -ENOMEM;
	set_cap(x, x->cap - leaf->cap + cap);
	leaf->cap = cap;
	*(x->n_leaves > 1 ? &x->leaves[i] : &x->leaf) = leaf;
	return 0;
}

static int leaf_split(struct cfs_extcache *x, uint32_t i)
{
	struct cfs_ext_leaf *leaf = leaf_at(x, i);
	const uint32_t half = leaf->n / 2;
	const int rc = leaf_add(x, i + 1, leaf->v + half, leaf->n - half);

	if (rc)
		return rc;
	x->n -= leaf->n - half;
	leaf->n = half;
	return leaf_resize(x, i, half);
}

/* ---- extents ---- */
/* It overlaps none. Extents that come in order fill their leaves. */
static int insert(struct cfs_extcache *x, const struct cfs_ext *e)
{
	struct place at = find(x, e->off);
	struct cfs_ext_leaf *leaf;
	int rc = 0;

	if (at.index && leaf_at(x, at.leaf)->n == LEAF_MAX) {
		rc = leaf_split(x, at.leaf);
		if (rc)
			return rc;
		at = find(x, e->off);
	}
	if (!at.index && at.leaf && leaf_at(x, at.leaf - 1)->n < LEAF_MAX)
		at = (struct place){ at.leaf - 1, leaf_at(x, at.leaf - 1)->n };
	else if (at.leaf == x->n_leaves || leaf_at(x, at.leaf)->n == LEAF_MAX)
		return leaf_add(x, at.leaf, e, 1);
	leaf = leaf_at(x, at.leaf);
	if (leaf->n == leaf->cap)
		rc = leaf_resize(x, at.leaf, cfs_min(2 * leaf->cap, LEAF_MAX));
	if (rc)
		return rc;
	leaf = leaf_at(x, at.leaf);
	memmove(leaf->v + at.index + 1, leaf->v + at.index, (leaf->n - at.index) * sizeof(*e));
	leaf->v[at.index] = *e;
	leaf->n++;
	x->n++;
	return 0;
}

static void trim_front(struct cfs_ext *e, uint64_t off)
{
	e->obj_off += (uint32_t)(off - e->off);
	e->off = off;
}

/* cut [off, end) out of the list */
static int cut(struct cfs_extcache *x, uint64_t off, uint64_t end)
{
	struct place at;

	while (off < end && (at = find(x, off)).leaf < x->n_leaves) {
		struct cfs_ext_leaf *leaf = leaf_at(x, at.leaf);
		struct cfs_ext *e = &leaf->v[at.index], tail = *e;
		uint32_t n = 0;

		if (e->off >= end)
			break;
		if (e->off < off) {
			e->end = off;
			if (tail.end <= end)
				continue;
			trim_front(&tail, end);	/* a hole in the middle of one */
			return insert(x, &tail);
		}
		while (at.index + n < leaf->n && e[n].end <= end)
			n++;
		if (!n) {
			trim_front(e, end);
		} else if (n == leaf->n) {
			leaf_del(x, at.leaf);
		} else {
			memmove(e, e + n, (leaf->n - at.index - n) * sizeof(*e));
			leaf->n -= n;
			x->n -= n;
		}
	}
	return 0;
}

/* Forgets leaves until n more extents fit. Random ones, which suits random reads, and costs a scan nothing. */
static void make_room(struct cfs_extcache *x, uint32_t n, uint64_t seed)
{
	const uint64_t more = n + 2 * LEAF_MAX;

	if (x->known.n > KNOWN_MAX)
		cfs_extcache_clear(x);
	while (x->n_leaves && x->cap + more > OWN_MAX &&
	       __atomic_load_n(&budget_used, __ATOMIC_RELAXED) + more > __atomic_load_n(&budget, __ATOMIC_RELAXED)) {
		const uint32_t i = (uint32_t)(cfs_hash_u64(seed++) % x->n_leaves);
		const struct cfs_ext_leaf *leaf = leaf_at(x, i);

		cfs_rangeset_del(&x->known, leaf->v[0].off, leaf->v[leaf->n - 1].end);
		leaf_del(x, i);
	}
}

static int check(uint64_t off, uint64_t end, const struct cfs_extent *e, unsigned n)
{
	uint64_t pos = 0;

	for (unsigned i = 0; i < n; i++) {
		uint64_t o = cfs_le64_to_cpu(e[i].file_off);
		uint64_t len = cfs_le32_to_cpu(e[i].len);
		uint32_t obj_len = cfs_le32_to_cpu(e[i].obj_len);

		if (!len || o < pos || o > INT64_MAX - len || (i && o + len <= off) || o >= end)
			return -EPROTO;
		if (!(cfs_le32_to_cpu(e[i].flags) & CFS_EXT_UNWRITTEN) &&
		    (obj_len > CFS_OBJECT_MAX || cfs_le32_to_cpu(e[i].obj_off) + len > obj_len))
			return -EPROTO;
		pos = o + len;
	}
	return 0;
}

int cfs_extcache_put(struct cfs_extcache *x, uint64_t off, uint64_t end, const struct cfs_extent *e, unsigned n)
{
	int rc;

	if (off > end)
		return -EPROTO;
	rc = check(off, end, e, n);
	if (rc)
		return rc;
	if (n > CFS_EXTCACHE_MAX)
		return -EPROTO;
	make_room(x, n, off);
	rc = cut(x, off, end);
	for (unsigned i = 0; i < n && !rc; i++) {
		uint64_t o = cfs_le64_to_cpu(e[i].file_off), skip = o < off ? off - o : 0;
		/* first and last may reach out of [off, end), of which alone we were told everything */
		const struct cfs_ext ext = {
			.off = o + skip, .end = cfs_min(o + cfs_le32_to_cpu(e[i].len), end), .oid = e[i].oid,
			.obj_off = cfs_le32_to_cpu(e[i].obj_off) + (uint32_t)skip,
			.obj_len = cfs_le32_to_cpu(e[i].obj_len), .flags = cfs_le32_to_cpu(e[i].flags),
		};

		if (ext.off < ext.end)
			rc = insert(x, &ext);
	}
	if (rc)
		cfs_extcache_clear(x);
	else
		cfs_rangeset_add(&x->known, off, end);
	return rc;
}

void cfs_extcache_forget(struct cfs_extcache *x, uint64_t off, uint64_t end)
{
	if (x->known.n > KNOWN_MAX || cut(x, off, end))
		cfs_extcache_clear(x);
	else
		cfs_rangeset_del(&x->known, off, end);
}

void cfs_extcache_hole(struct cfs_extcache *x, uint64_t off, uint64_t end)
{
	cfs_extcache_forget(x, off, end);
	cfs_rangeset_add(&x->known, off, end);
}

void cfs_extcache_clear(struct cfs_extcache *x)
{
	while (x->n_leaves)
		leaf_del(x, x->n_leaves - 1);
	cfs_rangeset_clear(&x->known);
	*x = (struct cfs_extcache){ 0 };
}

enum cfs_ext_kind cfs_extcache_at(const struct cfs_extcache *x, uint64_t pos, uint64_t *ret_end,
				  struct cfs_ext *ret_ext)
{
	const struct cfs_ext *e;
	struct cfs_range r;

	if (!cfs_rangeset_next(&x->known, pos, &r) || r.off > pos)
		return CFS_EXT_UNKNOWN;
	e = cfs_extcache_next(x, pos);
	if (!e || e->off > pos) {
		*ret_end = e ? cfs_min(r.end, e->off) : r.end;
		return CFS_EXT_HOLE;
	}
	*ret_end = cfs_min(r.end, e->end);
	if (e->flags & CFS_EXT_UNWRITTEN)
		return CFS_EXT_HOLE;
	*ret_ext = *e;
	return CFS_EXT_DATA;
}
