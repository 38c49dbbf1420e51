/* SPDX-License-Identifier: MIT */
/* dial.h - side 0: claims an end that has no agent, and connects to the other site. */
#ifndef CFS_MIRROR_DIAL_H
#define CFS_MIRROR_DIAL_H

#include "tools/mirror-agent/agent.h"
#include "tools/mirror-agent/dialogue.h"

/* Starts as zeros, and belongs to the end's thread. */
struct cfs_dialer {
	struct cfs_backoff step, connection;
	unsigned address; /* the one to try first */
	uint64_t session; /* of its last claim, which outlasts it if an outage keeps it from closing */
};

/* Unless it is backing off, makes one attempt, and serves the connection until that ends. */
void cfs_dial(struct cfs_dialer *dialer, const struct cfs_agent_end *end,
	      const struct cfs_site_record *record, const struct cfs_mirror_config *config);

#endif
