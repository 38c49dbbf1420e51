// SPDX-License-Identifier: MIT
/* below.c - see below.h. */
#include "server/meta/volume/below.h"

#include <stdlib.h>

#define ENTRIES_MAX 16384u /* that one request examines */
#define ROWS_PER_REPLY 64u /* about; each reply of a listing descends again */

struct descent {
	struct cfs_tx *t;
	enum cfs_below_kind kind;
	uint64_t entries_left;
	struct cfs_id_list *found;
	struct cfs_id_list dirs; /* still to be read, in any order */
};

static uint64_t count_of(enum cfs_below_kind kind, const struct cfs_totals *total)
{
	const uint64_t volumes = total->v[CFS_TOTAL_VOLUMES];

	if (kind == CFS_BELOW_SNAPSHOTS)
		return total->v[CFS_TOTAL_SNAPSHOT_DIRS];
	return kind == CFS_BELOW_VOLUMES ? volumes % CFS_TOTAL_JUNCTION_UNIT :
					   volumes / CFS_TOTAL_JUNCTION_UNIT;
}

static uint64_t table_size(const struct cfs_tx *t, enum cfs_below_kind kind)
{
	const struct cfs_state *st = &t->m->st;

	if (kind == CFS_BELOW_SNAPSHOTS)
		return st->volumes.snapshots;
	return kind == CFS_BELOW_VOLUMES ? st->volumes.volumes : st->shards.junctions;
}

static int add(struct cfs_id_list *list, uint64_t id)
{
	if (list->n == CFS_BELOW_MAX)
		return E2BIG;
	list->ids[list->n++] = id;
	return 0;
}

static int add_ids(struct descent *d, const struct cfs_inode *dir)
{
	MDB_val v;
	int rc = 0;

	if (d->kind != CFS_BELOW_SNAPSHOTS)
		return add(d->found, d->kind == CFS_BELOW_VOLUMES ? dir->ino : dir->size);
	for (uint64_t epoch = 0;
	     !rc && !(rc = cfs_ms_next_pair(d->t, CFS_KEY_DIR_SNAP, dir->ino, &epoch, &v)); epoch++)
		rc = add(d->found, epoch);
	return cfs_ms_optional(rc);
}

static int visit(struct descent *d, const struct cfs_inode *dir)
{
	const struct cfs_totals own = cfs_ms_charge_of(d->t, dir);
	struct cfs_totals total;
	int rc = cfs_ms_tree_totals(d->t, dir, &total);

	if (!rc && count_of(d->kind, &own))
		rc = add_ids(d, dir);
	if (rc || count_of(d->kind, &total) == count_of(d->kind, &own))
		return rc;
	if (dir->size > d->entries_left)
		return E2BIG;
	d->entries_left -= dir->size;
	return add(&d->dirs, dir->ino);
}

static int read_dir(struct descent *d, uint64_t dir)
{
	struct cfs_inode in;
	MDB_val v;
	int rc = 0;

	for (uint64_t cookie = 0;
	     !rc && !(rc = cfs_ms_next_pair(d->t, CFS_KEY_DENTRY, dir, &cookie, &v)); cookie++) {
		if (v.mv_size < CFS_DENT_REC_LEN)
			return -EUCLEAN;
		d->t->m->scanned++;
		rc = cfs_ms_required(cfs_ms_inode_get(d->t, cfs_get_le64(v.mv_data), &in));
		if (!rc && S_ISDIR(in.mode))
			rc = visit(d, &in);
	}
	return cfs_ms_optional(rc);
}

static int by_value(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

int cfs_ms_find_below(struct cfs_tx *t, const struct cfs_inode *top, enum cfs_below_kind kind,
		      struct cfs_id_list *ret)
{
	struct descent d = { .t = t, .kind = kind, .found = ret };
	struct cfs_totals total;
	int rc = cfs_ms_tree_totals(t, top, &total);

	ret->n = 0;
	d.entries_left =
		cfs_min(table_size(t, kind) / (1 + count_of(kind, &total) / ROWS_PER_REPLY),
			(uint64_t)ENTRIES_MAX);
	if (!rc && kind == CFS_BELOW_VOLUMES && top->ino == CFS_INO_ROOT)
		rc = add(ret, top->ino); /* the totals do not count it as a volume */
	if (!rc)
		rc = visit(&d, top);
	while (!rc && d.dirs.n)
		rc = read_dir(&d, d.dirs.ids[--d.dirs.n]);
	if (!rc)
		qsort(ret->ids, ret->n, sizeof(ret->ids[0]), by_value);
	return rc;
}

int cfs_id_list_next(const struct cfs_id_list *below, uint64_t *id)
{
	uint32_t low = 0;

	for (uint32_t high = below->n; low < high;) {
		const uint32_t middle = (low + high) / 2;

		if (below->ids[middle] < *id)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == below->n)
		return ENOENT;
	*id = below->ids[low];
	return 0;
}
