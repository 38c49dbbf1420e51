// SPDX-License-Identifier: MIT
/* plan.c - see plan.h. */
#include "client/data/read/plan.h"

#define PACKED_EXTENTS 3u /* more in one read make it worth fetching their blocks */
CFS_LIMIT(PIECES_MAX, CFS_DATA_FETCH_MAX, 1);

struct cfs_read_view cfs_plan_view(const struct cfs_data *d, bool with_cache)
{
	return (struct cfs_read_view){ cfs_stored(d), with_cache ? d : NULL };
}

static struct cfs_read_segment segment(enum cfs_read_source source, uint64_t end)
{
	return (struct cfs_read_segment){ .source = source, .end = end };
}

struct cfs_read_segment cfs_plan_segment(struct cfs_read_view view, uint64_t pos, uint64_t end)
{
	struct cfs_read_segment s = { 0 };
	enum cfs_ext_kind kind;
	struct cfs_range r;
	uint64_t waiting;

	if (view.cached && cfs_rangeset_next(cfs_content_valid(view.cached), pos, &r)) {
		if (r.off <= pos)
			return segment(CFS_FROM_CACHE, cfs_min(r.end, end));
		end = cfs_min(end, r.off);
	}
	waiting = view.cached ? cfs_backlog_read(view.cached, NULL, pos, end) : 0;
	if (waiting)
		return segment(CFS_FROM_BACKLOG, pos + waiting);
	if (pos >= view.stored->size || (view.stored->is_inline && pos >= CFS_INLINE_MAX))
		return segment(CFS_FROM_ZEROS, end);
	if (view.stored->is_inline)
		return segment(CFS_FROM_UNKNOWN, cfs_min(end, CFS_INLINE_MAX));
	kind = cfs_extcache_at(&view.stored->map, pos, &s.end, &s.ext);
	if (kind == CFS_EXT_UNKNOWN)
		return segment(CFS_FROM_UNKNOWN, end);
	s.source = kind == CFS_EXT_HOLE ? CFS_FROM_ZEROS : CFS_FROM_OBJECT;
	s.end = cfs_min(s.end, cfs_min(end, view.stored->size));
	return s;
}

bool cfs_plan_prefers_block(const struct cfs_ext *e)
{
	return e->end - e->off < cfs_min(e->obj_len, CFS_CRC_BLOCK / 4);
}

/* Whether the blocks of an earlier fetch will bring the start of this one into the cache. */
static bool comes_along(const struct cfs_read_plan *p, const struct cfs_data_fetch *f)
{
	for (const struct cfs_data_fetch *other = p->fetches; other < f; other++)
		if (!memcmp(&other->ext.oid, &f->ext.oid, sizeof(f->ext.oid)) &&
		    f->obj_off >= other->blk_off && f->obj_off < other->blk_off + other->blk_len)
			return true;
	return false;
}

/*
 * A short fetch takes its whole checksum blocks into the cache if they hold the rest of a small
 * file, or the other short extents of a fragmented one. One write-back packs those together.
 */
static void widen(const struct cfs_data *d, const struct cfs_read_cursor *at,
		  struct cfs_data_fetch *f)
{
	const uint64_t first = cfs_align_down(f->obj_off, CFS_CRC_BLOCK);
	const uint64_t last =
		cfs_min(cfs_align_up(f->obj_off + f->len, CFS_CRC_BLOCK), f->ext.obj_len);
	const uint64_t ext_len = f->ext.end - f->ext.off;
	const bool fragmented = PACKED_EXTENTS * ext_len < at->end - at->pos ||
				(at->in_scan && cfs_plan_prefers_block(&f->ext));

	if (f->len > CFS_CRC_BLOCK || last - first == f->len)
		return;
	if ((fragmented && ext_len < f->ext.obj_len) ||
	    cfs_content_fits_in_memory(d, d->g->store.mem_limit)) {
		f->blk_off = (uint32_t)first;
		f->blk_len = (uint32_t)(last - first);
	}
}

int cfs_plan_make(struct cfs_data *d, struct cfs_read_view view, const struct cfs_read_cursor *at,
		  struct cfs_read_plan *p)
{
	int rc = 0;

	p->n_fetches = p->n_cached = 0;
	p->end = at->pos;
	while (!rc && p->end < at->end && cfs_max(p->n_fetches, p->n_cached) < PIECES_MAX) {
		const uint64_t pos = p->end;
		const struct cfs_read_segment s = cfs_plan_segment(view, pos, at->end);
		struct cfs_data_fetch *f = &p->fetches[p->n_fetches];
		unsigned char *dst = at->buf + (pos - at->off);

		switch (s.source) {
		case CFS_FROM_UNKNOWN:
			return 0;
		case CFS_FROM_ZEROS:
			memset(dst, 0, s.end - pos);
			break;
		case CFS_FROM_BACKLOG:
			cfs_backlog_read(d, dst, pos, s.end);
			break;
		case CFS_FROM_CACHE:
			if (cfs_content_is_in_memory(d))
				rc = cfs_content_read(d, dst, s.end - pos, pos);
			else
				p->cached[p->n_cached++] = (struct cfs_range){ pos, s.end };
			break;
		case CFS_FROM_OBJECT:
			*f = (struct cfs_data_fetch){ .ext = s.ext, .dst = dst };
			f->obj_off = s.ext.obj_off + (uint32_t)(pos - s.ext.off);
			f->len = (uint32_t)(s.end - pos);
			if (view.cached && cfs_content_takes_extra(d)) {
				if (comes_along(p, f))
					return 0;
				widen(d, at, f);
			}
			p->n_fetches++;
		}
		p->end = s.end;
	}
	return rc;
}
