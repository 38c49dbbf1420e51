// SPDX-License-Identifier: MIT
/* root.c - a metadata server's replica of shard 0, which carries the cluster map, and its leader's jobs. */
#include "server/cluster/nodes/capacity.h"
#include "server/cluster/nodes/rivals.h"
#include "server/cluster/s3.h"
#include "server/node/node_i.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static struct cfs_cluster_node *cluster_of(void *node)
{
	return &((struct cfs_node *)node)->cluster;
}

/* ---- starting ---- */

static void met(void *node, enum cfs_replica_beginning how, uint64_t term)
{
	struct cfs_node *n = node;

	if (!cfs_replica_start_log(n->root, how, term))
		return;
	cfs_compact_start(n->compact);
	cfs_health_start(n->cluster.health);
	cfs_members_start(&n->cluster);
	cfs_node_serve(n);
}

static void fail_start(struct cfs_host *host, int rc)
{
	if (!host->why[0])
		snprintf(host->why, sizeof(host->why), "cannot start: %s", strerror(-rc));
	cfs_host_fail(host, rc, host->why);
}

static void meet_members(void *node)
{
	struct cfs_node *n = node;
	struct cfs_host *host = &n->host;
	const int rc = cfs_node_listen(n);

	if (rc)
		fail_start(host, rc);
	else if ((host->p.n_members > 1 || host->p.n_join) && !cfs_raft_log_last(n->root->raft))
		cfs_members_meet(&n->cluster, met);
	else
		met(n, CFS_REPLICA_FOUNDS, 0);
}

static void root_ready(void *node)
{
	struct cfs_cluster_node *cluster = cluster_of(node);
	const int rc = cfs_cluster_s3_can_start(cluster) ? cfs_cluster_load_map(cluster) : -EINVAL;

	if (rc)
		fail_start(cluster->host, rc);
	else
		cfs_rivals_check(cluster, meet_members);
}

/* ---- hooks ---- */

static void space(void *node, uint64_t *ret_total, uint64_t *ret_free)
{
	cfs_cluster_space(cluster_of(node), ret_total, ret_free);
}

static void delete_objects(void *node, const struct cfs_dead *dead, unsigned count)
{
	cfs_purge_objects(&((struct cfs_node *)node)->purge, dead, count);
}

static void proposed(void *node, uint16_t opcode, uint32_t status)
{
	const struct cfs_node *n = node;

	if (opcode == CFS_LOG_TIER)
		cfs_tier_applied(cluster_of(node)->tier, status);
	else
		cfs_compact_proposed(n->compact, opcode, status);
}

static bool making_room(void *node)
{
	const struct cfs_node *n = node;
	const bool evicting = cfs_tier_making_room(cluster_of(node)->tier);

	return cfs_compact_making_room(n->compact) || evicting;
}

static bool is_impostor(void *node, uint64_t id, const char *addr)
{
	return cfs_members_is_impostor(cluster_of(node), id, addr);
}

static const char *route(void *node, uint64_t id, const char *addr)
{
	return cfs_members_route(cluster_of(node), id, addr);
}

static int applied(void *node, uint64_t index, uint16_t opcode)
{
	const struct cfs_node *n = node;

	cfs_destage_kick(n->destage);
	return cfs_cluster_applied(cluster_of(node), index, opcode);
}

static int check_log(void *node)
{
	return cfs_cluster_check_log(cluster_of(node));
}

static int check_state(void *node)
{
	return cfs_lineage_check_state(cluster_of(node));
}

static void root_leadership(void *node)
{
	cfs_cluster_leadership(cluster_of(node));
}

static void replacing(void *node)
{
	struct cfs_node *n = node;

	cfs_backup_end(&n->backup);
	cfs_node_conns_leave_shard(n);
}

static int replaced(void *node)
{
	return cfs_cluster_load_map(cluster_of(node));
}

static bool is_ahead(void *node, const char *addr, uint64_t index)
{
	const struct cfs_roster *roster = &cluster_of(node)->membership->roster;
	const struct cfs_roster_entry *e = cfs_roster_find(roster, addr);

	return e && cfs_roster_node_live(roster, e) == CFS_LIVE_UP &&
	       cfs_le64_to_cpu(e->report.head.applied) > index;
}

static const struct cfs_replica_hooks root_hooks = {
	.check_log = check_log,
	.check_state = check_state,
	.ready = root_ready,
	.applied = applied,
	.leadership = root_leadership,
	.replacing = replacing,
	.replaced = replaced,
	.is_ahead = is_ahead,
	.is_impostor = is_impostor,
	.route = route,
	.space = space,
	.delete_objects = delete_objects,
	.proposed = proposed,
	.making_room = making_room,
};

/* ---- life ---- */

static void left_over(void *node, uint32_t target)
{
	cfs_recovery_note_strays(cluster_of(node)->recovery, target);
}

void cfs_node_root_init(struct cfs_node *n)
{
	n->replica = (struct cfs_replica){ .host = &n->host, .hooks = &root_hooks, .arg = n };
	n->root = &n->replica;
	n->purge = (struct cfs_purge){ .replica = n->root, .left_over = left_over };
}

static const struct cfs_target_report *const *target_reports(void *node)
{
	return cfs_membership_survey(cluster_of(node)->membership)->targets;
}

/* The first target has the journal. */
int cfs_node_root_open(struct cfs_node *n)
{
	struct cfs_store *store = cfs_service_store(n->host.service, 0);
	struct cfs_target_status first;
	int rc;

	CFS_ASSERT(store);
	cfs_service_status(n->host.service, 0, &first);
	n->root->journal_target = (struct cfs_journal_target){
		.path = first.path, .id = first.id, .dev = first.dev, .store = store
	};
	rc = cfs_replica_open(n->root);
	if (!rc)
		rc = cfs_cluster_open(&n->cluster);
	if (rc)
		return rc;
	n->compact = cfs_compact_new(n->root, target_reports, n);
	n->destage = cfs_destage_new(n->root);
	return n->compact && n->destage ? 0 : -ENOMEM;
}

void cfs_node_root_start(struct cfs_node *n)
{
	cfs_replica_start(n->root);
}

void cfs_node_root_notes(const struct cfs_node *n, struct cfs_notes *notes)
{
	cfs_replica_space_notes(n->root, notes);
	cfs_destage_notes(n->destage, notes);
}

void cfs_node_root_stop(struct cfs_node *n)
{
	cfs_backup_end(&n->backup);
	cfs_replica_stop(n->root);
	n->purge.closed = true;
	cfs_compact_close(n->compact);
	cfs_destage_close(n->destage);
}

const char *cfs_node_root_busy(const struct cfs_node *n)
{
	const char *busy = cfs_replica_busy(n->root);

	if (busy)
		return busy;
	if (n->purge.rounds)
		return "deletions are under way";
	if (cfs_compact_busy(n->compact))
		return "an object is being moved";
	return cfs_destage_busy(n->destage) ? "staged objects are being written" : NULL;
}

void cfs_node_root_abandon(struct cfs_node *n)
{
	cfs_compact_abandon(n->compact);
	cfs_destage_abandon(n->destage);
	cfs_replica_abandon(n->root);
}

void cfs_node_root_free(struct cfs_node *n)
{
	CFS_ASSERT(!n->purge.rounds);
	cfs_compact_free(n->compact);
	cfs_destage_free(n->destage);
	cfs_replica_free(n->root);
}
