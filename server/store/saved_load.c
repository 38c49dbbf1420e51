// SPDX-License-Identifier: MIT
/* saved_load.c - reads the saved index, newest record first; see saved.h. Blocking. */
#include "base/crc32c.h"
#include "base/log.h"
#include "server/store/store_i.h"

#include <errno.h>
#include <stdlib.h>

#define WINDOW_BLOCKS (2 * CFS_INDEX_CHUNK_MAX / BLK)
#define RECORDS_MAX (CFS_INDEX_CHUNK_MAX / sizeof(struct cfs_disk_saved))

struct loader {
	struct cfs_store *st;
	cfs_sealed_fn *take;
	void *arg;
	uint8_t *window;
	uint32_t seg, first, end; /* the window's blocks */
	uint32_t *offsets; /* of a chunk's records */
	bool *seen; /* by segment */
	uint32_t n_seen;
};

/* ---- the anchor ---- */

static bool anchor_is_current(const struct cfs_store *st)
{
	const struct cfs_disk_anchor *anchor = st->saved.anchor;

	return cfs_le32_to_cpu(anchor->magic) == CFS_ANCHOR_MAGIC &&
	       cfs_le32_to_cpu(anchor->version) == CFS_ANCHOR_VERSION &&
	       cfs_disk_crc_ok(anchor, sizeof(*anchor)) &&
	       cfs_le64_to_cpu(anchor->format_id) == st->format_id &&
	       cfs_le64_to_cpu(anchor->epoch) == st->epoch - 1;
}

void cfs_saved_open(struct cfs_store *st)
{
	static const uint64_t offsets[2] = { CFS_ANCHOR_OFF(0), CFS_ANCHOR_OFF(1) };
	struct cfs_saved *sv = &st->saved;
	bool bad;

	for (unsigned copy = 0; copy < 2 && sv->enabled; copy++) {
		/* This copy may be the only one which says that the index was dropped. */
		if (cfs_read_blocks(st->dev, offsets[copy], sv->anchor, 1, &bad)) {
			cfs_warn("store: target %u: its saved index is unreadable; all segments "
				 "are scanned",
				 cfs_le32_to_cpu(st->sb.target_id));
			sv->log = (struct cfs_saved_log){ .chunks = 0 };
			return;
		}
		if (!anchor_is_current(st) || cfs_le64_to_cpu(sv->anchor->seq) <= sv->anchor_seq)
			continue;
		sv->anchor_seq = cfs_le64_to_cpu(sv->anchor->seq);
		sv->log = (struct cfs_saved_log){
			.chunks = cfs_le64_to_cpu(sv->anchor->chunks),
			.base_blocks = cfs_le64_to_cpu(sv->anchor->base_blocks),
			.newest = sv->anchor->newest,
		};
	}
	if (!sv->log.chunks)
		return;
	/* A copy that is not renewed has an old epoch, and so does no harm. */
	cfs_saved_encode_anchor(st);
	(void)cfs_store_write_copies(st, offsets, sv->anchor);
}

/* ---- the log ---- */

/* NULL unless it is as it was written. Older chunks lie before it, so the window ends with it. */
static const struct cfs_disk_chunk *read_chunk(struct loader *l,
					       const struct cfs_disk_chunk_ref *ref)
{
	const struct cfs_store *st = l->st;
	const uint32_t seg = cfs_le32_to_cpu(ref->segment), block = cfs_le32_to_cpu(ref->block);
	const uint32_t blocks = cfs_le32_to_cpu(ref->blocks);
	const struct cfs_disk_chunk *chunk;

	if (seg >= st->n_segs || !blocks || blocks > CFS_INDEX_CHUNK_MAX / BLK ||
	    block < CFS_DISK_SEG_HDR_BLOCKS || (uint64_t)block + blocks > st->seg_blocks)
		return NULL;
	if (seg != l->seg || block < l->first || block + blocks > l->end) {
		l->seg = seg;
		l->end = block + blocks;
		l->first = l->end - cfs_min(l->end, WINDOW_BLOCKS);
		if (st->dev->ops->read_sync(st->dev, cfs_seg_off(st, seg, l->first), l->window,
					    (l->end - l->first) * BLK))
			return NULL;
	}
	chunk = (const void *)(l->window + (size_t)(block - l->first) * BLK);
	if (cfs_crc32c(0, chunk, (size_t)blocks * BLK) != cfs_le32_to_cpu(ref->crc) ||
	    cfs_le32_to_cpu(chunk->bytes) > blocks * BLK)
		return NULL;
	return chunk;
}

static int take_record(struct loader *l, const struct cfs_disk_saved *rec)
{
	struct cfs_store *st = l->st;
	const struct cfs_sealed sealed = { .seg = cfs_le32_to_cpu(rec->segment),
					   .sum_block = cfs_le32_to_cpu(rec->sum_block),
					   .sum_blocks = cfs_le32_to_cpu(rec->sum_blocks),
					   .n_ents = cfs_le32_to_cpu(rec->n_ents),
					   .ents = (const void *)(rec + 1) };
	struct cfs_seg *s;

	if (sealed.seg >= st->n_segs || !rec->type || rec->type > CFS_SAVED_SEALED)
		return -EBADMSG;
	if (l->seen[sealed.seg])
		return 0;
	l->seen[sealed.seg] = true;
	l->n_seen++;
	if (rec->type == CFS_SAVED_CHANGING)
		return 0;
	s = &st->segs[sealed.seg];
	s->seq = cfs_le64_to_cpu(rec->seg_seq);
	s->salt = cfs_le64_to_cpu(rec->salt);
	s->flags = CFS_SF_COVERED | cfs_seg_flags_of(cfs_le16_to_cpu(rec->flags));
	if (rec->type == CFS_SAVED_FREE)
		return 0;
	if (sealed.sum_block < CFS_DISK_SEG_HDR_BLOCKS || !sealed.sum_blocks ||
	    (uint64_t)sealed.sum_block + sealed.sum_blocks > st->seg_blocks)
		return -EBADMSG;
	return l->take(l->arg, &sealed);
}

static int take_chunk(struct loader *l, const struct cfs_disk_chunk *chunk)
{
	const uint64_t bytes = cfs_le32_to_cpu(chunk->bytes);
	const uint8_t *base = (const uint8_t *)chunk;
	uint64_t at = sizeof(*chunk);
	uint32_t count = 0;
	int rc = 0;

	while (at + sizeof(struct cfs_disk_saved) <= bytes) {
		const struct cfs_disk_saved *rec = (const void *)(base + at);

		l->offsets[count++] = (uint32_t)at;
		at += sizeof(*rec) +
		      (uint64_t)cfs_le32_to_cpu(rec->n_ents) * sizeof(struct cfs_disk_ent);
	}
	if (at != bytes)
		return -EBADMSG;
	while (count && !rc)
		rc = take_record(l, (const void *)(base + l->offsets[--count]));
	return rc;
}

static int take_log(struct loader *l)
{
	struct cfs_saved *sv = &l->st->saved;
	struct cfs_disk_chunk_ref ref = sv->log.newest;
	int rc = 0;

	for (uint64_t left = sv->log.chunks; left && !rc; left--) {
		const struct cfs_disk_chunk *chunk = read_chunk(l, &ref);

		sv->log.blocks += cfs_le32_to_cpu(ref.blocks);
		if (!chunk || sv->log.blocks > (uint64_t)l->st->n_segs * l->st->seg_blocks)
			return -EBADMSG;
		if (!sv->n_segs || sv->segs[sv->n_segs - 1] != l->seg)
			rc = cfs_saved_add_segment(sv, l->seg);
		if (!rc)
			rc = take_chunk(l, chunk);
		ref = chunk->previous;
		cfs_store_progress(l->st, CFS_OPEN_INDEX, l->n_seen);
	}
	for (uint32_t i = 0; i < sv->n_segs / 2; i++) {
		const uint32_t newer = sv->segs[i];

		sv->segs[i] = sv->segs[sv->n_segs - 1 - i];
		sv->segs[sv->n_segs - 1 - i] = newer;
	}
	return rc;
}

int cfs_saved_load(struct cfs_store *st, cfs_sealed_fn *take, void *arg)
{
	struct loader l = { .st = st, .take = take, .arg = arg, .seg = UINT32_MAX };
	int rc;

	if (!st->saved.log.chunks)
		return 0;
	l.window = cfs_aligned_raw((size_t)WINDOW_BLOCKS * BLK);
	l.offsets = malloc(RECORDS_MAX * sizeof(*l.offsets));
	l.seen = calloc(st->n_segs, sizeof(*l.seen));
	rc = l.window && l.offsets && l.seen ? take_log(&l) : -ENOMEM;
	free(l.seen);
	free(l.offsets);
	free(l.window);
	return rc;
}

int cfs_saved_claim(struct cfs_store *st)
{
	for (uint32_t i = 0; i < st->saved.n_segs; i++) {
		struct cfs_seg *s = &st->segs[st->saved.segs[i]];

		if (s->state != CFS_SS_FREE)
			return -EBADMSG;
		s->state = CFS_SS_INDEX;
		st->n_free--;
	}
	return 0;
}
