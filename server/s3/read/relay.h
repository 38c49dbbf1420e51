/* SPDX-License-Identifier: MIT */
/*
 * relay.h - calls to other nodes, which wait their turn while a connection is at its limit. The
 * queue has one entry for each read that this node has accepted. One reactor.
 */
#ifndef CFS_SERVER_S3_READ_RELAY_H
#define CFS_SERVER_S3_READ_RELAY_H

#include "server/reactor/peer.h"

#include <claudefs/wire_map.h>

struct cfs_relay {
	struct cfs_peers *peers;
	struct cfs_list queue;
};

/* Starts zeroed. The caller's memory until done(), which may be called at once. */
struct cfs_relay_call {
	char addr[CFS_ADDR_BYTES];
	struct cfs_peer_call peer; /* without a payload or done() */
	void (*done)(struct cfs_relay_call *call, int err, struct cfs_msg *reply);
	/* private */
	struct cfs_relay *relay;
	struct cfs_list link;
	bool queued;
};

void cfs_relay_init(struct cfs_relay *relay, struct cfs_peers *peers);
void cfs_relay_send(struct cfs_relay *relay, struct cfs_relay_call *call);
/* False unless it is still in the queue. Otherwise done() will not be called. */
bool cfs_relay_cancel(struct cfs_relay_call *call);

#endif
