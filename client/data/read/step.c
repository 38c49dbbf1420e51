// SPDX-License-Identifier: MIT
/* step.c - runs a plan: reads the cache file, takes what read-ahead has, and fetches the rest. */
#include "client/data/objects/target_wait.h"
#include "client/data/read/pack_cache.h"
#include "client/data/read/plan.h"
#include "client/data/read/read_pool.h"

CFS_LIMIT(NEAR, 512u, 1); /* extents before and after one that may share its blocks */
#define MAP_UNIT ((uint64_t)CFS_DATA_EXTENTS_ASK * CFS_OBJECT_MAX) /* what one reply can cover */

/* Caches what extent @e shows of the blocks of @f. False: the cache has no space for it. */
static bool keep_extent(struct cfs_data *d, const struct cfs_data_fetch *f, const struct cfs_ext *e)
{
	const uint64_t from = cfs_max(f->blk_off, e->obj_off);
	const uint64_t to = cfs_min(f->blk_off + f->blk_len, e->obj_off + (e->end - e->off));
	const uint64_t off = e->off + (from - e->obj_off);

	return from >= to ||
	       !cfs_content_fill(d, off, off + (to - from), f->bounce + (from - f->blk_off));
}

/* the same for the extents around it */
static bool keep_neighbours(struct cfs_data *d, const struct cfs_data_fetch *f)
{
	const struct cfs_extcache *map = &cfs_stored(d)->map;
	const struct cfs_ext *e;
	uint64_t pos = f->ext.off;
	unsigned n = NEAR;

	for (; n < 2 * NEAR && (e = cfs_extcache_prev(map, pos)); n++)
		pos = e->off;
	for (; n && (e = cfs_extcache_next(map, pos)); n--, pos = e->end)
		if (!memcmp(&e->oid, &f->ext.oid, sizeof(e->oid)) &&
		    !(e->flags & CFS_EXT_UNWRITTEN) && !keep_extent(d, f, e))
			return false;
	return true;
}

static void keep_blocks(struct cfs_data *d, const struct cfs_read_plan *p)
{
	if (!cfs_content_takes_extra(d))
		return;
	cfs_content_bound_ranges(d);
	for (const struct cfs_data_fetch *f = p->fetches; f < p->fetches + p->n_fetches; f++) {
		const bool alone =
			f->ext.end - f->ext.off == f->ext.obj_len || f->blk_len == f->len;

		if (!f->bounce || f->len > CFS_CRC_BLOCK)
			continue;
		if (!keep_extent(d, f, &f->ext) || (!alone && !keep_neighbours(d, f)))
			return;
	}
}

static int read_cached(struct cfs_data *d, const struct cfs_read_cursor *at,
		       const struct cfs_read_plan *p)
{
	int rc = 0;

	for (const struct cfs_range *r = p->cached; r < p->cached + p->n_cached && !rc; r++)
		rc = cfs_content_read_pinned(d, at->buf + (r->off - at->off), r->end - r->off,
					     r->off);
	return rc;
}

/* Serves fetches from the pool, also from its batches in flight. The rest stays in the plan. */
static int take_read_ahead(struct cfs_data *d, const struct cfs_read_cursor *at,
			   struct cfs_read_plan *p, uint64_t *latency_ns)
{
	unsigned left = 0;
	int rc = 0;

	for (struct cfs_data_fetch *f = p->fetches; f < p->fetches + p->n_fetches && !rc; f++) {
		rc = cfs_read_pool_take(d->g->read_pool, d->ino, f, at->loan, latency_ns);
		if (f->len)
			p->fetches[left++] = *f;
	}
	p->n_fetches = left;
	return rc;
}

/* The same from whole packs. A pack whose holder is being awaited is not asked for again. */
static int take_packed(struct cfs_data *d, const struct cfs_read_cursor *at,
		       struct cfs_read_plan *p)
{
	unsigned left = 0;
	int rc = 0;

	for (struct cfs_data_fetch *f = p->fetches; f < p->fetches + p->n_fetches && !rc; f++) {
		if (!at->wait.tried_ns)
			rc = cfs_pack_cache_take(d->g->pack_cache, d->ino, f);
		if (f->len)
			p->fetches[left++] = *f;
	}
	p->n_fetches = left;
	return rc;
}

static void log_unreadable(const struct cfs_data *d, const struct cfs_data_fetch *f)
{
	if (f->rc == -EIO)
		cfs_err("inode %" PRIu64 ": no good copy of the %u bytes at %" PRIu64, d->ino,
			f->len, f->ext.off + (f->obj_off - f->ext.obj_off));
	else
		cfs_err("inode %" PRIu64 ": object %" PRIx64 ".%" PRIx64
			" of it is on none of its targets that are up",
			d->ino, cfs_le64_to_cpu(f->ext.oid.owner), cfs_le64_to_cpu(f->ext.oid.seq));
}

/*
 * A nearly full store deletes an object as soon as its bytes are overwritten, and newer extents then
 * say what is there. If they name the same object again, only a target that is down can have it.
 */
static int note_unreadable(struct cfs_data *d, struct cfs_read_cursor *at,
			   const struct cfs_data_fetch *f, uint64_t tried_ns)
{
	int rc = -EIO;

	if (f->rc == -ESTALE && memcmp(&at->gone, &f->ext.oid, sizeof(at->gone))) {
		at->gone = f->ext.oid;
		return -ESTALE;
	}
	if (!f->bucket_failed)
		rc = cfs_target_await_holder(d->g->c, d->ino, &f->ext.oid, tried_ns,
					     &at->wait.since_ns);
	at->wait.oid = f->ext.oid;
	at->wait.tried_ns = rc == -EHOSTUNREACH ? tried_ns : 0;
	/* An unmount also ends the wait for a holder, and that says nothing about the copies. */
	if (rc == -EIO && (f->bucket_failed || !cfs_target_may_return(d->g->c, &f->ext.oid)))
		log_unreadable(d, f);
	if (!rc)
		at->looks = 0;
	return rc ? rc : -ESTALE;
}

/* Another request to a hung server would only hold up the next recall. */
static bool is_still_awaited(struct cfs_client *c, const struct cfs_read_wait *wait,
			     const struct cfs_oid *oid)
{
	return wait->tried_ns && !memcmp(&wait->oid, oid, sizeof(*oid)) &&
	       cfs_target_may_return(c, oid);
}

/* -ESTALE: the extents may be outdated. -EAGAIN: this client was cut off from the leader. */
static int fetch(struct cfs_data *d, struct cfs_read_cursor *at, struct cfs_read_plan *p)
{
	const uint64_t start_ns = cfs_boot_ns();

	for (struct cfs_data_fetch *f = p->fetches; f < p->fetches + p->n_fetches; f++) {
		if (!is_still_awaited(d->g->c, &at->wait, &f->ext.oid))
			continue;
		f->rc = -EIO;
		f->bucket_failed = false;
		return note_unreadable(d, at, f, at->wait.tried_ns);
	}
	cfs_data_fetch(d->g, d->ino, p->fetches, p->n_fetches);
	for (const struct cfs_data_fetch *f = p->fetches; f < p->fetches + p->n_fetches; f++) {
		const bool unanswered = f->rc == -EHOSTUNREACH || (f->rc == -EIO && !f->met_damage);

		if (unanswered && cfs_client_was_cut_off(d->g->c, d->ino, start_ns))
			return -EAGAIN;
		if (f->rc == -EHOSTUNREACH && cfs_client_stopping(d->g->c))
			return -EIO;
		if (f->rc == -EIO || f->rc == -ESTALE)
			return note_unreadable(d, at, f, start_ns);
		if (f->rc)
			return f->rc;
	}
	return 0;
}

static int run(struct cfs_data *d, struct cfs_read_cursor *at, struct cfs_read_plan *p)
{
	const uint64_t epoch = cfs_attrs_epoch(d);
	const bool read_ahead = cfs_readahead_is_active(d);
	uint64_t latency_ns = 0;
	int rc = cfs_content_hold(d, p->n_cached);

	if (rc)
		return rc;
	cfs_data_unlock(d);
	rc = read_cached(d, at, p);
	if (!rc && read_ahead)
		rc = take_read_ahead(d, at, p, &latency_ns);
	if (!rc)
		rc = take_packed(d, at, p);
	if (!rc && p->n_fetches)
		rc = fetch(d, at, p);
	cfs_data_lock(d);
	cfs_content_release(d, p->n_cached);
	cfs_readahead_note_latency(d, latency_ns);
	/* The bytes were right when they were planned. To be cached, they must be right now. */
	if (!rc && cfs_lease_mode(d) != CFS_LEASE_NONE && cfs_attrs_epoch(d) == epoch)
		keep_blocks(d, p);
	return rc;
}

static void finish(struct cfs_read_cursor *at, const struct cfs_read_plan *p, int rc)
{
	for (unsigned i = 0; i < p->n_fetches; i++)
		free(p->fetches[i].bounce);
	if (rc)
		return;
	at->pos = p->end;
	at->wait.since_ns = 0;
}

/*
 * Where to ask for the extents at pos. Replies that start at fixed places do not overlap, and also serve a reader that goes
 * backward. In a fragmented file such a reply ends early, and the next request starts at pos.
 */
static uint64_t map_start(const struct cfs_data *d, uint64_t pos)
{
	const uint64_t start = cfs_align_down(pos, MAP_UNIT);

	return cfs_rangeset_covers(&cfs_stored(d)->map.known, start, start + 1) ? pos : start;
}

int cfs_read_step(struct cfs_data *d, struct cfs_read_cursor *at)
{
	struct cfs_read_plan plan;
	int rc;

	CFS_TEST_ASSERT(cfs_lease_mode(d) != CFS_LEASE_NONE);
	at->in_scan = cfs_readahead_in_scan(d);
	rc = cfs_plan_make(d, cfs_plan_view(d, true), at, &plan);
	if (rc || plan.end == at->pos)
		return rc ? rc : cfs_acquire_extents(d, map_start(d, at->pos));
	if (plan.n_fetches)
		d->readahead.missed = true;
	else
		stat_add(d->g, reads_cache, 1);
	if (plan.n_cached || plan.n_fetches)
		rc = run(d, at, &plan);
	finish(at, &plan, rc);
	if (rc != -ESTALE)
		return rc == -EAGAIN ? cfs_acquire_await_leader(d) : rc;
	cfs_attrs_forget_extents(d);
	return 0;
}

static int copy_inline(struct cfs_read_cursor *at, const struct cfs_data_open_buf *reply)
{
	unsigned char *dst = at->buf + (at->pos - at->off);

	memset(dst, 0, at->end - at->pos);
	if (at->pos < reply->inline_len)
		memcpy(dst, reply->inl + at->pos, cfs_min(at->end, reply->inline_len) - at->pos);
	at->pos = at->end;
	return 0;
}

/* The reply itself says what the file was at some instant. */
int cfs_read_step_unleased(struct cfs_data *d, struct cfs_read_cursor *at,
			   const struct cfs_data_open_buf *reply)
{
	const uint64_t known = cfs_le64_to_cpu(reply->rep.extents_end);
	struct cfs_stored_file stored = { .size = at->end };
	struct cfs_read_plan plan;
	int rc = -EPROTO;

	if (cfs_le32_to_cpu(reply->rep.attr.flags) & CFS_IF_INLINE)
		return copy_inline(at, reply);
	if (known > at->pos)
		rc = cfs_extcache_put(&stored.map, at->pos, known, reply->ext, reply->n_ext);
	if (!rc)
		rc = cfs_plan_make(d, (struct cfs_read_view){ .stored = &stored }, at, &plan);
	cfs_extcache_clear(&stored.map);
	if (rc)
		return rc;
	cfs_data_unlock(d);
	rc = fetch(d, at, &plan);
	cfs_data_lock(d);
	finish(at, &plan, rc);
	return rc == -ESTALE || rc == -EAGAIN ? 0 : rc;
}
