/* SPDX-License-Identifier: MIT */
/* folio_hashes.h - the table of block hashes behind folios.c. Functions need the inode's lock. */
#ifndef CFS_CLIENT_DATA_PAGES_FOLIO_HASHES_H
#define CFS_CLIENT_DATA_PAGES_FOLIO_HASHES_H

#include "client/data/pages/pages.h"

#define CFS_HASH_BLOCK 4096u
#define CFS_HASH_CHUNK_BLOCKS 64u
#define CFS_HASH_CHUNK_BYTES ((uint64_t)CFS_HASH_CHUNK_BLOCKS * CFS_HASH_BLOCK)
#define CFS_HASH_UNKNOWN 0u

struct cfs_hash_chunk {
	struct cfs_hnode node; /* by its offset */
	struct cfs_list link; /* in the mount's `used`, or in its file's `retired` */
	uint64_t ino;
	bool retired; /* its pages are to be dropped */
	uint32_t drops_before; /* those that had begun by then */
	uint32_t place; /* in the area of a persistent mount, from 1; 0: none */
	uint64_t uncommitted; /* a bit for each block whose write-back the servers may lack */
	uint64_t hashes[CFS_HASH_CHUNK_BLOCKS];
};

/* The bytes of a block as the kernel last had it clean. */
struct cfs_block_copy {
	struct cfs_hnode node; /* by its offset */
	unsigned char bytes[CFS_HASH_BLOCK];
};

struct cfs_folios {
	struct cfs_htable chunks, copies;
	struct cfs_list retired; /* the oldest first */
	unsigned n_retired;
	bool incomplete; /* a large folio may have blocks without a hash */
};

static inline unsigned cfs_hash_index(uint64_t off)
{
	return off / CFS_HASH_BLOCK % CFS_HASH_CHUNK_BLOCKS;
}

/* ---- folio_hashes.c ---- */

/* Of the block at @at, where zeros follow the @len bytes. It is never CFS_HASH_UNKNOWN. */
uint64_t cfs_hash_block(const unsigned char *bytes, uint64_t len, uint64_t at);
/* Creates the file's table if it has none. NULL: the kernel has no large folios. */
struct cfs_folios *cfs_hash_table_of(struct cfs_data *d);
/* The chunk for the byte at @off, or NULL. */
struct cfs_hash_chunk *cfs_hash_chunk_at(const struct cfs_folios *f, uint64_t off);
/* The same, but it is created if necessary, and becomes the most recently used one. */
struct cfs_hash_chunk *cfs_hash_chunk_use(struct cfs_data *d, uint64_t off);
void cfs_hash_chunk_retire(struct cfs_data *d, struct cfs_hash_chunk *chunk);
void cfs_hash_chunk_free(struct cfs_data *d, struct cfs_hash_chunk *chunk);
/* Unlike cfs_folios_forget(), this leaves the copies. */
void cfs_hashes_forget(struct cfs_data *d, uint64_t off, uint64_t end);
struct cfs_block_copy *cfs_block_copy_at(const struct cfs_folios *f, uint64_t off);
void cfs_block_copies_forget(struct cfs_data *d, uint64_t off, uint64_t end);

/* ---- folio_copies.c ---- */

/* Narrows @block, which has the new @bytes, to its first and last change, and updates @copy. */
struct cfs_range cfs_block_copy_take(struct cfs_block_copy *copy, struct cfs_range block,
				     const unsigned char *bytes);

/* ---- folio_area.c: these do nothing unless the mount is persistent ---- */

void cfs_hash_area_save(struct cfs_mount_folios *all, struct cfs_hash_chunk *chunk);
void cfs_hash_area_erase(struct cfs_mount_folios *all, uint32_t place);
/*
 * Reads the next place, and sets `place`, `ino`, the key and the hashes. `ino` is 0 unless the
 * previous daemon has saved a chunk there. False: the area has ended.
 */
bool cfs_hash_area_load(struct cfs_mount_folios *all, struct cfs_hash_chunk *ret_chunk);

#endif
