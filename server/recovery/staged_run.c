// SPDX-License-Identifier: MIT
/* staged_run.c - see staged_run.h. */
#include "server/recovery/staged_run.h"

#include "base/base.h"
#include "base/limit.h"
#include "placement/map.h"
#include "server/meta/repack.h"

#include <stdlib.h>
#include <string.h>

CFS_LIMIT(RECORDS_MAX, CFS_RUN_RECORDS_MAX, CFS_RUN_RECORDS_MIN);

static int by_position(const void *lhs, const void *rhs)
{
	const struct cfs_staged_hint *a = lhs, *b = rhs;

	if (a->ino != b->ino)
		return a->ino < b->ino ? -1 : 1;
	if (a->off != b->off)
		return a->off < b->off ? -1 : 1;
	return memcmp(&a->oid, &b->oid, sizeof(a->oid));
}

void cfs_staged_run_sort(struct cfs_staged_hint *hints, uint32_t count)
{
	if (count)
		qsort(hints, count, sizeof(*hints), by_position);
}

uint32_t cfs_staged_run_length(const struct cfs_staged_hint *hints, uint32_t count)
{
	uint64_t end = hints->off + hints->len;
	uint32_t n = 1;

	for (; n < cfs_min(count, RECORDS_MAX); n++) {
		if (hints[n].ino != hints->ino || hints[n].off > end)
			break;
		end = cfs_max(end, hints[n].off + hints[n].len);
		if (end - hints->off > CFS_RUN_BYTES_MAX)
			break;
	}
	return n;
}

static bool is_among(const struct cfs_oid *oid, const struct cfs_staged_hint *hints, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (memcmp(oid, &hints[i].oid, sizeof(*oid)) == 0)
			return true;
	return false;
}

static void append(struct cfs_meta *m, struct cfs_staged_run *run, const struct cfs_extent *x,
		   uint8_t *data)
{
	const uint32_t n = cfs_le32_to_cpu(run->head.n), at = cfs_le32_to_cpu(run->head.len);
	const uint32_t off = cfs_le32_to_cpu(x->obj_off), len = cfs_le32_to_cpu(x->len);
	struct cfs_staged staged;

	if (cfs_meta_staged_get(m, &x->oid, &staged) || (uint64_t)off + len > staged.len ||
	    len > CFS_RUN_BYTES_MAX - at)
		return;
	memcpy(data + at, staged.data + off, len);
	run->pieces[n] = (struct cfs_relocate_piece){
		.file_off = x->file_off, .len = x->len, .obj_off = x->obj_off, .oid = x->oid
	};
	run->head.n = cfs_cpu_to_le32(n + 1);
	run->head.len = cfs_cpu_to_le32(at + len);
}

static bool is_replicated(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_attr attr;

	return !cfs_meta_getattr(m, ino, &attr) && cfs_attr_layout(&attr) == CFS_POOL_REPLICATED;
}

struct cfs_staged_run *cfs_staged_run_join(struct cfs_meta *m, const struct cfs_staged_hint *hints,
					   uint32_t count, uint8_t *data)
{
	const struct cfs_repack_plan plan = cfs_meta_repack_plan(m, hints->ino);
	struct cfs_extent extents[CFS_RUN_RECORDS_MAX];
	struct cfs_staged_run *run;
	int n;

	CFS_ASSERT(count <= CFS_RUN_RECORDS_MAX);
	if (!plan.has_file || plan.purging || !is_replicated(m, hints->ino))
		return NULL;
	run = calloc(1, sizeof(*run));
	if (!run)
		return NULL;
	n = cfs_meta_file_extents(m, hints->ino, hints->off, extents, count);
	for (int i = 0; i < n; i++)
		if (is_among(&extents[i].oid, hints, count))
			append(m, run, &extents[i], data);
	if (cfs_le32_to_cpu(run->head.n) < CFS_RUN_RECORDS_MIN) {
		free(run);
		return NULL;
	}
	run->head.ino = cfs_cpu_to_le64(plan.map ? plan.map : hints->ino);
	if (plan.map)
		run->head.n |= cfs_cpu_to_le32(CFS_RELOCATE_IN_PLACE);
	return run;
}

size_t cfs_staged_run_size(const struct cfs_staged_run *run)
{
	const uint32_t n = cfs_le32_to_cpu(run->head.n) & ~CFS_RELOCATE_IN_PLACE;

	return sizeof(run->head) + n * sizeof(run->pieces[0]);
}
