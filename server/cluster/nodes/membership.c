// SPDX-License-Identifier: MIT
/* membership.c - takes the nodes' reports, and proposes each next map; see membership.h. */
#include "server/cluster/nodes/admission.h"
#include "server/cluster/cluster.h"
#include "server/cluster/nodes/encryption.h"
#include "server/cluster/nodes/fence.h"
#include "server/cluster/map/planner.h"
#include "server/cluster/outlook.h"
#include "server/member/shard_table.h"
#include "server/meta/history.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define START_PATIENCE_NS (4 * CFS_NSEC_PER_SEC)
#define STALL_NS CFS_NSEC_PER_SEC /* between two ticks: the silence of others may be our own */
/* Each epoch makes clients fetch the map and repeat their requests, so routine changes are batched. */
#define PLAN_EVERY_NS CFS_NSEC_PER_SEC
#define REPLAN_NS (3 * CFS_NSEC_PER_SEC)

static uint64_t now(const struct cfs_membership *ms)
{
	return cfs_clock_boot_ns(ms->roster.clock);
}

static void note_own_report(struct cfs_membership *ms)
{
	struct cfs_report report;

	if (cfs_heartbeat_report(ms->node->heartbeat, &report) &&
	    cfs_roster_note(&ms->roster, &report))
		ms->surveyed_epoch = 0;
}

/* Anything that judges liveness starts here. */
static void refresh(struct cfs_membership *ms)
{
	if (now(ms) > ms->ticked_ns + STALL_NS || !ms->ticked_ns)
		ms->roster.patient_until_ns =
			cfs_max(ms->roster.patient_until_ns,
				now(ms) + (ms->ticked_ns ? CFS_NODE_DOWN_NS : START_PATIENCE_NS));
	note_own_report(ms);
}

const struct cfs_survey *cfs_membership_survey(struct cfs_membership *ms)
{
	const struct cfs_map *map = ms->node->host->map;

	refresh(ms);
	if (map && ms->surveyed_epoch != map->epoch) {
		cfs_roster_survey(&ms->roster, map, &ms->survey);
		ms->surveyed_epoch = map->epoch;
	}
	return &ms->survey;
}

const struct cfs_map_node *cfs_membership_below(struct cfs_membership *ms,
						const struct cfs_map *map, enum cfs_level level)
{
	for (const struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes;
	     node++) {
		const struct cfs_roster_entry *entry = cfs_roster_find(&ms->roster, node->addr);

		if (cfs_roster_node_live(&ms->roster, entry) != CFS_LIVE_UP ||
		    cfs_report_level(&entry->report) < level)
			return node;
	}
	return NULL;
}

/* A new cluster starts at the highest level that all its founders can follow. */
int cfs_membership_propose(struct cfs_membership *ms, struct cfs_map *map)
{
	struct cfs_meta *meta = ms->node->root->meta;
	const bool is_new = !ms->node->host->map && !cfs_meta_founded_ns(meta);

	if (is_new && !cfs_membership_below(ms, map, CFS_LEVEL_MAX))
		return cfs_membership_propose_at(ms, map, CFS_LEVEL_MAX);
	if (!cfs_migration_is_due(ms->node))
		return cfs_membership_propose_at(ms, map, cfs_meta_level(meta));
	if (!cfs_migration_may_begin(ms->node, map))
		return -EAGAIN;
	if (!is_new)
		cfs_info("migrating the metadata from format level %u to %u", cfs_meta_level(meta),
			 CFS_LEVEL_SERVED);
	return cfs_membership_propose_at(ms, map, CFS_LEVEL_SERVED);
}

int cfs_membership_propose_at(struct cfs_membership *ms, struct cfs_map *map, enum cfs_level level)
{
	int rc;

	if (ms->proposed_index)
		return -EAGAIN;
	map->epoch++;
	cfs_map_allow_degraded(map);
	rc = cfs_cluster_propose_map(ms->node, map, level, &ms->proposed_index);
	if (rc)
		ms->proposed_index = 0;
	return rc == -EBUSY || rc == -ENOTCONN ? -EAGAIN : rc;
}

/* Records what recovery has found. True if that changes the map. */
static bool settle(const struct cfs_recovery *recovery, struct cfs_map *map)
{
	uint32_t count;
	const uint32_t *groups = cfs_recovery_active(recovery, &count);
	bool changed = false;

	for (const uint32_t *pg = groups; pg < groups + count; pg++) {
		const enum cfs_group_verdict verdict = cfs_recovery_verdict(recovery, map, *pg);
		const uint32_t released = cfs_recovery_released(recovery, map, *pg);

		if (released)
			cfs_map_drop_previous(map, *pg, released);
		if (verdict == CFS_GROUP_IS_CLEAN)
			cfs_map_clean(map, *pg);
		if (verdict == CFS_GROUP_IS_DIRTY)
			map->pools[cfs_pg_pool(*pg)].dirty[cfs_map_row(map, *pg)] = true;
		changed |= verdict != CFS_GROUP_AS_IT_IS || released;
	}
	return changed;
}

/* True if that changes the map. */
static bool add_found_holders(struct cfs_recovery *recovery, struct cfs_map *map)
{
	struct cfs_found_holder found;
	bool changed = false;

	while (cfs_recovery_take_found(recovery, &found))
		changed |= cfs_map_add_previous(map, found.pg, found.slot, found.target);
	return changed;
}

/* 0 if the node has not said. */
static uint32_t copies_of(const struct cfs_membership *ms, const struct cfs_map_node *node)
{
	const struct cfs_roster_entry *entry = cfs_roster_find(&ms->roster, node->addr);

	return entry ? cfs_report_copies(&entry->report) : 0;
}

/* The founder with the lowest id decides the replica count, whichever has won the election. */
static void choose_first_copies(const struct cfs_membership *ms, struct cfs_map *map)
{
	const struct cfs_map_node *first = map->nodes, *end = map->nodes + map->n_nodes;
	uint32_t copies;

	for (const struct cfs_map_node *node = map->nodes; node < end; node++)
		if (node->id < first->id)
			first = node;
	copies = map->n_nodes ? copies_of(ms, first) : 0;
	if (!copies || copies > cfs_min(map->n_nodes, CFS_MAP_REPLICAS_MAX))
		return;
	map->pools[CFS_POOL_REPLICATED].width = copies;
	for (const struct cfs_map_node *node = map->nodes; node < end; node++)
		if (copies_of(ms, node) && copies_of(ms, node) != copies)
			cfs_warn("copies = %u of %s is ignored: the first member, %s, has %u",
				 copies_of(ms, node), node->addr, first->addr, copies);
}

static bool is_paused(const struct cfs_membership *ms)
{
	return now(ms) < ms->stop_question.waits_until_ns;
}

/* Rebalancing goes on as soon as a pause ends, or a loop around ok-to-stop could starve it. */
static bool is_plan_due(const struct cfs_membership *ms, const struct cfs_map *map)
{
	return ms->planned_epoch != map->epoch || now(ms) >= ms->replan_ns ||
	       (ms->planned_in_pause && !is_paused(ms));
}

/* As cfs_plan(). */
static int plan(struct cfs_membership *ms, struct cfs_map *map)
{
	const struct cfs_host *host = ms->node->host;
	struct cfs_plan_space *space = cfs_outlook_plan_space(ms->node, map);
	const bool paused = is_paused(ms);

	ms->planned_in_pause = paused;
	ms->replan_ns = space ? now(ms) + REPLAN_NS : UINT64_MAX;
	return cfs_plan_with(map, !host->p.no_balance && !paused, host->p.split_slots, space);
}

/* Return: 1 if it has changed the map, 0 or -errno. */
static int improve(struct cfs_membership *ms, struct cfs_map *map)
{
	const struct cfs_cluster_node *n = ms->node;
	int changed = cfs_map_update(ms, map), rc;

	if (changed < 0)
		return changed;
	if (!n->host->map) {
		const uint32_t restored = (uint32_t)cfs_meta_tier(n->root->meta)->min_groups;
		struct cfs_shard_table table;

		rc = cfs_shard_table_read(n->root->meta, &table);
		if (rc)
			return rc;
		map->shards = cfs_max(map->shards, (uint32_t)table.n_shards);
		choose_first_copies(ms, map);
		rc = restored ? cfs_plan_restored_pool(map, restored) :
				cfs_plan_pool(map, CFS_POOL_REPLICATED);
		return rc == -ENOSPC ? -EAGAIN : rc ? rc : 1;
	}
	changed |= n->host->map->legacy || cfs_migration_is_due(n);
	if (!cfs_replica_leads(n->root) || now(ms) < ms->next_plan_ns)
		return changed;
	changed |= settle(n->recovery, map);
	changed |= add_found_holders(n->recovery, map);
	if (cfs_plan_needs_large(map, n->host->p.split_slots)) {
		cfs_info("the cluster map is enlarged");
		changed = map->large = true;
	}
	if (!changed && !is_plan_due(ms, map))
		return 0;
	rc = plan(ms, map);
	if (rc < 0)
		return rc;
	if (changed || rc)
		ms->next_plan_ns = now(ms) + PLAN_EVERY_NS;
	else
		ms->planned_epoch = map->epoch;
	return changed | rc;
}

int cfs_membership_update(struct cfs_membership *ms)
{
	const struct cfs_cluster_node *n = ms->node;
	struct cfs_map *map;
	int rc;

	if (ms->proposed_index || (!cfs_replica_leads(n->root) && !cfs_admission_tick(ms)))
		return -EAGAIN;
	refresh(ms);
	/* Each draft would log its changes again while the migration waits. */
	if (n->host->map && cfs_migration_is_due(n) &&
	    !cfs_migration_may_begin(ms->node, n->host->map))
		return -EAGAIN;
	map = n->host->map ? cfs_map_copy(n->host->map) :
			     cfs_map_new(cfs_max(n->host->p.copies, 1u));
	if (!map)
		return -ENOMEM;
	cfs_cluster_withhold(ms->node);
	rc = improve(ms, map);
	if (rc == 1) {
		rc = cfs_membership_propose(ms, map);
		rc = rc ? rc : -EAGAIN;
	}
	cfs_map_put(map);
	return rc;
}

bool cfs_membership_awaits_pool(struct cfs_membership *ms, enum cfs_pool_id pool)
{
	const struct cfs_map *current = ms->node->host->map;
	struct cfs_map *map;
	int rc;

	if (current->pools[pool].n_pgs || !cfs_map_pool_possible(current, pool))
		return false;
	map = cfs_map_copy(current);
	rc = map ? cfs_plan_pool(map, pool) : -ENOMEM;
	if (!rc)
		rc = cfs_membership_propose(ms, map);
	cfs_map_put(map);
	return !rc || rc == -EAGAIN;
}

static void report_damage(struct cfs_membership *ms)
{
	const struct cfs_survey *survey = cfs_membership_survey(ms);
	const struct cfs_map *map = ms->node->host->map;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		struct cfs_roster_entry *entry = survey->nodes[map->targets[i].node];
		const struct cfs_target_report *t = survey->targets[i];
		uint64_t *seen = t ? &entry->damage_seen[t - entry->report.targets] : NULL;

		if (!t || *seen == cfs_le64_to_cpu(t->damage))
			continue;
		*seen = cfs_le64_to_cpu(t->damage);
		cfs_recovery_suspect(ms->node->recovery, map->targets[i].id,
				     cfs_le64_to_cpu(t->damaged_groups));
	}
}

void cfs_membership_tick(struct cfs_membership *ms)
{
	refresh(ms);
	ms->ticked_ns = now(ms);
	ms->surveyed_epoch = 0;
	if (cfs_replica_leads(ms->node->root))
		cfs_admission_tick(ms);
	cfs_cluster_look_at_map(ms->node);
	if (cfs_replica_leads(ms->node->root))
		report_damage(ms);
	else if (ms->node->host->map)
		cfs_map_watch_down(ms);
}

bool cfs_membership_is_ahead(struct cfs_membership *ms)
{
	const struct cfs_survey *survey = cfs_membership_survey(ms);
	const struct cfs_map *map = ms->node->host->map;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_roster_entry *entry = survey->nodes[map->targets[i].node];
		const struct cfs_target_report *t = survey->targets[i];

		if (cfs_roster_target_live(&ms->roster, entry, t) ==
		    (map->targets[i].up ? CFS_LIVE_DOWN : CFS_LIVE_UP))
			return true;
		if (t && map->targets[i].up &&
		    (entry->damage_seen[t - entry->report.targets] != cfs_le64_to_cpu(t->damage) ||
		     map->targets[i].incarnation != cfs_le64_to_cpu(t->incarnation)))
			return true;
	}
	return false;
}

/* A removed machine may still advertise the address that its successor has now. */
static bool usurps_address(const struct cfs_membership *ms, const struct cfs_report *report)
{
	const struct cfs_roster_entry *holder = cfs_roster_find(&ms->roster, report->head.addr);
	const struct cfs_map *map = ms->node->host->map;

	return map && cfs_roster_node_live(&ms->roster, holder) == CFS_LIVE_UP &&
	       !cfs_report_has_known_disk(map, report) &&
	       cfs_report_has_known_disk(map, &holder->report) && report->facts.mark.founded_ns;
}

void cfs_membership_on_report(struct cfs_membership *ms, const struct cfs_report *report,
			      struct cfs_report_reply *reply)
{
	struct cfs_roster_entry *entry;
	bool news;

	reply->generation = cfs_cpu_to_le32(cfs_fence_generation(ms->node));
	if (!strcmp(report->head.addr, ms->node->host->advertise))
		return;
	if (cfs_le64_to_cpu(report->facts.mark.founded_ns) == ms->node->lineage.mark.founded_ns &&
	    cfs_fence_meet(ms->node, cfs_le32_to_cpu(report->facts.generation)))
		return;
	if (usurps_address(ms, report))
		return;
	if (cfs_report_has(report, CFS_REPORT_STOPPING) && ms->node->health)
		cfs_health_node_stops(ms->node->health);
	news = cfs_roster_note(&ms->roster, report);
	if (news)
		ms->surveyed_epoch = ms->inventory = 0;
	entry = cfs_roster_find(&ms->roster, report->head.addr);
	if (!entry)
		return;
	if (ms->node->root->raft_leads) {
		cfs_admission_judge(ms, entry);
		cfs_admission_reply(ms, entry, reply);
	} else {
		cfs_admission_follow(ms, report, reply);
	}
	if (news) {
		cfs_lineage_update_floor(ms->node);
		cfs_cluster_look_at_map(ms->node);
	}
}

void cfs_membership_on_disconnect(struct cfs_membership *ms, const char *addr)
{
	struct cfs_roster_entry *entry = cfs_roster_find(&ms->roster, addr);

	if (entry)
		entry->disconnected = true;
}

void cfs_membership_reset(struct cfs_membership *ms)
{
	ms->proposed_index = ms->planned_epoch = ms->inventory = ms->surveyed_epoch = 0;
	ms->stop_question.asked_ns = 0;
	ms->grants.count = 0;
	for (unsigned i = 0; i < ms->roster.count; i++) {
		struct cfs_roster_entry *entry = ms->roster.entries[i];

		memset(entry->damage_seen, 0, sizeof(entry->damage_seen));
		entry->verdict = CFS_VERDICT_NONE;
		entry->withheld = 0;
	}
}

struct cfs_membership *cfs_membership_new(struct cfs_cluster_node *n)
{
	struct cfs_membership *ms = calloc(1, sizeof(*ms));

	if (ms) {
		ms->node = n;
		ms->roster.clock = n->host->p.clock;
	}
	return ms;
}

void cfs_membership_free(struct cfs_membership *ms)
{
	if (ms)
		cfs_roster_clear(&ms->roster);
	free(ms);
}
