// SPDX-License-Identifier: MIT
/* stop_check.c - see stop_check.h. */
#include "server/cluster/stop_check.h"

#include "server/cluster/shards/coordinator.h"
#include "server/cluster/nodes/members_i.h"
#include "server/cluster/s3.h"

#include <errno.h>

#define CATCH_UP_NS (2 * CFS_NSEC_PER_SEC) /* for a voter to apply what was committed */
#define ABANDONED_NS CFS_NSEC_PER_SEC /* a question that has not been repeated for this long */
#define UNSOUND \
	(CFS_TARGET_REPORT_FAILING | CFS_TARGET_REPORT_UNTRACKED | CFS_TARGET_REPORT_VERIFYING)

struct check {
	struct cfs_cluster_node *n;
	const struct cfs_map_node *node;
	const struct cfs_survey *survey;
	const char *why;
};

static int refuse(struct check *c, const char *why)
{
	c->why = why;
	return EPERM;
}

static bool is_sound(const struct check *c, const struct cfs_holder *holder)
{
	const struct cfs_target_report *report = c->survey->targets[holder->index];

	return report && !(cfs_le32_to_cpu(report->flags) & UNSOUND);
}

static int check_groups(struct check *c, enum cfs_pool_id pool)
{
	const struct cfs_map *map = c->n->host->map;
	/* Erasure-coded writes fall back to replicas. */
	bool writable = pool != CFS_POOL_REPLICATED, settling = false;

	for (uint32_t i = 0; i < map->pools[pool].n_pgs; i++) {
		const bool intact =
			cfs_recovery_is_intact(c->n->recovery, cfs_map_pg(map, pool, i));
		uint32_t others = 0, sound = 0;
		struct cfs_placement group;
		bool holds = false;

		CFS_ASSERT(cfs_map_locate(map, cfs_map_pg(map, pool, i), &group));
		for (uint32_t k = 0; k < group.n_holders; k++) {
			const struct cfs_holder *holder = &group.holders[k];
			const bool here = &map->nodes[map->targets[holder->index].node] == c->node;
			const bool other = k < group.width && holder->up && !here;

			holds |= here;
			others += other;
			sound += other && is_sound(c, holder);
		}
		writable |= sound >= cfs_map_write_quorum(map, pool);
		if (!holds)
			continue;
		if (others < group.data)
			return refuse(c, "it has the last available replica of some data");
		if (sound < group.data)
			return refuse(c, "the other replicas of some data are on a target that is "
					 "failing or unverified; see claudefs health");
		if (group.dirty && intact && group.n_holders == group.width &&
		    others + 1 == group.width)
			settling = true; /* nothing is missing, and the map is about to say so */
		else if (group.dirty || !intact)
			return refuse(c, "some of its data is being recovered or moved; "
					 "see claudefs health");
	}
	if (!writable)
		return refuse(c, "too few nodes would be left to write to");
	return settling ? EAGAIN : 0;
}

/* A server whose access is unverified may be the only one that has any, but replaces no other. */
static int check_s3(struct check *c)
{
	const struct cfs_map *map = c->n->host->map;
	bool needed = false;

	if (!c->n->tier && !cfs_cluster_s3_has_data(c->n))
		return 0;
	for (uint32_t i = 0; i < map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = c->survey->nodes[i];
		enum cfs_s3_access access;

		if (!map->nodes[i].metadata ||
		    cfs_roster_node_live(&c->n->membership->roster, entry) != CFS_LIVE_UP)
			continue;
		access = cfs_cluster_s3_access(c->n, map->nodes[i].addr, &entry->report.notes);
		if (&map->nodes[i] == c->node)
			needed = access != CFS_S3_ACCESS_FAILS;
		else if (access == CFS_S3_ACCESS_WORKS)
			return 0;
	}
	return needed ? refuse(c, "no other server has working access to S3; see claudefs health") :
			0;
}

static int check_facts(struct check *c)
{
	struct cfs_membership *ms = c->n->membership;
	struct cfs_census census;
	int status = 0;

	if (c->n->host->map->n_nodes == 1)
		return refuse(c, "the cluster has only one server");
	for (uint32_t i = 0; i < c->n->host->map->n_nodes; i++)
		if (cfs_roster_node_live(&ms->roster, c->survey->nodes[i]) == CFS_LIVE_UNKNOWN)
			return EAGAIN;
	if (c->node->metadata &&
	    !cfs_members_quorum_without(c->n->members, (uint64_t)c->node->id + 1, 0))
		return refuse(c, "the others would have no quorum");
	cfs_recovery_census(c->n->recovery, &census);
	if (census.uncounted || cfs_membership_is_ahead(ms))
		return EAGAIN;
	if (cfs_roster_node_live(&ms->roster, c->survey->nodes[c->node - c->n->host->map->nodes]) ==
	    CFS_LIVE_DOWN)
		return 0;
	status = cfs_coordinator_depends_on(c->n->coordinator, c->node, 0);
	if (status)
		return status < 0 ?
			       EAGAIN :
			       refuse(c, "a shard would have no quorum; see claudefs shard ls");
	status = check_s3(c);
	for (enum cfs_pool_id pool = 0; pool < CFS_POOLS && !status; pool++)
		status = check_groups(c, pool);
	return status;
}

static int check_evidence(struct check *c, const struct cfs_stop_question *q, uint64_t now_ns)
{
	const struct cfs_roster *roster = &c->n->membership->roster;

	for (uint32_t i = 0; i < c->n->host->map->n_nodes; i++)
		if (cfs_roster_node_live(roster, c->survey->nodes[i]) == CFS_LIVE_UP &&
		    c->survey->nodes[i]->heard_ns <= q->asked_ns)
			return EAGAIN;
	if (!c->node->metadata ||
	    cfs_members_quorum_without(c->n->members, (uint64_t)c->node->id + 1, q->commit))
		return 0;
	if (now_ns < q->asked_ns + CATCH_UP_NS)
		return EAGAIN;
	return refuse(c, "the quorum would depend on a server that lags; see claudefs health");
}

int cfs_stop_check(struct cfs_cluster_node *n, const struct cfs_map_node *node,
		   const char **ret_why)
{
	struct check c = { n, node, cfs_membership_survey(n->membership), NULL };
	struct cfs_stop_question *q = &n->membership->stop_question;
	const uint64_t now_ns = cfs_clock_boot_ns(n->host->p.clock);
	int status = check_facts(&c);

	if (!status && (!q->asked_ns || now_ns > q->repeated_ns + ABANDONED_NS)) {
		struct cfs_raft_stat raft;

		cfs_raft_log_stat(n->root->raft, &raft);
		*q = (struct cfs_stop_question){ .asked_ns = now_ns, .commit = raft.commit };
	}
	q->repeated_ns = now_ns;
	if (status)
		q->asked_ns = 0;
	else
		status = check_evidence(&c, q, now_ns);
	if (status != EAGAIN)
		q->asked_ns = 0;
	*ret_why = c.why;
	return status;
}
