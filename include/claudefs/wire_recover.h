/* SPDX-License-Identifier: MIT */
/*
 * wire_recover.h - generations, and the MEMBER requests of disaster recovery (docs/internals/recovery.md).
 *
 * A file system starts in generation 0. Each forced recovery or restore begins a higher one, which
 * is the upper half of its Raft terms, leader epochs and map epochs.
 */
#ifndef CLAUDEFS_WIRE_RECOVER_H
#define CLAUDEFS_WIRE_RECOVER_H

#include <claudefs/wire.h>
#include <stdbool.h>

static inline uint32_t cfs_generation_of(uint64_t term_or_epoch)
{
	return (uint32_t)(term_or_epoch >> 32);
}

/* Below its terms and epochs, and above those of all earlier generations. */
static inline uint64_t cfs_generation_start(uint32_t generation)
{
	return (uint64_t)generation << 32;
}

/* The same for log indexes, inode numbers and sessions. */
static inline uint64_t cfs_generation_first_number(uint32_t generation)
{
	return (uint64_t)generation << 20;
}

/* Whether a log ends where a recovery has started it, so that its server has never led. */
static inline bool cfs_generation_is_unused(uint64_t last_term, uint64_t last_index)
{
	return last_index &&
	       last_index == cfs_generation_first_number(cfs_generation_of(last_term));
}

/* A value of CFS_MEMBER_BACKUP_OPEN, for the event history: the command is `meta lost`. */
#define CFS_BACKUP_FOR_LOST 1u

/* Further values of cfs_member_req.action. */
enum cfs_recover_action {
	/* Pins the leader's state. The reply is JSON text: token, address and the image's facts. */
	CFS_MEMBER_BACKUP_OPEN = 24,
	/* value: the token; member: an offset. The reply has the next bytes; none ends the backup. */
	CFS_MEMBER_BACKUP_READ = 25,
	/*
	 * Ends the hold on deletion. value 0 only asks. ENOENT: there is none. EBUSY: a node has yet to
	 * return, which member 1 overrides.
	 */
	CFS_MEMBER_ACCEPT = 26,
	/* The reply is a JSON array: the addresses of running nodes that have data and are no members. */
	CFS_MEMBER_OUTSIDERS = 27,
	/*
	 * Makes a verified image the latest backup. member and value: the "index" and "generation"
	 * that BACKUP_OPEN has returned with "retained". It succeeds once the log has recorded that.
	 */
	CFS_MEMBER_BACKUP_COMMIT = 28,
};
/* Follows one of those addresses in messages. */
#define CFS_OUTSIDER_TEXT "has data of this file system, but is not a member"

/* This offset of CFS_MEMBER_BACKUP_READ ends a backup. */
#define CFS_BACKUP_DISCARDED (UINT64_MAX - 1)
/*
 * This offset keeps the image open, if BACKUP_OPEN has returned a "generation". The reply is one
 * byte: 1 once all of the image has been read and verified, and until then 0.
 */
#define CFS_BACKUP_POLL (UINT64_MAX - 2)
/*
 * In addr[1] of BACKUP_READ for an added shard: this node has the image, whichever leads by now.
 */
#define CFS_BACKUP_IS_HERE 1

#endif
