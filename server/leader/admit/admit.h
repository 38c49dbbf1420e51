/* SPDX-License-Identifier: MIT */
/* admit.h - whether the free space, the quotas and the leases allow a request. */
#ifndef CFS_SERVER_LEADER_ADMIT_ADMIT_H
#define CFS_SERVER_LEADER_ADMIT_ADMIT_H

#include "server/leader/lease/range.h"
#include "server/meta/volume/volume.h"

#include <claudefs/wire_intent.h>

/* ---- space.c ---- */

/* Whether dead objects are deleted at once. A reader that misses one asks for the extents again. */
static inline bool shard_space_tight(const struct cfs_shard *s)
{
	bool wanted =
		s->wanted_ns && s->now_ns - s->wanted_ns < SHARD_ROOM_WAIT_MS * CFS_NSEC_PER_MSEC;

	return s->p.space &&
	       (wanted || s->space_free < s->space_total / 4 + cfs_meta_reserved(s->p.meta));
}

/* The space that users cannot have, because removals need some too. */
static inline uint64_t shard_space_kept(const struct cfs_shard *s)
{
	return cfs_min(s->space_total / 64, 256 * CFS_MIB);
}

uint64_t space_pool(const struct cfs_shard *s);
uint64_t space_pool_of(const struct cfs_shard *s, uint64_t free_bytes);
/* Refreshes state_full. */
void space_sample_state(struct cfs_shard *s);
/* Follows a refresh of space_free. */
void space_sampled(struct cfs_shard *s);
void space_set_grant(struct cfs_shard *s, struct shard_sess *sess, uint64_t bytes);
struct cfs_grant_rep space_grant(struct cfs_shard *s, struct shard_sess *sess,
				 const struct cfs_grant_req *req);
/* Returns 0, the error to fail with, or CFS_E_GRACE. */
uint32_t space_admit(struct cfs_shard *s, struct shard_op *op);
void space_committed(struct cfs_shard *s, const struct shard_op *op);
void space_op_done(struct cfs_shard *s, struct shard_op *op);

/* ---- supply.c ---- */

/* Refreshes space_total and space_free, if they are old. */
void shard_space(struct cfs_shard *s);
/* Follows the cluster map of the state. */
void supply_note_map(struct cfs_shard *s);
/* While the S3 tier frees flash, writers wait for that, and the trash stays. */
bool supply_tier_frees_flash(struct cfs_shard *s);
/* Whether trash may expire early: for data space that somebody awaits, or for state. */
bool supply_is_short(struct cfs_shard *s);
/* Whether a pass of this leader has chosen the trash that expires first. */
bool trash_has_chosen(const struct cfs_shard *s);

/* ---- shortage.c. These rely on a recent shard_space() ---- */

#define SPACE_SHORT_PART 10u /* space is short while less than this part is free */

/* Whether a shortage justifies what cannot be undone. */
bool space_lacks_for_good(struct cfs_shard *s);
bool state_lacks_for_good(struct cfs_shard *s);
/* The bytes that end a shortage; UINT64_MAX if stored data is its only cause. */
uint64_t space_to_relieve(const struct cfs_shard *s);
void shortage_sampled(struct cfs_shard *s);
/* Whether the next leader would find an outdated age of the shortage in the log. */
bool shortage_is_unlogged(const struct cfs_shard *s);

/* ---- stale.c ---- */

/* Whether this write-back would overwrite what others wrote after its lease had ended. */
bool commit_is_stale(struct cfs_shard *s, const struct shard_op *op);

/* ---- late.c ---- */

void late_follow_map(struct cfs_shard *s, struct cfs_map *map);
/* The next map is compared with none, so all earlier objects are in doubt. */
void late_forget_map(struct cfs_shard *s);
/* Whether the request names objects that were written before a target may have lost them. */
bool commit_is_late(const struct cfs_shard *s, const struct shard_op *op);

/* ---- quota.c ---- */

int quota_init(struct cfs_shard *s);
void quota_free(struct cfs_shard *s);
/* The CFS_V_LIMITED and CFS_V_TRASH that apply to an inode, or are about to. */
uint32_t quota_policy(struct cfs_shard *s, uint64_t ino);
/* The same for a reply, if the session has the exclusive lease. The lease remembers it. */
uint32_t quota_lease_bits(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* An intent has created @ino. If it was opened under a limit, its lease has a first allowance. */
void quota_intent_applied(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* The same number for all directories under the same limits, until a limit is added or lowered. */
uint64_t quota_scope(struct cfs_shard *s, uint64_t dir);
/* Replaces a credit (wire_intent.h). 0 or EBUSY */
uint32_t quota_credit(struct cfs_shard *s, struct shard_sess *sess,
		      const struct cfs_delegate_req *req, uint32_t *ret_units);
/* Whether the session's intents have made more inodes than any failover can explain. */
bool quota_is_overdrawn(const struct shard_sess *sess);
void quota_drop_credits(struct cfs_shard *s, struct shard_sess *sess);
/* The allowance that the session's range leases on a limited file can have now, or 0. */
uint64_t quota_range_offer(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino);
/* Holds that for the range leases that have just been granted. False without memory. */
bool quota_range_hold(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, uint64_t bytes);
/* Whether the allowance of the session's range leases is whole after this COMMIT. */
bool quota_renews_ranges(const struct shard_op *op, uint64_t ino);
/* 0, EDQUOT, ENOSPC for a client that does not know EDQUOT, or CFS_E_GRACE. */
uint32_t quota_admit(struct cfs_shard *s, struct shard_op *op);
void quota_applied(struct cfs_shard *s, struct shard_op *op);
void quota_op_done(struct cfs_shard *s, struct shard_op *op);
void quota_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void quota_reclaim(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_lease_item *item);
void quota_trimmed(struct cfs_shard *s, const struct shard_brk *b, const struct cfs_ask_rep *rep);
/* These three are for slices.h, and concern the limit of a directory. */
struct cfs_amount quota_held(const struct cfs_shard *s, uint64_t dir);
/* Whether a removal is under way, or a session with a credit may have removed files. */
bool quota_may_fall(const struct cfs_shard *s, const struct cfs_limit *limit);
/*
 * Has the sessions return what they do not need. True if all have done so after @since_ns; they then
 * hold *ret_bytes.
 */
bool quota_trim(struct cfs_shard *s, uint64_t dir, uint64_t since_ns, uint64_t *ret_bytes);

/* ---- quota_usage.c. These return 0, or CFS_E_GRACE while other shards are being asked ---- */

uint32_t quota_statfs(struct cfs_shard *s, uint64_t ino, struct cfs_statfs_rep *rep);
/* For a QUERY, whose reply of @len bytes is in s->out. */
uint32_t quota_await_usage(struct cfs_shard *s, const struct shard_sess *sess,
			   const struct cfs_msg *msg, uint32_t len);

#endif
