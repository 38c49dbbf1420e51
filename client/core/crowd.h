/* SPDX-License-Identifier: MIT */
/*
 * crowd.h - how a client paces itself among the other sessions of its leader.
 *
 * After a failover each of them costs the new leader a TLS handshake and a RECLAIM. If all came at
 * once, they would time out and come again. With a few sessions, nothing is delayed noticeably.
 */
#ifndef CFS_CLIENT_CORE_CROWD_H
#define CFS_CLIENT_CORE_CROWD_H

#include "base/base.h"

#define CFS_CROWD_RETURN_US 400u /* of the leader's time, for one returning session */
#define CFS_CROWD_PINGS_PER_MS 4u /* extra heartbeats of all sessions together */
#define CFS_CROWD_ELECTION_MS 1500u
#define CFS_CROWD_DOUBLINGS 1u

/* The time over which the sessions spread their return. It leaves most of a lease for the rest. */
static inline uint32_t cfs_crowd_spread_ms(uint32_t sessions, uint32_t lease_ms)
{
	return (uint32_t)cfs_min((uint64_t)sessions * CFS_CROWD_RETURN_US / 1000,
				 (uint64_t)lease_ms * 2 / 5);
}

/*
 * The pause before another attempt to reach the leader, after @pauses earlier ones. The first lets
 * the election finish. The others double, so that the attempts fall to what the servers can answer.
 * They stop at half the spread: a session pauses before each server that it tries, and loses its
 * leases if it reaches the leader after the grace period.
 */
static inline uint32_t cfs_crowd_pause_ms(uint32_t spread_ms, unsigned pauses, uint32_t random)
{
	if (!pauses)
		return cfs_min(spread_ms / 2, CFS_CROWD_ELECTION_MS) + random % (spread_ms + 1);
	return random % ((spread_ms << cfs_min(pauses - 1, CFS_CROWD_DOUBLINGS)) / 4 + 1);
}

/* What a request adds to its pause while the new leader is in its grace period. */
static inline uint32_t cfs_crowd_retry_ms(uint32_t spread_ms, uint32_t random)
{
	return random % (spread_ms / 2 + 1);
}

/* The least time between the heartbeats that only watch for a failed leader. */
static inline uint32_t cfs_crowd_ping_ms(uint32_t sessions)
{
	return sessions / CFS_CROWD_PINGS_PER_MS;
}

#endif
