// SPDX-License-Identifier: MIT
/*
 * suspect.c - recalls every lease once, because an earlier leader's state was damaged
 * (docs/internals/deletion.md, "Wrong replies").
 *
 * A session's list of leases is in the order of their grants, so the suspect ones are at its head.
 * The count is not lowered when one of them ends, which only costs a few further recalls.
 */
#include "server/leader/lease/recall.h"

#define RECALLS_MAX (8 * CFS_BREAK_MAX) /* leases of one session at a time */

static struct cfs_lease *oldest(struct shard_sess *sess)
{
	return cfs_list_first(&sess->leases.leases, struct cfs_lease, owner_link);
}

/* A silent session keeps its dirty files, and forgets their attributes when it resumes. */
static bool is_recalled(const struct shard_sess *sess, const struct cfs_lease *l)
{
	return l->mode == CFS_LEASE_SHARED ||
	       (l->mode == CFS_LEASE_EXCL && !silence_is_on(&sess->silence));
}

/* Returns whether another batch can follow at once. */
static bool recall_batch(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_lease *chosen[CFS_BREAK_MAX];
	unsigned n = 0, looks = 0;

	sess->suspects = cfs_min(sess->suspects, sess->leases.n);
	for (; looks < cfs_min(sess->suspects, (uint64_t)CFS_BREAK_MAX); looks++) {
		struct cfs_lease *l = oldest(sess);

		if (l->obj->dir && l->mode == CFS_LEASE_EXCL && is_recalled(sess, l)) {
			if (!l->breaking)
				break_delegation(s, NULL, l);
			break;
		}
		cfs_list_del(&l->owner_link);
		cfs_list_add_tail(&sess->leases.leases, &l->owner_link);
		if (is_recalled(sess, l))
			chosen[n++] = l;
	}
	if (n && break_shed(s, sess, chosen, n, 0)) {
		sess->suspects = sess->leases.n;
		return false;
	}
	sess->suspects -= looks;
	return looks == CFS_BREAK_MAX;
}

void suspect_recall(struct cfs_shard *s, struct shard_sess *sess)
{
	if (!sess->suspects || (!sess->cb && !silence_is_on(&sess->silence)))
		return;
	for (unsigned batch = 0; batch < RECALLS_MAX / CFS_BREAK_MAX; batch++)
		if (sess->shedding >= RECALLS_MAX || !recall_batch(s, sess))
			break;
}

static void begin(struct cfs_shard *s)
{
	struct cfs_list *pos;

	cfs_warn("shard %u: all leases are recalled, because a member's state was in doubt",
		 s->p.shard);
	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		sess->suspects = sess->leases.n;
	}
	s->suspicion = SUSPICION_RECALLING;
}

void suspect_tick(struct cfs_shard *s)
{
	struct cfs_list *pos;
	bool pending = false;

	if (s->p.is_suspect && s->p.is_suspect(s->p.arg))
		cfs_shard_suspect_leases(s);
	if (s->suspicion == SUSPICION_RAISED && !s->grace)
		begin(s);
	if (s->suspicion != SUSPICION_RECALLING)
		return;
	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		suspect_recall(s, sess);
		pending |= sess->suspects || sess->shedding;
	}
	if (pending)
		return;
	s->suspicion = SUSPICION_CLEARED;
	cfs_info("shard %u: no client has a lease from the state that was in doubt", s->p.shard);
	if (s->p.leases_recalled)
		s->p.leases_recalled(s->p.arg);
}

void cfs_shard_suspect_leases(struct cfs_shard *s)
{
	if (s->leader && s->suspicion == SUSPICION_NONE)
		s->suspicion = SUSPICION_RAISED;
}

bool cfs_shard_has_recalled_leases(const struct cfs_shard *s)
{
	return s->suspicion == SUSPICION_CLEARED;
}
