// SPDX-License-Identifier: MIT
/* outsiders.c - see outsiders.h. */
#include "server/cluster/nodes/outsiders.h"

#include "server/cluster/nodes/members_i.h"

#include <claudefs/wire_recover.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

static bool is_outside_storage(const struct cfs_cluster_node *n,
			       const struct cfs_roster_entry *entry)
{
	const struct cfs_membership *ms = n->membership;

	if (cfs_roster_node_live(&ms->roster, entry) != CFS_LIVE_UP ||
	    !cfs_report_has(&entry->report, CFS_REPORT_STORAGE) || !entry->report.facts.has_objects)
		return false;
	for (uint32_t i = 0; i < n->host->map->n_nodes; i++)
		if (ms->survey.nodes[i] == entry)
			return false;
	return true;
}

/* With an empty log it sends no reports. Its disks' labels show that it has been a member. */
static bool is_outside_server(const struct cfs_cluster_node *n, const struct member *m)
{
	return !m->role && m->flags & CFS_TARGETS_USED && !m->list &&
	       cfs_member_is_here(n->members, m);
}

struct cfs_outsiders cfs_outsiders_find(const struct cfs_cluster_node *n)
{
	const struct cfs_roster *roster = &n->membership->roster;
	const struct node_members *members = n->members;
	struct cfs_outsiders found = { .count = 0 };

	if (!n->host->map || !cfs_generation_of(n->host->map->epoch))
		return found;
	cfs_membership_survey(n->membership);
	for (unsigned i = 0; i < roster->count && found.count < CFS_OUTSIDERS_MAX; i++)
		if (is_outside_storage(n, roster->entries[i]))
			found.addrs[found.count++] = roster->entries[i]->report.head.addr;
	for (unsigned i = 1; i < members->count && found.count < CFS_OUTSIDERS_MAX; i++)
		if (is_outside_server(n, &members->m[i]))
			found.addrs[found.count++] = members->m[i].said;
	return found;
}

bool cfs_outsider_conflicts(const struct cfs_cluster_node *n, const char *addr, uint32_t *ret_id)
{
	const struct cfs_roster_entry *entry = cfs_roster_find(&n->membership->roster, addr);
	const struct node_members *members = n->members;
	uint32_t ids[CFS_REPORT_TARGETS_MAX], count = 0;

	cfs_membership_survey(n->membership);
	if (entry && is_outside_storage(n, entry))
		for (; count < cfs_report_targets(&entry->report); count++)
			ids[count] = cfs_le32_to_cpu(entry->report.targets[count].id);
	for (const struct member *m = members->m + 1; m < members->m + members->count; m++)
		if (!count && !strcmp(m->said, addr) && is_outside_server(n, m))
			for (; count < m->n_targets; count++)
				ids[count] = m->targets[count];
	for (uint32_t i = 0; i < count; i++)
		if (cfs_map_target(n->host->map, ids[i])) {
			*ret_id = ids[i];
			return true;
		}
	return false;
}

/* Only a server that has rejoined gets a vote. */
static bool may_have_old_log(const struct cfs_cluster_node *n, const struct member *m)
{
	return m->role == CFS_RAFT_LEARNER && !cfs_member_is_leaving(n->members, m) &&
	       !cfs_member_follows(n->members, m, cfs_generation_of(n->host->map->epoch));
}

int cfs_outsiders_check_accept(const struct cfs_cluster_node *n, char why[CFS_MEMBER_WHY_MAX])
{
	const struct cfs_outsiders found = cfs_outsiders_find(n);
	const struct node_members *members = n->members;

	if (found.count) {
		snprintf(why, CFS_MEMBER_WHY_MAX,
			 "%s " CFS_OUTSIDER_TEXT ": run 'claudefs node add' for it, or add --force",
			 found.addrs[0]);
		return EBUSY;
	}
	if (cfs_roster_node_live(&n->membership->roster, NULL) == CFS_LIVE_UNKNOWN)
		return EAGAIN;
	for (const struct member *m = members->m; m < members->m + members->count; m++)
		if (may_have_old_log(n, m)) {
			snprintf(
				why, CFS_MEMBER_WHY_MAX,
				"%s has not rejoined, and may have newer metadata, whose files would "
				"lose their data: rejoin and start it, remove it, or add --force",
				m->addr);
			return EBUSY;
		}
	return 0;
}
