// SPDX-License-Identifier: MIT
/* root.c - ties the member of shard 0 to the cluster, whose map and membership it carries. */
#include "server/cluster/outlook.h"
#include "server/cluster/nodes/encryption.h"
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
	cfs_member_start_jobs(&n->member);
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
	else if (!cfs_encryption_is_required(cluster) || cfs_encryption_demand(cluster))
		cfs_rivals_check(cluster, meet_members);
}

/* ---- the replica's hooks ---- */

static void space(void *node, uint64_t *ret_total, uint64_t *ret_free)
{
	const struct cfs_space all = cfs_outlook_space(cluster_of(node));

	*ret_total = all.total_bytes;
	*ret_free = all.free_bytes;
}

static uint64_t withheld_space(void *node)
{
	return cfs_outlook_space(cluster_of(node)).withheld_bytes;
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
	.replaced = replaced,
	.is_ahead = is_ahead,
	.is_impostor = is_impostor,
	.route = route,
	.space = space,
	.withheld_space = withheld_space,
};

/* ---- the member's hooks ---- */

static bool awaits_pool(void *node, enum cfs_pool_id pool)
{
	return cfs_membership_awaits_pool(cluster_of(node)->membership, pool);
}

static void left_over(void *node, uint32_t target)
{
	cfs_recovery_note_strays(cluster_of(node)->recovery, target);
}

static const struct cfs_target_report *const *target_reports(void *node)
{
	return cfs_membership_survey(cluster_of(node)->membership)->targets;
}

static const struct cfs_member_hooks member_hooks = {
	.services = cfs_node_services,
	.awaits_pool = awaits_pool,
	.left_over = left_over,
	.target_reports = target_reports,
};

/* ---- life ---- */

void cfs_node_root_init(struct cfs_node *n)
{
	n->root = &n->member.replica;
	*n->root = (struct cfs_replica){ .host = &n->host, .hooks = &root_hooks, .arg = n };
	cfs_member_init(&n->member, &member_hooks);
}

/* The first target has the journal. */
int cfs_node_root_open(struct cfs_node *n)
{
	struct cfs_store *store = cfs_service_store(n->host.service, 0);
	struct cfs_target_status first;
	int rc;

	CFS_ASSERT(store);
	cfs_service_status(n->host.service, 0, &first);
	n->root->journal_target = (struct cfs_journal_target){ .path = first.path,
							       .id = first.id,
							       .dev = first.dev,
							       .store = store,
							       .drive = first.drive };
	rc = cfs_member_open(&n->member);
	return rc ? rc : cfs_cluster_open(&n->cluster);
}
