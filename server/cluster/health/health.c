/* SPDX-License-Identifier: MIT */
/* health.c - the health monitor's life cycle, the quorum, and a follower's copy of the report. */
#include "server/cluster/health/health_i.h"
#include "server/cluster/nodes/members_i.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TICK_NS CFS_NSEC_PER_SEC
#define COPY_VALID_NS (4 * CFS_NSEC_PER_SEC)
#define LAG_NS (2 * CFS_NSEC_PER_SEC) /* a member has this long to apply a committed entry */

static uint64_t now(const struct cfs_health *h)
{
	return cfs_clock_boot_ns(h->node->host->p.clock);
}

bool cfs_health_has_quorum(const struct cfs_health *h)
{
	const struct node_members *members = h->node->members;
	const struct member *leader;
	struct cfs_raft_stat raft;

	if (h->node->host->phase != CFS_HOST_SERVING)
		return false;
	/* A leader steps down when a majority has been silent for an election timeout. */
	cfs_raft_log_stat(h->node->root->raft, &raft);
	leader = raft.leader ? cfs_member_find(members, raft.leader) : NULL;
	return leader && cfs_member_is_here(members, leader);
}

static bool leads(const struct cfs_health *h)
{
	return h->node->host->phase == CFS_HOST_SERVING && cfs_replica_leads(h->node->root) &&
	       h->node->host->map;
}

static void report_fetched(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct health_copy *copy = cfs_container_of(call, struct health_copy, call);

	copy->calling = false;
	json_decref(copy->report);
	copy->report = NULL;
	if (err || reply->hdr.status)
		return;
	copy->report = json_loadb((const char *)reply->body, cfs_le32_to_cpu(reply->hdr.body_len),
				  0, NULL);
	copy->fetched_ns = copy->asked_ns;
}

/* Raft cannot follow a new leader while the journal hangs, but the heartbeats name it. */
static bool is_journal_stalled(const struct cfs_health *h)
{
	return atomic_load(&h->node->root->journal_target.drive->stalled);
}

static void fetch_report(struct cfs_health *h)
{
	struct health_copy *copy = &h->copy;
	char leader[CFS_ADDR_BYTES];

	if (!cfs_cluster_leader_addr(h->node, leader) && is_journal_stalled(h))
		snprintf(leader, sizeof(leader), "%s", cfs_heartbeat_leader(h->node->heartbeat));
	if (copy->calling || !leader[0])
		return;
	copy->asked_ns = now(h);
	copy->call =
		(struct cfs_peer_call){ .opcode = CFS_OP_HEALTH_REPORT, .done = report_fetched };
	copy->calling = !cfs_peer_call(h->node->host->peers, leader, &copy->call);
}

static bool copy_is_outdated(const struct health_copy *copy)
{
	const char *state = json_string_value(json_object_get(copy->report, "state"));

	return copy->fetched_ns <= copy->stop_ns && state && !strcmp(state, "healthy");
}

void cfs_health_node_stops(struct cfs_health *h)
{
	h->copy.stop_ns = now(h);
}

bool cfs_health_mark_commit(struct cfs_health *h)
{
	struct cfs_raft_stat raft;

	cfs_raft_log_stat(h->node->root->raft, &raft);
	if (h->term != raft.term) {
		h->term = raft.term;
		h->term_ns = h->commit_marked_ns = now(h);
		h->commit_due = h->commit_next = raft.commit;
	} else if (now(h) >= h->commit_marked_ns + LAG_NS) {
		h->commit_due = h->commit_next;
		h->commit_next = raft.commit;
		h->commit_marked_ns = now(h);
	}
	return now(h) >= h->term_ns + LAG_NS;
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_health *h = cfs_container_of(timer, struct cfs_health, timer);
	struct cfs_census census;

	cfs_timer_set(h->node->host->p.clock, timer, now(h) + TICK_NS);
	h->had_quorum |= cfs_health_has_quorum(h);
	cfs_health_survey_tick(&h->scans, leads(h));
	cfs_health_protection_tick(&h->scans, leads(h));
	if (!leads(h)) {
		fetch_report(h);
		return;
	}
	cfs_health_mark_commit(h);
	cfs_recovery_census(h->node->recovery, &census);
	cfs_health_search_update(&h->scans, &census);
	cfs_health_shards_tick(h, &census);
}

/* A server with a replaced disk knows better than a report from before the replacement. */
static bool is_rejoining(const struct cfs_health *h)
{
	struct cfs_raft_stat raft;

	cfs_raft_log_stat(h->node->root->raft, &raft);
	return raft.rejoining;
}

/* A restore or a rollback needs a restart, and then no metadata server has what is missing. */
static bool merely_lags(const struct cfs_health *h)
{
	const struct cfs_cluster_node *n = h->node;
	const struct cfs_map *map = n->host->map;

	for (uint32_t i = 0; map && i < map->n_nodes; i++) {
		const struct cfs_roster_entry *entry =
			cfs_membership_survey(n->membership)->nodes[i];

		if (map->nodes[i].metadata &&
		    cfs_roster_node_live(&n->membership->roster, entry) == CFS_LIVE_UP &&
		    cfs_le64_to_cpu(entry->report.head.applied) >= n->lineage.floor)
			return true;
	}
	return h->had_quorum;
}

/* A member that a new cluster still waits for. NULL if any server shows an earlier life. */
static const struct member *missing_founder(const struct cfs_health *h)
{
	const struct node_members *ms = h->node->members;
	const struct member *missing = NULL;

	if (!cfs_members_awaited(h->node) || h->node->host->p.n_join ||
	    cfs_lineage_earlier_life(h->node))
		return NULL;
	for (const struct member *m = ms->m + 1; m < ms->m + ms->count; m++) {
		if (m->list || m->flags & CFS_TARGETS_USED)
			return NULL;
		if (!missing && m->role && !cfs_member_is_here(ms, m))
			missing = m;
	}
	return missing;
}

static json_t *no_quorum_report(const struct cfs_health *h)
{
	const struct node_members *ms = h->node->members;
	const struct member *founder = missing_founder(h);
	json_t *faults = json_array(), *report;
	char text[400];
	const size_t len = (size_t)snprintf(text, sizeof(text),
					    "no quorum: server %.100s has no contact with a leader",
					    cfs_node_name(h->node, h->node->host->advertise));

	if (h->node->host->map)
		json_decref(cfs_health_find_faults(h->node, faults, NULL));
	for (const struct member *m = ms->m + 1; m < ms->m + ms->count; m++)
		if (m->role == CFS_RAFT_VOTER && cfs_member_is_here(ms, m) && !m->list)
			snprintf(
				text + len, sizeof(text) - len,
				", and %s has an empty journal, so it cannot vote; start the other "
				"servers, or put the previous journal disks back",
				cfs_node_name(h->node, m->addr));
	if (founder)
		snprintf(text + len, sizeof(text) - len,
			 ", and an empty journal; a new cluster needs all its members: start %s",
			 cfs_node_name(h->node, founder->addr));
	if (cfs_lineage_is_behind(h->node) && !json_array_size(faults))
		snprintf(text + len, sizeof(text) - len,
			 ", and its journal lacks committed entries; %s",
			 merely_lags(h) ?
				 "check the other metadata servers, and its links to them" :
				 "start a server that has them or, after a restore, restore or "
				 "format the nodes that were left out");
	report = cfs_health_bare_report("unavailable", text);
	json_array_extend(json_object_get(report, "problems"), faults);
	json_decref(faults);
	return report;
}

static json_t *migration_report(const struct cfs_health *h, const struct cfs_map_node *older)
{
	char text[200];

	snprintf(text, sizeof(text),
		 "the metadata is not migrated while server %.100s runs an older release: "
		 "upgrade or stop it",
		 cfs_node_name(h->node, older->addr));
	return cfs_health_bare_report("unavailable", text);
}

json_t *cfs_health_json(struct cfs_health *h)
{
	const struct health_copy *copy = &h->copy;
	const bool has_copy = json_is_object(copy->report) && !is_rejoining(h) &&
			      !copy_is_outdated(copy) && now(h) < copy->fetched_ns + COPY_VALID_NS;
	const struct cfs_map_node *older =
		h->node->root->meta && cfs_migration_is_due(h->node) ?
			cfs_migration_obstacle(h->node, h->node->host->map) :
			NULL;

	if (older && !has_copy)
		return migration_report(h, older);
	if (!cfs_health_has_quorum(h) && !(has_copy && is_journal_stalled(h)))
		return no_quorum_report(h);
	if (leads(h))
		return cfs_health_leader_report(h);
	if (has_copy)
		return json_deep_copy(copy->report);
	return cfs_health_bare_report("unknown", "waiting for the leader's report");
}

void cfs_health_on_report(struct cfs_health *h, struct cfs_caller *caller,
			  const struct cfs_msg *msg)
{
	json_t *report = leads(h) ? cfs_health_leader_report(h) : NULL;

	if (report)
		cfs_host_reply_json(caller, &msg->hdr, report);
	else
		cfs_caller_reply(caller, &msg->hdr, CFS_E_NOTLEADER, NULL, 0);
}

void cfs_health_scans_init(struct health_scans *scans, struct cfs_replica *replica,
			   health_damage_fn *damage, const void *arg)
{
	scans->replica = replica;
	scans->damage = damage;
	scans->damage_arg = arg;
	cfs_health_search_init(scans);
	cfs_health_survey_init(scans);
}

void cfs_health_scans_close(struct health_scans *scans)
{
	if (scans->replica && scans->replica->meta)
		cfs_meta_set_damage(scans->replica->meta, NULL);
	cfs_task_close(&scans->search.task);
	cfs_task_close(&scans->survey.task);
}

static enum cfs_object_damage damage_of(const void *recovery, const struct cfs_oid *oid)
{
	return cfs_recovery_damage(recovery, oid);
}

struct cfs_health *cfs_health_new(struct cfs_cluster_node *node)
{
	struct cfs_health *h = calloc(1, sizeof(*h));

	if (!h)
		return NULL;
	h->node = node;
	h->timer.fn = tick;
	cfs_health_scans_init(&h->scans, node->root, damage_of, node->recovery);
	return h;
}

void cfs_health_start(struct cfs_health *h)
{
	cfs_timer_set(h->node->host->p.clock, &h->timer, now(h) + TICK_NS / 10);
}

void cfs_health_close(struct cfs_health *h)
{
	if (!h)
		return;
	cfs_timer_cancel(h->node->host->p.clock, &h->timer);
	cfs_health_scans_close(&h->scans);
}

void cfs_health_free(struct cfs_health *h)
{
	if (!h)
		return;
	cfs_health_close(h);
	json_decref(h->copy.report);
	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++)
		json_decref(h->parts[i].report);
	free(h);
}
