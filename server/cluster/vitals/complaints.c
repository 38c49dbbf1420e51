// SPDX-License-Identifier: MIT
/* complaints.c - see complaints.h. */
#include "server/cluster/vitals/complaints.h"

#include "base/escape.h"

#include <string.h>

#define SETTLING_NS (20 * CFS_NSEC_PER_SEC) /* a client's verdict may be that old */
#define SESSIONS_PER_COMPLAINANT 10u

/* The client's entry, or else the oldest. */
static struct cfs_complainant *find(struct cfs_complaints *all, uint64_t session)
{
	struct cfs_complainant *oldest = all->clients;

	for (struct cfs_complainant *c = all->clients; c < all->clients + CFS_COMPLAINANTS_MAX;
	     c++) {
		if (c->session == session)
			return c;
		if (c->heard_ns < oldest->heard_ns)
			oldest = c;
	}
	return oldest;
}

static enum cfs_path_fault fault_of(cfs_le32 wire)
{
	return (enum cfs_path_fault)cfs_min(cfs_le32_to_cpu(wire), (uint32_t)CFS_PATH_CUT);
}

bool cfs_complaints_take(struct cfs_complaints *all, const struct cfs_relayed_vitals *report,
			 uint64_t now_ns, uint64_t real_ns)
{
	const struct cfs_client_vitals *vitals = &report->vitals;
	const uint64_t session = cfs_le64_to_cpu(vitals->session);
	const int64_t skew_ns = (int64_t)(cfs_le64_to_cpu(vitals->real_ns) - real_ns);
	const bool skewed =
		skew_ns > (int64_t)CFS_CLOCK_SKEW_NS || skew_ns < -(int64_t)CFS_CLOCK_SKEW_NS;
	struct cfs_complainant *c = find(all, session);

	if (c->session != session) {
		if (!skewed && !vitals->n_paths && !vitals->own_link)
			return false;
		*c = (struct cfs_complainant){ .session = session, .confined = report->confined };
		cfs_escape(report->name, c->name, sizeof(c->name));
	}
	c->heard_ns = now_ns;
	c->skew_ns = skew_ns;
	c->skewed = skewed ? cfs_min(c->skewed + 1, 2u) : 0;
	c->own_link = fault_of(vitals->own_link);
	c->n_paths = cfs_min(cfs_le32_to_cpu(vitals->n_paths), CFS_COMPLAINTS_MAX);
	for (unsigned i = 0; i < c->n_paths; i++)
		c->paths[i] = (struct cfs_complaint){ cfs_le32_to_cpu(vitals->paths[i].target),
						      fault_of(vitals->paths[i].fault) };
	return skewed;
}

const struct cfs_map_node *cfs_complaint_node(const struct cfs_complainant *c, unsigned path,
					      const struct cfs_judge *judge,
					      const struct cfs_map *map)
{
	const struct cfs_target *t = cfs_map_target(map, c->paths[path].target);
	const struct cfs_judged_node *n = t ? cfs_judge_node(judge, map->nodes[t->node].id) : NULL;

	if (!t || !t->up || !c->paths[path].fault || !cfs_judge_is_alive(judge, n) ||
	    cfs_judged_steady_ns(n) + SETTLING_NS > c->heard_ns || cfs_judged_port(n))
		return NULL;
	for (unsigned i = 0; c->paths[path].fault == CFS_PATH_SLOW && i < n->n_drives; i++)
		if (cfs_drive_impairment(&n->drives[i]))
			return NULL;
	return &map->nodes[t->node];
}

void cfs_complaints_find_cut_off(const struct cfs_complaints *all, const struct cfs_judge *judge,
				 const struct cfs_map *map, uint64_t sessions,
				 bool ret[CFS_MAP_NODES_MAX])
{
	const uint64_t enough =
		cfs_min(sessions / SESSIONS_PER_COMPLAINANT, (uint64_t)CFS_COMPLAINANTS_MAX / 2);
	uint16_t counts[CFS_MAP_NODES_MAX] = { 0 };
	bool has_other = false;

	for (const struct cfs_complainant *c = all->clients;
	     c < all->clients + CFS_COMPLAINANTS_MAX; c++) {
		if (c->confined || !cfs_complainant_is_current(c, judge->now_ns))
			continue;
		for (unsigned i = 0; i < c->n_paths; i++) {
			const struct cfs_map_node *node = cfs_complaint_node(c, i, judge, map);

			if (node && c->paths[i].fault >= CFS_PATH_NO_LARGE)
				counts[node - map->nodes]++;
		}
	}
	for (uint32_t i = 0; i < map->n_nodes; i++) {
		ret[i] = counts[i] && counts[i] >= enough;
		has_other |= !ret[i] && map->nodes[i].metadata &&
			     cfs_judge_is_alive(judge, cfs_judge_node(judge, map->nodes[i].id));
	}
	if (!has_other)
		memset(ret, 0, map->n_nodes * sizeof(ret[0]));
}
