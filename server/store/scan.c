/* SPDX-License-Identifier: MIT */
/*
 * scan.c - reading the records of a segment, blocking, at start-up and for checks. State: the
 * caller's.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/limit.h"
#include "server/store/store_i.h"

CFS_LIMIT(READ_AHEAD_BLOCKS, (1u << 20) / BLK, 1);
#define WINDOW (1u << 20) /* bytes examined at a time */

int cfs_scan_init(struct cfs_scan *sc, struct cfs_dev *dev)
{
	memset(sc, 0, sizeof(*sc));
	sc->dev = dev;
	sc->buf = cfs_aligned_raw(CFS_SCAN_BYTES);
	return sc->buf ? 0 : -ENOMEM;
}

void cfs_scan_exit(struct cfs_scan *sc)
{
	free(sc->buf);
}

void cfs_scan_segment(struct cfs_scan *sc, const struct cfs_store *st, uint32_t seg)
{
	sc->segment = seg;
	sc->base = cfs_seg_off(st, seg, 0);
	sc->seg_blocks = st->seg_blocks;
	sc->end = st->segs[seg].end;
	sc->at = sc->n = 0;
	sc->err = 0;
}

const void *cfs_scan_get(struct cfs_scan *sc, uint32_t block, uint32_t blocks)
{
	uint32_t n = cfs_max(blocks, READ_AHEAD_BLOCKS);

	CFS_ASSERT(block + blocks <= sc->seg_blocks);
	if (blocks > CFS_SCAN_BYTES / BLK) {
		sc->err = -EFBIG;
		return NULL;
	}
	if (block < sc->at || block + blocks > sc->at + sc->n) {
		n = cfs_min(n, sc->seg_blocks - block);
		sc->at = block;
		sc->n = n;
		sc->window_err = cfs_read_blocks(sc->dev, sc->base + (uint64_t)block * BLK, sc->buf,
						 n, sc->bad);
	}
	sc->err = sc->window_err && memchr(sc->bad + (block - sc->at), true, blocks) ?
			  sc->window_err :
			  0;
	if (sc->err) {
		sc->failures++;
		return NULL;
	}
	return sc->buf + (size_t)(block - sc->at) * BLK;
}

static int list_add(struct cfs_scan_list *list, const struct cfs_scan_rec *rec)
{
	if (list->n == list->cap) {
		uint32_t cap = list->cap ? list->cap * 2 : 64;
		struct cfs_scan_rec *p = realloc(list->rec, cap * sizeof(*p));

		if (!p)
			return -ENOMEM;
		list->rec = p;
		list->cap = cap;
	}
	list->rec[list->n++] = *rec;
	return 0;
}

/* a summary of a segment full of tombstones may be longer than the window */
static bool summary_ok(struct cfs_scan *sc, const struct cfs_disk_rec *rec, uint32_t at)
{
	uint32_t blocks = cfs_le32_to_cpu(rec->blocks), want = cfs_le32_to_cpu(rec->body_crc),
		 crc = 0;
	uint64_t left = cfs_le32_to_cpu(rec->body_len);

	for (uint32_t i = 0; i < blocks; i += WINDOW / BLK) {
		uint32_t n = cfs_min(blocks - i, WINDOW / BLK), skip = i ? 0 : sizeof(*rec);
		const uint8_t *p = cfs_scan_get(sc, at + i, n);
		uint64_t len = cfs_min(left, (uint64_t)n * BLK - skip);

		if (!p)
			return false;
		crc = cfs_crc32c(crc, p + skip, len);
		left -= len;
	}
	return crc == want;
}

struct expected {
	const struct cfs_seg_id *id;
	const struct cfs_scan_rec *r;
};

static bool header_ok(void *buf, const void *arg)
{
	const struct expected *e = arg;

	return cfs_rec_check(buf, e->id, e->r->block);
}

/* The header was valid or corrected before, but the window may have been read again since. */
static bool known_header_ok(void *buf, const void *arg)
{
	const struct expected *e = arg;
	const struct cfs_disk_rec *rec = buf;

	return (header_ok(buf, arg) || cfs_rec_mend(buf, e->id, e->r->block)) &&
	       cfs_le32_to_cpu(rec->blocks) == e->r->blocks;
}

static bool record_ok(void *buf, const void *arg)
{
	return known_header_ok(buf, arg) && cfs_rec_body_ok(buf);
}

static struct cfs_disk_rec *window_at(const struct cfs_scan *sc, uint32_t block)
{
	return (void *)(sc->buf + (size_t)(block - sc->at) * BLK);
}

/* Calls cfs_read_verify() for the first @blocks of a record, which are in the window. */
static int verify_window(struct cfs_scan *sc, const struct expected *e, uint32_t blocks,
			 cfs_verify_fn *verify)
{
	return cfs_read_verify(sc->dev, sc->base + (uint64_t)e->r->block * BLK,
			       window_at(sc, e->r->block), blocks, verify, e);
}

/* A record whose reads contradict each other counts as unreadable. */
static struct cfs_disk_rec *fail_read(struct cfs_scan *sc)
{
	sc->err = -EIO;
	sc->failures++;
	return NULL;
}

const struct cfs_disk_rec *cfs_scan_header(struct cfs_scan *sc, const struct cfs_seg_id *id,
					   struct cfs_scan_rec *r)
{
	const struct cfs_disk_rec *rec = cfs_scan_get(sc, r->block, 1);
	int rc;

	if (!rec || !cfs_rec_like(rec, id, r->block))
		return NULL;
	rc = verify_window(sc, &(struct expected){ id, r }, 1, header_ok);
	if (rc && rc != -EBADMSG)
		return fail_read(sc);
	r->rotten = rc && cfs_rec_like(rec, id, r->block);
	r->mended = r->rotten && cfs_rec_mend(window_at(sc, r->block), id, r->block);
	if (rc && !r->mended)
		return NULL;
	r->blocks = cfs_le32_to_cpu(rec->blocks);
	r->type = rec->type;
	return rec;
}

struct cfs_disk_rec *cfs_scan_body(struct cfs_scan *sc, const struct cfs_seg_id *id,
				   struct cfs_scan_rec *r)
{
	const struct expected e = { id, r };
	int rc;

	r->ok = false;
	if (!cfs_scan_get(sc, r->block, r->blocks))
		return NULL;
	rc = verify_window(sc, &e, r->blocks, record_ok);
	if (rc && (rc != -EBADMSG || !known_header_ok(window_at(sc, r->block), &e)))
		return fail_read(sc);
	r->ok = !rc;
	return window_at(sc, r->block);
}

const struct cfs_disk_rec *cfs_scan_rec(struct cfs_scan *sc, const struct cfs_seg_id *id, const struct cfs_scan_rec *r,
					uint32_t blocks)
{
	const struct expected e = { id, r };
	const bool whole = r->ok && blocks == r->blocks;

	if (!cfs_scan_get(sc, r->block, blocks) &&
	    (!r->err || sc->err == -EFBIG || sc->bad[r->block - sc->at]))
		return NULL;
	if (verify_window(sc, &e, whole ? blocks : 1, whole ? record_ok : known_header_ok))
		return fail_read(sc);
	return window_at(sc, r->block);
}

/* blocks in which no record begins; one entry for each run of readable or unreadable ones */
static int list_gap(struct cfs_scan_list *list, uint32_t at, int err)
{
	struct cfs_scan_rec *last = list->n ? &list->rec[list->n - 1] : NULL, r = { .block = at, .blocks = 1, .err = err };

	if (last && !last->type && last->block + last->blocks == at && !last->err == !err) {
		last->blocks++;
		return 0;
	}
	return list_add(list, &r);
}

int cfs_scan_data(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t from,
		  struct cfs_scan_list *list)
{
	uint32_t claimed = 0; /* blocks before belong to a damaged record, if they are none themselves */

	for (uint32_t at = from; at < cfs_min(id->seg_blocks - 1, sc->end);) {
		const struct cfs_disk_rec *rec = cfs_scan_get(sc, at, 1);
		struct cfs_scan_rec r = { .block = at, .blocks = 1 };
		int rc = 0;

		if (rec && cfs_foot_check(rec, id, sc->segment)) { /* a zone that was closed here, and continued */
			at++;
			continue;
		}
		rec = cfs_scan_header(sc, id, &r);
		if (!rec) {
			if (r.rotten)
				rc = list_add(list, &r);
			else if (at >= claimed)
				rc = list_gap(list, at, sc->err);
			if (rc)
				return rc;
			at++;
			continue;
		}
		r.objects = r.type == CFS_REC_OBJECT ? 1 :
			    r.type == CFS_REC_PACK   ? cfs_rec_ents(rec) :
						       0;
		list->durable = cfs_max(list->durable, cfs_le64_to_cpu(rec->durable));
		if (r.type == CFS_REC_SUMMARY) {
			r.ok = summary_ok(sc, rec, at) && !r.rotten;
		} else {
			rec = cfs_scan_body(sc, id, &r);
			r.bit_error = rec && !r.ok && cfs_rec_has_bit_error(rec);
		}
		r.err = sc->err;
		rc = list_add(list, &r);
		if (rc)
			return rc;
		/* behind a damaged record another may lie, within what this one says is its own */
		claimed = at + r.blocks;
		at += r.ok ? r.blocks : 1;
	}
	return 0;
}

bool cfs_ent_ok(const struct cfs_store *st, const struct cfs_disk_ent *ent, uint32_t seg)
{
	struct cfs_loc loc = cfs_ent_loc(ent);

	if (loc.seg >= st->n_segs || loc.block < CFS_DISK_SEG_HDR_BLOCKS ||
	    loc.block >= st->seg_blocks || loc.sector >= CFS_BLOCK_SECTORS ||
	    (loc.sector && (!st->packs || loc.len > CFS_DISK_PACKED_MAX)))
		return false;
	if (ent->type == CFS_ENT_TOMB)
		return !loc.len;
	return ent->type == CFS_ENT_OBJECT && loc.seg == seg && loc.len &&
	       loc.len <= CFS_OBJECT_MAX && cfs_loc_span(st, &loc) <= st->seg_blocks - loc.block;
}

/* Advances *at by up to a window. Returns the footer that seals the zone, if it is then there. */
static const struct cfs_disk_foot *walk_to_foot(struct cfs_scan *sc, const struct cfs_seg_id *id,
						uint32_t *at)
{
	for (const uint32_t end = cfs_min(*at + WINDOW / BLK, sc->end); *at < end; ++*at) {
		const struct cfs_disk_foot *foot = cfs_scan_get(sc, *at, 1);

		if (foot && cfs_foot_check(foot, id, sc->segment) &&
		    cfs_le16_to_cpu(foot->flags) & CFS_FOOT_SEALED)
			return foot;
	}
	return NULL;
}

/*
 * The last block of a segment; of a zone, which is never padded, the last that was written: in a full zone the
 * device does not say which that was.
 */
static const struct cfs_disk_foot *find_foot(struct cfs_scan *sc, const struct cfs_seg_id *id,
					     uint32_t segment, bool zoned, bool full,
					     uint32_t *ret_block)
{
	const struct cfs_disk_foot *foot;
	uint32_t least = !zoned ? id->seg_blocks - 1 : full ? CFS_DISK_SEG_HDR_BLOCKS : sc->end - 1;
	uint32_t front = CFS_DISK_SEG_HDR_BLOCKS;

	for (uint32_t end = sc->end; end > least;) {
		uint32_t n = cfs_min(end - least, WINDOW / BLK);

		/* A zone that was finished early is nearly empty: its footer is sought from both
		 * ends. */
		foot = sc->end - end > CFS_SCAN_BYTES / BLK && front < end ?
			       walk_to_foot(sc, id, &front) :
			       NULL;
		if (foot) {
			*ret_block = front;
			return foot;
		}
		cfs_scan_get(sc, end - n, n);
		for (uint32_t at = end; at > end - n; at--) {
			foot = cfs_scan_get(sc, at - 1, 1);
			if (foot && cfs_foot_check(foot, id, segment)) {
				*ret_block = at - 1;
				return foot;
			}
		}
		end -= n;
	}
	return NULL;
}

bool cfs_scan_foot_rotten(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t segment)
{
	const void *foot = cfs_scan_get(sc, id->seg_blocks - 1, 1);

	return foot && !cfs_foot_check(foot, id, segment) && cfs_foot_like(foot, id, segment);
}

int cfs_scan_summary_at(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t at, struct cfs_disk_ent **ret_ents,
			uint32_t *ret_n, uint32_t *ret_blocks)
{
	const struct cfs_disk_rec *hdr = cfs_scan_get(sc, at, 1);
	struct cfs_disk_rec *rec;
	uint32_t blocks, n, got;

	if (!hdr || !cfs_rec_check(hdr, id, at) || hdr->type != CFS_REC_SUMMARY)
		return -ENOENT;
	blocks = cfs_le32_to_cpu(hdr->blocks);
	rec = cfs_aligned_raw((size_t)blocks * BLK);
	if (!rec)
		return -ENOMEM;
	for (uint32_t i = 0; i < blocks; i += got) {
		const void *p;

		got = cfs_min(blocks - i, WINDOW / BLK);
		p = cfs_scan_get(sc, at + i, got);
		if (!p)
			goto none;
		memcpy((char *)rec + (size_t)i * BLK, p, (size_t)got * BLK);
	}
	if (!cfs_rec_check(rec, id, at) || !cfs_rec_body_ok(rec))
		goto none;
	n = cfs_le32_to_cpu(rec->body_len) / (uint32_t)sizeof(struct cfs_disk_ent);
	memmove(rec, rec + 1, n * sizeof(struct cfs_disk_ent));
	*ret_ents = (struct cfs_disk_ent *)(void *)rec;
	*ret_n = n;
	*ret_blocks = blocks;
	return 0;
none:
	free(rec);
	return -ENOENT;
}

int cfs_scan_summary(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t segment, bool zoned,
		     struct cfs_disk_foot *ret_foot, struct cfs_disk_ent **ret_ents,
		     uint32_t *ret_n, uint32_t *ret_sum_blocks)
{
	const struct cfs_disk_foot *foot;
	struct cfs_disk_ent *ents;
	uint32_t at, blocks, n, foot_at;
	int rc;

	if (sc->end <= CFS_DISK_SEG_HDR_BLOCKS)
		return -ENOENT;
	foot = find_foot(sc, id, segment, zoned, sc->end == sc->seg_blocks, &foot_at);
	if (!foot)
		return -ENOENT;
	*ret_foot = *foot;
	at = cfs_le32_to_cpu(foot->sum_block);
	rc = cfs_scan_summary_at(sc, id, at, &ents, &n, &blocks);
	if (rc)
		return rc;
	if (zoned && at + blocks != foot_at) {
		free(ents);
		return -ENOENT;
	}
	*ret_ents = ents;
	*ret_n = n;
	*ret_sum_blocks = blocks;
	return 0;
}
