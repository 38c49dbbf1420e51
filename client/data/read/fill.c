// SPDX-License-Identifier: MIT
/* fill.c - fetches a range into the cache, for a gate, a backing file or a warm-up. */
#include "client/data/read/plan.h"

CFS_LIMIT(STEP_BYTES, CFS_MIB, 4096);
#define HOLE_MIN CFS_CRC_BLOCK /* smaller holes are filled with zeros */

/* A tracked file is merged in whole blocks. */
static uint64_t unit(const struct cfs_data *d)
{
	return cfs_medium_is_tracked(d) ? CFS_TRACKED_BLOCK : 1;
}

/* Where the first long hole after @off begins, as far as the extents are known. */
static uint64_t next_hole(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_read_segment s;

	for (uint64_t pos = off; pos < end; pos = s.end) {
		s = cfs_plan_segment(cfs_plan_view(d, false), pos, end);
		if (pos > off && s.source == CFS_FROM_ZEROS && s.end - pos >= HOLE_MIN)
			return pos;
	}
	return end;
}

/* -EOPNOTSUPP: no long hole starts at @off, or the cache cannot store one. */
static int fill_hole(struct cfs_data *d, uint64_t off, uint64_t end)
{
	const struct cfs_read_segment s = cfs_plan_segment(cfs_plan_view(d, false), off, end);
	const uint64_t stop = s.end < end ? cfs_align_down(s.end, unit(d)) : end;

	if (s.source != CFS_FROM_ZEROS || stop < off + HOLE_MIN)
		return -EOPNOTSUPP;
	return cfs_content_fill_hole(d, off, stop);
}

/* A merge needs the cluster's version of whole blocks: widens a missing range, except over dirty bytes. */
static void widen_to_blocks(struct cfs_data *d, uint64_t *pos, uint64_t *end)
{
	const uint64_t first = cfs_align_down(*pos, CFS_TRACKED_BLOCK),
		       last = cfs_min(cfs_align_up(*end, CFS_TRACKED_BLOCK), cfs_attrs_size(d));
	struct cfs_range r;

	cfs_content_valid_del_clean(d, first, *pos);
	cfs_content_valid_del_clean(d, *end, last);
	if (!cfs_rangeset_next(cfs_content_valid(d), first, &r) || r.off >= *end)
		*pos = first;
	*end = cfs_rangeset_next(cfs_content_valid(d), *pos, &r) ? cfs_min(r.off, last) : last;
}

/* Reads up to the cursor's end or the end of a unit. Otherwise the cursor stays at its start. */
static int read_units(struct cfs_data *d, struct cfs_read_cursor *at)
{
	const uint64_t epoch = cfs_attrs_epoch(d);
	uint64_t before, done = at->off;
	struct cfs_range r;
	int rc;

	do {
		before = at->pos;
		rc = cfs_read_step(d, at);
		if (rc || cfs_lease_mode(d) == CFS_LEASE_NONE || cfs_attrs_epoch(d) != epoch)
			break;
		done = at->pos == at->end ? at->end : cfs_align_down(at->pos, unit(d));
	} while (done <= at->off && at->pos > before &&
		 !(cfs_rangeset_next(cfs_content_valid(d), at->pos, &r) && r.off < at->end));
	at->pos = cfs_max(done, at->off);
	return rc;
}

/* Fetches and stores the start of [at->off, end), or nothing if the extents were not current. */
static int fill_data(struct cfs_data *d, struct cfs_read_cursor *at, uint64_t end)
{
	const uint32_t breaks = cfs_lease_breaks(d);
	int rc;

	end = cfs_min(end, cfs_align_down(at->off, CFS_TRACKED_BLOCK) + STEP_BYTES);
	at->pos = at->off;
	at->end = cfs_min(end, cfs_align_up(next_hole(d, at->off, end), unit(d)));
	if (!at->buf)
		at->buf = malloc(STEP_BYTES);
	rc = at->buf ? read_units(d, at) : -ENOMEM;
	if (rc) /* a recall ends the wait for a target */
		return rc == -EHOSTUNREACH ? -EAGAIN : rc;
	if (cfs_lease_is_lowering(d) || cfs_lease_mode(d) == CFS_LEASE_NONE ||
	    cfs_lease_breaks(d) != breaks)
		return -EAGAIN;
	return cfs_content_fill(d, at->off, at->pos, at->buf);
}

int cfs_read_fill(struct cfs_data *d, uint64_t off, uint64_t limit, uint64_t *fetched)
{
	struct cfs_read_cursor at = { .off = off };
	struct cfs_range gap;
	int rc = 0;

	while (!rc && cfs_rangeset_gap(cfs_content_valid(d), at.off,
				       cfs_min(limit, cfs_attrs_size(d)), &gap)) {
		if (cfs_medium_is_tracked(d))
			widen_to_blocks(d, &gap.off, &gap.end);
		at.off = gap.off;
		rc = fill_hole(d, gap.off, gap.end);
		if (rc != -EOPNOTSUPP)
			continue;
		rc = fill_data(d, &at, gap.end);
		if (!rc)
			*fetched += at.pos - at.off;
		if (!rc && at.pos == at.off && ++at.looks > CFS_READ_LOOKS_MAX)
			rc = -EIO;
	}
	free(at.buf);
	return rc;
}

int cfs_read_fill_all(struct cfs_data *d)
{
	uint64_t fetched = 0;

	return cfs_read_fill(d, 0, UINT64_MAX, &fetched);
}
