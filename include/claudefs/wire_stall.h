/* SPDX-License-Identifier: MIT */
/*
 * wire_stall.h - a client tells the leader that it waits for unreachable targets.
 *
 * Its recalls cannot be answered meanwhile, so each report restarts the time that the leader allows
 * for them. The report renews no lease: a client that stops sending heartbeats is silent as usual.
 */
#ifndef CLAUDEFS_WIRE_STALL_H
#define CLAUDEFS_WIRE_STALL_H

#include <claudefs/wire.h>

#define CFS_FEAT_STALL (1ull << 27)

/* A body of HEARTBEAT, on a callback connection. The reply has no body. */
struct cfs_stall_req {
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_stall_req) == 4, "cfs_stall_req");

#endif
