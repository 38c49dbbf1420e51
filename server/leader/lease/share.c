// SPDX-License-Identifier: MIT
/*
 * share.c - fair shares of the lease table (docs/internals/lease-protocol.md, "Shares").
 *
 * Up to three quarters of the table, anyone takes what it wants. Beyond that, the share is the level
 * to which the largest holders must come down for the total to fit, and their oldest leases are
 * recalled. The remaining quarter absorbs what they take meanwhile, and the last eighth is for
 * sessions within their share.
 */
#include "server/leader/lease/range.h"

#include "base/limit.h"

CFS_LIMIT(SHARED_MAX, CFS_LEASES_MAX, 16); /* of the table's records */
#define SHED_MAX (8 * CFS_BREAK_MAX) /* of one session at a time */
CFS_LIMIT(LOOKS_MAX, 1024u, 1); /* leases that one round examines */
CFS_LIMIT(PASSES_MAX, 8u, 1); /* over the sessions; each raises the estimate of the share */

static uint64_t capacity(const struct cfs_shard *s)
{
	return cfs_min(s->leases.max, (uint64_t)SHARED_MAX);
}

static uint64_t goal(const struct cfs_shard *s)
{
	return capacity(s) - capacity(s) / 4;
}

static uint64_t fair_share(const struct cfs_shard *s)
{
	uint64_t share = 0;

	for (unsigned pass = 0; pass < PASSES_MAX; pass++) {
		uint64_t within = 0, beyond = 0, next;
		const struct cfs_list *pos;

		cfs_list_for_each(pos, &s->sess_list) {
			const uint64_t n = cfs_list_entry(pos, struct shard_sess, link)->leases.n;

			within += n <= share ? n : 0;
			beyond += n > share;
		}
		next = beyond && within < goal(s) ? (goal(s) - within) / beyond : share;
		if (next <= share)
			break;
		share = next;
	}
	return share;
}

static bool is_over_share(struct cfs_shard *s, uint64_t leases)
{
	if (s->now_ns >= s->share_until_ns) {
		s->share = fair_share(s);
		s->share_until_ns = s->now_ns + s->tick_ns;
	}
	return leases > s->share;
}

static bool has_excess(struct cfs_shard *s, const struct shard_sess *sess, unsigned chosen)
{
	return s->leases.leases.n > goal(s) + s->shedding + chosen &&
	       sess->leases.n > sess->shedding + chosen &&
	       is_over_share(s, sess->leases.n - sess->shedding - chosen);
}

/* A directory's lease covers many names, so directories go only if they fill half the share. */
static bool may_shed(const struct cfs_shard *s, const struct cfs_lease *l)
{
	return !l->breaking &&
	       (!l->obj->dir || (l->mode == CFS_LEASE_SHARED && l->owner->dirs > s->share / 2));
}

/* What it has looked at goes to the end of the list, so a lease that stays gets a full turn. */
void share_enforce(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *const list = &sess->leases.leases;
	uint64_t looks = cfs_min(sess->leases.n, (uint64_t)LOOKS_MAX);

	while (looks && !s->grace && !sess->suspects &&
	       (sess->cb || silence_is_on(&sess->silence)) && sess->shedding < SHED_MAX &&
	       s->now_ns >= sess->shed_after_ns &&
	       has_excess(s, sess, sess->shedding ? CFS_BREAK_MAX - 1 : 0)) {
		struct cfs_lease *chosen[CFS_BREAK_MAX];
		unsigned n = 0;

		for (; looks && n < CFS_BREAK_MAX && sess->leases.n - sess->shedding - n > s->share;
		     looks--) {
			struct cfs_lease *l = cfs_list_first(list, struct cfs_lease, owner_link);

			cfs_list_del(&l->owner_link);
			cfs_list_add_tail(list, &l->owner_link);
			if (may_shed(s, l) &&
			    !(l->mode == CFS_LEASE_EXCL && silence_is_on(&sess->silence)))
				chosen[n++] = l;
		}
		if (!n || break_shed(s, sess, chosen, n, CFS_BRK_SHED))
			sess->shed_after_ns = s->now_ns + s->tick_ns;
	}
}

/* A client that has all those files open is left alone for a while. */
void share_answered(struct cfs_shard *s, struct shard_sess *sess, uint64_t freed)
{
	s->st.leases_shed += freed;
	if (freed)
		sess->delayed_ns = 0;
	sess->shed_after_ns = freed ? 0 : s->now_ns + s->tick_ns;
	suspect_recall(s, sess);
	share_enforce(s, sess);
}

static bool must_yield(struct cfs_shard *s, const struct shard_sess *sess)
{
	return s->leases.leases.n >= capacity(s) - capacity(s) / 8 &&
	       is_over_share(s, sess->leases.n + 1);
}

bool share_is_exhausted(struct cfs_shard *s, const struct shard_sess *sess)
{
	return s->leases.leases.n >= capacity(s) - capacity(s) / 16 || must_yield(s, sess);
}

/* If a lease time has freed nothing, the files are open, and waiting does not help. */
bool share_delays_open(struct cfs_shard *s, struct shard_sess *sess)
{
	if (s->leases.leases.n < capacity(s) && !must_yield(s, sess)) {
		sess->delayed_ns = 0;
		return false;
	}
	if (!sess->delayed_ns)
		sess->delayed_ns = s->now_ns;
	return s->now_ns < sess->delayed_ns + s->lease_ns;
}
