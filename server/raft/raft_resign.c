/* SPDX-License-Identifier: MIT */
/*
 * raft_resign.c - a leader that is about to stop, or whose state cannot grow, hands over to a voter
 * whose state can.
 *
 * Followers report free space in the capacity field of their replies. If none has any, the leader
 * stays, so that clients can still read and delete.
 */
#include "server/raft/raft_log_i.h"

#include <inttypes.h>

#include "base/log.h"

#define RESIGN_RETRY_NS (5 * CFS_NSEC_PER_SEC)

bool cfs_raft_has_space(struct cfs_raft_log *l)
{
	return l->user->has_space(l->arg) && !cfs_timer_armed(&l->apply_retry);
}

static bool reported_space(const struct cfs_raft_log *l, uint64_t id, uint64_t now_ns)
{
	for (unsigned i = 0; i < l->n_contacts; i++)
		if (l->contacts[i].id == id)
			return l->contacts[i].capacity &&
			       now_ns - l->contacts[i].stamp_ns <
				       l->election_ms * CFS_NSEC_PER_MSEC;
	return false;
}

/* The voter with free space that has most of the log; id 0 if there is none. */
static struct cfs_raft_peer find_successor(const struct cfs_raft_log *l, uint64_t now_ns)
{
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX], best = { 0 };
	uint64_t index;
	unsigned n = cfs_raft_log_members(l, peers, &index);

	for (unsigned i = 0; i < n; i++)
		if (peers[i].role == CFS_RAFT_VOTER && peers[i].match > best.match &&
		    (!l->yield_to || l->yield_to == peers[i].id) &&
		    reported_space(l, peers[i].id, now_ns))
			best = peers[i];
	return best;
}

static bool resign(struct cfs_raft_log *l)
{
	struct raft_event ev = { .type = RAFT_TRANSFER };
	struct cfs_raft_peer successor;
	uint64_t now_ns;

	if (!l->leader || cfs_raft_dead(l) ||
	    (!l->retiring && !l->yield_to && cfs_raft_has_space(l)))
		return false;
	if (raft_transferee(&l->raft))
		return true;
	now_ns = cfs_clock_boot_ns(l->clock);
	successor = find_successor(l, now_ns);
	if (!successor.id)
		return false;
	if (!l->resign_until_ns || now_ns > l->resign_until_ns + RESIGN_RETRY_NS)
		l->resign_until_ns = now_ns + l->election_ms * CFS_NSEC_PER_MSEC;
	if (now_ns >= l->resign_until_ns)
		return false;
	/* libraft sends TimeoutNow only once, and a follower that lacks entries ignores it. */
	if (successor.match < cfs_raft_log_last(l))
		return true;
	if (l->retiring)
		cfs_info("shard %" PRIu32 ": stopping: handing over leadership to %s", l->group,
			 successor.address);
	else if (l->yield_to)
		cfs_info("shard %" PRIu32 ": handing over leadership to %s", l->group,
			 successor.address);
	else
		cfs_warn("shard %" PRIu32
			 ": the state directory is full: handing over leadership to %s",
			 l->group, successor.address);
	l->gave_term = l->term;
	ev.transfer.server_id = successor.id;
	return !cfs_raft_step(l, &ev);
}

bool cfs_raft_resign_if_due(struct cfs_raft_log *l)
{
	const bool under_way = resign(l);

	if (!under_way)
		l->yield_to = 0;
	return under_way;
}

void cfs_raft_log_yield(struct cfs_raft_log *l, uint64_t id)
{
	l->yield_to = l->retiring ? 0 : id;
	cfs_raft_resign_if_due(l);
}

bool cfs_raft_log_retire(struct cfs_raft_log *l)
{
	struct cfs_raft_stat st;

	if (!l->retiring)
		l->yield_to = l->resign_until_ns = 0;
	l->retiring = true;
	if (l->leader)
		return cfs_raft_resign_if_due(l);
	/* The successor may need this server's vote. */
	cfs_raft_log_stat(l, &st);
	return !cfs_raft_dead(l) && l->gave_term && l->term <= l->gave_term + 1 && !st.leader;
}
