// SPDX-License-Identifier: MIT
/*
 * folios.c - finds the blocks of a large folio that a mapping has really changed.
 *
 * One store dirties a whole folio, and the kernel writes all of it back. Its other pages may be
 * older than another mount's writes. So a file that can be mapped for writing has a hash of each
 * block as the kernel last had it clean, and only blocks that differ are stored.
 *
 * A block without a hash is always stored. That is harmless under the exclusive lease, so such
 * blocks leave the kernel when the lease becomes shared.
 */
#include "client/data/pages/folio_hashes.h"

#define RETIRED_MAX 128u /* chunks of a file that may exceed the mount's limit */
#define DROP_MS 30000u

/* ---- the limit ---- */

/* It covers 3.5 times the machine's memory in long runs, and a fifth of it in runs of 16 KiB. */
static uint64_t chunks_max(const struct cfs_data_ctx *g)
{
	return 2 * g->sizing.history_bytes / sizeof(struct cfs_hash_chunk);
}

static uint64_t n_chunks(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->pages.folios.n_chunks, __ATOMIC_RELAXED);
}

/* The last eighth is for retired chunks, which stay until their pages are gone. */
static bool is_crowded(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->pages.folios.n_used, __ATOMIC_RELAXED) > chunks_max(g) / 8 * 7;
}

static bool find_oldest(struct cfs_mount_folios *all, uint64_t *ret_ino, uint64_t *ret_off)
{
	const struct cfs_hash_chunk *oldest;

	CFS_LOCKED(&all->lock);
	if (cfs_list_empty(&all->used))
		return false;
	oldest = cfs_list_first(&all->used, struct cfs_hash_chunk, link);
	*ret_ino = oldest->ino;
	*ret_off = oldest->node.key;
	return true;
}

/* False: the file is being freed, with all its chunks. */
static bool retire(struct cfs_data_ctx *g, uint64_t ino, uint64_t off)
{
	CFS_DATA_FIND_LOCKED(d, g->c, ino);
	struct cfs_folios *f = d ? d->pages.folios : NULL;
	struct cfs_hash_chunk *chunk = f ? cfs_hash_chunk_at(f, off) : NULL;

	if (!chunk)
		return false;
	cfs_hash_chunk_retire(d, chunk);
	cfs_pages_drop_later(d, off, off + CFS_HASH_CHUNK_BYTES);
	if (f->n_retired > RETIRED_MAX && n_chunks(g) > chunks_max(g))
		cfs_hash_chunk_free(d, cfs_list_first(&f->retired, struct cfs_hash_chunk, link));
	return true;
}

void cfs_folios_trim(struct cfs_data_ctx *g)
{
	uint64_t ino, off;

	while (is_crowded(g) && find_oldest(&g->pages.folios, &ino, &off) && retire(g, ino, off))
		;
}

/* ---- requests ---- */

static uint64_t chunk_end(uint64_t off, uint64_t limit)
{
	return cfs_min(cfs_align_up(off + 1, CFS_HASH_CHUNK_BYTES), limit);
}

void cfs_folios_given(struct cfs_data *d, struct cfs_range range, const void *bytes, uint64_t len)
{
	if (!d->pages.folios || range.off % CFS_HASH_BLOCK)
		return;
	cfs_block_copies_forget(d, range.off, range.end);
	for (uint64_t off = range.off; off < range.end;) {
		struct cfs_hash_chunk *chunk = cfs_hash_chunk_use(d, off);

		for (const uint64_t end = chunk_end(off, range.end); off < end;
		     off += CFS_HASH_BLOCK) {
			chunk->hashes[cfs_hash_index(off)] =
				cfs_hash_block(bytes, len, off - range.off);
			chunk->uncommitted &= ~(1ULL << cfs_hash_index(off));
		}
		cfs_hash_area_save(&d->g->pages.folios, chunk);
	}
}

/* Returns the changed part of @block, which now has @bytes. */
static struct cfs_range take_block(struct cfs_folios *f, struct cfs_hash_chunk *chunk,
				   struct cfs_range block, const unsigned char *bytes)
{
	struct cfs_block_copy *copy = cfs_block_copy_at(f, block.off);
	const uint64_t hash = cfs_hash_block(bytes, block.end - block.off, 0);
	const unsigned index = cfs_hash_index(block.off);

	if (chunk->hashes[index] == hash)
		return (struct cfs_range){ 0, 0 };
	chunk->hashes[index] = hash;
	chunk->uncommitted |= 1ULL << index;
	return copy ? cfs_block_copy_take(copy, block, bytes) : block;
}

void cfs_folios_take_changes(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes,
			     struct cfs_rangeset *changes)
{
	if (!d->pages.folios || range.off % CFS_HASH_BLOCK) {
		cfs_folios_forget(d, range.off, range.end);
		cfs_rangeset_add(changes, range.off, range.end);
		return;
	}
	for (uint64_t off = range.off; off < range.end;) {
		struct cfs_hash_chunk *chunk = cfs_hash_chunk_use(d, off);

		for (const uint64_t end = chunk_end(off, range.end); off < end;
		     off += CFS_HASH_BLOCK) {
			const struct cfs_range block = { off, cfs_min(off + CFS_HASH_BLOCK, end) };
			const struct cfs_range change = take_block(d->pages.folios, chunk, block,
								   bytes + (off - range.off));

			if (change.off < change.end)
				cfs_rangeset_add(changes, change.off, change.end);
		}
		cfs_hash_area_save(&d->g->pages.folios, chunk);
	}
}

void cfs_data_pages_committed(struct cfs_data *d, uint64_t off, uint64_t len)
{
	CFS_DATA_LOCKED(d);
	for (uint64_t at = off, end; d->pages.folios && at < off + len; at = end) {
		struct cfs_hash_chunk *chunk = cfs_hash_chunk_at(d->pages.folios, at);

		end = chunk_end(at, off + len);
		if (!chunk)
			continue;
		for (; at < end; at += CFS_HASH_BLOCK)
			chunk->uncommitted &= ~(1ULL << cfs_hash_index(at));
		cfs_hash_area_save(&d->g->pages.folios, chunk);
	}
}

void cfs_folios_erased(struct cfs_data *d, uint64_t off, uint64_t end)
{
	const struct cfs_folios *f = d->pages.folios;

	cfs_folios_forget(d, off, end);
	if (f && f->incomplete && off < end && cfs_lease_mode(d) != CFS_LEASE_EXCL)
		cfs_pages_drop_later(d, off, end);
}

void cfs_data_pages_erased(struct cfs_data *d, uint64_t off, uint64_t len)
{
	CFS_DATA_LOCKED(d);
	cfs_folios_erased(d, off, off + len);
}

/* ---- leases and opens ---- */

static bool drop_all(struct cfs_data *d)
{
	const uint64_t deadline_ms = cfs_data_now_ms() + DROP_MS;

	return cfs_pages_drop_wait(d, 0, UINT64_MAX, cfs_pages_until_deadline, &deadline_ms);
}

void cfs_folios_track(struct cfs_data *d)
{
	struct cfs_folios *f = cfs_hash_table_of(d);

	if (f && f->incomplete && cfs_lease_mode(d) != CFS_LEASE_EXCL && drop_all(d))
		f->incomplete = cfs_lease_mode(d) == CFS_LEASE_EXCL;
}

void cfs_folios_shared(struct cfs_data *d)
{
	if (!d->pages.folios || !d->pages.folios->incomplete)
		return;
	d->pages.folios->incomplete = false;
	cfs_pages_drop_later(d, 0, UINT64_MAX);
}

/* A closed file keeps its hashes while there is room, so that the next open can keep its pages. */
void cfs_folios_closed(struct cfs_data *d)
{
	const struct cfs_folios *f = d->pages.folios;

	if (f && (f->incomplete || !f->chunks.n || n_chunks(d->g) > chunks_max(d->g) / 2))
		cfs_folios_free(d);
}

/* ---- takeover ---- */

static bool track_if_open(struct cfs_data *d, void *unused)
{
	(void)unused;
	if (d->n_open)
		cfs_hash_table_of(d);
	return true;
}

static bool inherit(struct cfs_client *c, const struct cfs_hash_chunk *saved)
{
	CFS_DATA_FIND_LOCKED(d, c, saved->ino);
	struct cfs_hash_chunk *chunk;

	if (!d || !d->pages.folios || cfs_hash_chunk_at(d->pages.folios, saved->node.key))
		return false;
	chunk = cfs_hash_chunk_use(d, saved->node.key);
	chunk->place = saved->place;
	memcpy(chunk->hashes, saved->hashes, sizeof(chunk->hashes));
	cfs_hash_area_save(&d->g->pages.folios, chunk);
	return true;
}

void cfs_data_share_hashes(struct cfs_client *c, struct cfs_hash_area area)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	struct cfs_hash_chunk saved;

	g->pages.folios.area = area;
	cfs_data_for_each((struct cfs_data_walk){ .g = g, .only_cached = true }, track_if_open,
			  NULL);
	while (cfs_hash_area_load(&g->pages.folios, &saved))
		if (!inherit(c, &saved))
			cfs_hash_area_erase(&g->pages.folios, saved.place);
}

static bool drop_if_incomplete(struct cfs_data *d, void *unused)
{
	(void)unused;
	cfs_folios_shared(d);
	return true;
}

void cfs_data_track_inherited(struct cfs_client *c)
{
	cfs_data_for_each((struct cfs_data_walk){ .g = cfs_data_ctx_of(c), .only_cached = true },
			  drop_if_incomplete, NULL);
}
