/* SPDX-License-Identifier: MIT */
/*
 * wire_outcome.h - what became of a mutation whose session was evicted before the reply arrived.
 *
 * The client sends CFS_OP_OUTCOME under its next session, without a slot. The status is one of:
 *
 *   CFS_E_UNAPPLIED  The mutation was not applied, and never will be.
 *   EIO              The outcome is unknown: the eviction was below format level 3 or too long ago,
 *                    or the session ended in another way.
 *   anything else    The mutation's own status, with its reply. That grants no lease.
 */
#ifndef CLAUDEFS_WIRE_OUTCOME_H
#define CLAUDEFS_WIRE_OUTCOME_H

#include <claudefs/wire.h>

/* From the header of the mutation. */
struct cfs_outcome_req {
	cfs_le64 session;
	cfs_le64 seq;
	cfs_le32 slot;
	cfs_le16 opcode;
	cfs_le16 pad;
};
_Static_assert(sizeof(struct cfs_outcome_req) == 24, "cfs_outcome_req");

#endif
