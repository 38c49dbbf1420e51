/* SPDX-License-Identifier: MIT */
/*
 * complaints.h - what clients have lately said about their clocks and their paths to the servers. It
 * may move the leadership, but a client cannot take a server out of service. Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_VITALS_COMPLAINTS_H
#define CFS_SERVER_CLUSTER_VITALS_COMPLAINTS_H

#include "server/cluster/vitals/judge.h"

#define CFS_COMPLAINANTS_MAX 256u /* the one that has been silent longest makes room */
#define CFS_COMPLAINT_NS (30 * CFS_NSEC_PER_SEC) /* clients repeat theirs while they hold */

struct cfs_complaint {
	uint32_t target;
	enum cfs_path_fault fault;
};

struct cfs_complainant {
	uint64_t session, heard_ns;
	char name[64];
	bool confined;
	int64_t skew_ns;
	unsigned skewed; /* consecutive messages; a single one may have been delayed */
	enum cfs_path_fault own_link;
	unsigned n_paths;
	struct cfs_complaint paths[CFS_COMPLAINTS_MAX];
};

/* It starts zeroed. */
struct cfs_complaints {
	struct cfs_complainant clients[CFS_COMPLAINANTS_MAX];
};

/* @real_ns: the time by the majority of the servers. True if the client's clock seems wrong. */
bool cfs_complaints_take(struct cfs_complaints *all, const struct cfs_relayed_vitals *report,
			 uint64_t now_ns, uint64_t real_ns);

static inline bool cfs_complainant_is_current(const struct cfs_complainant *c, uint64_t now_ns)
{
	return c->heard_ns && now_ns < c->heard_ns + CFS_COMPLAINT_NS;
}

/* The target's node, unless a restart, overload or a failure that the servers know explains it. */
const struct cfs_map_node *cfs_complaint_node(const struct cfs_complainant *c, unsigned path,
					      const struct cfs_judge *judge,
					      const struct cfs_map *map);

/*
 * Marks the nodes, by index, that a tenth of the @sessions cannot reach and that therefore should not
 * lead. It marks none if that holds for all metadata servers.
 */
void cfs_complaints_find_cut_off(const struct cfs_complaints *all, const struct cfs_judge *judge,
				 const struct cfs_map *map, uint64_t sessions,
				 bool ret[CFS_MAP_NODES_MAX]);

#endif
