/* SPDX-License-Identifier: MIT */
/* exchange.h - what two agents tell each other between steps. Functions fail as in end.h. */
#ifndef CFS_MIRROR_EXCHANGE_H
#define CFS_MIRROR_EXCHANGE_H

#include "tools/mirror-agent/end.h"

enum cfs_protocol {
	CFS_PROTOCOL_DIALOGUE = 1, /* dialogue.h */
	CFS_PROTOCOL_LANE = 0x10001, /* lane.h. Only side 0 names it */
};

struct cfs_agent_hello {
	uint64_t version; /* enum cfs_protocol */
	uint64_t id, side, self, peer;
};

/* Greets as the end @own, and checks that the answer is from its peer. */
int cfs_exchange_hello(struct cfs_tunnel *tunnel, const struct cfs_mirror *own,
		       enum cfs_protocol protocol, struct cfs_agent_hello *ret_peer);
/* Side 0 sends its @record's configuration, and side 1 passes NULL. Both then use it. */
int cfs_exchange_config(struct cfs_end *end, const struct cfs_site_record *record);
/* Updates end->own and end->peer. */
int cfs_exchange_states(struct cfs_end *end);
/* Waits until either end has a new state. */
int cfs_exchange_await(struct cfs_end *end);
/* When the end is no longer served: thaws it, and records any error of the tunnel. */
void cfs_exchange_conclude(struct cfs_end *end);

#endif
