// SPDX-License-Identifier: MIT
/*
 * shard_plan.c - which nodes run a shard, and which of them leads. The members of a shard change
 * only while it has a leader, so one without a quorum waits for any of its disks to return.
 */
#include "server/cluster/shards/coordinator_i.h"

#include "server/cluster/map/maintenance.h"
#include "server/cluster/outlook.h"

#include <claudefs/wire_recover.h>
#include <inttypes.h>
#include <string.h>

#define FREE_MIN_BYTES (64 * CFS_MIB) /* of a new member's target */
#define REPLACE_FAILED_EVERY_NS (60 * CFS_NSEC_PER_SEC)
#define BALANCE_EVERY_NS (3 * CFS_NSEC_PER_SEC)
#define SPREAD_EVERY_NS (2 * CFS_NSEC_PER_SEC)
#define STEADY_NS (5 * CFS_NSEC_PER_SEC) /* that a member has run before it is asked to lead */

/* In the order of their weight. */
enum cost { COST_TARGET = 1, COST_NODE = 1 << 8, COST_RACK = 1 << 16 };

static const struct cfs_target *target_of(const struct cfs_coordinator *c,
					  const struct cfs_shard_member *m)
{
	return cfs_map_target(c->node->host->map, (uint32_t)m->target);
}

static unsigned count_staying(const struct cfs_shard_entry *e)
{
	unsigned count = 0;

	for (uint64_t i = 0; i < e->n_members; i++)
		count += e->members[i].state == CFS_MEMBER_STAYS;
	return count;
}

/* ---- new members ---- */

static uint64_t state_bytes(const struct cfs_coordinator *c, uint32_t shard)
{
	return c->seen[shard].leader.load.state_bytes;
}

/* The target takes a checkpoint, and the state directory the state, after @awaited_bytes of others. */
static bool has_space(const struct cfs_coordinator *c, uint32_t shard, uint32_t index,
		      uint64_t awaited_bytes)
{
	const struct cfs_survey *survey = &c->node->membership->survey;
	const struct cfs_roster_entry *node =
		survey->nodes[c->node->host->map->targets[index].node];
	const uint64_t least_bytes = c->node->host->p.shard_free_bytes ?: FREE_MIN_BYTES;

	return cfs_le64_to_cpu(survey->targets[index]->free_bytes) >=
		       least_bytes + state_bytes(c, shard) &&
	       cfs_report_state_free_bytes(&node->report) >=
		       cfs_state_dir_need(state_bytes(c, shard) + awaited_bytes);
}

bool cfs_coordinator_lacks_space(const struct cfs_coordinator *c, uint32_t shard, uint32_t target)
{
	const struct cfs_map *map = c->node->host->map;
	const struct cfs_target *t = cfs_map_target(map, target);

	return t && t->up && c->node->membership->survey.targets[t - map->targets] &&
	       !has_space(c, shard, (uint32_t)(t - map->targets), 0);
}

static bool is_eligible(const struct cfs_coordinator *c, const struct cfs_survey *survey,
			uint32_t index, bool may_be_drained)
{
	const struct cfs_map *map = c->node->host->map;
	const struct cfs_target *t = &map->targets[index];
	const struct cfs_target_report *report = survey->targets[index];

	return t->up && report &&
	       (!c->node->tier || survey->nodes[t->node]->report.facts.s3_mode) &&
	       (t->state == CFS_TARGET_IN || (may_be_drained && t->state == CFS_TARGET_DRAINED)) &&
	       !map->nodes[t->node].leaving &&
	       !(cfs_le32_to_cpu(report->flags) &
		 (CFS_TARGET_REPORT_ZONED | CFS_TARGET_REPORT_FAILING));
}

struct costs {
	uint32_t nodes[CFS_MAP_NODES_MAX], targets[CFS_MAP_TARGETS_MAX];
	bool taken[CFS_MAP_NODES_MAX];
	uint64_t awaited_bytes[CFS_MAP_NODES_MAX]; /* the states that its new members will fetch */
};

static bool awaits_state(const struct cfs_coordinator *c, const struct cfs_shard_member *m)
{
	const uint32_t shard = cfs_member_shard(m->id);
	const struct cfs_shard_entry *e = &c->table.shards[shard];
	const struct cfs_shard_member *listed = cfs_shard_member(e, m->id);

	return !listed || !c->seen[shard].members[listed - e->members].applied;
}

static void weigh_member(const struct cfs_coordinator *c, const struct cfs_shard_member *m,
			 bool same_shard, struct costs *costs)
{
	const struct cfs_map *map = c->node->host->map;
	const struct cfs_target *t = target_of(c, m);

	if (!t)
		return;
	costs->taken[t->node] |= same_shard;
	if (m->state != CFS_MEMBER_STAYS)
		return;
	if (awaits_state(c, m))
		costs->awaited_bytes[t->node] += state_bytes(c, cfs_member_shard(m->id));
	costs->nodes[t->node] += COST_NODE;
	costs->targets[t - map->targets] += COST_TARGET;
	for (uint32_t i = 0; same_shard && map->nodes[t->node].rack[0] && i < map->n_nodes; i++)
		if (!strcmp(map->nodes[i].rack, map->nodes[t->node].rack))
			costs->nodes[i] += COST_RACK;
}

static const struct cfs_target *best_target(const struct cfs_coordinator *c, uint32_t shard,
					    const struct cfs_map_node *only, bool may_be_drained)
{
	const struct cfs_survey *survey = cfs_membership_survey(c->node->membership);
	const struct cfs_map *map = c->node->host->map;
	const struct cfs_target *best = NULL;
	uint32_t lowest = UINT32_MAX;
	struct costs costs = { 0 };

	for (uint32_t i = 1; i < c->draft.n_shards; i++)
		for (uint64_t k = 0; k < c->draft.shards[i].n_members; k++)
			weigh_member(c, &c->draft.shards[i].members[k], i == shard, &costs);
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_target *t = &map->targets[i];
		const struct cfs_map_node *node = &map->nodes[t->node];
		uint32_t cost = costs.nodes[t->node] + costs.targets[i];

		if (node->metadata) /* it runs shard 0 */
			cost += node->id == t->id ? COST_NODE + COST_TARGET : COST_NODE;
		if (cost < lowest && !costs.taken[t->node] && (!only || node == only) &&
		    is_eligible(c, survey, i, may_be_drained) &&
		    has_space(c, shard, i, costs.awaited_bytes[t->node])) {
			lowest = cost;
			best = t;
		}
	}
	return best;
}

static bool add_member(struct cfs_coordinator *c, uint32_t shard, const struct cfs_map_node *node,
		       bool may_be_drained)
{
	struct cfs_shard_entry *e = &c->draft.shards[shard];
	const struct cfs_target *t = e->n_members < CFS_SHARD_MEMBERS_MAX ?
					     best_target(c, shard, node, may_be_drained) :
					     NULL;
	struct cfs_clock *clock = c->node->host->p.clock;
	uint32_t id = 0;

	if (!t)
		return false;
	while (id < CFS_SHARDS_MAX || cfs_shard_member(e, id))
		id = (uint32_t)clock->ops->random(clock) * CFS_SHARDS_MAX + shard;
	e->members[e->n_members++] = (struct cfs_shard_member){
		.id = id,
		.target = t->id,
		.incarnation = t->incarnation,
		.flags = t->state == CFS_TARGET_DRAINED ? CFS_MEMBER_DEDICATED : 0
	};
	return true;
}

bool cfs_shard_plan_member(struct cfs_coordinator *c, uint32_t shard,
			   const struct cfs_map_node *node)
{
	return add_member(c, shard, node, false) || (node && add_member(c, shard, node, true));
}

/* By the table, a dedicated member that departs now still counts. */
static bool add_missing_member(struct cfs_coordinator *c, uint32_t shard)
{
	return add_member(c, shard, NULL, false) ||
	       (cfs_shard_is_dedicated(&c->table.shards[shard]) &&
		add_member(c, shard, NULL, true));
}

static void drop_member(struct cfs_shard_entry *e, uint64_t index)
{
	for (e->n_members--; index < e->n_members; index++)
		e->members[index] = e->members[index + 1];
	e->members[index] = (struct cfs_shard_member){ 0 };
}

/* Two voters stop when either fails, which is worse than one. */
void cfs_shard_plan_fill(struct cfs_coordinator *c, uint32_t shard)
{
	struct cfs_shard_entry *e = &c->draft.shards[shard];
	const unsigned before = count_staying(e);

	while (count_staying(e) < e->voters && add_missing_member(c, shard))
		;
	if (before < 2 && count_staying(e) == 2)
		drop_member(e, e->n_members - 1);
}

/* A dedicated shard may take a drained node until it is complete again, under any leader. */
static void record_vacancy(struct cfs_coordinator *c, uint32_t shard)
{
	struct cfs_shard_entry *e = &c->draft.shards[shard];
	const bool awaits =
		count_staying(e) < e->voters && cfs_shard_is_dedicated(&c->table.shards[shard]);

	for (uint64_t i = 0; i < e->n_members; i++) {
		e->members[i].flags &= ~(uint64_t)CFS_MEMBER_AWAITS_DEDICATED;
		e->members[i].flags |= awaits ? CFS_MEMBER_AWAITS_DEDICATED : 0;
	}
}

/* ---- members that have to go ---- */

static bool is_overdue(const struct cfs_coordinator *c, const struct cfs_target *t,
		       const struct member_seen *seen)
{
	const struct cfs_host *host = c->node->host;
	/* A target that is out has had its time, perhaps under an earlier leader. */
	const uint64_t down_out_ns =
		t->state == CFS_TARGET_OUT ? 0 : host->p.down_out_ms * CFS_NSEC_PER_MSEC;

	return host->p.down_out_ms &&
	       !cfs_maintenance_left_s(&host->map->nodes[t->node], c->node) &&
	       coordinator_now(c) > cfs_max(seen->last_ns, c->since_ns) +
					    cfs_max(down_out_ns, SHARD_PATIENCE_NS);
}

static bool has_lost_journal(const struct cfs_coordinator *c, const struct cfs_shard_member *m)
{
	const struct cfs_target *t = target_of(c, m);

	return !t || t->state == CFS_TARGET_LOST || !cfs_same_disk(t->incarnation, m->incarnation);
}

bool cfs_coordinator_cannot_form(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_shard_entry *e = &c->table.shards[shard];

	if (cfs_shard_may_have_files(e) || !cfs_coordinator_is_down(c, shard))
		return false;
	for (uint64_t i = 0; i < e->n_members; i++)
		if (has_lost_journal(c, &e->members[i]))
			return true;
	return false;
}

/* A member that recovers in its first restarts keeps its journal. */
static bool failure_lasts(const struct cfs_coordinator *c, const struct member_seen *seen)
{
	return coordinator_now(c) > cfs_max(seen->last_ns, c->since_ns) + SHARD_PATIENCE_NS;
}

static void review_member(struct cfs_coordinator *c, uint32_t shard, uint64_t index)
{
	const enum member_condition condition = cfs_coordinator_condition(c, shard, index);
	struct cfs_shard_entry *e = &c->draft.shards[shard];
	struct cfs_shard_member *m = &e->members[index];
	const struct cfs_target *t = target_of(c, m);
	struct shard_seen *s = &c->seen[shard];
	const bool is_dead = t && condition == MEMBER_DOWN && is_overdue(c, t, &s->members[index]);
	const bool failed =
		condition == MEMBER_FAILED && failure_lasts(c, &s->members[index]) &&
		(!s->replaced_ns || coordinator_now(c) > s->replaced_ns + REPLACE_FAILED_EVERY_NS);

	if (m->state != CFS_MEMBER_STAYS ||
	    (m->id == s->leader.member && condition != MEMBER_LEADER))
		return;
	if (has_lost_journal(c, m) || failed) {
		m->state = CFS_MEMBER_IS_LOST;
		s->replaced_ns = failed ? coordinator_now(c) : s->replaced_ns;
	} else if (cfs_member_must_leave(m, t) ||
		   (t->state == CFS_TARGET_OUT && cfs_cluster_shuns(c->node, t)) || is_dead) {
		/* The node of a member that is still leaving may then take the replacement. */
		const bool can_wait = condition > MEMBER_FAILED && count_staying(e) < e->n_members;
		/* A drain moves no member to another drained node. */
		const bool is_drain = t->state == CFS_TARGET_DRAINED && !is_dead;

		m->state = CFS_MEMBER_LEAVES;
		/* Only a removal goes ahead without a replacement. */
		if (!(is_drain ? add_member(c, shard, NULL, false) :
				 add_missing_member(c, shard)) &&
		    (t->state != CFS_TARGET_REMOVED || !count_staying(e) || can_wait))
			m->state = CFS_MEMBER_STAYS;
	}
	if (m->state != CFS_MEMBER_STAYS)
		cfs_info("shard %" PRIu32 " leaves target %" PRIu64, shard, m->target);
}

static bool is_formed(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_shard_entry *e = &c->table.shards[shard];

	for (uint64_t i = 0; i < e->n_members; i++)
		if (e->members[i].state == CFS_MEMBER_STAYS &&
		    cfs_coordinator_condition(c, shard, i) < MEMBER_FOLLOWER)
			return false;
	return true;
}

/* ---- the spread over racks ---- */

/* A member whose rack has at least two more than that of an eligible node, or NULL. */
static struct cfs_shard_member *find_crowded(struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_racks *racks = cfs_outlook_racks(c->node);
	struct cfs_shard_entry *e = &c->draft.shards[shard];
	uint16_t rack_of[CFS_SHARD_MEMBERS_MAX];
	uint8_t in_rack[CFS_MAP_NODES_MAX] = { 0 };
	struct cfs_shard_member *crowded = NULL;
	const struct cfs_target *t;
	unsigned most = 1;

	for (uint64_t i = 0; i < e->n_members; i++) {
		t = target_of(c, &e->members[i]);
		if (!t)
			return NULL;
		rack_of[i] = racks->of_node[t->node];
		in_rack[rack_of[i]]++;
	}
	for (uint64_t i = 0; i < e->n_members; i++) {
		const bool spares_leader = crowded && crowded->id == c->seen[shard].leader.member;

		if (e->members[i].flags || in_rack[rack_of[i]] < most + !spares_leader)
			continue;
		most = in_rack[rack_of[i]];
		crowded = &e->members[i];
	}
	t = crowded ? best_target(c, shard, NULL, false) : NULL;
	return t && in_rack[racks->of_node[t->node]] + 1u < most ? crowded : NULL;
}

void cfs_shard_plan_pin(struct cfs_coordinator *c, uint32_t shard)
{
	struct cfs_shard_entry *e = &c->draft.shards[shard];

	if (!find_crowded(c, shard))
		return;
	for (uint64_t i = 0; i < e->n_members; i++)
		e->members[i].flags |= CFS_MEMBER_PINNED;
}

/* One member moves at a time, and only while all are current. */
static void spread(struct cfs_coordinator *c, uint32_t shard)
{
	struct cfs_shard_entry *e = &c->draft.shards[shard];
	struct shard_seen *s = &c->seen[shard];
	struct cfs_shard_member *crowded;

	if (coordinator_now(c) < s->spread_ns + SPREAD_EVERY_NS ||
	    count_staying(e) != e->n_members || e->n_members != c->table.shards[shard].n_members ||
	    !is_formed(c, shard))
		return;
	s->spread_ns = coordinator_now(c);
	crowded = find_crowded(c, shard);
	if (!crowded || !cfs_shard_plan_member(c, shard, NULL))
		return;
	crowded->state = CFS_MEMBER_LEAVES;
	cfs_info("shard %" PRIu32 " leaves target %" PRIu64 " for another rack", shard,
		 crowded->target);
}

/* ---- one step ---- */

static void plan_shard(struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_member_report *leader = &c->seen[shard].leader;
	struct cfs_shard_entry *e = &c->draft.shards[shard];
	const struct cfs_shard_member *departed = cfs_shard_member(e, leader->departed);

	if (leader->retired) {
		cfs_info("shard %" PRIu32 " is removed", shard);
		*e = (struct cfs_shard_entry){ .state = CFS_SHARD_REMOVED,
					       .life = e->life,
					       .journals = e->journals,
					       .generation = (uint32_t)leader->next_generation };
	} else if (e->state == CFS_SHARD_FOUNDING) {
		e->state = leader->level ? CFS_SHARD_FORMING : CFS_SHARD_FOUNDING;
	} else if (e->state == CFS_SHARD_FORMING && is_formed(c, shard)) {
		cfs_info("shard %" PRIu32 " is ready", shard);
		e->state = CFS_SHARD_ACTIVE;
	} else if (e->state == CFS_SHARD_RETIRING && leader->load.volumes) {
		e->state = CFS_SHARD_DRAINING;
	} else if (departed && departed->state != CFS_MEMBER_STAYS && e->n_members > 1) {
		drop_member(e, (uint64_t)(departed - e->members));
		/* Its node is free again. */
		if (cfs_shard_is_dedicated(&c->table.shards[shard]) && !leader->load.deletion_held)
			cfs_shard_plan_fill(c, shard);
		record_vacancy(c, shard);
	} else if (!leader->load.deletion_held) {
		/* During the hold, a new member could overwrite a better survivor's checkpoint. */
		for (uint64_t i = 0; i < c->table.shards[shard].n_members; i++)
			review_member(c, shard, i);
		cfs_shard_plan_fill(c, shard);
		record_vacancy(c, shard);
		spread(c, shard);
	}
}

/* A dedicated shard stays so. */
static uint64_t seed_flags(const struct cfs_coordinator *c, const struct cfs_shard_entry *e,
			   const struct cfs_shard_seed *seed)
{
	const struct cfs_target *t = cfs_map_target(c->node->host->map, (uint32_t)seed->target);

	if (seed->life != e->life || !cfs_shard_is_dedicated(e))
		return 0;
	if (t && t->state == CFS_TARGET_DRAINED)
		return CFS_MEMBER_DEDICATED;
	return CFS_MEMBER_AWAITS_DEDICATED;
}

/* The former members stop, because they are no longer listed. */
static void adopt_seed(const struct cfs_coordinator *c, struct cfs_shard_entry *e,
		       const struct cfs_shard_seed *seed)
{
	const uint64_t flags = seed_flags(c, e, seed);

	cfs_warn("shard %" PRIu32 " restarts from the metadata recovered on target %" PRIu64,
		 cfs_member_shard(seed->member), seed->target);
	memset(e->members, 0, sizeof(e->members));
	e->members[0] = (struct cfs_shard_member){ .id = seed->member,
						   .target = seed->target,
						   .incarnation = seed->incarnation,
						   .flags = flags };
	e->n_members = 1;
	if (seed->life != e->life)
		e->voters = CFS_SHARD_VOTERS_DEFAULT;
	if (seed->life != e->life || !cfs_shard_may_have_files(e))
		e->state = CFS_SHARD_ACTIVE;
	e->life = seed->life;
	cfs_shard_give_up_unknown(e, &seed->target); /* the recovery has replaced them */
	e->generation = seed->generation;
	e->floor = cfs_generation_first_number((uint32_t)seed->generation);
}

void cfs_shard_plan(struct cfs_coordinator *c)
{
	for (uint32_t shard = 1; shard < c->table.n_shards; shard++)
		if (cfs_seed_supersedes(&c->seen[shard].seed, &c->table.shards[shard]))
			adopt_seed(c, &c->draft.shards[shard], &c->seen[shard].seed);
		else if (cfs_shard_exists(&c->table.shards[shard]) &&
			 cfs_coordinator_is_up(c, shard))
			plan_shard(c, shard);
}

/* ---- leaders ---- */

/* The index of the node that leads the shard, or -1. */
static int leading_node(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_shard_member *m =
		cfs_shard_member(&c->table.shards[shard], c->seen[shard].leader.member);
	const struct cfs_target *t = NULL;

	if (!shard)
		t = cfs_map_target(c->node->host->map, c->node->root->journal_target.id);
	else if (m && cfs_coordinator_is_up(c, shard))
		t = target_of(c, m);
	return t ? (int)t->node : -1;
}

/* A handover interrupts its shard briefly, so it must restore uploads, or even out two nodes. */
static bool is_better_leader(const struct cfs_coordinator *c, uint32_t to, uint32_t from,
			     const uint8_t *leaders)
{
	const struct cfs_survey *survey = &c->node->membership->survey;
	const enum cfs_bucket_use old_use = cfs_reported_use(survey->nodes[from]);
	const enum cfs_bucket_use new_use = cfs_reported_use(survey->nodes[to]);

	if (old_use == CFS_USE_UNUSABLE && new_use == CFS_USE_USABLE)
		return true;
	return new_use < CFS_USE_FAILING && leaders[to] + 1 < leaders[from];
}

static void choose_successor(struct cfs_coordinator *c, uint32_t shard, uint8_t *leaders)
{
	const struct cfs_shard_entry *e = &c->table.shards[shard];
	const int from = leading_node(c, shard);
	struct shard_seen *s = &c->seen[shard];
	const struct cfs_target *best = NULL;

	s->successor = 0;
	for (uint64_t i = 0; from >= 0 && i < e->n_members; i++) {
		const struct cfs_target *t = target_of(c, &e->members[i]);

		if (!t || e->members[i].state != CFS_MEMBER_STAYS ||
		    cfs_cluster_shuns(c->node, t) ||
		    cfs_coordinator_condition(c, shard, i) != MEMBER_FOLLOWER ||
		    coordinator_now(c) < s->members[i].first_ns + STEADY_NS ||
		    !is_better_leader(c, t->node, (uint32_t)from, leaders) ||
		    (best && leaders[t->node] >= leaders[best->node]))
			continue;
		best = t;
		s->successor = e->members[i].id;
	}
	if (best) {
		leaders[from]--;
		leaders[best->node]++;
	}
}

void cfs_shard_plan_leaders(struct cfs_coordinator *c)
{
	uint8_t leaders[CFS_MAP_NODES_MAX] = { 0 };

	if (coordinator_now(c) < c->balanced_ns + BALANCE_EVERY_NS)
		return;
	c->balanced_ns = coordinator_now(c);
	cfs_membership_survey(c->node->membership);
	for (uint32_t shard = 0; shard < c->table.n_shards; shard++)
		if (leading_node(c, shard) >= 0)
			leaders[leading_node(c, shard)]++;
	for (uint32_t shard = 1; shard < c->table.n_shards; shard++)
		choose_successor(c, shard, leaders);
}
