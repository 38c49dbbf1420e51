// SPDX-License-Identifier: MIT
/* cluster.c - creates and ends the parts of cluster.h. */
#include "server/cluster/cluster.h"

#include "server/cluster/events/events.h"
#include "server/cluster/shards/coordinator.h"
#include "server/cluster/nodes/fence.h"
#include "server/cluster/outlook.h"
#include "server/cluster/nodes/rivals.h"
#include "server/cluster/vitals/judge.h"
#include "server/cluster/vitals/quarantine.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool cfs_cluster_leader_addr(const struct cfs_cluster_node *n, char addr[CFS_ADDR_BYTES])
{
	struct cfs_raft_stat raft = { 0 };

	if (n->root->raft)
		cfs_raft_log_stat(n->root->raft, &raft);
	snprintf(addr, CFS_ADDR_BYTES, "%s",
		 n->host->p.storage		       ? cfs_heartbeat_leader(n->heartbeat) :
		 raft.leader && raft.leader != raft.id ? raft.leader_addr :
							 "");
	return addr[0];
}

/* Two servers whose journal disks were swapped would each get the other's messages. */
static int check_place(struct cfs_cluster_node *n)
{
	const uint64_t id = (uint64_t)n->root->journal_target.id + 1;
	const struct cfs_raft_member *listed = NULL, *here = NULL;

	for (const struct cfs_raft_member *m = n->host->p.members;
	     m < n->host->p.members + n->host->p.n_members; m++) {
		if (m->id == id)
			listed = m;
		else if (!strcmp(m->address, n->host->advertise))
			here = m;
	}
	if (!listed || !here)
		return 0;
	snprintf(n->host->why, sizeof(n->host->why),
		 "%s is the journal disk of %s, and [cluster] members expects target %" PRIu64
		 " here: put the disks back, or correct the list",
		 n->root->journal_target.path, listed->address, here->id - 1);
	return -EINVAL;
}

int cfs_cluster_check_log(struct cfs_cluster_node *n)
{
	int rc = check_place(n);

	if (!rc)
		rc = cfs_fence_check_log(n);
	return rc ? rc : cfs_lineage_check_log(n);
}

int cfs_cluster_open(struct cfs_cluster_node *n)
{
	struct cfs_recovery_params recovery = { .clock = n->host->p.clock,
						.tasks = n->host->tasks,
						.lease_ms = n->host->p.lease_ms,
						.directory = n->host->directory,
						.tier = n->tier };
	int rc = cfs_members_init(n, n->host->why, sizeof(n->host->why));

	if (!rc)
		rc = cfs_host_make_peers(n->host, true, &n->recovery_peers);
	if (rc)
		return rc;
	recovery.peers = n->recovery_peers;
	n->recovery = cfs_recovery_new(&recovery);
	n->membership = cfs_membership_new(n);
	n->outlook = cfs_outlook_new();
	n->health = cfs_health_new(n);
	n->coordinator = cfs_coordinator_new(n);
	return n->coordinator && n->recovery && n->membership && n->health && n->outlook ? 0 :
											   -ENOMEM;
}

void cfs_cluster_withhold(struct cfs_cluster_node *n)
{
	cfs_quarantine_update(n->membership);
}

bool cfs_cluster_shuns(const struct cfs_cluster_node *n, const struct cfs_target *t)
{
	return cfs_judge_shuns(cfs_vitals_judge(n->vitals), n->host->map, t);
}

void cfs_cluster_close(struct cfs_cluster_node *n)
{
	cfs_vitals_close(n->vitals);
	cfs_heartbeat_close(n->heartbeat);
	cfs_events_close(n->events);
	cfs_names_close(n->names);
	cfs_rivals_close(n);
	cfs_recovery_resign(n->recovery);
	if (n->host->p.bucket)
		n->host->p.bucket->ops->shutdown(n->host->p.bucket);
	cfs_members_stop(n);
	cfs_health_close(n->health);
	if (n->recovery_peers)
		cfs_peers_close(n->recovery_peers);
}

const char *cfs_cluster_busy(const struct cfs_cluster_node *n)
{
	if ((n->recovery_peers && cfs_peers_busy(n->recovery_peers)) || cfs_vitals_busy(n->vitals))
		return "connections to other nodes are closing";
	return cfs_probe_busy(n->standby.probe) ? "requests to S3 are under way" : NULL;
}

void cfs_cluster_free(struct cfs_cluster_node *n)
{
	cfs_members_free(n);
	free(n->standby.probe);
	free(n->rivals);
	free(n->coordinator);
	cfs_outlook_free(n->outlook);
	cfs_health_free(n->health);
	cfs_recovery_free(n->recovery);
	cfs_peers_destroy(n->recovery_peers);
	cfs_membership_free(n->membership);
	cfs_events_free(n->events);
	cfs_names_free(n->names);
	cfs_heartbeat_free(n->heartbeat);
	cfs_vitals_free(n->vitals);
}
