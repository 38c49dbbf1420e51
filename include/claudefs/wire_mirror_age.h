/* SPDX-License-Identifier: MIT */
/*
 * wire_mirror_age.h - the age of a mirror's unfinished round.
 *
 * With this flag in `flags`, the reply to CFS_QUERY_MIRROR_STATUS has a further le64: the elapsed
 * nanoseconds from the round's start to the last log entry. It is 0 without a round.
 */
#ifndef CLAUDEFS_WIRE_MIRROR_AGE_H
#define CLAUDEFS_WIRE_MIRROR_AGE_H

#define CFS_MIRROR_STATUS_AGE 1u
/* Likewise asks for a le64 after that, with a flag for each round that may lack a client's data. */
#define CFS_MIRROR_STATUS_MARK 2u

/* From format level 4 on, `marked` in CFS_MIRROR_COMMIT marks the replica's new base. */
enum cfs_mirror_mark {
	CFS_MIRROR_MARK_BASE = 1, /* the last complete round */
	CFS_MIRROR_MARK_NEXT = 2, /* the primary's round in progress */
};

#endif
