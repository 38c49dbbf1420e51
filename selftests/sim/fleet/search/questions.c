// SPDX-License-Identifier: MIT
/*
 * questions.c - an administrator who asks ok-to-stop again and again, and stops nothing. Each
 * approval is compared with the replicas and the voters that really exist at that instant.
 */
#include "search.h"

#include "server/cluster/shards/coordinator.h"

#define REPEAT_NS (50 * MS)
#define RECOVERY_NS (20 * SECOND) /* of questions at most, after a node has returned */
#define SLOW_RECOVERY_RATE (64 * CFS_KIB)
#define LAST_OBJECTS 2U
#define ANSWER_NS (2 * SECOND) /* then the administrator asks about another node */

static unsigned tail_objects; /* 0: no recovery is being watched */

static const struct server *server_at(const char *address)
{
	for_each_server(s)
	{
		if (!strcmp(s->addr, address))
			return s;
	}
	return NULL;
}

static bool can_vote(const struct server *s, uint32_t shard)
{
	const struct cfs_member *member = s && is_reachable(s) ? member_of(s, shard) : NULL;
	struct cfs_raft_stat raft;

	if (!member || !member->replica.raft)
		return false;
	cfs_raft_log_stat(member->replica.raft, &raft);
	return !raft.rejoining;
}

/* A removed shard may run on for a moment. */
static bool exists(uint32_t shard)
{
	const struct cfs_shard_view *view = cfs_directory_view(leader()->node->host.directory);

	return cfs_shard_exists(&view->table.shards[shard]);
}

static bool quorum_needs(uint32_t shard, const struct server *node)
{
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX];
	const struct server *s = leader_of(shard);
	unsigned count, voters = 0, others = 0;
	bool votes = false;
	uint64_t index;

	if (!s || (shard && !exists(shard)))
		return false;
	count = cfs_raft_log_members(member_of(s, shard)->replica.raft, peers, &index);
	for (const struct cfs_raft_peer *peer = peers; peer < peers + count; peer++) {
		const struct server *at = server_at(peer->address);

		if (peer->role != CFS_RAFT_VOTER)
			continue;
		voters++;
		votes |= at == node;
		others += at != node && can_vote(at, shard);
	}
	return votes && others <= voters / 2;
}

static bool some_quorum_needs(const struct server *s)
{
	for (uint32_t shard = 0; shard < SHARDS; shard++)
		if (quorum_needs(shard, s))
			return true;
	return false;
}

bool questions_check_approval(const struct server *s)
{
	const struct object *victim;

	if (!promises_is_in_service(s) || now() < world->harmed_ns + NOTICE_NS)
		return false;
	victim = promises_find_dependant(s);
	if (victim)
		fail("ok-to-stop approves node %u, which " OID_FORMAT " needs", s->index,
		     OID_ARGS(victim->oid));
	victim = promises_find_catching_up(s);
	if (victim)
		fail("ok-to-stop approves node %u, while another target catches up on " OID_FORMAT,
		     s->index, OID_ARGS(victim->oid));
	if (some_quorum_needs(s))
		fail("ok-to-stop approves node %u, which a quorum needs", s->index);
	return true;
}

static unsigned count_incomplete(void)
{
	unsigned count = 0;

	follow_map();
	for_each_object(o)
	{
		if (o->state == OBJECT_LIVE && !o->blob && !o->staged && !o->misread && !o->doomed)
			count += damage_count_good(o, NO_DRIVES) <
				 world->map->pools[pool_of(o)].width;
	}
	return count;
}

static void ask_about(const struct server *s)
{
	const struct command question = { .action = CFS_MEMBER_OK_TO_STOP, .id = s->index };
	const uint64_t end_ns = now() + ANSWER_NS;
	char why[CFS_MEMBER_WHY_MAX];
	uint32_t status;

	while ((status = admin_attempt(&question, why)) == EAGAIN && now() < end_ns &&
	       !world->failed)
		run_for(REPEAT_NS);
	if (!status && questions_check_approval(s))
		reach_if(!is_calm(), RARE_APPROVAL_DURING_FAULT);
	if (status != EPERM || !is_calm() || some_quorum_needs(s) || !promises_find_catching_up(s))
		return;
	reach_if(true, RARE_QUESTION_DURING_RECOVERY);
	reach_if(search.crawling && count_incomplete() <= LAST_OBJECTS,
		 RARE_QUESTION_AT_END_OF_RECOVERY);
}

void questions_ask_for(uint64_t ns)
{
	const uint64_t end_ns = now() + ns;

	/* A question holds up the planner, so there are pauses. */
	while (now() < end_ns && !world->failed) {
		const struct server *s = any_server();

		if (is_reachable(s))
			ask_about(s);
		run_for(pick(300) * MS);
	}
}

/* A recovery is most easily taken for complete when little of it is left, so that part crawls. */
static void slow_down_the_end(void *arg)
{
	const struct server *s = arg;

	if (!tail_objects)
		return;
	if (s->serving && count_incomplete() <= tail_objects)
		search.crawling = s;
	else
		cfs_sim_at(world->sim, now() + REPEAT_NS, slow_down_the_end, arg);
}

/* The node returns without what was written meanwhile, or with an empty drive. */
void event_question_recovery(void)
{
	struct server *s = any_server();
	const uint32_t target = s->index + pick(s->n_disks) * DISK_ID_STEP;
	const uint64_t down_ns = (2000 + pick(2000)) * MS, rate = search.drive_rate;
	uint64_t end_ns;

	if (pick(3) && promises_may_destroy(target)) {
		damage_replace_drive(target, down_ns);
	} else {
		note("node %u is down for %" PRIu64 " ms", s->index, (uint64_t)(down_ns / MS));
		outage_of_node(s, down_ns);
		event_write();
	}
	note("ok-to-stop is asked during the recovery");
	search.drive_rate = SLOW_RECOVERY_RATE;
	tail_objects = 4 + pick(12);
	slow_down_the_end(s);
	questions_ask_for(down_ns);
	for (end_ns = now() + RECOVERY_NS; now() < end_ns && !world->failed && count_incomplete();)
		questions_ask_for(SECOND);
	tail_objects = 0;
	search.crawling = NULL;
	search.drive_rate = rate;
}
