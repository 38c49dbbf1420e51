/* SPDX-License-Identifier: MIT */
/* volume_events.h - events for clients' commands on volumes, quotas, snapshots and mirrors. */
#ifndef CFS_SERVER_SHARDING_VOLUME_EVENTS_H
#define CFS_SERVER_SHARDING_VOLUME_EVENTS_H

#include "server/node/sharding/member_conn.h"

/* Before the shard gets a client's request. If it is such a command, its reply records an event. */
void cfs_volume_events_request(struct cfs_member_conn *c, const struct cfs_msg *msg);
/* The connection has ended. */
void cfs_volume_events_end(struct cfs_member_conn *c);

#endif
