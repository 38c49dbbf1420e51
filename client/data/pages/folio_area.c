// SPDX-License-Identifier: MIT
/*
 * folio_area.c - saves the hashes of a persistent mount for its next daemon.
 *
 * SIGKILL can end a write at a page boundary, which never divides a record's head or a hash. A free
 * place has only zeros. So each hash in the area is the old one, the new one, or unknown.
 */
#include "client/data/pages/folio_hashes.h"

#include <unistd.h>

#define HEAD_BYTES 32u

struct record {
	uint64_t ino, off;
	uint32_t life; /* of its writer: a daemon in between may not have kept it up to date */
	uint32_t pad[3];
	uint64_t hashes[CFS_HASH_CHUNK_BLOCKS];
};
_Static_assert(offsetof(struct record, hashes) == HEAD_BYTES && sizeof(struct record) == 544,
	       "daemons of different releases share it");

static off_t offset_of(const struct cfs_mount_folios *all, uint32_t place)
{
	return (off_t)(cfs_align_up(all->area.off, HEAD_BYTES) +
		       (place - 1) * sizeof(struct record));
}

/* Only the first write to a place needs memory. If it fails, those hashes are unknown. */
static void put(const struct cfs_mount_folios *all, uint32_t place, const struct record *record)
{
	if (pwrite(all->area.fd, record, sizeof(*record), offset_of(all, place)) < 0)
		cfs_debug("cannot save the hashes of a large folio: %s", strerror(errno));
}

static uint32_t take_place(struct cfs_mount_folios *all)
{
	CFS_LOCKED(&all->lock);
	return all->n_free ? all->free_places[--all->n_free] : ++all->n_places;
}

static void give_place(struct cfs_mount_folios *all, uint32_t place)
{
	CFS_LOCKED(&all->lock);
	if (all->n_free == all->max_free) {
		const uint32_t max = 2 * all->n_places;
		uint32_t *places = reallocarray(all->free_places, max, sizeof(*places));

		if (!places)
			return;
		all->free_places = places;
		all->max_free = max;
	}
	all->free_places[all->n_free++] = place;
}

/* The kernel resends an unanswered write-back, which must then not look unchanged. */
void cfs_hash_area_save(struct cfs_mount_folios *all, struct cfs_hash_chunk *chunk)
{
	struct record record;

	if (!all->area.life)
		return;
	record = (struct record){ .ino = chunk->ino,
				  .off = chunk->node.key,
				  .life = all->area.life };
	for (unsigned i = 0; i < CFS_HASH_CHUNK_BLOCKS; i++)
		record.hashes[i] =
			chunk->uncommitted >> i & 1 ? CFS_HASH_UNKNOWN : chunk->hashes[i];
	if (!chunk->place)
		chunk->place = take_place(all);
	put(all, chunk->place, &record);
}

void cfs_hash_area_erase(struct cfs_mount_folios *all, uint32_t place)
{
	if (!all->area.life || !place)
		return;
	put(all, place, &(struct record){ 0 });
	give_place(all, place);
}

bool cfs_hash_area_load(struct cfs_mount_folios *all, struct cfs_hash_chunk *ret_chunk)
{
	struct record record = { 0 };

	if (pread(all->area.fd, &record, sizeof(record), offset_of(all, all->n_places + 1)) <= 0)
		return false;
	*ret_chunk = (struct cfs_hash_chunk){ .node.key = record.off, .place = ++all->n_places };
	if (record.life + 1 == all->area.life)
		ret_chunk->ino = record.ino;
	memcpy(ret_chunk->hashes, record.hashes, sizeof(record.hashes));
	return true;
}
