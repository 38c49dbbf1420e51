/* SPDX-License-Identifier: MIT */
/* node.c - a node's life: its parts are made, started and stopped; see node.h and node_i.h. */
#include "server/node/node_i.h"

#include "server/cluster/health/health_connections.h"
#include "server/node/access_check.h"
#include "server/cluster/usage/ledger.h"
#include "server/node/drive_health.h"
#include "server/node/disks.h"
#include "server/cluster/s3.h"
#include "server/node/revocation_notes.h"
#include "server/node/revocations.h"
#include "server/node/staged_read.h"
#include "server/s3/budget.h"
#include "server/s3/read/recall.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STOP_POLL_NS	CFS_NSEC_PER_MSEC

static uint64_t now(const struct cfs_node *n)
{
	return cfs_clock_boot_ns(n->host.p.clock);
}

bool cfs_node_is_leader(const struct cfs_node *n)
{
	return cfs_replica_leads(n->root);
}

bool cfs_node_awaits_peers(const struct cfs_node *n)
{
	return cfs_members_awaited(&n->cluster);
}

const struct cfs_dev *cfs_node_journal_dev(const struct cfs_node *n)
{
	return n->root->journal_target.dev;
}

void cfs_node_checkpoint(struct cfs_node *n)
{
	if (n->root->raft)
		cfs_raft_log_checkpoint(n->root->raft);
	cfs_agent_checkpoint(n->agent);
}

/* ---- what the target service asks ------------------------------------------------------------ */

/* what the state calls dead is there until the shard has had it deleted */
static bool room_coming(void *arg)
{
	struct cfs_node *n = arg;

	if (n->host.phase != CFS_HOST_SERVING || !n->root->shard)
		return false;
	cfs_shard_space_is_awaited(n->root->shard);
	return cfs_shard_room_coming(n->root->shard);
}

/* the journal and the checkpoints may have been there */
static void zones_lost(void *arg)
{
	struct cfs_node *n = arg;

	if (n->host.phase == CFS_HOST_SERVING && n->root->raft)
		cfs_raft_log_repair(n->root->raft);
}

static void checkpoint_damaged(void *arg, const struct cfs_oid *oid)
{
	struct cfs_node *n = arg;

	if (n->host.phase == CFS_HOST_SERVING && n->root->raft)
		cfs_member_checkpoint_damaged(&n->member, oid);
}

/* without its journal the server stops, and who asked asks again when it is back */
static bool device_gone(void *arg, uint32_t target)
{
	struct cfs_node *n = arg;

	if (!n->root->journal || target != n->root->journal_target.id)
		return false;
	cfs_host_fail(&n->host, -ENODEV, "the target with the journal");
	return true;
}

static void recall(void *arg, struct cfs_recall_query *query)
{
	const struct cfs_node *n = arg;

	cfs_recall_read(n->cluster.recall, query);
}

static const struct cfs_service_hooks service_hooks = {
	.recall = recall,
	.read_staged = cfs_staged_read,
	.check_access = cfs_access_check,
	.room_coming = room_coming,
	.zones_lost = zones_lost,
	.checkpoint_damaged = checkpoint_damaged,
	.device_gone = device_gone,
};

/* ---- what the cluster asks ------------------------------------------------------------------- */

static void add_notes(void *arg, struct cfs_notes *notes)
{
	struct cfs_node *n = arg;

	cfs_disks_notes(n, notes);
	cfs_connection_notes(notes);
	cfs_outdated_notes(&n->outdated, now(n), notes);
	cfs_migration_notes(&n->cluster, notes);
	cfs_scrub_notes(n->host.service, notes);
	cfs_member_notes(&n->member, notes);
	cfs_agent_notes(n->agent, notes);
	cfs_cluster_s3_notes(&n->cluster, notes);
	cfs_cluster_s3_note_key(&n->cluster);
	cfs_s3_standby_update(&n->cluster, cfs_agent_has_members(n->agent), notes);
	cfs_revocation_notes(n->host.p.creds, notes);
	cfs_revocations_notes(n->revocations, notes);
}

static void lead(void *arg)
{
	cfs_member_lead(&((struct cfs_node *)arg)->member);
}

static void tick(void *arg)
{
	cfs_s3_standby_tick(&((struct cfs_node *)arg)->cluster);
}

static const struct cfs_cluster_hooks cluster_hooks = { .lead = lead, .tick = tick, .notes = add_notes, .visit_clients = cfs_node_visit_clients };

/* ---- start ----------------------------------------------------------------------------------- */

int cfs_node_listen(struct cfs_node *n)
{
	int rc = 0;

	if (n->host.p.local_net)
		rc = n->host.p.local_net->ops->listen(n->host.p.local_net, CFS_HOST_LOCAL_ADDR, &cfs_node_handler,
						 n);
	if (!rc)
		rc = n->host.p.net->ops->listen(n->host.p.net, n->host.listen, &cfs_node_handler, n);
	if (rc)
		snprintf(n->host.why, sizeof(n->host.why), "cannot listen on %s: %s%s", n->host.listen, strerror(-rc),
			 rc == -EADDRINUSE ? ": another server may be running" : "");
	return rc;
}

void cfs_node_serve(struct cfs_node *n)
{
	n->host.phase = CFS_HOST_SERVING;
	n->host.serving_ns = now(n);
	cfs_lineage_tick(&n->cluster);
	cfs_service_start(n->host.service);
	cfs_heartbeat_start(n->cluster.heartbeat);
	cfs_names_start(n->cluster.names);
	cfs_events_start(n->cluster.events);
	cfs_vitals_start(n->cluster.vitals);
	cfs_agent_start(n->agent);
	n->host.p.started(n->host.p.arg, 0, NULL);
}

static int open_service(struct cfs_node *n)
{
	const struct cfs_service_params p = {
		.main = { n->host.p.clock, n->host.p.net }, .data = n->host.p.data, .n_data = n->host.p.n_data,
		.local_net = n->host.p.local_net, .advertise = n->host.advertise, .local_listen = CFS_HOST_LOCAL_ADDR,
		.targets = n->host.p.targets, .n_targets = n->host.p.n_targets,
		.cache_bytes = n->host.p.target_cache_bytes, .save_index = n->host.p.save_index,
		.tasks = n->host.tasks, .scrub_ms = n->host.p.scrub_ms, .hooks = &service_hooks, .arg = n,
	};
	int rc;

	n->host.service = cfs_service_new(&p);
	n->cluster.heartbeat = cfs_heartbeat_new(&n->cluster);
	n->cluster.names = cfs_names_new(&n->cluster);
	rc = n->host.service && n->cluster.heartbeat && n->cluster.names ? cfs_disks_open(n) : -ENOMEM;
	if (rc)
		return rc;
	if (n->host.p.storage && !cfs_service_n_targets(n->host.service)) {
		snprintf(n->host.why, sizeof(n->host.why), "not one of the %u targets can be used", n->host.p.n_targets);
		return -ENODEV;
	}
	n->host.reactor = cfs_service_main(n->host.service);
	memcpy(n->host.cluster, cfs_service_cluster(n->host.service), sizeof(n->host.cluster));
	cfs_contacts_load(&n->cluster.contacts, &n->host);
	n->cluster.vitals = cfs_vitals_new(&n->cluster);
	rc = n->cluster.vitals ? cfs_host_make_peers(&n->host, false, &n->host.peers) : -ENOMEM;
	if (!rc && n->cluster.host_name)
		rc = cfs_events_open(&n->cluster);
	n->member.event_log = n->cluster.event_log;
	if (!rc)
		rc = cfs_cluster_s3_open(&n->cluster);
	n->member.tier = n->cluster.tier;
	return rc;
}

/* everything that blocks happens here, before anybody is served */
static void start(struct cfs_timer *t)
{
	struct cfs_node *n = cfs_container_of(t, struct cfs_node, timer);
	int rc;

	n->host.why[0] = 0;
	rc = open_service(n);
	if (!rc)
		rc = cfs_revocations_open(&n->cluster, &n->revocations);
	if (!rc)
		rc = n->host.p.storage ? cfs_node_listen(n) : cfs_node_root_open(n);
	n->open_ns = now(n) - n->born_ns;
	if (!rc) {
		if (n->host.p.storage)
			cfs_node_serve(n);
		else
			cfs_replica_start(n->root);
		return;
	}
	if (!n->host.why[0])
		snprintf(n->host.why, sizeof(n->host.why), "cannot start: %s", strerror(-rc));
	cfs_host_fail(&n->host, rc, n->host.why);
}

int cfs_node_create(const struct cfs_node_params *p, struct cfs_node **ret_node)
{
	struct cfs_node *n = calloc(1, sizeof(*n));

	if (!n)
		return -ENOMEM;
	CFS_ASSERT(p->n_targets > 0 && p->n_targets <= CFS_NODE_TARGETS_MAX);
	n->host.p = *p;
	n->host.state_fd = -1;
	if (!n->host.p.lease_ms)
		n->host.p.lease_ms = CFS_NODE_LEASE_MS;
	n->born_ns = now(n);
	n->host.tasks = &n->tasks;
	cfs_tasks_set_rates(&n->tasks, p->background_rate, p->drive_rate);
	cfs_node_root_init(n);
	n->cluster = (struct cfs_cluster_node){ .host = &n->host, .root = n->root, .hooks = &cluster_hooks, .arg = n };
	n->host.directory = cfs_directory_new(&n->host);
	n->agent = cfs_agent_new(&n->cluster);
	n->host.listen = strdup(p->listen);
	n->host.advertise = strdup(p->advertise ? p->advertise : p->listen);
	n->host.state_dir = strdup(p->state_dir);
	n->host.scratch = malloc(CFS_BODY_MAX);
	n->host.p.s3.budget = cfs_s3_budget_new(&p->s3);
	if (!n->host.listen || !n->host.advertise || !n->host.state_dir || !n->host.scratch || !n->host.directory || !n->agent ||
	    !n->host.p.s3.budget) {
		n->host.phase = CFS_HOST_STOPPED;
		cfs_node_destroy(n);
		return -ENOMEM;
	}
	n->timer.fn = start;
	cfs_timer_set(n->host.p.clock, &n->timer, n->born_ns);
	*ret_node = n;
	return 0;
}

void cfs_node_set_host_name(struct cfs_node *n, const char *name)
{
	n->cluster.host_name = name;
}

/* ---- stop ------------------------------------------------------------------------------------ */

const char *cfs_node_busy(const struct cfs_node *n)
{
	const char *busy = cfs_member_busy(&n->member);

	if (!busy && n->host.peers && cfs_peers_busy(n->host.peers))
		busy = "connections to other nodes are closing";
	if (!busy && (cfs_agent_busy(n->agent) || cfs_directory_busy(n->host.directory)))
		busy = "shards are stopping";
	if (!busy && n->enrolling)
		busy = "a join token is being redeemed";
	if (!busy)
		busy = cfs_cluster_busy(&n->cluster);
	return busy || !n->host.service ? busy : cfs_service_busy(n->host.service);
}

static void stop_poll(struct cfs_timer *t)
{
	struct cfs_node *n = cfs_container_of(t, struct cfs_node, timer);

	if (!n->stores_stopped && n->host.service && !cfs_node_busy(n)) { /* nobody asks anything of the stores any more */
		n->stores_stopped = true;
		cfs_service_stop_stores(n->host.service);
	}
	if ((n->host.service && !n->stores_stopped) || cfs_node_busy(n)) {
		cfs_timer_set(n->host.p.clock, &n->timer, now(n) + STOP_POLL_NS);
		return;
	}
	n->host.phase = CFS_HOST_STOPPED;
	n->stopped(n->host.p.arg);
}

bool cfs_node_retire(struct cfs_node *n)
{
	bool shards;

	if (n->host.phase != CFS_HOST_SERVING)
		return false;
	shards = cfs_agent_retire(n->agent);
	return (n->root->raft && cfs_replica_retire(n->root)) || shards || cfs_heartbeat_retire(n->cluster.heartbeat);
}

void cfs_node_stop(struct cfs_node *n, void (*stopped)(void *arg))
{
	CFS_ASSERT(n->host.phase != CFS_HOST_STOPPING && n->host.phase != CFS_HOST_STOPPED);
	n->host.phase = CFS_HOST_STOPPING;
	n->stopped = stopped;
	cfs_member_stop(&n->member);
	cfs_agent_stop(n->agent);
	cfs_cluster_close(&n->cluster);
	cfs_directory_close(n->host.directory);
	if (n->host.service)
		cfs_service_close(n->host.service);
	if (n->host.peers)
		cfs_peers_close(n->host.peers);
	n->timer.fn = stop_poll;
	cfs_timer_set(n->host.p.clock, &n->timer, now(n));
}

void cfs_node_abandon(struct cfs_node *n)
{
	if (!n)
		return;
	CFS_ASSERT(n->host.phase == CFS_HOST_STOPPING || n->host.phase == CFS_HOST_STOPPED);
	cfs_member_abandon(&n->member);
	cfs_agent_abandon(n->agent);
	cfs_probe_abandon(n->cluster.standby.probe);
	if (n->host.service)
		cfs_service_abandon(n->host.service);
	CFS_ASSERT(!cfs_node_busy(n));
	n->host.phase = CFS_HOST_STOPPED;
	cfs_node_destroy(n);
}

void cfs_node_destroy(struct cfs_node *n)
{
	if (!n)
		return;
	CFS_ASSERT(n->host.phase == CFS_HOST_STOPPED);
	cfs_timer_cancel(n->host.p.clock, &n->timer);
	cfs_revocations_free(n->revocations);
	cfs_cluster_free(&n->cluster);
	cfs_member_free(&n->member);
	cfs_agent_free(n->agent);
	cfs_directory_free(n->host.directory);
	cfs_peers_destroy(n->host.peers);
	cfs_overview_free(&n->overview);
	cfs_ledger_free(n->ledger);
	cfs_recall_free(n->cluster.recall);
	cfs_service_free(n->host.service);
	cfs_s3_budget_free(n->host.p.s3.budget);
	if (n->host.state_fd >= 0)
		close(n->host.state_fd);
	cfs_map_put(n->host.map);
	free(n->host.scratch);
	free(n->host.state_dir);
	free(n->host.advertise);
	free(n->host.listen);
	free(n);
}
