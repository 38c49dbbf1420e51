// SPDX-License-Identifier: MIT
/*
 * folio_copies.c - the former bytes of folios that outlive a recall.
 *
 * A hash cannot tell a mapping's store from a write(2) into the same block, and the kernel may write
 * the folio back before it sends that write. Storing the whole block would undo another mount's
 * write to its other bytes. So the recall copies such folios from the servers before the other
 * mount may write, and the copies last until the folios are dropped.
 */
#include "client/data/pages/folio_hashes.h"

#define END_BYTES (4 * CFS_FOLIO_MAX) /* copied at each end of the pages that a recall skips */
#define COPIES_MAX 16384u /* of a mount: 64 MiB */

static bool has_space(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->pages.folios.n_copies, __ATOMIC_RELAXED) < COPIES_MAX;
}

bool cfs_folios_next_to_copy(const struct cfs_data *d, const struct cfs_rangeset *tried,
			     struct cfs_range *ret)
{
	const uint64_t off = d->pages.blocked.off, end = d->pages.blocked.end;
	const uint64_t len = cfs_min(end - off, END_BYTES);

	if (!d->pages.folios || !d->pages.blocked.n || !d->pages.mapping_blocked ||
	    !has_space(d->g))
		return false;
	return cfs_rangeset_gap(tried, off, off + len, ret) ||
	       cfs_rangeset_gap(tried, end - len, end, ret);
}

/* The servers' bytes can be newer than the kernel's if an earlier recall has skipped the folio. */
static bool may_be_in_kernel(const struct cfs_folios *f, uint64_t off, const unsigned char *block)
{
	const struct cfs_hash_chunk *chunk = cfs_hash_chunk_at(f, off);
	const uint64_t hash = chunk ? chunk->hashes[cfs_hash_index(off)] : CFS_HASH_UNKNOWN;

	return hash == CFS_HASH_UNKNOWN || hash == cfs_hash_block(block, CFS_HASH_BLOCK, 0);
}

void cfs_folios_copy(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes)
{
	struct cfs_folios *f = d->pages.folios;

	for (uint64_t off = range.off; f && off < range.end; off += CFS_HASH_BLOCK) {
		const unsigned char *block = bytes + (off - range.off);
		struct cfs_block_copy *copy;

		if (cfs_block_copy_at(f, off) || !may_be_in_kernel(f, off, block))
			continue;
		copy = has_space(d->g) ? malloc(sizeof(*copy)) : NULL;
		if (!copy)
			return;
		memcpy(copy->bytes, block, CFS_HASH_BLOCK);
		cfs_htable_add(&f->copies, &copy->node, off);
		__atomic_add_fetch(&d->g->pages.folios.n_copies, 1, __ATOMIC_RELAXED);
	}
}

void cfs_folios_written(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes)
{
	const struct cfs_folios *f = d->pages.folios;

	cfs_hashes_forget(d, range.off, range.end);
	for (uint64_t off = range.off, end; f && f->copies.n && off < range.end; off = end) {
		struct cfs_block_copy *copy = cfs_block_copy_at(f, off);

		end = cfs_min(cfs_align_up(off + 1, CFS_HASH_BLOCK), range.end);
		if (copy)
			memcpy(copy->bytes + off % CFS_HASH_BLOCK, bytes + (off - range.off),
			       end - off);
	}
}

struct cfs_range cfs_block_copy_take(struct cfs_block_copy *copy, struct cfs_range block,
				     const unsigned char *bytes)
{
	uint64_t first = 0, end = block.end - block.off;

	while (first < end && bytes[first] == copy->bytes[first])
		first++;
	while (first < end && bytes[end - 1] == copy->bytes[end - 1])
		end--;
	memcpy(copy->bytes + first, bytes + first, end - first);
	return (struct cfs_range){ block.off + first, block.off + end };
}
