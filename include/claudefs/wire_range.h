/* SPDX-License-Identifier: MIT */
/*
 * wire_range.h - range leases, under which several sessions cache writes to disjoint bytes of one
 * file; see wire.h and docs/internals/lease-protocol.md.
 */
#ifndef CLAUDEFS_WIRE_RANGE_H
#define CLAUDEFS_WIRE_RANGE_H

#include <claudefs/types.h>

/* The server accepts CFS_OP_RANGE. It grants none below format level 3. */
#define CFS_FEAT_RANGES (1ull << 24)

/*
 * Asks for the first `len` bytes of every `stride`, from `off` to `end`. It never waits. The reply
 * is this structure, with a lower `end` if `len` equals `stride` and another session is in the way;
 * or EBUSY.
 */
struct cfs_range_req {
	cfs_le64 ino;
	cfs_le64 off, end;
	cfs_le64 len, stride;
};
_Static_assert(sizeof(struct cfs_range_req) == 40, "cfs_range_req");

#define CFS_RANGES_MAX 256u /* of one session in one file */

/* Alone in an item: commit what is cached under the range leases on ino. They all end. */
#define CFS_BRK_RANGES 0x20000u

/*
 * In cfs_lease_item.open of RECLAIM: writes are cached under range leases. The reply lacks it if
 * they must not be committed.
 */
#define CFS_RECLAIM_RANGES 2u

#endif
