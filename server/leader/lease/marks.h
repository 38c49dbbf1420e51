/* SPDX-License-Identifier: MIT */
/*
 * marks.h - the leader's copy of the dirty marks (docs/internals/silence.md).
 *
 * A session gets nothing under which it may keep dirty data until its mark is durable. A mark may
 * outlast its lease, and is then cleared in a batch.
 */
#ifndef CFS_SERVER_LEADER_LEASE_MARKS_H
#define CFS_SERVER_LEADER_LEASE_MARKS_H

#include "server/leader/lease/range.h"

struct shard_mark {
	struct cfs_hnode node; /* by inode */
	struct cfs_list sess_link;
	struct cfs_list age_link; /* in shard_marks.by_age */
	struct shard_sess *sess;
	uint64_t used_ns; /* when it was last needed */
	uint64_t record; /* the number of the CFS_LOG_MARKS that has set it, or 0 */
	enum cfs_mark_kind kind; /* CFS_MARK_NONE until that record exists */
	bool inherited; /* Its lease was made from it, and the session has not claimed that yet. */
	enum cfs_lease_mode claimed : 8; /* less than that lease */
};

/* ---- marks.c ---- */

void marks_init(struct cfs_shard *s);
void marks_free(struct cfs_shard *s);
struct shard_mark *mark_find(const struct cfs_shard *s, const struct shard_sess *sess,
			     uint64_t ino);
/* For a mark that the state has already. NULL without memory. */
struct shard_mark *mark_note(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
			     enum cfs_mark_kind kind);
void mark_set_inherited(struct cfs_shard *s, struct shard_mark *m, bool inherited);
/* The state has marked a new inode with its creation. False if it may not get its lease. */
bool marks_created(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* The last step before a grant. Nobody else may hold anything that conflicts with it. */
enum verdict marks_await(struct cfs_shard *s, struct shard_op *op, uint64_t ino,
			 enum cfs_mark_kind kind);
/* For assertions: whether the applied state has this mark, or is damaged. */
bool mark_is_applied(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino,
		     enum cfs_mark_kind kind);
/*
 * Precedes the end of a lease of which its holder is not told. A later leader would otherwise
 * confirm that lease. False without memory; the lease must then stay.
 */
bool marks_withdraw(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* A CFS_LOG_MARKS has been applied. */
void marks_applied(struct cfs_shard *s);
/* At each tick: clears the marks of what is clean, and marks the leases from below level 5. */
void marks_sweep(struct cfs_shard *s);
void marks_drop_session(struct cfs_shard *s, struct shard_sess *sess);

/* Whether an exclusive lease may still come back, by a claim that recalls no attributes. */
static inline bool marks_withhold_attrs(const struct cfs_shard *s)
{
	return s->grace || s->marks.withdrawn > s->marks.applied;
}

/* ---- inherit.c ---- */

/* Gives a session of the state the leases of its marks. Return: 0 or -errno. */
int inherit_load(struct cfs_shard *s, struct shard_sess *sess);
/* @sess had a valid lease on @ino to the end, so the other sessions' marks on it are outdated. */
void inherit_disprove(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino);
/* The session has reclaimed @mode, and perhaps its ranges. */
void inherit_claimed(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		     enum cfs_lease_mode mode, bool ranges);
/* After its last claim: ends what it has not claimed. */
void inherit_finish(struct cfs_shard *s, struct shard_sess *sess);
/* Whether a read in the grace period must wait, because the inode's writer cannot answer yet. */
bool inherit_delays_read(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino);

#endif
