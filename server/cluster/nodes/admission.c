// SPDX-License-Identifier: MIT
/* admission.c - see admission.h. */
#include "server/cluster/nodes/admission.h"

#include "base/hash.h"
#include "server/cluster/nodes/encryption.h"
#include "server/cluster/nodes/fence.h"
#include "server/cluster/nodes/members_i.h"
#include "server/meta/history.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* ---- inventories ---- */

/* 0: there is none, as with added shards, whose objects change without this log. */
static uint64_t inventory(const struct cfs_cluster_node *n)
{
	uint64_t hash = n->host->map ? cfs_meta_objects_version(n->root->meta) : 0;

	if (!hash || n->host->map->shards > 1)
		return 0;
	for (const struct cfs_map_pool *pool = n->host->map->pools;
	     pool < n->host->map->pools + CFS_POOLS; pool++) {
		hash = cfs_hash_u64(hash + pool->width);
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			hash = cfs_hash_u64(hash + n->host->map->targets[pool->rows[i]].id);
	}
	return hash | 1;
}

static uint64_t proven_inventory(struct cfs_membership *ms)
{
	const struct cfs_cluster_node *n = ms->node;
	const struct cfs_replica_counts *counts;
	struct cfs_census census;

	if (!cfs_replica_leads(n->root) || !cfs_meta_objects_version(n->root->meta))
		return 0;
	cfs_recovery_census(n->recovery, &census);
	counts = &census.counts;
	if (census.counting || census.dirty_groups || counts->degraded || counts->unreachable ||
	    counts->lost || counts->repairable || cfs_membership_is_ahead(ms))
		return 0;
	return inventory(n);
}

bool cfs_admission_is_complete(const struct cfs_membership *ms, const struct cfs_report *report,
			       const struct cfs_target_report *target, uint64_t *cache)
{
	const uint64_t held = cfs_report_inventory(report, (size_t)(target - report->targets));

	if (held && !*cache)
		*cache = inventory(ms->node);
	return held && held == *cache;
}

/* ---- verdicts ---- */

/* The original has gone on reporting since this node appeared, so it has not merely moved. */
static bool is_duplicate(struct cfs_membership *ms, const struct cfs_roster_entry *entry)
{
	const struct cfs_target_report *first = &entry->report.targets[0], *original;
	const struct cfs_map *map = ms->node->host->map;
	const struct cfs_target *t = map ? cfs_map_target(map, cfs_le32_to_cpu(first->id)) : NULL;
	const struct cfs_survey *survey;

	if (!t || !strcmp(map->nodes[t->node].addr, entry->report.head.addr))
		return false;
	survey = cfs_membership_survey(ms);
	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (survey->nodes[i] == entry)
			return false;
	original = survey->targets[t - map->targets];
	return original && survey->nodes[t->node]->heard_ns > entry->since_ns + CFS_NODE_DOWN_NS &&
	       cfs_same_disk(cfs_le64_to_cpu(original->incarnation),
			     cfs_le64_to_cpu(first->incarnation));
}

static bool has_earlier_log(const struct cfs_membership *ms, const struct cfs_report *report)
{
	const uint64_t applied = cfs_le64_to_cpu(report->head.applied);

	return applied && applied < cfs_generation_first_number(cfs_fence_generation(ms->node));
}

void cfs_admission_judge(struct cfs_membership *ms, struct cfs_roster_entry *entry)
{
	const struct cfs_mark mark = cfs_mark_decode(&entry->report.facts.mark);
	const struct cfs_mark oldest = cfs_mark_decode(&entry->report.facts.oldest_mark);
	enum cfs_verdict verdict = cfs_lineage_judge(ms->node, &mark, &oldest);

	if (cfs_report_level(&entry->report) < cfs_meta_level(ms->node->root->meta))
		verdict = CFS_VERDICT_OUTDATED;
	else if (verdict == CFS_VERDICT_ACCEPTED && has_earlier_log(ms, &entry->report))
		verdict = CFS_VERDICT_FENCED;
	else if (verdict == CFS_VERDICT_ACCEPTED && is_duplicate(ms, entry))
		verdict = CFS_VERDICT_DUPLICATE;
	else if (verdict <= CFS_VERDICT_ACCEPTED &&
		 cfs_encryption_refuses(ms->node, &entry->report))
		verdict = CFS_VERDICT_PLAIN;
	if (verdict == entry->verdict)
		return;
	if (verdict > CFS_VERDICT_ACCEPTED)
		cfs_warn("server %s is not used: it %s", entry->report.head.addr,
			 cfs_verdict_text(verdict));
	entry->verdict = verdict;
	ms->surveyed_epoch = 0;
}

static void fill_reply(const struct cfs_membership *ms, enum cfs_verdict verdict,
		       struct cfs_report_reply *reply)
{
	const struct cfs_mark mark = cfs_lineage_current(ms->node);

	reply->verdict = cfs_cpu_to_le32(verdict);
	reply->generation = cfs_cpu_to_le32(cfs_fence_generation(ms->node));
	if (verdict != CFS_VERDICT_ACCEPTED)
		return;
	reply->mark = cfs_mark_encode(&mark);
	reply->inventory = cfs_cpu_to_le64(ms->inventory);
}

/* A metadata server of another file system, which counts this address among its members. */
static bool is_strange_server(const struct cfs_membership *ms, const struct cfs_roster_entry *entry)
{
	if (entry->verdict != CFS_VERDICT_FOREIGN ||
	    cfs_report_has(&entry->report, CFS_REPORT_STORAGE))
		return false;
	for (unsigned i = 0; i < ms->node->members->count; i++) {
		const struct member *m = &ms->node->members->m[i];

		if (m->role && !strcmp(m->addr, entry->report.head.addr))
			return false;
	}
	return true;
}

/* A member that was wiped, and started without the list of the others, has founded alone. */
static void yield_if_younger(struct cfs_cluster_node *n, const struct cfs_report *report)
{
	if (!cfs_raft_log_only_voter(n->root->raft) ||
	    cfs_le64_to_cpu(report->facts.mark.founded_ns) > cfs_meta_founded_ns(n->root->meta))
		return;
	snprintf(n->host->why, sizeof(n->host->why),
		 "%s counts this server as a member of an older file system with the same UUID: "
		 "to rejoin, set [cluster] members, format this server's targets and empty its "
		 "state directory; otherwise stop that server",
		 report->head.addr);
	cfs_host_fail(n->host, -ESTALE, n->host->why);
}

/* That file system's leader may have deposed this server with its higher term. */
void cfs_admission_follow(struct cfs_membership *ms, const struct cfs_report *report,
			  struct cfs_report_reply *reply)
{
	const uint64_t theirs = cfs_le64_to_cpu(report->facts.mark.founded_ns);
	const struct cfs_replica *root = ms->node->root;

	/* A storage node would fetch the map from here, and then take data. */
	if (cfs_encryption_refuses(ms->node, report))
		reply->verdict = cfs_cpu_to_le32(CFS_VERDICT_PLAIN);
	if (ms->node->host->phase == CFS_HOST_SERVING && theirs &&
	    theirs < cfs_meta_founded_ns(root->meta) && !cfs_report_has(report, CFS_REPORT_STORAGE))
		yield_if_younger(ms->node, report);
}

/* Blank disks that take a node's place at a new address must stay blank until the map has that. */
static bool awaits_move(struct cfs_membership *ms, const struct cfs_roster_entry *entry)
{
	const struct cfs_map *map = ms->node->host->map;
	const struct cfs_survey *survey;

	if (!map || entry->verdict != CFS_VERDICT_ACCEPTED || !cfs_report_is_blank(&entry->report))
		return false;
	survey = cfs_membership_survey(ms);
	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (survey->nodes[i] == entry)
			return strcmp(map->nodes[i].addr, entry->report.head.addr) != 0;
	return false;
}

/* Without a lease, another leader may have given out a newer mark. */
void cfs_admission_reply(struct cfs_membership *ms, const struct cfs_roster_entry *entry,
			 struct cfs_report_reply *reply)
{
	if (is_strange_server(ms, entry))
		yield_if_younger(ms->node, &entry->report);
	else if (entry->verdict == CFS_VERDICT_PLAIN ||
		 (ms->node->root->raft_leads && cfs_raft_log_lease(ms->node->root->raft) &&
		  !awaits_move(ms, entry)))
		fill_reply(ms, entry->verdict, reply);
}

bool cfs_admission_tick(struct cfs_membership *ms)
{
	struct cfs_cluster_node *n = ms->node;
	struct cfs_report_reply reply = { .inventory = 0 };
	enum cfs_verdict own;

	if (cfs_encryption_is_required(n) && !cfs_encryption_demand(n))
		return false;
	cfs_lineage_anchor(n);
	own = cfs_lineage_judge(n, &n->lineage.mark, &n->lineage.oldest);
	for (unsigned i = 0; i < ms->roster.count; i++)
		if (!ms->roster.entries[i]->verdict)
			cfs_admission_judge(ms, ms->roster.entries[i]);
	ms->inventory = proven_inventory(ms);
	fill_reply(ms, own, &reply);
	if (cfs_raft_log_lease(n->root->raft))
		cfs_lineage_take_verdict(n, &reply);
	return own == CFS_VERDICT_ACCEPTED;
}
