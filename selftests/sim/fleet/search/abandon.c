// SPDX-License-Identifier: MIT
/* abandon.c - `target replace --abandon` always ends, and gives up nothing that can be read. */
#include "search.h"

#define LEAVE_NS (30 * SECOND)

static uint32_t ask(enum cfs_member_action action, uint32_t target, bool abandon)
{
	const struct command command = { .action = action, .id = target, .value = abandon };
	const uint64_t end_ns = now() + LEAVE_NS;
	char why[CFS_MEMBER_WHY_MAX];

	for (; now() < end_ns && !world->failed; run_for(100 * MS)) {
		const uint32_t status = admin_attempt(&command, why);

		if (status != EAGAIN && status != CFS_E_NOTLEADER)
			return status;
	}
	fail("the replacement of target %u gets no answer", target);
	return EAGAIN;
}

static bool is_used(uint32_t target)
{
	const struct cfs_target *t;

	follow_map();
	t = cfs_map_target(world->map, target);
	return t && cfs_map_uses(world->map, (uint32_t)(t - world->map->targets));
}

/* The tool repeats the request once only unreadable data is left. */
static void abandon_drain(uint32_t target)
{
	uint64_t end_ns;

	commands_remove_target(target);
	if (!rest() || !is_used(target) ||
	    cfs_map_target(world->map, target)->state != CFS_TARGET_REMOVED)
		return;
	note("the unreadable data of target %u is abandoned", target);
	reach_if(true, RARE_DRAIN_ABANDONED);
	for (end_ns = now() + LEAVE_NS; !world->failed && is_used(target); run_for(SECOND))
		if (ask(CFS_MEMBER_TARGET_REMOVE, target, true) || now() > end_ns)
			fail("--abandon does not end the drain of target %u", target);
}

static void abandon_drive(uint32_t target)
{
	if (ask(CFS_MEMBER_TARGET_REPLACEABLE, target, true))
		fail("--abandon is refused for target %u", target);
	reach_if(true, RARE_DRIVE_ABANDONED);
	damage_replace_drive(target, pick(6000) * MS);
}

/* The model knows neither the volumes of a destroyed shard, nor where compacted data is. */
static bool can_assess_loss(const struct server *s)
{
	for (uint32_t shard = 1; shard < SHARDS; shard++)
		if (member_of(s, shard))
			return false;
	return !search.with[WITH_COMPACTION];
}

static bool is_one_of_five_voters(const struct server *s)
{
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX];
	uint64_t index;
	const unsigned count = cfs_raft_log_members(leader()->node->root->raft, peers, &index);
	unsigned voters = 0;
	bool votes = false;

	for (const struct cfs_raft_peer *p = peers; p < peers + count; p++) {
		const struct server *member = server_of((uint32_t)p->id - 1);

		voters += p->role == CFS_RAFT_VOTER && is_reachable(member) && !member->leaving;
		votes |= p->role == CFS_RAFT_VOTER && member == s;
	}
	return votes && voters == 5 && count == 5;
}

/* Five voters tolerate that, so both replacements must be allowed, and the cluster must recover. */
void event_two_journals(void)
{
	struct server *first = &world->servers[pick(5)];
	struct server *both[] = { first, &world->servers[(first->index + 1 + pick(4)) % 5] };

	if (!rest() || !leader())
		return;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(both); i++)
		if (!is_one_of_five_voters(both[i]) || !can_assess_loss(both[i]))
			return;
	note("nodes %u and %u lose their journals", both[0]->index, both[1]->index);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(both); i++)
		outage_of_node(both[i], 12 * SECOND);
	run_for(6 * SECOND);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(both); i++)
		abandon_drive(both[i]->index);
	rest();
}

void event_abandon(void)
{
	const uint32_t target = world->map->targets[pick(world->map->n_targets)].id;
	const struct server *s = server_of(target);

	if ((is_metadata(s) && target == s->index) || !rest() || !is_used(target))
		return;
	if (pick(2) && can_assess_loss(s)) {
		abandon_drive(target);
	} else {
		damage_lose_object_on(target);
		abandon_drain(target);
	}
}

static bool has_new_drive(uint32_t target, uint64_t old_incarnation)
{
	const struct cfs_target *t;

	follow_map();
	t = cfs_map_target(world->map, target);
	return t && t->up && !cfs_same_disk(t->incarnation, old_incarnation);
}

/* A drive dies with uncommitted data. Later events commit that, soon or long after the repair. */
void event_lost_drive(void)
{
	const uint32_t target = world->map->targets[pick(world->map->n_targets)].id;
	const struct server *s = server_of(target);
	uint64_t incarnation;

	if ((is_metadata(s) && target == s->index) || !rest() || !is_used(target) ||
	    !can_assess_loss(s))
		return;
	incarnation = cfs_map_target(world->map, target)->incarnation;
	for (unsigned left = 1 + pick(3); left; left--)
		event_write_uncommitted();
	abandon_drive(target);
	run_for(pick(2) ? 10 * SECOND : (10 + pick(15 * LEASE_MS / 1000)) * SECOND);
	if (!has_new_drive(target, incarnation))
		return;
	run_for(NOTICE_NS); /* for the added shards */
	for_each_object(o) o->destroyed |= o->state == OBJECT_WRITTEN && o->doomed;
}
