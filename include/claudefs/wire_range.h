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

/*
 * With this feature, of format level 5, the request and its reply may be a cfs_range_terms, and the
 * request then also succeeds under a quota. The blocks that the session's uncommitted writes to the
 * file can add must stay within the allowance. A COMMIT of them whose result lacks CFS_CR_RENEWED
 * has used a part of it up, which ends the session's range leases on the file.
 */
#define CFS_FEAT_RANGE_ALLOWANCES (1ull << 32)
#define CFS_RANGE_ALLOWANCE_MAX (8u << 20)
#define CFS_CR_RENEWED 2u
struct cfs_range_terms {
	struct cfs_range_req range;
	cfs_le64 allowance_bytes; /* 0 in a request, and without a quota */
};
_Static_assert(sizeof(struct cfs_range_terms) == 48, "cfs_range_terms");

#define CFS_RANGES_MAX 256u /* of one session in one file */

/* Alone in an item: commit what is cached under the range leases on ino. They all end. */
#define CFS_BRK_RANGES 0x20000u

/*
 * In cfs_lease_item.open of RECLAIM: writes are cached under range leases. The reply lacks it if
 * they must not be committed.
 */
#define CFS_RECLAIM_RANGES 2u

#endif
