// SPDX-License-Identifier: MIT
/* readahead.c - see readahead_i.h. */
#include "client/data/data_i.h"

#define FIRST_WINDOW_BYTES (16u << 10) /* of the kernel's read-ahead */

bool cfs_readahead_is_sequential(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	const uint64_t run =
		cfs_min(CFS_READAHEAD_STREAM_READS * (end - off), (uint64_t)CFS_CRC_BLOCK);

	if (!off && end >= FIRST_WINDOW_BYTES)
		return true;
	return (off >= run && cfs_rangeset_covers(&d->cache.valid, off - run, off)) ||
	       cfs_rangeset_covers(&d->cache.valid, end, end + run);
}

bool cfs_readahead_note_direct(struct cfs_data *d, uint64_t size, uint64_t off)
{
	const uint64_t previous_end =
		__atomic_exchange_n(&d->readahead.direct_end, off + size, __ATOMIC_RELAXED);

	return previous_end == off && off && size < CFS_CRC_BLOCK;
}
