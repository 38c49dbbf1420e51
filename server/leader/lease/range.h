/* SPDX-License-Identifier: MIT */
/*
 * range.h - range leases (docs/internals/lease-protocol.md).
 *
 * While a file has any, no session has its data lease or its attributes. A request that would see or
 * change its data first recalls them, before it takes any key.
 */
#ifndef CFS_SERVER_LEADER_LEASE_RANGE_H
#define CFS_SERVER_LEADER_LEASE_RANGE_H

#include "base/stride.h"
#include "server/leader/lease/scope.h"

#define SHARD_RANGES_MAX (256u << 10) /* about 32 MiB */

struct range_quota_ops {
	/* The hold for a holder whose allowance an earlier leader has granted, or NULL. */
	struct shard_hold *(*presume)(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
	void (*release)(struct cfs_shard *s, struct shard_hold *hold);
};

/* Where the session's range leases on a file keep their hold on quotas. NULL if it has none there. */
struct shard_hold **range_hold(const struct shard_sess *sess, uint64_t ino);
/* Recalls those leases, for their hold. The recall counts as awaited until @wanted_until_ns. */
void range_recall_hold(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino,
		       uint64_t wanted_until_ns);

/* May shorten @range. @writable is NULL if the session may not write. Returns the reply's status. */
uint32_t range_check(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		     const struct cfs_attr *writable, struct cfs_stride *range);
/* For a range that has just passed that check. False without memory. */
bool range_grant(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		 const struct cfs_stride *range);
/* For a reclaim. It ignores the ranges of other sessions. */
bool range_grant_whole(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
bool range_is_held(const struct cfs_shard *s, uint64_t ino);

enum verdict range_recall(struct cfs_shard *s, struct shard_op *op, uint64_t ino);
/* A COMMIT recalls only the sessions whose bytes it writes. */
enum verdict range_recall_footprint(struct cfs_shard *s, struct shard_op *op,
				    const struct cfs_footprint *fp);
enum verdict range_recall_below(struct cfs_shard *s, struct shard_op *op,
				const struct shard_barrier *b);

/* The session has answered CFS_BRK_RANGES; or it has closed the file, which ends no recall. */
void range_answered(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
void range_returned(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
void range_drop_session(struct cfs_shard *s, struct shard_sess *sess);
/* Calls @fn for each file in which the session holds any, until it returns false. */
bool range_files_of(struct cfs_shard *s, struct shard_sess *sess,
		    bool (*fn)(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino));

bool range_is_held_by(const struct shard_sess *sess, uint64_t ino);
/* True if a request waits for a recall of the session's range leases on the file. */
bool range_is_awaited(const struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino);
/* Ends a silent session's range leases on the file. The caller ends a recall of them. */
void range_revoke(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* The requests that wait for the session's files begin again. */
void range_wake_waiters(struct cfs_shard *s, const struct shard_sess *sess);
/* A session whose range lease @op waits for, or NULL. */
const struct shard_sess *range_blocker(const struct cfs_shard *s, const struct shard_op *op,
				       uint64_t *ret_ino);

#endif
