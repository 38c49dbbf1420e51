// SPDX-License-Identifier: MIT
/* locktab.c - see locktab.h. In no order: few files have more than a handful, and those with many go to the server */
#include "client/fs/lock/locktab.h"

#include "base/base.h"
#include "base/limit.h"
#include "base/test_assert.h"

#include <errno.h>
#include <stdlib.h>

CFS_LIMIT(LOCKS_MAX, CFS_LOCKTAB_MAX, 4);

void cfs_locktab_free(struct cfs_locktab *t)
{
	free(t->v);
	*t = (struct cfs_locktab){ 0 };
}

struct cfs_held_lock cfs_held_lock_of(const struct cfs_lock_req *req)
{
	return (struct cfs_held_lock){ .owner = cfs_le64_to_cpu(req->owner),
				       .start = cfs_le64_to_cpu(req->start),
				       .end = cfs_le64_to_cpu(req->end),
				       .pid = cfs_le32_to_cpu(req->pid),
				       .space = req->space,
				       .kind = req->kind };
}

struct cfs_lock_req cfs_held_lock_req(uint64_t ino, const struct cfs_held_lock *l)
{
	return (struct cfs_lock_req){ .ino = cfs_cpu_to_le64(ino),
				      .owner = cfs_cpu_to_le64(l->owner),
				      .start = cfs_cpu_to_le64(l->start),
				      .end = cfs_cpu_to_le64(l->end),
				      .pid = cfs_cpu_to_le32(l->pid),
				      .space = l->space,
				      .kind = l->kind };
}

bool cfs_held_lock_blocks(const struct cfs_held_lock *l, const struct cfs_held_lock *want)
{
	return l->space == want->space && l->owner != want->owner &&
	       want->kind != CFS_LOCK_UNLOCK &&
	       (l->kind == CFS_LOCK_WRITE || want->kind == CFS_LOCK_WRITE) &&
	       l->start <= want->end && want->start <= l->end;
}

const struct cfs_held_lock *cfs_locktab_conflict(const struct cfs_locktab *t,
						 const struct cfs_held_lock *want)
{
	const struct cfs_held_lock *first = NULL;

	for (unsigned i = 0; i < t->n; i++)
		if (cfs_held_lock_blocks(&t->v[i], want) &&
		    (!first || t->v[i].start < first->start))
			first = &t->v[i];
	return first;
}

/* a change adds two at most: what it cuts in the middle, and itself */
int cfs_locktab_room(struct cfs_locktab *t)
{
	unsigned cap = t->cap ? 2 * t->cap : 4;
	void *v;

	if (t->n + 2 <= t->cap)
		return 0;
	if (t->n + 2 > LOCKS_MAX)
		return -ENOSPC;
	v = realloc(t->v, cap * sizeof(*t->v));
	if (!v)
		return -ENOMEM;
	t->v = v;
	t->cap = cap;
	return 0;
}

/* Whether the owner of @want has exactly that in its range. */
static bool shows(const struct cfs_locktab *t, const struct cfs_held_lock *want)
{
	unsigned n = 0;

	for (const struct cfs_held_lock *l = t->v; l < t->v + t->n; l++) {
		if (l->owner != want->owner || l->space != want->space || l->start > want->end ||
		    l->end < want->start)
			continue;
		if (l->kind != want->kind || l->start > want->start || l->end < want->end)
			return false;
		n++;
	}
	return n == (want->kind != CFS_LOCK_UNLOCK);
}

int cfs_locktab_set(struct cfs_locktab *t, const struct cfs_held_lock *want)
{
	struct cfs_held_lock lock = *want, old;
	int rc = cfs_locktab_room(t);

	if (rc)
		return rc;
	for (unsigned i = 0; i < t->n;) {
		old = t->v[i];
		if (old.owner != want->owner || old.space != want->space ||
		    (old.start > want->end && old.start - want->end > 1) ||
		    (old.end < want->start && want->start - old.end > 1) ||
		    (old.kind != want->kind && (old.start > want->end || old.end < want->start))) {
			i++;
			continue;
		}
		t->v[i] = t->v[--t->n];
		if (old.kind == want->kind) {
			lock.start = cfs_min(lock.start, old.start);
			lock.end = cfs_max(lock.end, old.end);
			continue;
		}
		/* what is left of it on either side; touched again by nothing here */
		if (old.start < want->start) {
			t->v[t->n] = old;
			t->v[t->n++].end = want->start - 1;
		}
		if (old.end > want->end) {
			t->v[t->n] = old;
			t->v[t->n++].start = want->end + 1;
		}
	}
	if (lock.kind != CFS_LOCK_UNLOCK)
		t->v[t->n++] = lock;
	CFS_TEST_ASSERT(t->n <= t->cap && shows(t, want));
	return 0;
}
