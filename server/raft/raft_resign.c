/* SPDX-License-Identifier: MIT */
/*
 * raft_resign.c - a leader that is about to stop, is unfit, or whose state cannot grow, hands over to
 * a voter whose state can. A member that is unfit, or still applies a backlog, stands for election
 * only if no other wins.
 *
 * Followers report free space in the capacity field of their replies. If none has any, the leader
 * stays, so that clients can still read and delete.
 */
#include "server/raft/raft_log_i.h"

#include <inttypes.h>

#include "base/backoff.h"
#include "base/log.h"

#define RESIGN_RETRY_NS (5 * CFS_NSEC_PER_SEC)
#define UNFIT_PAUSE_MAX_NS (320 * CFS_NSEC_PER_SEC) /* so that unfit members do not take turns */
#define UNFIT_MEMORY_NS (30 * CFS_NSEC_PER_SEC) /* after a pause: until the next is short again */
#define UNFIT_ELECTIONS 3u /* timeouts: for a successor to catch up, or for others to be elected */

struct cfs_raft_fitness cfs_raft_fitness(const struct cfs_raft_log *l)
{
	return l->user->fitness ? l->user->fitness(l->arg) : (struct cfs_raft_fitness){ 0 };
}

static uint64_t unfit_window_ns(const struct cfs_raft_log *l)
{
	return UNFIT_ELECTIONS * CFS_NSEC_PER_MSEC * l->election_ms;
}

bool cfs_raft_holds_back(const struct cfs_raft_log *l, const struct raft_message *m)
{
	return m->type == RAFT_REQUEST_VOTE && m->request_vote.pre_vote &&
	       (cfs_raft_fitness(l).unfit || cfs_timer_armed(&l->next_slice)) &&
	       cfs_clock_boot_ns(l->clock) < cfs_max(l->leader_ns, l->led_ns) + unfit_window_ns(l);
}

bool cfs_raft_would_block(const struct cfs_raft_log *l, const struct raft_message *m)
{
	const bool elects = m->type == RAFT_REQUEST_VOTE || m->type == RAFT_REQUEST_VOTE_RESULT ||
			    m->type == RAFT_TIMEOUT_NOW;

	return (elects || cfs_raft_message_term(m) > l->term) && cfs_raft_fitness(l).stalled;
}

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

/* The voter with free space that has most of the log, other than @except; id 0 if there is none. */
static struct cfs_raft_peer find_successor(const struct cfs_raft_log *l, uint64_t now_ns,
					   uint64_t except)
{
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX], best = { 0 };
	uint64_t index;
	unsigned n = cfs_raft_log_members(l, peers, &index);

	for (unsigned i = 0; i < n; i++)
		if (peers[i].role == CFS_RAFT_VOTER && peers[i].match > best.match &&
		    peers[i].id != except && (!l->yield_to || l->yield_to == peers[i].id) &&
		    reported_space(l, peers[i].id, now_ns))
			best = peers[i];
	return best;
}

int cfs_raft_transfer(struct cfs_raft_log *l, uint64_t id)
{
	struct raft_event ev = { .type = RAFT_TRANSFER, .transfer = { .server_id = id } };

	if (l->gave_term != l->term)
		l->gave_ns = cfs_clock_boot_ns(l->clock);
	l->gave_term = l->term;
	return cfs_raft_step(l, &ev);
}

/*
 * The successor may still stand for election at any time, so this leader has no lease until the term
 * ends, and cannot admit a node that restarts. libraft steps down only for a message with a later term.
 */
bool cfs_raft_end_given_term(struct cfs_raft_log *l)
{
	struct raft_message later = { .type = RAFT_APPEND_ENTRIES_RESULT,
				      .server_id = l->raft.id,
				      .server_address = l->raft.address,
				      .append_entries_result.term = l->term + 1 };
	struct raft_event ev = { .type = RAFT_RECEIVE, .receive.message = &later };

	if (!l->leader || l->gave_term != l->term || l->retiring || raft_transferee(&l->raft) ||
	    cfs_clock_boot_ns(l->clock) < l->gave_ns + unfit_window_ns(l) ||
	    cfs_raft_would_block(l, &later))
		return false;
	cfs_warn("shard %" PRIu32 ": the handover has failed, so a new leader is elected",
		 l->group);
	return !cfs_raft_step(l, &ev);
}

enum motive { STAYS, RETIRES, YIELDS, IS_FULL, IS_UNFIT };

static enum motive motive_of(struct cfs_raft_log *l)
{
	if (l->retiring)
		return RETIRES;
	if (l->yield_to)
		return YIELDS;
	if (!cfs_raft_has_space(l))
		return IS_FULL;
	return cfs_raft_fitness(l).unfit ? IS_UNFIT : STAYS;
}

/* Proposals wait during an attempt, so attempts are short and rare. */
static bool is_attempting(struct cfs_raft_log *l, enum motive motive, uint64_t now_ns)
{
	if (motive != IS_UNFIT) {
		if (!l->resign_until_ns || now_ns > l->resign_until_ns + RESIGN_RETRY_NS)
			l->resign_until_ns = now_ns + l->election_ms * CFS_NSEC_PER_MSEC;
	} else if (now_ns >= l->unfit_retry_ns) {
		if (now_ns >= l->unfit_retry_ns + UNFIT_MEMORY_NS)
			l->unfit_pause_ns = 0;
		l->unfit_pause_ns =
			cfs_backoff_next(l->unfit_pause_ns, RESIGN_RETRY_NS, UNFIT_PAUSE_MAX_NS);
		l->resign_until_ns = now_ns + unfit_window_ns(l);
		l->unfit_retry_ns = l->resign_until_ns + l->unfit_pause_ns;
	} else if (l->led_ns + unfit_window_ns(l) >= l->resign_until_ns) {
		return false; /* it has handed over in this attempt, and leadership has come back */
	}
	return now_ns < l->resign_until_ns;
}

static bool resign(struct cfs_raft_log *l)
{
	static const char *const reasons[] = {
		[RETIRES] = "stopping: ",
		[YIELDS] = "",
		[IS_FULL] = "the state directory is full: ",
		[IS_UNFIT] = "this server's journal drive, network or clock is suspect: ",
	};
	struct cfs_raft_peer successor;
	enum motive motive;
	uint64_t now_ns;

	motive = l->leader && !cfs_raft_dead(l) ? motive_of(l) : STAYS;
	if (motive == STAYS)
		return false;
	if (raft_transferee(&l->raft))
		return true;
	now_ns = cfs_clock_boot_ns(l->clock);
	successor = find_successor(l, now_ns, motive == IS_UNFIT ? l->passed_over : 0);
	if (!successor.id)
		successor = find_successor(l, now_ns, 0);
	if (!successor.id || !is_attempting(l, motive, now_ns))
		return false;
	/* libraft sends TimeoutNow only once, and a follower that lacks entries ignores it. */
	if (successor.match < cfs_raft_log_last(l))
		return true;
	cfs_log(motive >= IS_FULL ? CFS_LOG_WARN : CFS_LOG_INFO,
		"shard %" PRIu32 ": %shanding over leadership to %s", l->group, reasons[motive],
		successor.address);
	l->passed_over = successor.id;
	return !cfs_raft_transfer(l, successor.id);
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
