// SPDX-License-Identifier: MIT
/* coordinator.c - reports, views, and the shard table in the log; see coordinator.h. */
#include "server/cluster/shards/coordinator_i.h"

#include "server/cluster/outlook.h"
#include "server/cluster/s3.h"
#include "server/meta/generation.h"
#include "server/meta/level.h"
#include "server/meta/history.h"
#include "server/meta/shards.h"
#include "server/member/load.h"
#include "server/s3/cluster_key.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SILENCE_NS (2 * CFS_NSEC_PER_SEC)
#define LAG_NS (2 * CFS_NSEC_PER_SEC)
#define SAVE_EVERY_NS (5 * CFS_NSEC_PER_SEC) /* floors and reservations, while they change */

/* ---- what the reports say ---- */

static bool is_recent(const struct cfs_coordinator *c, uint64_t ns)
{
	return ns && coordinator_now(c) < ns + SILENCE_NS;
}

bool cfs_coordinator_is_up(const struct cfs_coordinator *c, uint32_t shard)
{
	return !shard || is_recent(c, c->seen[shard].leader_ns);
}

bool cfs_coordinator_is_down(const struct cfs_coordinator *c, uint32_t shard)
{
	return shard && coordinator_now(c) >
				cfs_max(c->seen[shard].leader_ns, c->since_ns) + SHARD_PATIENCE_NS;
}

int cfs_coordinator_held_shard(const struct cfs_coordinator *c)
{
	int rc = 0;

	for (uint32_t shard = 1; shard < c->table.n_shards; shard++) {
		if (!cfs_shard_exists(&c->table.shards[shard]) || cfs_coordinator_is_down(c, shard))
			continue;
		if (c->seen[shard].leader.load.deletion_held)
			return (int)shard;
		if (!cfs_coordinator_is_up(c, shard))
			rc = -EAGAIN;
	}
	return rc;
}

uint32_t cfs_coordinator_shard_below_level(const struct cfs_coordinator *c)
{
	for (uint32_t shard = 1; shard < c->table.n_shards; shard++) {
		const uint64_t state = c->table.shards[shard].state;
		const bool serves = state == CFS_SHARD_ACTIVE || state == CFS_SHARD_DRAINING;

		if (serves && !cfs_coordinator_is_down(c, shard) &&
		    c->seen[shard].leader.level < cfs_meta_level(c->node->root->meta))
			return shard;
	}
	return 0;
}

static bool is_voter(const struct shard_seen *s, uint64_t member)
{
	for (unsigned i = 0; i < CFS_SHARD_MEMBERS_MAX; i++)
		if (s->leader.voters[i] == member)
			return true;
	return !s->leader.member;
}

/* A node that stops says so before its members fall silent. */
static bool node_is_down(const struct cfs_coordinator *c, const struct cfs_shard_member *m)
{
	const struct cfs_roster *roster = &c->node->membership->roster;
	const struct cfs_map *map = c->node->host->map;
	const struct cfs_target *t = cfs_map_target(map, (uint32_t)m->target);

	return !t ||
	       cfs_roster_node_live(roster, cfs_roster_find(roster, map->nodes[t->node].addr)) ==
		       CFS_LIVE_DOWN;
}

enum member_condition cfs_coordinator_condition(const struct cfs_coordinator *c, uint32_t shard,
						uint64_t index)
{
	const struct shard_seen *s = &c->seen[shard];
	const struct member_seen *m = &s->members[index];

	if (!is_recent(c, m->heard_ns) || node_is_down(c, &c->table.shards[shard].members[index]))
		return MEMBER_DOWN;
	if (m->phase == CFS_MEMBER_FAILED)
		return MEMBER_FAILED;
	if (m->phase == CFS_MEMBER_STARTING)
		return MEMBER_STARTING;
	if (m->phase == CFS_MEMBER_LEADING && m->id == s->leader.member)
		return MEMBER_LEADER;
	if (!is_voter(s, m->id))
		return MEMBER_LEARNER;
	return m->applied < s->due_index ? MEMBER_LAGGING : MEMBER_FOLLOWER;
}

static void take_member(struct cfs_coordinator *c, const struct cfs_member_report *report)
{
	const struct cfs_shard_entry *e = &c->table.shards[cfs_member_shard(report->member)];
	const struct cfs_shard_member *listed = cfs_shard_member(e, report->member);
	struct shard_seen *s = &c->seen[cfs_member_shard(report->member)];
	struct member_seen *m = listed ? &s->members[listed - e->members] : NULL;

	if (report->seed.member == report->member && cfs_seed_supersedes(&report->seed, e))
		s->seed = report->seed;
	if (!m || report->phase > CFS_MEMBER_FAILED)
		return;
	m->heard_ns = coordinator_now(c);
	m->phase = (enum cfs_member_phase)report->phase;
	m->applied = report->applied;
	if (m->phase == CFS_MEMBER_FAILED || m->phase == CFS_MEMBER_STARTING)
		return;
	if (!is_recent(c, m->last_ns))
		m->first_ns = m->heard_ns;
	m->last_ns = m->heard_ns;
	s->floor = cfs_max(s->floor, report->applied);
	if (m->phase != CFS_MEMBER_LEADING || report->term < s->leader.term)
		return;
	s->leader = *report;
	s->leader_ns = m->heard_ns;
	for (enum cfs_pool_id pool = 0; pool < CFS_POOLS; pool++)
		if (report->wanted_pools >> pool & 1)
			cfs_membership_awaits_pool(c->node->membership, pool);
}

void cfs_coordinator_take_report(struct cfs_coordinator *c, const struct cfs_shard_report *report)
{
	cfs_shard_take_unknown(c, report);
	for (uint64_t i = 0; i < report->n_members; i++)
		take_member(c, &report->members[i]);
}

void cfs_coordinator_serve(struct cfs_coordinator *c, struct cfs_caller *caller,
			   const struct cfs_msg *msg)
{
	const struct cfs_host *host = c->node->host;
	struct cfs_shard_report report;

	if (cfs_shard_report_decode(msg->body, cfs_le32_to_cpu(msg->hdr.body_len), &report)) {
		cfs_caller_reply(caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	cfs_coordinator_take_report(c, &report);
	cfs_caller_reply(caller, &msg->hdr, 0, host->scratch,
			 (uint32_t)cfs_shard_view_encode(
				 host->scratch, cfs_directory_view(host->directory), &report));
}

/* ---- what depends on a node or a target ---- */

static bool is_on(const struct cfs_map *map, const struct cfs_shard_member *m,
		  const struct cfs_map_node *node, uint32_t target)
{
	const struct cfs_target *t = node ? cfs_map_target(map, (uint32_t)m->target) : NULL;

	return node ? t && map->nodes[t->node].id == node->id : m->target == target;
}

uint64_t cfs_coordinator_shards_on(const struct cfs_coordinator *c, const struct cfs_map *map,
				   const struct cfs_map_node *node, uint32_t target)
{
	uint64_t shards = 0;

	for (uint32_t shard = 1; shard < c->table.n_shards; shard++)
		for (uint64_t i = 0; i < c->table.shards[shard].n_members; i++)
			if (is_on(map, &c->table.shards[shard].members[i], node, target))
				shards |= 1ull << shard;
	return shards;
}

int cfs_coordinator_depends_on(const struct cfs_coordinator *c, const struct cfs_map_node *node,
			       uint32_t target)
{
	for (uint32_t shard = 1; shard < c->table.n_shards; shard++) {
		const struct cfs_shard_entry *e = &c->table.shards[shard];
		unsigned voters = 0, others = 0;
		bool involved = false;

		for (uint64_t i = 0; i < e->n_members; i++) {
			const bool here = is_on(c->node->host->map, &e->members[i], node, target);

			involved |= here;
			voters += is_voter(&c->seen[shard], e->members[i].id);
			others +=
				!here && cfs_coordinator_condition(c, shard, i) >= MEMBER_FOLLOWER;
		}
		if (involved && others <= voters / 2)
			return coordinator_now(c) < c->since_ns + SHARD_PATIENCE_NS ? -EAGAIN :
										      (int)shard;
	}
	return 0;
}

struct cfs_raft_group cfs_coordinator_group(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_shard_entry *e = &c->table.shards[shard];
	struct cfs_raft_group group = { 0 };

	for (uint64_t i = 0; i < e->n_members; i++) {
		group.voters += is_voter(&c->seen[shard], e->members[i].id);
		if (cfs_coordinator_condition(c, shard, i) >= MEMBER_FOLLOWER)
			group.targets[group.count++] = (uint32_t)e->members[i].target;
	}
	return group;
}

struct cfs_raft_group cfs_coordinator_next_group(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_shard_entry *e = &c->table.shards[shard];
	struct cfs_raft_group group = { 0 };

	for (uint64_t i = 0; i < e->n_members; i++) {
		if (e->members[i].state != CFS_MEMBER_STAYS)
			continue;
		group.voters++;
		if (cfs_coordinator_condition(c, shard, i) >= MEMBER_LEARNER)
			group.targets[group.count++] = (uint32_t)e->members[i].target;
	}
	return group;
}

bool cfs_coordinator_has_learner(const struct cfs_coordinator *c, uint32_t shard,
				 const struct cfs_map_node *node)
{
	const struct cfs_shard_entry *e = &c->table.shards[shard];

	for (uint64_t i = 0; i < e->n_members; i++)
		if (e->members[i].state == CFS_MEMBER_STAYS &&
		    is_on(c->node->host->map, &e->members[i], node, 0) &&
		    cfs_coordinator_condition(c, shard, i) == MEMBER_LEARNER)
			return true;
	return false;
}

/* ---- the view ---- */

static struct cfs_shard_status status_of(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct shard_seen *s = &c->seen[shard];
	struct cfs_shard_status status = { .up = cfs_coordinator_is_up(c, shard),
					   .leader = s->leader.member,
					   .term = s->leader.term,
					   .successor = s->successor,
					   .floor = s->floor,
					   .budget = s->budget,
					   .load = s->leader.load };

	if (shard)
		status.load.trash =
			cfs_trash_offer_later(status.load.trash, coordinator_now(c) - s->leader_ns);
	for (uint64_t i = 0; i < c->table.shards[shard].n_members; i++)
		if (cfs_coordinator_condition(c, shard, i) >= MEMBER_LEARNER)
			status.running |= 1u << i;
	return status;
}

static int publish(struct cfs_coordinator *c)
{
	struct cfs_cluster_node *n = c->node;
	struct cfs_shard_view *view = cfs_shard_view_new(n->host->map->n_targets);
	const struct cfs_space space = cfs_outlook_space(n);
	const struct cfs_survey *survey = cfs_membership_survey(n->membership);

	if (!view)
		return -ENOMEM;
	view->made_ns = coordinator_now(c);
	view->table = c->table;
	view->head.table_version = c->table.version;
	view->head.deletion_held = cfs_meta_holds_deletion(n->root->meta);
	view->level = cfs_meta_level(n->root->meta);
	view->head.s3 = n->tier != NULL;
	view->head.s3_tiered = cfs_cluster_s3_is_tiered(n);
	view->key_tag = cfs_cluster_key_tag(n->root->meta);
	view->head.total_bytes = space.total_bytes;
	view->head.free_bytes = space.free_bytes;
	view->withheld_bytes = space.withheld_bytes;
	view->rebuild_waits = cfs_outlook_rebuild_waits(n);
	cfs_shard_divide_space(c, view->head.free_bytes);
	for (uint32_t i = 0; i < c->table.n_shards; i++)
		view->status[i] = status_of(c, i);
	for (uint32_t i = 0; i < view->head.n_targets; i++)
		if (survey->targets[i])
			view->targets[i] = *survey->targets[i];
	cfs_directory_set(n->host->directory, view);
	cfs_shard_view_put(view);
	return 0;
}

/* ---- the table ---- */

const struct cfs_shard_table *cfs_coordinator_table(const struct cfs_coordinator *c)
{
	return &c->table;
}

static void follow_entry(struct cfs_coordinator *c, const struct cfs_shard_entry *e,
			 struct shard_seen *s)
{
	const struct shard_seen old = *s;

	if (s->life != e->life || s->generation != e->generation || !cfs_shard_exists(e))
		*s = (struct shard_seen){ .life = e->life,
					  .generation = e->generation,
					  .floor = e->floor,
					  .due_index = e->floor,
					  .leader.load = {
						  .volumes = e->volumes,
						  .has_blobs = e->has_blobs,
						  .claim = { .claimed = e->reserved_bytes,
							     .reserved = e->reserved_bytes } } };
	for (uint64_t i = 0; i < e->n_members; i++) {
		s->members[i] = (struct member_seen){ .id = e->members[i].id,
						      .first_ns = coordinator_now(c),
						      .last_ns = coordinator_now(c) };
		for (unsigned k = CFS_SHARD_MEMBERS_MAX; k-- > 0;)
			if (old.members[k].id == e->members[i].id)
				s->members[i] = old.members[k];
	}
}

static int load_table(struct cfs_coordinator *c)
{
	const int rc = cfs_shard_table_read(c->node->root->meta, &c->table);

	if (rc) {
		cfs_err("cannot read the shard table: %s", strerror(-rc));
		return rc;
	}
	c->proposing = false;
	for (uint32_t i = 1; i < c->table.n_shards; i++)
		follow_entry(c, &c->table.shards[i], &c->seen[i]);
	return 0;
}

/* It follows the file system's age, so that no life is repeated after a restore from S3. */
uint64_t cfs_coordinator_next_version(const struct cfs_coordinator *c)
{
	const uint64_t founded_ns = cfs_meta_founded_ns(c->node->root->meta);
	const uint64_t now_ns = cfs_max(cfs_clock_real_ns(c->node->host->p.clock), founded_ns);
	const uint32_t generation = cfs_max((uint32_t)((now_ns - founded_ns) / CFS_NSEC_PER_SEC),
					    cfs_generation_of(c->node->root->raft_term));

	return cfs_max(c->table.version, cfs_generation_start(generation)) + 1;
}

void cfs_coordinator_propose(struct cfs_coordinator *c)
{
	uint8_t encoded[sizeof(c->draft)];

	if (c->proposing)
		return;
	cfs_shard_record_former(c);
	c->draft.version = cfs_coordinator_next_version(c);
	c->proposing = true;
	if (cfs_shard_propose(c->node->root->shard, CFS_LOG_SHARDS, encoded,
			      cfs_shard_table_put(encoded, &c->draft)))
		c->proposing = false;
}

int cfs_coordinator_applied(struct cfs_coordinator *c)
{
	int rc;

	if (cfs_meta_shard_table_version(c->node->root->meta) == c->table.version)
		return 0;
	rc = load_table(c);
	return rc ? rc : publish(c);
}

/* The shards still use the budgets of the last view that this server got as a follower. */
int cfs_coordinator_lead(struct cfs_coordinator *c)
{
	const struct cfs_shard_view *last = cfs_directory_view(c->node->host->directory);
	int rc;

	memset(c->seen, 0, sizeof(c->seen));
	c->since_ns = c->ticked_ns = c->balanced_ns = coordinator_now(c);
	rc = load_table(c);
	if (rc || !c->node->host->map)
		return rc;
	for (uint32_t i = 0;
	     i < c->table.n_shards && cfs_directory_is_fresh(c->node->host->directory); i++)
		c->seen[i].budget = last->status[i].budget;
	rc = publish(c);
	cfs_replica_follow_view(c->node->root);
	return rc;
}

static void track_progress(struct cfs_coordinator *c)
{
	const uint64_t now_ns = coordinator_now(c);
	const bool due = now_ns >= c->due_ns + LAG_NS, save = now_ns >= c->saved_ns + SAVE_EVERY_NS;

	for (uint32_t i = 1; i < c->table.n_shards; i++) {
		struct cfs_shard_entry *e = &c->draft.shards[i];
		struct shard_seen *s = &c->seen[i];

		if (due) {
			s->due_index = cfs_max(s->due_index, s->next_due_index);
			s->next_due_index = s->floor;
		}
		if (save && cfs_shard_exists(e)) {
			e->floor = s->floor;
			e->reserved_bytes = s->leader.load.claim.reserved;
			e->has_blobs = s->leader.load.has_blobs;
			e->volumes = s->leader.load.volumes;
		}
	}
	c->due_ns = due ? now_ns : c->due_ns;
	c->saved_ns = save ? now_ns : c->saved_ns;
}

void cfs_coordinator_tick(struct cfs_coordinator *c)
{
	if (!is_recent(c, c->ticked_ns)) /* the silence of others may be our own */
		c->since_ns = coordinator_now(c);
	c->ticked_ns = coordinator_now(c);
	c->seen[0].leader.load = cfs_replica_load(c->node->root);
	c->draft = c->table;
	track_progress(c);
	if (!c->proposing) {
		cfs_shard_record_unknown(c);
		cfs_shard_plan(c);
	}
	if (c->node->host->map->shards < c->table.n_shards)
		(void)cfs_shard_announce(c);
	cfs_shard_plan_leaders(c);
	if (memcmp(&c->draft, &c->table, sizeof(c->table)) != 0)
		cfs_coordinator_propose(c);
	(void)publish(c); /* the last view has the same table */
	cfs_replica_follow_view(c->node->root);
}

struct cfs_coordinator *cfs_coordinator_new(struct cfs_cluster_node *node)
{
	struct cfs_coordinator *c = calloc(1, sizeof(*c));

	if (c)
		c->node = node;
	return c;
}
