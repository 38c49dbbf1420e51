// SPDX-License-Identifier: MIT
/* readahead.c - see read.h. */
#include "client/data/data_warm.h"
#include "client/data/read/pack_cache.h"
#include "client/data/read/plan.h"
#include "client/data/read/read_pool.h"
#include "client/data/read/read_streams.h"

#define WHOLE_STREAM CFS_STREAMS_MAX
#define SKIMMED_MAX 2u /* then small files are fetched as they are read, until one is read fully */
CFS_LIMIT(BATCH_BYTES, CFS_READ_BATCH_BYTES, 8192);

struct cfs_readahead_state {
	struct cfs_streams streams;
	uint64_t latency_ns; /* the least that a batch has taken */
	uint64_t n_expired[CFS_STREAMS_MAX]; /* in the pool, at the stream's last read */
	uint64_t read_bytes;
	bool in_scan;
	bool whole; /* a small file that is fetched in one batch */
};

/* False: the pool has no memory for it. */
static bool submit(struct cfs_data *d, struct cfs_read_batch *batch)
{
	if (batch->n && !cfs_read_pool_submit(d->g->read_pool, batch))
		return false;
	d->readahead.active |= batch->n != 0;
	batch->n = batch->bytes = 0;
	return true;
}

/* Adds the stored bytes of @range that are not cached. False: not now, or not all of them. */
static bool add_range(struct cfs_data *d, struct cfs_read_batch *batch, struct cfs_range range)
{
	struct cfs_read_segment s;

	for (uint64_t pos = range.off; pos < range.end; pos = s.end) {
		s = cfs_plan_segment(cfs_plan_view(d, true), pos, range.end);
		if (s.source == CFS_FROM_UNKNOWN)
			return false;
		if (s.source != CFS_FROM_OBJECT || cfs_plan_prefers_block(&s.ext))
			continue;
		s.end = cfs_min(s.end, pos + BATCH_BYTES);
		while (!cfs_read_batch_add(batch, &s.ext,
					   s.ext.obj_off + (uint32_t)(pos - s.ext.off),
					   (uint32_t)(s.end - pos)))
			if (!submit(d, batch))
				return false;
	}
	return true;
}

static bool add_unread(struct cfs_data *d, struct cfs_read_batch *batch, struct cfs_range range)
{
	struct cfs_range part;

	for (; range.off < range.end; range.off = part.end) {
		part = cfs_streams_unread(&d->readahead.state->streams, range);
		if (!add_range(d, batch, part))
			return false;
	}
	return true;
}

static void issue_sequential(struct cfs_data *d, struct cfs_stream *s, struct cfs_read_batch *batch,
			     uint64_t from, uint64_t to)
{
	for (; from < to; s->issued = from = batch->position) {
		batch->position = cfs_min(to, from - from % BATCH_BYTES + BATCH_BYTES);
		if (!add_unread(d, batch, (struct cfs_range){ from, batch->position }) ||
		    !submit(d, batch))
			return;
	}
}

/* After a failure, the records that are in the pool already are offered again, and left out. */
static void issue_strided(struct cfs_data *d, struct cfs_stream *s, struct cfs_read_batch *batch,
			  uint64_t from, uint64_t to)
{
	const struct cfs_streams *all = &d->readahead.state->streams;

	for (; from < to; from++) {
		batch->position = from + 1;
		if (!add_range(d, batch, cfs_stream_record(all, s, from + 1)))
			break;
	}
	if (submit(d, batch))
		s->issued = from;
}

/* After a pause its batches may have expired. Then all are due again, and the pool adds the missing. */
static void release_passed(struct cfs_data *d, struct cfs_stream *s, unsigned slot)
{
	uint64_t *known = &d->readahead.state->n_expired[slot];
	const uint64_t n_expired = cfs_read_pool_advance(
		d->g->read_pool, d->ino, slot, s->replaced ? UINT64_MAX : cfs_stream_passed(s));

	if (n_expired != *known)
		s->issued = 0;
	*known = n_expired;
}

static bool is_small(const struct cfs_data *d)
{
	return cfs_stored(d)->size <= BATCH_BYTES;
}

/* A program that has the file open for writing reads pages of it, as a database does. */
static bool fetch_rest(struct cfs_data *d, uint64_t off, enum cfs_batch_need need)
{
	const struct cfs_range rest = { off, cfs_stored(d)->size };
	struct cfs_read_batch batch = { .ino = d->ino, .stream = WHOLE_STREAM, .need = need };

	if (!is_small(d) || d->n_writers || cfs_lease_is_recalled(d))
		return false;
	if (rest.end > CFS_CACHE_MEM_MAX &&
	    __atomic_load_n(&d->g->readahead.skimmed, __ATOMIC_RELAXED) >= SKIMMED_MAX)
		return false;
	return (d->readahead.state ? add_unread : add_range)(d, &batch, rest) && submit(d, &batch);
}

/* True: the pool has the rest of the file. */
static bool note_small(struct cfs_data *d, const struct cfs_stream *s, uint64_t off, uint64_t end)
{
	struct cfs_readahead_state *state = d->readahead.state;
	const bool first_pass = state->read_bytes < cfs_stored(d)->size;

	state->read_bytes += end - off;
	if (first_pass && !state->whole && !s->run.off && state->in_scan &&
	    end < cfs_stored(d)->size)
		state->whole = fetch_rest(d, off, CFS_NEEDED_NOW);
	return first_pass && state->whole;
}

static void note_skimming(struct cfs_data *d)
{
	const uint64_t read_bytes = d->readahead.state ? d->readahead.state->read_bytes : 0;
	unsigned *skimmed = &d->g->readahead.skimmed;

	if (!is_small(d) || cfs_stored(d)->size <= CFS_CACHE_MEM_MAX)
		return;
	if (read_bytes >= cfs_stored(d)->size / 2)
		__atomic_store_n(skimmed, 0, __ATOMIC_RELAXED);
	else if (d->readahead.active)
		__atomic_add_fetch(skimmed, 1, __ATOMIC_RELAXED);
}

/* True: the file is packed. */
static bool fetch_pack(struct cfs_data *d)
{
	const struct cfs_read_segment s =
		cfs_plan_segment(cfs_plan_view(d, true), 0, CFS_INLINE_MAX);

	if (s.source != CFS_FROM_OBJECT || !cfs_oid_is_pack(&s.ext.oid))
		return false;
	cfs_pack_cache_prefetch(d->g->pack_cache, d->ino, &s.ext);
	return cfs_stored(d)->size <= CFS_INLINE_MAX;
}

uint64_t cfs_data_read_ahead(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	if (!d || d->n_open || cfs_lease_mode(d) == CFS_LEASE_NONE || !cfs_medium_is_plain(d) ||
	    cfs_content_old_bytes(d) || d->readahead.active || fetch_pack(d))
		return 0;
	fetch_rest(d, 0, CFS_NEEDED_PERHAPS);
	return d->readahead.active ? cfs_stored(d)->size : 0;
}

bool cfs_data_awaits_open(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);

	return d->readahead.active && !d->n_open && !d->was_closed;
}

enum cfs_data_history cfs_data_history(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	if (!d || (!d->was_closed && !d->n_open))
		return CFS_NEVER_OPENED;
	return d->readahead.missed ? CFS_WAS_FETCHED : CFS_WAS_CACHED;
}

void cfs_readahead_note(struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_readahead_state *state = d->readahead.state;
	struct cfs_read_batch batch;
	struct cfs_stream *s;
	uint64_t from, to;

	if (cfs_stored(d)->size <= CFS_CACHE_MEM_MAX || cfs_stored(d)->is_inline)
		return;
	if (!state) {
		state = d->readahead.state = calloc(1, sizeof(*state));
		if (!state)
			return;
		state->streams.page_bytes = d->g->page_bytes;
		state->whole = d->readahead.active;
	}
	s = cfs_streams_note(&state->streams, off, end);
	state->in_scan = cfs_stream_is_scan(s);
	if (is_small(d) && note_small(d, s, off, end))
		return;
	batch.stream = (unsigned)(s - state->streams.slots);
	if (s->issued)
		cfs_stream_measure(s, cfs_boot_ns(), state->latency_ns);
	if (d->readahead.active && (s->replaced || s->issued))
		release_passed(d, s, batch.stream);
	s->replaced = false;
	if (cfs_lease_is_recalled(d) || !cfs_stream_due(s, &from, &to))
		return;
	batch.ino = d->ino;
	batch.need = CFS_NEEDED_SOON;
	batch.n = batch.bytes = 0;
	(s->stride ? issue_strided : issue_sequential)(d, s, &batch, from, to);
}

bool cfs_readahead_is_active(const struct cfs_data *d)
{
	return d->readahead.active;
}

bool cfs_readahead_in_scan(const struct cfs_data *d)
{
	return d->readahead.state && d->readahead.state->in_scan;
}

void cfs_readahead_note_latency(struct cfs_data *d, uint64_t latency_ns)
{
	struct cfs_readahead_state *state = d->readahead.state;

	if (state && latency_ns && (!state->latency_ns || latency_ns < state->latency_ns))
		state->latency_ns = latency_ns;
}

void cfs_readahead_end(struct cfs_data *d)
{
	if (cfs_readahead_is_active(d))
		cfs_read_pool_advance(d->g->read_pool, d->ino, CFS_ALL_STREAMS, UINT64_MAX);
	note_skimming(d);
	d->readahead.active = false;
	cfs_readahead_free(d);
}

bool cfs_readahead_note_direct(struct cfs_data *d, uint64_t size, uint64_t off)
{
	const uint64_t previous_end =
		__atomic_exchange_n(&d->readahead.direct_end, off + size, __ATOMIC_RELAXED);

	return previous_end == off && off && size < CFS_CRC_BLOCK;
}
