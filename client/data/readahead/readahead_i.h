/* SPDX-License-Identifier: MIT */
/*
 * readahead_i.h - recognizes streams of reads. The kernel issues the read-ahead requests; the data
 * path decides only whether a small read fetches whole checksum blocks into the cache file.
 *
 * Locking: @direct_end is atomic and needs no lock. Buffered reads have no state of their own,
 * because cache.valid shows what was read before; that needs d->lock.
 *
 * Writers: readahead.c only.
 */
#ifndef CFS_CLIENT_DATA_READAHEAD_I_H
#define CFS_CLIENT_DATA_READAHEAD_I_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_data;

struct cfs_data_readahead {
	uint64_t direct_end; /* of the last read with O_DIRECT */
};

/* Adjacent reads after which the next one counts as sequential. */
#define CFS_READAHEAD_STREAM_READS 3u

/* Does a read of [off, end) continue a scan, in either direction? Needs d->lock. */
bool cfs_readahead_is_sequential(const struct cfs_data *d, uint64_t off, uint64_t end);
/*
 * Records a read with O_DIRECT. True: it is small and continues a scan, so the cache, which
 * fetches whole blocks, serves it better.
 */
bool cfs_readahead_note_direct(struct cfs_data *d, uint64_t size, uint64_t off);

#endif
