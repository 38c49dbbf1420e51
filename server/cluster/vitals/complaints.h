/* SPDX-License-Identifier: MIT */
/*
 * complaints.h - what clients have lately said about their clocks and the servers. It is only shown:
 * a client must not be able to take a server out of service. Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_VITALS_COMPLAINTS_H
#define CFS_SERVER_CLUSTER_VITALS_COMPLAINTS_H

#include "server/cluster/vitals/message.h"

#define CFS_COMPLAINANTS_MAX 256u /* the one that has been silent longest makes room */
#define CFS_COMPLAINT_NS (20 * CFS_NSEC_PER_SEC) /* clients repeat theirs while they hold */

struct cfs_complainant {
	uint64_t session, heard_ns;
	char name[64];
	int64_t skew_ns;
	unsigned skewed; /* consecutive messages; a single one may have been delayed */
	unsigned n_targets;
	uint32_t targets[CFS_COMPLAINTS_MAX];
	uint64_t complained_ns;
};

/* It starts zeroed. */
struct cfs_complaints {
	struct cfs_complainant clients[CFS_COMPLAINANTS_MAX];
};

/* @real_ns: the time by the majority of the servers. True if the client's clock seems wrong. */
bool cfs_complaints_take(struct cfs_complaints *all, uint64_t session, const char *name,
			 const struct cfs_client_vitals *vitals, uint64_t now_ns, uint64_t real_ns);

static inline bool cfs_complainant_is_skewed(const struct cfs_complainant *c, uint64_t now_ns)
{
	return c->skewed > 1 && now_ns < c->heard_ns + CFS_COMPLAINT_NS;
}

static inline unsigned cfs_complainant_targets(const struct cfs_complainant *c, uint64_t now_ns)
{
	return now_ns < c->complained_ns + CFS_COMPLAINT_NS ? c->n_targets : 0;
}

#endif
