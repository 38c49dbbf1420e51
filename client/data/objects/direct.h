/* SPDX-License-Identifier: MIT */
/*
 * direct.h - reads that go from stored objects to the caller's buffer, past the cache.
 *
 * Objects never change, so a read takes effect when it is planned under the lease, and holds nothing
 * of the file afterwards. Whatever cannot be planned, or fails later, takes the ordinary path.
 */
#ifndef CFS_CLIENT_DATA_OBJECTS_DIRECT_H
#define CFS_CLIENT_DATA_OBJECTS_DIRECT_H

#include "client/data/data_i.h"
#include "client/data/objects/data_fetch.h"

#define CFS_DIRECT_PIECES_MAX 4u

struct cfs_direct_plan {
	uint32_t bytes; /* the result: less than was asked for at the end of the file */
	unsigned n;
	struct cfs_data_fetch pieces[CFS_DIRECT_PIECES_MAX];
};

/* Fills in the holes of @buf at once. Never waits for a server. False: take the ordinary path. */
bool cfs_direct_plan(struct cfs_data *d, void *buf, uint64_t size, uint64_t off,
		     struct cfs_direct_plan *ret);

#endif
