// SPDX-License-Identifier: MIT
/*
 * scan_sealed.c - reads the summaries of intact sealed segments at a start, many at a time: first the
 * footers, then each summary's first block, then the summaries that are longer. Blocking.
 */
#include "dev/batch.h"
#include "base/limit.h"
#include "server/store/store_i.h"

#include <errno.h>
#include <stdlib.h>

CFS_LIMIT(BATCH, CFS_SCAN_BATCH, 1);

struct extent {
	uint32_t seg, block, blocks;
};

struct batch {
	struct cfs_store *st;
	cfs_sealed_fn *take;
	void *arg;
	uint8_t *buffer;
	uint32_t count;
	struct extent extents[CFS_SCAN_BATCH];
	struct cfs_dev_read reads[CFS_SCAN_BATCH];
};

static uint32_t buffer_blocks(const struct cfs_store *st)
{
	return cfs_min(2 * BATCH, 8 * st->n_segs);
}

/* Returns 1 if it has set *@e to what must be read next, 0 if nothing must, or -errno. */
typedef int examine_fn(struct batch *b, struct extent *e, const void *data);

static int examine_footer(struct batch *b, struct extent *e, const void *data)
{
	const struct cfs_seg_id id = cfs_seg_ident(b->st, e->seg);
	const struct cfs_disk_foot *foot = data;

	if (!cfs_foot_check(foot, &id, e->seg) || !(cfs_le16_to_cpu(foot->flags) & CFS_FOOT_SEALED))
		return 0;
	e->block = cfs_le32_to_cpu(foot->sum_block);
	return 1;
}

static int examine_summary(struct batch *b, struct extent *e, const void *data)
{
	const struct cfs_seg_id id = cfs_seg_ident(b->st, e->seg);
	const struct cfs_disk_rec *rec = data;

	if (!cfs_rec_check(rec, &id, e->block) || rec->type != CFS_REC_SUMMARY)
		return 0;
	if (cfs_le32_to_cpu(rec->blocks) != e->blocks) {
		e->blocks = cfs_le32_to_cpu(rec->blocks);
		return e->blocks <= buffer_blocks(b->st);
	}
	if (!cfs_rec_body_ok(rec))
		return 0;
	return b->take(b->arg, &(struct cfs_sealed){ e->seg, e->block, e->blocks, cfs_rec_ents(rec),
						     cfs_rec_body(rec) });
}

/* Reads all extents, and keeps those that need another read. */
static int run_round(struct batch *b, examine_fn *examine)
{
	uint32_t kept = 0;

	for (uint32_t first = 0, n; first < b->count; first += n) {
		uint32_t used = 0;

		for (n = 0; first + n < b->count &&
			    used + b->extents[first + n].blocks <= buffer_blocks(b->st);
		     n++) {
			const struct extent *e = &b->extents[first + n];

			b->reads[n] = (struct cfs_dev_read){ .offset = cfs_seg_off(b->st, e->seg,
										   e->block),
							     .buf = b->buffer + (size_t)used * BLK,
							     .len = e->blocks * BLK };
			used += e->blocks;
		}
		cfs_dev_read_batch(b->st->dev, b->reads, n);
		for (uint32_t i = 0; i < n; i++) {
			struct extent e = b->extents[first + i];
			const int rc = b->reads[i].err ? 0 : examine(b, &e, b->reads[i].buf);

			if (rc < 0)
				return rc;
			if (rc)
				b->extents[kept++] = e;
		}
	}
	b->count = kept;
	return 0;
}

int cfs_scan_sealed(struct cfs_store *st, cfs_sealed_fn *take, void *arg)
{
	static examine_fn *const rounds[] = { examine_footer, examine_summary, examine_summary };
	struct batch *b = malloc(sizeof(*b));
	uint8_t *buffer = cfs_aligned_raw((size_t)buffer_blocks(st) * BLK);
	int rc = b && buffer ? 0 : -ENOMEM;

	if (!rc) {
		b->st = st;
		b->take = take;
		b->arg = arg;
		b->buffer = buffer;
	}
	for (uint32_t seg = 0; seg < st->n_segs && !rc;) {
		for (b->count = 0; seg < st->n_segs && b->count < BATCH; seg++)
			if (st->segs[seg].state == CFS_SS_OPEN)
				b->extents[b->count++] =
					(struct extent){ seg, st->seg_blocks - 1, 1 };
		for (unsigned i = 0; i < CFS_ARRAY_SIZE(rounds) && !rc; i++)
			rc = run_round(b, rounds[i]);
		cfs_store_progress(st, CFS_OPEN_SUMMARIES, seg);
	}
	free(buffer);
	free(b);
	return rc;
}
