// SPDX-License-Identifier: MIT
/* raft_check.c - see raft_check.h. */
#include "selftests/lib/c/raft_check.h"

#include "selftests/lib/c/raft_disk.h"
#include "selftests/lib/c/states.h"
#include "selftests/lib/sim/sim.h"
#include "server/raft/raft_log_i.h"

#include <errno.h>
#include <string.h>

#define GROUPS_MAX 8U
#define MEMBERS_MAX 256U
#define NO_TRUNCATION UINT64_MAX
/* Of the election timeout: more than a lease, less than a follower waits, whatever clocks drift. */
#define PROMISE_PERCENT 80U

#define MEMBER_FORMAT "member %" PRIu64 " of shard %" PRIu32
#define MEMBER_ARGS(m) (m)->id, (m)->group

enum rare_state {
	RARE_ACKNOWLEDGEMENT_WHILE_WRITING,
	RARE_COMMIT_WITHOUT_LEADER,
	RARE_COMMIT_DURING_CHANGE,
	RARE_TRUNCATION,
	RARE_REPLACED_WHILE_WRITING,
	RARE_SNAPSHOT_INSTALLED,
	RARE_SNAPSHOT_REPLACES_TAIL,
	RARE_WRITE_REFUSED,
	RARE_ASKED_AFTER_RESTART,
	RARE_RESTART_DURING_WRITE,
	RARE_RESTART_AFTER_VOTE,
	RARE_STALE_CANDIDATE,
	RARE_LEADER_WITH_UNCOMMITTED,
	RARE_DISK_LOST,
	RARE_ELECTION_AFTER_LOSS,
	RARE_ELECTION_DURING_CATCH_UP,
	RARE_RESTART_AFTER_LOSS,
	RARE_STATES
};

static const char *const rare_names[RARE_STATES] = {
	[RARE_ACKNOWLEDGEMENT_WHILE_WRITING] = "raft: an acknowledgement while entries wait",
	[RARE_COMMIT_WITHOUT_LEADER] = "raft: a commit ahead of the leader's journal",
	[RARE_COMMIT_DURING_CHANGE] = "raft: a commit during a change of members",
	[RARE_TRUNCATION] = "raft: stored entries are replaced",
	[RARE_REPLACED_WHILE_WRITING] = "raft: entries are replaced during their write",
	[RARE_SNAPSHOT_INSTALLED] = "raft: a snapshot beyond the log",
	[RARE_SNAPSHOT_REPLACES_TAIL] = "raft: a snapshot replaces a longer log",
	[RARE_WRITE_REFUSED] = "raft: a full journal refuses entries",
	[RARE_ASKED_AFTER_RESTART] = "raft: a member restarts, and is asked to break its promise",
	[RARE_RESTART_DURING_WRITE] = "raft: a crash during a journal write",
	[RARE_RESTART_AFTER_VOTE] = "raft: a crash between a vote and its term's entries",
	[RARE_STALE_CANDIDATE] = "raft: a candidate that lacks committed entries",
	[RARE_LEADER_WITH_UNCOMMITTED] = "raft: a new leader inherits uncommitted entries",
	[RARE_DISK_LOST] = "raft: committed entries are lost with a disk",
	[RARE_ELECTION_AFTER_LOSS] = "raft: a member is asked to vote after losing its disk",
	[RARE_ELECTION_DURING_CATCH_UP] = "raft: it is asked with a part of its log restored",
	[RARE_RESTART_AFTER_LOSS] = "raft: a second crash after a lost disk",
};

struct vote {
	uint64_t term, candidate;
};

/* A member that has heard a leader helps to elect no other for a time, even if it restarts. */
struct promise {
	uint64_t term, until_ns;
	bool predates_start;
};

/* It outlives the member's restarts and its disk. */
struct member {
	uint32_t group;
	uint64_t id;
	const struct cfs_raft_log *log; /* NULL while it is stopped */
	struct cfs_raft_disk disk, lost_disk;
	uint64_t truncation; /* it becomes durable with the next write */
	bool writing;
	bool is_replaced; /* its disk, since its last start */
	struct vote stored_vote, last_vote;
	struct cfs_log_position candidate_log; /* of the request that it is answering */
	struct promise promise;
	uint64_t acknowledged;
	uint64_t owed; /* it has lost committed entries up to here; 0 once it has caught up */
	void (*appended)(struct cfs_journal_append *a, int err);
	void (*snapshotted)(struct cfs_journal_snapshot *s, int err);
};

struct group {
	struct cfs_log_position commit;
	uint64_t commit_term; /* of the leader that has committed it */
	uint64_t given_term; /* the last one whose leader has asked another member to stand */
};

static struct {
	struct cfs_raft_observer observer;
	struct group groups[GROUPS_MAX];
	struct member members[MEMBERS_MAX];
	unsigned n_members;
	uint64_t reached[RARE_STATES];
} checker;

void cfs_raft_check_begin(const struct cfs_raft_observer *observer)
{
	checker.observer = *observer;
}

void cfs_raft_check_end(void)
{
	for (enum rare_state state = 0; state < RARE_STATES; state++)
		cfs_state_reached(rare_names[state], checker.reached[state]);
	for (unsigned i = 0; i < checker.n_members; i++) {
		cfs_raft_disk_clear(&checker.members[i].disk);
		cfs_raft_disk_clear(&checker.members[i].lost_disk);
	}
	memset(&checker, 0, sizeof(checker));
}

static struct member *find_member(uint32_t group, uint64_t id)
{
	for (struct member *m = checker.members; m < checker.members + checker.n_members; m++)
		if (m->group == group && m->id == id)
			return m;
	return NULL;
}

void cfs_raft_check_replace_disk(uint64_t member)
{
	struct member *m = find_member(0, member);

	if (m)
		m->is_replaced = true;
}

static struct member *member_with(const struct cfs_raft_log *log)
{
	struct member *m = find_member(log->group, log->raft.id);

	return m && m->log == log ? m : NULL;
}

static void announce(const struct member *m, enum cfs_raft_promise promise)
{
	if (checker.observer.promised)
		checker.observer.promised(m->id, promise);
}

/* The term is 0 if the entry has left the member's memory, because a snapshot has it. */
static struct cfs_log_position position_in(const struct cfs_raft_log *log, uint64_t index)
{
	const struct cfs_elog_entry *entry = cfs_elog_get(&log->elog, index);

	return (struct cfs_log_position){ index, entry ? entry->term : 0 };
}

static struct cfs_log_position log_of(const struct raft_request_vote *request)
{
	return (struct cfs_log_position){ request->last_log_index, request->last_log_term };
}

static uint64_t now_of(const struct member *m)
{
	return cfs_sim_now_by(m->log->clock);
}

static bool is_behind(struct cfs_log_position a, struct cfs_log_position b)
{
	return a.term < b.term || (a.term == b.term && a.index < b.index);
}

/* The last entry that is durable and still a part of the member's log. */
static struct cfs_log_position last_stored(const struct member *m)
{
	struct cfs_log_position last = cfs_raft_disk_last(&m->disk);

	while (last.index > m->disk.snapshot.index &&
	       position_in(m->log, last.index).term != last.term)
		last = cfs_raft_disk_up_to(&m->disk, last.index - 1);
	return last;
}

/* ---- starts ---- */

static struct cfs_raft_disk loaded_disk(const struct cfs_raft_log *log)
{
	struct cfs_raft_disk disk = { .snapshot = { log->snap_index, log->snap_term } };

	for (uint64_t index = log->snap_index + 1; index <= cfs_raft_log_last(log); index++)
		cfs_raft_disk_append(&disk, position_in(log, index));
	return disk;
}

/* An added shard erases the journals of members that it has dismissed, and may add them again. */
static void lose_disk(struct member *m)
{
	const uint64_t last = cfs_raft_disk_last(&m->disk).index;

	if (m->group || m->last_vote.candidate == m->id)
		m->last_vote = (struct vote){ 0 };
	if (!last)
		return;
	if (!m->group)
		m->owed = cfs_max(m->owed, cfs_min(last, checker.groups[0].commit.index));
	checker.reached[RARE_DISK_LOST] += m->owed != 0;
	cfs_raft_disk_clear(&m->lost_disk);
	m->lost_disk = m->disk;
	m->disk = (struct cfs_raft_disk){ 0 };
}

static void check_restart(const struct member *m, const struct cfs_raft_disk *loaded)
{
	const struct cfs_log_position last = cfs_raft_disk_up_to(&m->disk, m->truncation - 1);

	if (!cfs_raft_disk_holds(loaded, last))
		checker.observer.fail(MEMBER_FORMAT " restarts without its stored entry %" PRIu64,
				      MEMBER_ARGS(m), last.index);
	if (m->log->term < m->stored_vote.term)
		checker.observer.fail(MEMBER_FORMAT " restarts without its stored term %" PRIu64,
				      MEMBER_ARGS(m), m->stored_vote.term);
	checker.reached[RARE_RESTART_DURING_WRITE] += m->writing;
	checker.reached[RARE_RESTART_AFTER_VOTE] += m->last_vote.term > last.term;
	checker.reached[RARE_RESTART_AFTER_LOSS] += m->owed != 0;
}

static void note_start(const struct cfs_raft_log *log)
{
	struct member *m = find_member(log->group, log->raft.id);
	const struct cfs_raft_disk loaded = loaded_disk(log);

	if (!m) {
		CFS_ASSERT(checker.n_members < MEMBERS_MAX && log->group < GROUPS_MAX);
		m = &checker.members[checker.n_members++];
		*m = (struct member){ .group = log->group, .id = log->raft.id };
	}
	m->log = log;
	if (!log->term && (m->group || m->is_replaced))
		lose_disk(m);
	else
		check_restart(m, &loaded);
	m->is_replaced = false;
	cfs_raft_disk_clear(&m->disk);
	m->disk = loaded;
	m->stored_vote = (struct vote){ log->term, log->vote };
	m->truncation = NO_TRUNCATION;
	m->writing = false;
	m->acknowledged = 0;
	m->promise.predates_start = true;
}

/* ---- leases ---- */

static bool is_bound(const struct member *m, uint64_t now_ns)
{
	return now_ns < m->promise.until_ns &&
	       m->promise.term > checker.groups[m->group].given_term;
}

static void note_received(struct member *m, const struct raft_message *message)
{
	const uint64_t promise_ns = m->log->election_ms * CFS_NSEC_PER_MSEC * PROMISE_PERCENT / 100;

	if (message->type == RAFT_REQUEST_VOTE)
		m->candidate_log = log_of(&message->request_vote);
	else if (message->type == RAFT_APPEND_ENTRIES &&
		 message->append_entries.term >= m->log->term)
		m->promise = (struct promise){ .term = message->append_entries.term,
					       .until_ns = now_of(m) + promise_ns };
}

static bool has_lease(const struct member *m)
{
	return m->log && cfs_raft_log_lease((struct cfs_raft_log *)m->log);
}

static void check_lease(const struct member *leader)
{
	const struct raft_configuration *conf = &leader->log->raft.configuration;
	unsigned voters = 0, bound = 0;

	if (!has_lease(leader))
		return;
	for (const struct raft_server *s = conf->servers; s < conf->servers + conf->n; s++) {
		const struct member *m = find_member(leader->group, s->id);

		voters += s->role == RAFT_VOTER;
		bound += s->role == RAFT_VOTER && m && (m == leader || is_bound(m, now_of(leader)));
	}
	if (bound <= voters / 2)
		checker.observer.fail(MEMBER_FORMAT
				      " has a lease, but only %u of %u voters are bound",
				      MEMBER_ARGS(leader), bound, voters);
}

static void check_no_other_lease(const struct member *elected)
{
	for (const struct member *m = checker.members; m < checker.members + checker.n_members; m++)
		if (m->group == elected->group && m != elected && has_lease(m) &&
		    m->log->term < elected->log->raft.current_term)
			checker.observer.fail(MEMBER_FORMAT
					      " is elected during the lease of %" PRIu64,
					      MEMBER_ARGS(elected), m->id);
}

/* ---- journal writes ---- */

static void apply_truncation(struct member *m)
{
	if (m->truncation != NO_TRUNCATION)
		cfs_raft_disk_truncate(&m->disk, m->truncation);
	m->truncation = NO_TRUNCATION;
}

/* An entry that outlives its place in the log would return at the next start. */
static void check_tail(const struct member *m)
{
	const struct cfs_log_position last = cfs_raft_disk_last(&m->disk);
	const bool has_next_job = m->log->jobs.next->next != &m->log->jobs;

	if (m->log->started && !has_next_job && !cfs_raft_dead(m->log) &&
	    last.index != last_stored(m).index)
		checker.observer.fail(MEMBER_FORMAT " keeps the replaced entry %" PRIu64
						    " in its journal",
				      MEMBER_ARGS(m), last.index);
}

static void on_appended(struct cfs_journal_append *a, int err)
{
	struct member *m = a->user;

	if (!err) {
		checker.reached[RARE_TRUNCATION] +=
			m->truncation <= cfs_raft_disk_last(&m->disk).index;
		checker.reached[RARE_REPLACED_WHILE_WRITING] +=
			a->n && position_in(m->log, a->entries->index).term > a->entries->term;
		apply_truncation(m);
		for (const struct cfs_journal_entry *e = a->entries; e < a->entries + a->n; e++)
			cfs_raft_disk_append(&m->disk,
					     (struct cfs_log_position){ e->index, e->term });
		m->writing = false;
		check_tail(m);
	}
	checker.reached[RARE_WRITE_REFUSED] += err == -ENOSPC;
	a->user = NULL;
	a->done = m->appended;
	a->done(a, err);
}

static void on_snapshotted(struct cfs_journal_snapshot *s, int err)
{
	struct member *m = s->user;

	if (!err) {
		checker.reached[RARE_SNAPSHOT_INSTALLED] +=
			s->index > cfs_raft_disk_last(&m->disk).index;
		checker.reached[RARE_SNAPSHOT_REPLACES_TAIL] +=
			m->log->installing && s->index < cfs_raft_disk_last(&m->disk).index;
		apply_truncation(m);
		cfs_raft_disk_snapshot(&m->disk, (struct cfs_log_position){ s->index, s->term });
		m->writing = false;
		check_tail(m);
	}
	s->user = NULL;
	s->done = m->snapshotted;
	s->done(s, err);
}

/* ---- messages ---- */

static void check_acknowledgement(struct member *m, uint64_t index)
{
	if (!cfs_raft_disk_holds(&m->disk, position_in(m->log, index)))
		checker.observer.fail(MEMBER_FORMAT " acknowledges entry %" PRIu64
						    ", which is not in its journal",
				      MEMBER_ARGS(m), index);
	if (index > m->acknowledged) {
		checker.reached[RARE_ACKNOWLEDGEMENT_WHILE_WRITING] +=
			index < cfs_raft_log_last(m->log);
		announce(m, m->owed ? CFS_PROMISE_PARTIAL_LOG : CFS_PROMISE_ACKNOWLEDGEMENT);
	}
	m->acknowledged = index;
}

/* Returns NULL if the member may cast that vote. */
static const char *objection_to(const struct member *m, struct vote vote,
				struct cfs_log_position candidate_log)
{
	if (m->owed)
		return "it has lost its disk, and has not caught up";
	if (vote.term > m->promise.term && is_bound(m, now_of(m)))
		return "a leader may count on it for a lease";
	if (vote.term < m->last_vote.term)
		return "it has voted in a later term";
	if (vote.term == m->last_vote.term && vote.candidate != m->last_vote.candidate)
		return "it has voted for another member";
	if (vote.term != m->stored_vote.term || vote.candidate != m->stored_vote.candidate)
		return "the vote is not in its journal";
	if (is_behind(candidate_log, last_stored(m)))
		return "it has newer entries than the candidate";
	return NULL;
}

static void check_vote(struct member *m, struct vote vote, struct cfs_log_position candidate_log)
{
	const char *objection = objection_to(m, vote, candidate_log);

	if (objection)
		checker.observer.fail(MEMBER_FORMAT " votes for %" PRIu64 " in term %" PRIu64
						    ", although %s",
				      MEMBER_ARGS(m), vote.candidate, vote.term, objection);
	m->last_vote = vote;
	announce(m, CFS_PROMISE_VOTE);
}

static void check_candidacy(struct member *m, uint64_t to, const struct raft_request_vote *request)
{
	const struct member *voter = find_member(m->group, to);

	checker.reached[RARE_STALE_CANDIDATE] +=
		is_behind(log_of(request), checker.groups[m->group].commit);
	checker.reached[RARE_ASKED_AFTER_RESTART] +=
		voter && voter->promise.predates_start && is_bound(voter, now_of(m));
	if (voter && voter->owed)
		checker.reached[cfs_raft_disk_last(&voter->disk).index ?
					RARE_ELECTION_DURING_CATCH_UP :
					RARE_ELECTION_AFTER_LOSS]++;
	if (!request->pre_vote)
		check_vote(m, (struct vote){ request->term, m->id }, log_of(request));
}

static void check_message(struct member *m, const struct raft_message *message)
{
	const struct raft_request_vote_result *vote = &message->request_vote_result;
	const struct raft_append_entries_result *result = &message->append_entries_result;

	if (message->type == RAFT_REQUEST_VOTE)
		check_candidacy(m, message->server_id, &message->request_vote);
	else if (message->type == RAFT_REQUEST_VOTE_RESULT && vote->vote_granted && !vote->pre_vote)
		check_vote(m, (struct vote){ vote->term, message->server_id }, m->candidate_log);
	else if (message->type == RAFT_APPEND_ENTRIES_RESULT && !result->rejected)
		check_acknowledgement(m, result->last_log_index);
	else if (message->type == RAFT_TIMEOUT_NOW)
		checker.groups[m->group].given_term = cfs_max(checker.groups[m->group].given_term,
							      (uint64_t)message->timeout_now.term);
}

/* ---- leaders ---- */

/* A leader cannot know that a disk was lost after its acknowledgement. */
static bool has_stored(const struct member *m, struct cfs_log_position entry)
{
	return m &&
	       (cfs_raft_disk_holds(&m->disk, entry) || cfs_raft_disk_holds(&m->lost_disk, entry));
}

static bool is_listed(const struct raft_configuration *conf, uint64_t id)
{
	for (unsigned i = 0; i < conf->n; i++)
		if (conf->servers[i].id == id)
			return true;
	return false;
}

/* The removal of a member releases it from its promises. */
static void release_removed(const struct member *leader)
{
	for (struct member *m = checker.members; m < checker.members + checker.n_members; m++)
		if (m->group == leader->group &&
		    !is_listed(&leader->log->raft.configuration, m->id))
			m->owed = 0;
}

static void check_commit(const struct member *m)
{
	const struct raft *raft = &m->log->raft;
	const struct raft_configuration *conf = &raft->configuration;
	const struct cfs_log_position entry = position_in(m->log, raft->commit_index);
	struct group *group = &checker.groups[m->group];
	unsigned voters = 0, holders = 0;

	for (const struct raft_server *s = conf->servers; s < conf->servers + conf->n; s++) {
		voters += s->role == RAFT_VOTER;
		holders += s->role == RAFT_VOTER && has_stored(find_member(m->group, s->id), entry);
	}
	if (holders <= voters / 2)
		checker.observer.fail(MEMBER_FORMAT " commits entry %" PRIu64
						    ", which is in the journals of %u of %u voters",
				      MEMBER_ARGS(m), entry.index, holders, voters);
	group->commit = entry;
	group->commit_term = raft->current_term;
	if (raft->configuration_uncommitted_index <= entry.index)
		release_removed(m);
	checker.reached[RARE_COMMIT_WITHOUT_LEADER] += !has_stored(m, entry);
	checker.reached[RARE_COMMIT_DURING_CHANGE] +=
		raft->configuration_uncommitted_index > entry.index;
	announce(m, CFS_PROMISE_COMMIT);
}

static void check_election(const struct member *m)
{
	struct group *group = &checker.groups[m->group];

	/* The id of a removed shard is used again, and the new log begins with term 1. */
	if (m->group && m->log->raft.current_term == 1)
		*group = (struct group){ .commit_term = 0 };

	const uint64_t term = position_in(m->log, group->commit.index).term;
	const bool compacted = group->commit.index < m->log->elog.first;

	if (m->log->raft.current_term > group->commit_term && !compacted &&
	    term != group->commit.term)
		checker.observer.fail(MEMBER_FORMAT " is elected without committed entry %" PRIu64,
				      MEMBER_ARGS(m), group->commit.index);
	check_no_other_lease(m);
	checker.reached[RARE_LEADER_WITH_UNCOMMITTED] +=
		group->commit.index && cfs_raft_log_last(m->log) > group->commit.index;
}

/* ---- the wrapped functions ---- */

#define WRAP(type, name, ...)            \
	type __real_##name(__VA_ARGS__); \
	type __wrap_##name(__VA_ARGS__); \
	type __wrap_##name(__VA_ARGS__)

static struct member *owner_of(struct cfs_remote_journal *journal)
{
	return member_with(cfs_container_of(journal, struct cfs_raft_log, journal));
}

WRAP(int, cfs_raft_log_create, const struct cfs_raft_params *params, struct cfs_raft_log **ret_log,
     char *why, size_t why_len)
{
	const int rc = __real_cfs_raft_log_create(params, ret_log, why, why_len);

	if (!rc && checker.observer.fail)
		note_start(*ret_log);
	return rc;
}

WRAP(void, cfs_raft_log_destroy, struct cfs_raft_log *log)
{
	struct member *m = log ? member_with(log) : NULL;

	if (m)
		m->log = NULL;
	__real_cfs_raft_log_destroy(log);
}

WRAP(void, cfs_remote_journal_append, struct cfs_remote_journal *j, struct cfs_journal_append *a)
{
	struct member *m = owner_of(j);

	if (m) {
		CFS_ASSERT(!a->user);
		m->writing = true;
		m->appended = a->done;
		a->done = on_appended;
		a->user = m;
	}
	__real_cfs_remote_journal_append(j, a);
}

WRAP(void, cfs_remote_journal_snapshot, struct cfs_remote_journal *j,
     struct cfs_journal_snapshot *s)
{
	struct member *m = owner_of(j);

	if (m) {
		CFS_ASSERT(!s->user);
		m->writing = true;
		m->snapshotted = s->done;
		s->done = on_snapshotted;
		s->user = m;
	}
	__real_cfs_remote_journal_snapshot(j, s);
}

WRAP(int, cfs_remote_journal_truncate, struct cfs_remote_journal *j, uint64_t index)
{
	const int rc = __real_cfs_remote_journal_truncate(j, index);
	struct member *m = owner_of(j);

	if (m && !rc)
		m->truncation = cfs_min(m->truncation, index);
	return rc;
}

WRAP(int, cfs_remote_journal_set_vote, struct cfs_remote_journal *j, uint64_t term, uint64_t vote)
{
	const int rc = __real_cfs_remote_journal_set_vote(j, term, vote);
	struct member *m = owner_of(j);

	if (m && !rc)
		m->stored_vote = (struct vote){ term, vote };
	return rc;
}

WRAP(int, cfs_raft_encode, const struct raft_message *message, uint32_t group, uint64_t from,
     const char *from_addr, uint64_t stamp, struct cfs_raft_out *out)
{
	struct member *m = find_member(group, from);

	if (m)
		check_message(m, message);
	return __real_cfs_raft_encode(message, group, from, from_addr, stamp, out);
}

WRAP(int, raft_step, struct raft *raft, struct raft_event *event, struct raft_update *update)
{
	struct member *m = member_with(cfs_container_of(raft, struct cfs_raft_log, raft));
	const bool has_led = raft_state(raft) == RAFT_LEADER;
	int rc;

	if (m && has_led)
		check_lease(m);
	if (m && event->type == RAFT_RECEIVE)
		note_received(m, event->receive.message);
	rc = __real_raft_step(raft, event, update);
	/* Its own copy need not be durable yet: a quorum without it has those entries again. */
	if (m && raft->commit_index >= m->owed)
		m->owed = 0;
	if (!m || raft_state(raft) != RAFT_LEADER)
		return rc;
	if (!has_led)
		check_election(m);
	if (raft->commit_index > checker.groups[m->group].commit.index)
		check_commit(m);
	return rc;
}
