/* SPDX-License-Identifier: MIT */
/*
 * statahead.h - fetches attributes in batches for a program that lists a directory first, and
 * examines its entries later, as du(1) and find(1) do.
 *
 * A listing that delivers entries without attributes starts a scan. Cache misses in that directory
 * then pay for steps, each of which fetches the next page with attributes. The scan thus keeps pace
 * with the program, also in a directory that is larger than the cache, and a miss wastes one page at
 * most. Thread-safe. A step runs on the thread that missed, outside of guards.
 */
#ifndef CFS_CLIENT_STATAHEAD_H
#define CFS_CLIENT_STATAHEAD_H

#include "client/fs/op.h"

/* Fewer entries without attributes are not worth a scan. */
#define CFS_STATAHEAD_MIN 8u

int cfs_statahead_create(struct cfs_statahead **ret_statahead);
void cfs_statahead_destroy(struct cfs_statahead *statahead);

/* The entries of @dir after @cookie are being listed, some of them without attributes. */
void cfs_statahead_start(struct cfs_client *c, uint64_t dir, uint64_t cookie);
/* Has the program examined entries since then? */
bool cfs_statahead_is_used(struct cfs_client *c, uint64_t dir);
/* The cacheable attributes of an entry of @dir had to be fetched. Overwrites the thread's buffer. */
void cfs_statahead_miss(struct cfs_op *op, uint64_t dir);

#endif
