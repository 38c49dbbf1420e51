/* SPDX-License-Identifier: MIT */
/* slices_i.h - shared by the files of slices.h. */
#ifndef CFS_SERVER_LEADER_ADMIT_SLICES_I_H
#define CFS_SERVER_LEADER_ADMIT_SLICES_I_H

#include "server/leader/admit/slices.h"

#include "base/limit.h"

#define SLICE_RESEND_NS (40 * CFS_NSEC_PER_MSEC) /* less than a client's pause between attempts */
#define SLICE_ROUND_NS \
	CFS_NSEC_PER_SEC /* An unfinished question is then replaced by a newer one. */
#define SLICE_RETRY_TICKS 4u /* between messages that no request waits for */
CFS_LIMIT(SLICE_TURNS_MAX, 256u, 1); /* lenders, and borrowers, that one tick serves */

/* Reset with each leadership. There is a lender or a borrower for each SPAN record. */
struct shard_slices {
	struct cfs_htable lenders, borrowers; /* by directory */
	struct cfs_list lender_turns, borrower_turns; /* so that no quota starves the others */
	struct cfs_htable waiters;
	struct cfs_list waiters_by_attempt; /* the most recent last */
	uint64_t last_ticket;
};

/* The most that one grant adds to a slice beyond the need. */
static inline uint64_t slice_margin_max(enum cfs_measure measure)
{
	return measure == CFS_MEASURE_BYTES ? 64 * CFS_GIB : 65536;
}

static inline uint64_t slice_minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static inline struct cfs_amount slice_limits(const struct cfs_limit *limit)
{
	return (struct cfs_amount){ { limit->usage.limit_bytes, limit->usage.limit_inodes } };
}

/* Whether @a is greater than @b in any measure. */
static inline bool slice_exceeds(const struct cfs_amount *a, const struct cfs_amount *b)
{
	return a->v[CFS_MEASURE_BYTES] > b->v[CFS_MEASURE_BYTES] ||
	       a->v[CFS_MEASURE_INODES] > b->v[CFS_MEASURE_INODES];
}

static inline uint64_t slices_new_ticket(struct cfs_shard *s)
{
	return ++s->slices->last_ticket;
}

/* ---- slices.c ---- */

/* `shard` of @msg names the receiver. The tail is a structure of words in host order. */
void slices_send(struct cfs_shard *s, const struct cfs_junction_msg *msg, const void *words,
		 uint32_t size);
/* False without memory. Otherwise the lender or the borrower is told when the record has ended. */
bool slices_log(struct cfs_shard *s, const struct cfs_slice_change *change);
/* This shard's usage with all holds. */
struct cfs_amount slices_claimed(struct cfs_shard *s, const struct cfs_limit *limit);
/*
 * What this shard cannot give back. With @trim_since_ns other than 0, the writers are asked, and their
 * quota grants count once all have answered after that time.
 */
struct cfs_amount slices_floor(struct cfs_shard *s, const struct cfs_limit *limit,
			       uint64_t trim_since_ns);
/* For a view of the other shards' usage from @known_ns: whether to refresh it, and to wait for that. */
bool slices_view_is_due(const struct cfs_shard *s, uint64_t known_ns);
bool slices_view_is_awaited(const struct cfs_shard *s, uint64_t known_ns, uint64_t since_ns);

/* ---- lend.c and borrow.c. An unknown quota is loaded; that fails only without memory ---- */

bool lender_load(struct cfs_shard *s, uint64_t dir);
void lenders_free(struct cfs_shard *s);
void lenders_tick(struct cfs_shard *s);
void lender_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg,
		    const struct cfs_slice_report *report);
void lender_record_done(struct cfs_shard *s, const struct cfs_slice_change *change, bool applied);
void lender_enforce(struct cfs_shard *s, struct cfs_limit *limit);
struct cfs_amount lender_ceiling(struct cfs_shard *s, uint64_t dir, uint64_t ticket);
void lender_obtain(struct cfs_shard *s, uint64_t dir, const struct cfs_amount *need,
		   uint64_t ticket);
bool lender_refresh(struct cfs_shard *s, uint64_t dir, const struct slice_waiter *waiter);

bool borrower_load(struct cfs_shard *s, uint64_t dir);
void borrowers_free(struct cfs_shard *s);
void borrowers_tick(struct cfs_shard *s);
void borrower_receive_grant(struct cfs_shard *s, const struct cfs_junction_msg *msg,
			    const struct cfs_slice_grant *grant);
void borrower_receive_recall(struct cfs_shard *s, const struct cfs_junction_msg *msg);
void borrower_record_done(struct cfs_shard *s, const struct cfs_slice_change *change);
void borrower_enforce(struct cfs_shard *s, struct cfs_limit *limit);
struct cfs_amount borrower_ceiling(struct cfs_shard *s, uint64_t dir, uint64_t ticket);
void borrower_obtain(struct cfs_shard *s, uint64_t dir, const struct cfs_amount *need,
		     uint64_t ticket);
void borrower_stop_keeping(struct cfs_shard *s, uint64_t dir);
bool borrower_refresh(struct cfs_shard *s, uint64_t dir, const struct slice_waiter *waiter);

#endif
