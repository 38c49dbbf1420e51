// SPDX-License-Identifier: MIT
/* folio_hashes.c - the tables of hashes and copies. Nothing here drops a page. */
#include "client/data/pages/folio_hashes.h"

uint64_t cfs_hash_block(const unsigned char *bytes, uint64_t len, uint64_t at)
{
	unsigned char padded[CFS_HASH_BLOCK];

	if (at + CFS_HASH_BLOCK <= len)
		return cfs_hash64(bytes + at, CFS_HASH_BLOCK, 0) | 1;
	memset(padded, 0, CFS_HASH_BLOCK);
	if (at < len)
		memcpy(padded, bytes + at, len - at);
	return cfs_hash64(padded, CFS_HASH_BLOCK, 0) | 1;
}

/* Only a READ makes a large folio. */
struct cfs_folios *cfs_hash_table_of(struct cfs_data *d)
{
	struct cfs_folios *f = d->pages.folios;

	if (f || !d->g->p.large_folios)
		return f;
	f = calloc(1, sizeof(*f));
	CFS_ASSERT(f);
	cfs_list_init(&f->retired);
	f->incomplete = d->pages.ever_read || d->g->p.inherited;
	d->pages.folios = f;
	return f;
}

static void unlist(struct cfs_data *d, struct cfs_hash_chunk *chunk)
{
	CFS_LOCKED(&d->g->pages.folios.lock);
	cfs_list_del(&chunk->link);
	if (chunk->retired)
		d->pages.folios->n_retired--;
	else
		__atomic_sub_fetch(&d->g->pages.folios.n_used, 1, __ATOMIC_RELAXED);
}

/* As with a range set, lack of memory ends the process. */
struct cfs_hash_chunk *cfs_hash_chunk_use(struct cfs_data *d, uint64_t off)
{
	struct cfs_hash_chunk *chunk = cfs_hash_chunk_at(d->pages.folios, off);
	struct cfs_mount_folios *all = &d->g->pages.folios;

	if (chunk) {
		unlist(d, chunk);
	} else {
		chunk = calloc(1, sizeof(*chunk));
		CFS_ASSERT(chunk);
		chunk->ino = d->ino;
		cfs_htable_add(&d->pages.folios->chunks, &chunk->node,
			       cfs_align_down(off, CFS_HASH_CHUNK_BYTES));
		__atomic_add_fetch(&all->n_chunks, 1, __ATOMIC_RELAXED);
	}
	CFS_LOCKED(&all->lock);
	chunk->retired = false;
	cfs_list_add_tail(&all->used, &chunk->link);
	__atomic_add_fetch(&all->n_used, 1, __ATOMIC_RELAXED);
	return chunk;
}

void cfs_hash_chunk_retire(struct cfs_data *d, struct cfs_hash_chunk *chunk)
{
	unlist(d, chunk);
	chunk->retired = true;
	chunk->drops_before = d->pages.drops_begun;
	cfs_list_add_tail(&d->pages.folios->retired, &chunk->link);
	d->pages.folios->n_retired++;
}

void cfs_hash_chunk_free(struct cfs_data *d, struct cfs_hash_chunk *chunk)
{
	cfs_hash_area_erase(&d->g->pages.folios, chunk->place);
	cfs_htable_del(&d->pages.folios->chunks, &chunk->node);
	unlist(d, chunk);
	__atomic_sub_fetch(&d->g->pages.folios.n_chunks, 1, __ATOMIC_RELAXED);
	free(chunk);
}

struct cfs_hash_chunk *cfs_hash_chunk_at(const struct cfs_folios *f, uint64_t off)
{
	return cfs_htable_find(&f->chunks, cfs_align_down(off, CFS_HASH_CHUNK_BYTES),
			       struct cfs_hash_chunk, node);
}

static void forget_in(struct cfs_data *d, struct cfs_hash_chunk *chunk, uint64_t off, uint64_t end)
{
	bool changed = false;

	for (uint64_t i = 0; chunk && i < CFS_HASH_CHUNK_BLOCKS; i++) {
		const uint64_t at = chunk->node.key + i * CFS_HASH_BLOCK;

		if (at + CFS_HASH_BLOCK > off && at < end && chunk->hashes[i] != CFS_HASH_UNKNOWN) {
			chunk->hashes[i] = CFS_HASH_UNKNOWN;
			changed = true;
		}
	}
	if (changed) {
		d->pages.folios->incomplete = true;
		cfs_hash_area_save(&d->g->pages.folios, chunk);
	}
}

void cfs_hashes_forget(struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_folios *f = d->pages.folios;
	struct cfs_hash_chunk *chunk;

	if (!f || off >= end)
		return;
	if ((end - off) / CFS_HASH_CHUNK_BYTES > f->chunks.n) {
		cfs_htable_for_each(chunk, &f->chunks, node)
			forget_in(d, chunk, off, end);
		return;
	}
	for (uint64_t at = cfs_align_down(off, CFS_HASH_CHUNK_BYTES); at < end;
	     at += CFS_HASH_CHUNK_BYTES)
		forget_in(d, cfs_hash_chunk_at(f, at), off, end);
}

struct cfs_block_copy *cfs_block_copy_at(const struct cfs_folios *f, uint64_t off)
{
	return cfs_htable_find(&f->copies, cfs_align_down(off, CFS_HASH_BLOCK),
			       struct cfs_block_copy, node);
}

void cfs_block_copies_forget(struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_folios *f = d->pages.folios;
	struct cfs_block_copy *copy;

	if (!f || off >= end)
		return;
	cfs_htable_for_each(copy, &f->copies, node) {
		if (copy->node.key + CFS_HASH_BLOCK <= off || copy->node.key >= end)
			continue;
		cfs_htable_del(&f->copies, &copy->node);
		__atomic_sub_fetch(&d->g->pages.folios.n_copies, 1, __ATOMIC_RELAXED);
		free(copy);
	}
	if (!f->copies.n)
		cfs_htable_free(&f->copies);
}

void cfs_folios_forget(struct cfs_data *d, uint64_t off, uint64_t end)
{
	cfs_hashes_forget(d, off, end);
	cfs_block_copies_forget(d, off, end);
}

/* A chunk that was used during the drop is no longer retired. */
void cfs_folios_dropped(struct cfs_data *d, struct cfs_range range, uint32_t number)
{
	struct cfs_folios *f = d->pages.folios;
	struct cfs_list *pos, *next;

	if (!f)
		return;
	if (!range.off && range.end == UINT64_MAX && !d->pages.outlived)
		cfs_block_copies_forget(d, 0, UINT64_MAX);
	cfs_list_for_each_safe(pos, next, &f->retired) {
		struct cfs_hash_chunk *chunk = cfs_list_entry(pos, struct cfs_hash_chunk, link);

		if ((int32_t)(number - chunk->drops_before) <= 0)
			break;
		if (range.off <= chunk->node.key &&
		    chunk->node.key + CFS_HASH_CHUNK_BYTES <= range.end)
			cfs_hash_chunk_free(d, chunk);
	}
}

void cfs_folios_free(struct cfs_data *d)
{
	struct cfs_folios *f = d->pages.folios;
	struct cfs_hash_chunk *chunk;

	if (!f)
		return;
	cfs_htable_for_each(chunk, &f->chunks, node)
		cfs_hash_chunk_free(d, chunk);
	cfs_htable_free(&f->chunks);
	cfs_block_copies_forget(d, 0, UINT64_MAX);
	free(f);
	d->pages.folios = NULL;
}
