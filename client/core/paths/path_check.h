/* SPDX-License-Identifier: MIT */
/*
 * path_check.h - probes this client's paths to the nodes that it doubts (liveness.h), and to one other
 * for comparison. A fault that all of them share is that of the client's own link.
 */
#ifndef CFS_CLIENT_CORE_PATHS_PATH_CHECK_H
#define CFS_CLIENT_CORE_PATHS_PATH_CHECK_H

#include "base/base.h"

#include <claudefs/wire_vitals.h>

#define CFS_DOUBT_NS (5 * CFS_NSEC_PER_SEC) /* how long a doubt lasts */

struct cfs_client;

struct cfs_path {
	uint32_t node, target;
	enum cfs_path_fault fault;
	uint64_t transfer_ns; /* of the large probe, if that succeeded */
	uint64_t payload_ns; /* that, less an empty probe */
};

/* It starts zeroed. */
struct cfs_path_findings {
	enum cfs_path_fault own_link;
	unsigned n_faulty;
	struct cfs_path faulty[CFS_COMPLAINTS_MAX];
	bool has_relay;
	uint32_t relay; /* a node that answers */
};

static inline bool cfs_paths_are_faulty(const struct cfs_path_findings *f)
{
	return f->own_link || f->n_faulty;
}

/*
 * Replaces @findings; what was faulty is probed again. A probe takes at most 7 s, and there are at
 * most 46. Once the client is stopping, none begins.
 */
void cfs_paths_check(struct cfs_client *c, struct cfs_path_findings *findings);
/* Sends a report on a new connection, within 3 s. */
void cfs_paths_relay(struct cfs_client *c, uint32_t node, const struct cfs_client_vitals *vitals);

#endif
