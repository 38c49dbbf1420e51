// SPDX-License-Identifier: MIT
/*
 * election.c - a metadata server loses its journal's drive, and the leader fails while that server
 * returns or catches up. selftests/lib/c/raft_check.h checks the votes.
 */
#include "search.h"

#define RETURN_NS (10 * SECOND)

static bool catching_up;

void election_promised(uint64_t member, enum cfs_raft_promise promise)
{
	(void)member;
	catching_up |= promise == CFS_PROMISE_PARTIAL_LOG;
}

static void await_catching_up(void)
{
	const uint64_t end_ns = now() + RETURN_NS;

	catching_up = false;
	while (!catching_up && now() < end_ns && !world->failed)
		cfs_sim_step(world->sim);
}

/* A leader that is still being established counts too. */
static struct server *leader_known_to(const struct server *s)
{
	struct cfs_raft_stat raft = { 0 };

	if (s->node && s->node->root->raft)
		cfs_raft_log_stat(s->node->root->raft, &raft);
	return raft.leader ? server_of((uint32_t)raft.leader - 1) : leader();
}

void event_election_after_loss(void)
{
	struct server *s = &world->servers[pick(world->shape.metadata)];

	if (!promises_may_destroy(s->index))
		return;
	damage_replace_drive(s->index, pick(2000) * MS);
	if (pick(4))
		await_catching_up();
	else
		run_for(pick(6000) * MS);
	s = leader_known_to(s);
	if (!s)
		return;
	note("the leader, node %u, fails meanwhile", s->index);
	outage_of_node(s, pick(6000) * MS);
}
