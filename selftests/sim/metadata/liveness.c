/* SPDX-License-Identifier: MIT */
/*
 * liveness.c - a connected majority elects a leader and every running member catches up, without
 * any restart. Also the faults that are aimed at a snapshot transfer, which is too short for
 * random ones to hit reliably.
 */
#include "sim_i.h"

#define RECOVERY_NS (40000 * MS)
#define CRASH_ROUNDS 8u /* a crash matters only at certain moments */

enum snapshot_fault {
	LEADER_KILLED,
	LEADER_LOSES_POWER,
	NEW_CHECKPOINT,
	FOLLOWER_CUT_OFF,
	CRASH_AFTER_INSTALL,
	CRASH_IN_NEXT_CHECKPOINT,
	SNAPSHOT_FAULTS,
};

static const char *const fault_names[SNAPSHOT_FAULTS] = {
	[LEADER_KILLED] = "the leader was killed during a snapshot fetch",
	[LEADER_LOSES_POWER] = "the leader lost power during a snapshot fetch",
	[NEW_CHECKPOINT] = "a new checkpoint during a snapshot fetch",
	[FOLLOWER_CUT_OFF] = "a failed snapshot fetch",
	[CRASH_AFTER_INSTALL] = "a crash that follows an install",
	[CRASH_IN_NEXT_CHECKPOINT] = "a crash in the first checkpoint after an install",
};

typedef bool condition_fn(const struct server *s, uint64_t index);

static struct cfs_raft_stat raft_stat(const struct server *s)
{
	struct cfs_raft_stat st = { 0 };

	if (s->node && s->node->root->raft)
		cfs_raft_log_stat(s->node->root->raft, &st);
	return st;
}

static bool is_led(const struct server *s, uint64_t index)
{
	(void)s;
	(void)index;
	return leader() != NULL;
}

static bool has_applied(const struct server *s, uint64_t index)
{
	return s->gone || s->leaving || (s->started && raft_stat(s).applied >= index);
}

/* Until a server that lost its disk votes again, the loss of another would be a second fault. */
static bool has_caught_up(const struct server *s, uint64_t index)
{
	return has_applied(s, index) && (s->gone || s->leaving || !raft_stat(s).rejoining);
}

static bool has_snapshot(const struct server *s, uint64_t index)
{
	return raft_stat(s).snapshot >= index;
}

static bool is_fetching(const struct server *s, uint64_t index)
{
	(void)index;
	return s->started && s->node->root->restoring;
}

static bool has_given_up_fetch(const struct server *s, uint64_t index)
{
	return !is_fetching(s, index);
}

static bool reach(condition_fn *condition, const struct server *s, uint64_t index)
{
	uint64_t end_ns = now() + RECOVERY_NS;

	while (!W->failed && now() < end_ns) {
		if (condition(s, index))
			return true;
		if (!cfs_sim_step(W->sim))
			break;
	}
	return false;
}

void liveness_check(const char *after)
{
	bool was_calm = W->calm;
	uint64_t index;

	W->calm = true; /* a long wait must not overflow the checker's tables */
	if (!reach(is_led, NULL, 0)) {
		fail("no leader after %s", after);
		return;
	}
	index = raft_stat(leader()).commit;
	for (unsigned i = 0; i < W->n_founders + W->n_joined; i++)
		if (W->servers[i].node && !reach(has_caught_up, &W->servers[i], index))
			fail("server %u does not catch up after %s", i, after);
	W->calm = was_calm;
}

/* False if the log does not grow, because all clients wait for data of which a disk was lost. */
static bool checkpoint_from(const struct server *s, uint64_t index)
{
	if (reach(has_applied, s, index))
		cfs_node_checkpoint(s->node);
	else if (a_disk_was_lost() && leader() && raft_stat(leader()).last < index)
		return false;
	if (!reach(has_snapshot, s, index))
		fail("server %u takes no checkpoint from index %" PRIu64, s->i, index);
	return true;
}

/* Restarts that earlier faults have scheduled must not bring the server back. */
static void hold_down(struct server *s, enum cfs_sim_crash how)
{
	server_crash(s, how);
	s->gone = true;
}

static void bring_up(struct server *s)
{
	s->gone = false;
	server_start(s);
}

/* Returns a follower that has just begun to fetch a snapshot, or NULL if there is none. */
static struct server *start_fetch(void)
{
	struct server *follower =
		&W->servers[(leader()->i + 1 + pick(W->n_servers - 1)) % W->n_servers];
	uint64_t beyond_log = raft_stat(follower).last + 3 * SHORT_TRAILING;
	bool is_behind = true;

	hold_down(follower, CFS_SIM_KILL);
	for (unsigned i = 0; i < W->n_servers && is_behind; i++)
		if (i != follower->i)
			is_behind = checkpoint_from(&W->servers[i], beyond_log);
	bring_up(follower);
	if (!is_behind)
		return NULL;
	if (!reach(is_fetching, follower, 0) || !reach(is_led, NULL, 0))
		fail("server %u fetches no snapshot", follower->i);
	return W->failed ? NULL : follower;
}

static void crash_after_install(struct server *follower, bool in_checkpoint)
{
	if (!reach(has_snapshot, follower, raft_stat(follower).snapshot + 1))
		fail("server %u installs no snapshot", follower->i);
	if (in_checkpoint && reach(has_applied, follower, raft_stat(follower).snapshot + 3)) {
		cfs_sim_disk_faults(follower->disk, &(struct cfs_sim_faults){ .slow = 200 });
		cfs_node_checkpoint(follower->node);
		cfs_sim_run(W->sim, now() + (20 + pick(50)) * MS);
		cfs_sim_disk_faults(follower->disk, &(struct cfs_sim_faults){ 0 });
	}
	server_crash(follower, CFS_SIM_POWER);
	server_start(follower);
}

static void inject(enum snapshot_fault fault, struct server *source, struct server *follower)
{
	if (fault == LEADER_KILLED || fault == LEADER_LOSES_POWER) {
		hold_down(source, fault == LEADER_KILLED ? CFS_SIM_KILL : CFS_SIM_POWER);
	} else if (fault == NEW_CHECKPOINT) {
		cfs_sim_net_partition(source->sn, follower->sn, true);
		checkpoint_from(source, raft_stat(source).snapshot + 3);
		cfs_sim_run(W->sim, now() + 200 * MS); /* the old checkpoint is deleted */
		cfs_sim_net_partition(source->sn, follower->sn, false);
	} else if (fault == FOLLOWER_CUT_OFF) {
		W->calm = true;
		cfs_sim_net_isolate(follower->sn, true);
		if (!reach(has_given_up_fetch, follower, 0))
			fail("server %u goes on fetching after %s", follower->i,
			     fault_names[fault]);
		cfs_sim_net_isolate(follower->sn, false);
		W->calm = false;
	} else {
		crash_after_install(follower, fault == CRASH_IN_NEXT_CHECKPOINT);
	}
}

void liveness_snapshot_fault(void)
{
	enum snapshot_fault fault = W->seed % SNAPSHOT_FAULTS;
	unsigned rounds = fault >= CRASH_AFTER_INSTALL ? CRASH_ROUNDS : 1;

	while (rounds-- && reach(is_led, NULL, 0)) {
		struct server *follower = start_fetch(), *source = leader();

		if (!follower)
			return;
		trace("server %u: %s", follower->i, fault_names[fault]);
		inject(fault, source, follower);
		liveness_check(fault_names[fault]);
		bring_up(source);
	}
}
