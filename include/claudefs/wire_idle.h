/* SPDX-License-Identifier: MIT */
/*
 * wire_idle.h - a client with a short lease tells the leader whether an eviction would cost it data.
 *
 * Such a client trusts its leases for CFS_SHORT_LEASE_MS only, whatever it reports. The report only
 * decides how long the leader waits for it, so a late or lost one cannot make a cache stale.
 */
#ifndef CLAUDEFS_WIRE_IDLE_H
#define CLAUDEFS_WIRE_IDLE_H

#include <claudefs/wire.h>

#define CFS_FEAT_IDLE (1ull << 30)

/*
 * A body of HEARTBEAT, on a callback connection with CFS_HELLO_SHORT_LEASE. It applies until the
 * next one on that connection. The reply has no body, and renews nothing for the client.
 */
struct cfs_idle_req {
	cfs_le32 busy; /* 1: wait the full lease time before an eviction. 0: the short one */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_idle_req) == 8, "cfs_idle_req");

#endif
