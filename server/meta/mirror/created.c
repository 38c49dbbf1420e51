// SPDX-License-Identifier: MIT
/*
 * created.c - lists a volume's inodes beyond the older snapshot's frontier, by walking its tree.
 *
 * A scan of those numbers also passes the inodes of all other volumes. The walk begins at the changed
 * names and the containers, and so costs only what the volume has gained. Both yield the same records
 * in the same order, so a difference scans until its list is ready, and may lose the list at any time.
 */
#include "server/meta/mirror/diff_i.h"

#include <stdlib.h>

#include "base/limit.h"

#define CACHED_LISTS 32u
#define LIST_NUMBERS_MAX (1u << 22) /* a volume with more has much of the shard to itself */
#define CACHED_NUMBERS_MAX (1u << 24) /* 128 MiB */
CFS_LIMIT(NUMBERS_MIN, 256u, 1);

enum stage {
	STAGE_JOBS,
	STAGE_ENDED_JOBS, /* since the newer snapshot; a job that ends meanwhile is found here */
	STAGE_NAMES,
	STAGE_DIRECTORIES,
	STAGE_SORT,
	STAGE_READY,
	STAGE_TOO_MANY,
};

struct numbers {
	uint64_t *of;
	size_t n, capacity;
};

struct cfs_created {
	uint64_t from, to; /* epochs */
	enum stage stage;
	struct cfs_change at; /* within the stage */
	struct numbers inodes; /* the first `unsorted` are a heap, so that sorting can pause */
	size_t unsorted;
	struct numbers unlisted; /* directories */
};

struct cfs_created_cache {
	unsigned n;
	struct cfs_created *lists[CACHED_LISTS]; /* the most recently used comes first */
};

struct walk {
	struct cfs_diff *d;
	struct cfs_created *list;
	struct cfs_diff_side *newer;
	struct cfs_changes later; /* the changes since that snapshot */
	uint64_t first; /* the older one's frontier */
	size_t capacity_max; /* of either array */
};

/* ---- numbers ---- */

static int push(const struct walk *w, struct numbers *numbers, uint64_t ino)
{
	if (numbers->n == numbers->capacity) {
		const size_t capacity = cfs_max(2 * numbers->capacity, (size_t)NUMBERS_MIN);
		uint64_t *more;

		if (capacity > w->capacity_max)
			return E2BIG;
		more = reallocarray(numbers->of, capacity, sizeof(*more));
		if (!more)
			return -ENOMEM;
		numbers->of = more;
		numbers->capacity = capacity;
	}
	numbers->of[numbers->n++] = ino;
	return 0;
}

static void clear(struct numbers *numbers)
{
	free(numbers->of);
	*numbers = (struct numbers){ .n = 0 };
}

static int add(const struct walk *w, uint64_t ino, bool is_directory)
{
	struct cfs_created *list = w->list;
	const int rc = push(w, &list->inodes, ino);
	uint64_t *heap = list->inodes.of;
	size_t i = list->unsorted;

	if (rc)
		return rc;
	for (; i && heap[(i - 1) / 2] < ino; i = (i - 1) / 2)
		heap[i] = heap[(i - 1) / 2];
	heap[i] = ino;
	list->unsorted++;
	return is_directory ? push(w, &list->unlisted, ino) : 0;
}

/* ---- the stages: each step returns ENOENT when there is no further one ---- */

/* Zeros unless the newer snapshot has it in this volume. */
static int own_inode(const struct walk *w, uint64_t ino, struct cfs_inode *ret)
{
	const int rc = cfs_ms_inode_get(cfs_diff_enter(w->d, w->newer, false), ino, ret);

	if (rc || ret->volume != w->d->end->root)
		*ret = (struct cfs_inode){ .ino = 0 };
	cfs_ms_view_leave(w->d->t);
	return cfs_ms_optional(rc);
}

static int add_container(const struct walk *w, uint64_t ino)
{
	struct cfs_inode in;
	const int rc = own_inode(w, ino, &in);

	return !rc && in.flags & CFS_IF_CONTAINER ? add(w, ino, true) : rc;
}

static int job_step(struct walk *w)
{
	uint64_t *job = &w->list->at.ino;
	MDB_val v;
	int rc;

	*job = cfs_max(*job, w->first);
	rc = cfs_ms_next_id(w->d->t, CFS_KEY_JOB, job, &v);
	return rc ? rc : add_container(w, (*job)++);
}

static int ended_job_step(struct walk *w)
{
	struct cfs_change *at = &w->list->at;
	int rc;

	at->ino = cfs_max(at->ino, w->first);
	rc = cfs_ms_changes_next(w->d->t, &w->later, CFS_CHANGED_INODES, at);
	return rc ? rc : add_container(w, at->ino++);
}

/* Passes the entry at the list's position, if the newer snapshot has one. */
static int add_entry(const struct walk *w)
{
	struct cfs_change *at = &w->list->at;
	struct cfs_dent_view entry;
	const int rc = cfs_diff_entry(w->d, w->newer, *at, &entry);

	cfs_ms_view_leave(w->d->t);
	at->cookie++;
	if (rc || !entry.d.ino || entry.d.ino < w->first)
		return rc;
	return add(w, entry.d.ino, S_ISDIR(entry.d.mode));
}

static int name_step(struct walk *w)
{
	struct cfs_change *at = &w->list->at;
	const int rc = cfs_ms_changes_next(w->d->t, &w->d->changes, CFS_CHANGED_NAMES, at);

	return rc ? rc : at->ino < w->first ? add_entry(w) : ENOENT;
}

static int directory_step(struct walk *w)
{
	struct cfs_created *list = w->list;
	struct cfs_inode dir;
	struct cfs_key k;
	int rc;

	if (!list->at.ino) {
		if (!list->unlisted.n)
			return ENOENT;
		rc = own_inode(w, list->unlisted.of[--list->unlisted.n], &dir);
		list->at = (struct cfs_change){ .ino = dir.ino };
		return rc;
	}
	cfs_key_u64x2(&k, CFS_KEY_DENTRY, list->at.ino, list->at.cookie);
	rc = cfs_diff_scan(w->d, w->newer, &k, &list->at.cookie);
	cfs_ms_view_leave(w->d->t);
	if (rc == ENOENT)
		list->at.ino = 0;
	return rc ? cfs_ms_optional(rc) : add_entry(w);
}

/* Moves the largest number of the heap behind it. */
static int sort_step(struct walk *w)
{
	uint64_t *heap = w->list->inodes.of, last;
	size_t i = 0, n;

	if (w->list->unsorted < 2)
		return ENOENT;
	n = --w->list->unsorted;
	last = heap[n];
	heap[n] = heap[0];
	for (size_t child = 1; child < n; i = child, child = 2 * i + 1) {
		child += child + 1 < n && heap[child + 1] > heap[child];
		if (heap[child] <= last)
			break;
		heap[i] = heap[child];
	}
	heap[i] = last;
	return 0;
}

/* No entry leads to these, and no job. */
static int add_roots(const struct walk *w)
{
	const struct cfs_meta_end *end = w->d->end;
	const int rc = end->root >= w->first ? add(w, end->root, true) : 0;

	return !rc && end->m.limbo && end->m.limbo >= w->first ? add(w, end->m.limbo, true) : rc;
}

static int take_step(struct walk *w)
{
	static int (*const steps[])(struct walk *w) = {
		[STAGE_JOBS] = job_step,   [STAGE_ENDED_JOBS] = ended_job_step,
		[STAGE_NAMES] = name_step, [STAGE_DIRECTORIES] = directory_step,
		[STAGE_SORT] = sort_step,
	};
	struct cfs_created *list = w->list;
	const int rc = steps[list->stage](w);

	if (rc != ENOENT)
		return rc;
	list->at = (struct cfs_change){ .ino = 0 };
	return ++list->stage == STAGE_DIRECTORIES ? add_roots(w) : 0;
}

/* Examines as many keys as the page still may, but leaves those to the page. */
static int advance(struct cfs_diff *d, struct cfs_created *list, size_t capacity_max)
{
	const bool is_forward = d->to.view.epoch > d->from.view.epoch;
	struct walk w = { .d = d,
			  .list = list,
			  .newer = is_forward ? &d->to : &d->from,
			  .first = cfs_diff_common_frontier(d),
			  .capacity_max = capacity_max };
	const int32_t left = d->left;
	int rc = list->stage > STAGE_ENDED_JOBS ?
			 0 :
			 cfs_ms_changes_open(d->t, d->end->root, w.newer->view.epoch, UINT64_MAX,
					     &w.later);

	while (!rc && list->stage < STAGE_READY && d->left-- > 0 && !cfs_ranges_is_spent(d->t))
		rc = take_step(&w);
	free(w.later.epochs);
	cfs_changes_rewind(&d->changes);
	d->left = left;
	if (rc) {
		list->stage = STAGE_TOO_MANY;
		clear(&list->inodes);
	}
	if (list->stage >= STAGE_READY)
		clear(&list->unlisted);
	d->created = list->stage == STAGE_READY ? list : NULL;
	return rc == E2BIG ? 0 : rc;
}

int cfs_created_next(const struct cfs_created *list, uint64_t *ino)
{
	size_t low = 0, high = list->inodes.n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (list->inodes.of[middle] < *ino)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == list->inodes.n)
		return ENOENT;
	*ino = list->inodes.of[low];
	return 0;
}

void cfs_created_free(struct cfs_created *list)
{
	if (!list)
		return;
	clear(&list->inodes);
	clear(&list->unlisted);
	free(list);
}

int cfs_ms_created_try(struct cfs_diff *d, struct cfs_created **ret_list)
{
	*ret_list = calloc(1, sizeof(**ret_list));
	return *ret_list ? advance(d, *ret_list, LIST_NUMBERS_MAX) : -ENOMEM;
}

/* ---- the lists of the rounds in progress ---- */

static struct cfs_created *take(struct cfs_created_cache *cache, unsigned i)
{
	struct cfs_created *list = cache->lists[i];

	for (cache->n--; i < cache->n; i++)
		cache->lists[i] = cache->lists[i + 1];
	return list;
}

/* NULL if there is none. */
static struct cfs_created *take_own(const struct cfs_diff *d)
{
	struct cfs_created_cache *cache = d->t->m->created;

	for (unsigned i = 0; cache && i < cache->n; i++)
		if (cache->lists[i]->from == d->from.view.epoch &&
		    cache->lists[i]->to == d->to.view.epoch)
			return take(cache, i);
	return NULL;
}

/* Drops the lists of abandoned rounds, and the oldest one if all places are taken. */
static void make_place(struct cfs_tx *t, struct cfs_created_cache *cache)
{
	struct cfs_view view;

	for (unsigned i = cache->n; i-- > 0;)
		if (cfs_ms_view_open(t, cache->lists[i]->to, &view))
			cfs_created_free(take(cache, i));
	if (cache->n == CACHED_LISTS)
		cfs_created_free(take(cache, cache->n - 1));
}

int cfs_ms_created_resume(struct cfs_diff *d)
{
	struct cfs_meta *m = d->t->m;
	struct cfs_created *list = take_own(d);
	size_t unused = CACHED_NUMBERS_MAX;

	if (!m->created && !(m->created = calloc(1, sizeof(*m->created))))
		return -ENOMEM;
	if (!list) {
		make_place(d->t, m->created);
		list = calloc(1, sizeof(*list));
		if (!list)
			return -ENOMEM;
		list->from = d->from.view.epoch;
		list->to = d->to.view.epoch;
	}
	for (unsigned i = m->created->n++; i > 0; i--) {
		struct cfs_created *other = m->created->lists[i - 1];

		unused -= cfs_min(unused, other->inodes.capacity + other->unlisted.capacity);
		m->created->lists[i] = other;
	}
	m->created->lists[0] = list;
	return advance(d, list, cfs_min(unused / 2, (size_t)LIST_NUMBERS_MAX));
}

void cfs_ms_created_drop(const struct cfs_diff *d)
{
	cfs_created_free(take_own(d));
}

void cfs_ms_created_forget(struct cfs_meta *m)
{
	while (m->created && m->created->n)
		cfs_created_free(take(m->created, 0));
	free(m->created);
	m->created = NULL;
}
