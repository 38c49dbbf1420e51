/* SPDX-License-Identifier: MIT */
/*
 * mds.h - the client's state for one metadata shard. docs/internals/shards.md has the design.
 *
 * There is one for every possible shard, for the life of the client. Its session, thread and
 * connections exist only from the first request to that shard.
 */
#ifndef CFS_CLIENT_CORE_MDS_H
#define CFS_CLIENT_CORE_MDS_H

#include <claudefs/wire_atime.h>
#include <claudefs/wire_shard.h>

#include "base/base.h"
#include "base/boottime.h"
#include "client/core/slots.h"

#define CFS_VICTIM_COUNTERS 1024u

enum cfs_session_state {
	CFS_SESS_OPENING = 0, /* calls wait */
	CFS_SESS_LIVE,
	CFS_SESS_LOST, /* its leases are being dropped: calls fail with CFS_E_BADSESSION */
	CFS_SESS_CLOSED, /* the client has stopped: calls fail */
	CFS_SESS_UNUSED, /* never used, or the shard was removed: a call opens a session */
};

/* Scalars are atomic. The state and the deadline change under cfs_client.lock. */
struct cfs_mds {
	struct cfs_client *c;
	uint32_t shard;
	enum cfs_session_state state;
	uint64_t session; /* the latest one; 0: none yet */
	uint64_t session_gen; /* sessions opened so far */
	uint32_t lock_losses; /* grows when locks are found revoked, which voids grants on their way */
	uint64_t deadline_ns; /* boot time; 0: none */
	uint64_t leader_epoch;
	uint64_t conn_gen; /* raised to make every thread reconnect */
	uint32_t lease_ms;
	bool connected; /* the leader answers heartbeats */
	uint64_t connected_ns; /* when that last became true */
	int64_t wall_offset_s; /* the leader's wall time less this machine's boot time */
	uint64_t atimes_since_s; /* of the last cfs_atime_clock; 0: there is none */

	uint32_t leader; /* index in cfs_client.nodes of the presumed leader */
	uint32_t n_members, members[CFS_SHARD_MEMBERS_MAX]; /* not of shard 0; under nodes.lock */
	uint32_t absences; /* how often the shard was found not to exist */

	/* Nothing of the shard is cached while one of these is set. */
	uint64_t parked; /* abandoned mutations with an unknown outcome */
	uint32_t returning; /* LEASE_RETURNs in flight */
	bool no_keeping; /* until the next session */

	uint32_t parked_writebacks; /* no other change of content may overtake them */
	uint32_t making; /* file creations in flight */
	struct cfs_session *sess; /* NULL until the first use */
	struct cfs_jobs *jobs; /* for work that may wait for this shard */
	struct cfs_jobs *data_recalls; /* they may wait for targets, and must not hold up the rest */
	struct cfs_slots slots;
	uint32_t victims[CFS_VICTIM_COUNTERS]; /* inodes that are being unlinked, by hash */
};

static inline enum cfs_session_state cfs_mds_state(const struct cfs_mds *m)
{
	return __atomic_load_n(&m->state, __ATOMIC_ACQUIRE);
}

static inline uint64_t cfs_mds_session(const struct cfs_mds *m)
{
	return __atomic_load_n(&m->session, __ATOMIC_ACQUIRE);
}

static inline uint64_t cfs_mds_session_gen(const struct cfs_mds *m)
{
	return __atomic_load_n(&m->session_gen, __ATOMIC_ACQUIRE);
}

static inline uint32_t cfs_mds_lock_losses(const struct cfs_mds *m)
{
	return __atomic_load_n(&m->lock_losses, __ATOMIC_SEQ_CST);
}

/* Whether the shard's leases are valid. */
static inline bool cfs_mds_live(const struct cfs_mds *m)
{
	return cfs_boot_ns() < __atomic_load_n(&m->deadline_ns, __ATOMIC_ACQUIRE);
}

/* Whether a request is likely to be answered. A hint, on which no guarantee depends. */
static inline bool cfs_mds_responsive(const struct cfs_mds *m)
{
	return __atomic_load_n(&m->connected, __ATOMIC_ACQUIRE) && cfs_mds_live(m);
}

static inline uint64_t cfs_mds_atimes_since_s(const struct cfs_mds *m)
{
	return __atomic_load_n(&m->atimes_since_s, __ATOMIC_ACQUIRE);
}

/* The leader's wall time, or the boot time until a cfs_atime_clock has arrived. */
static inline int64_t cfs_mds_wall_s(const struct cfs_mds *m)
{
	return (int64_t)(cfs_boot_ns() / CFS_NSEC_PER_SEC) +
	       __atomic_load_n(&m->wall_offset_s, __ATOMIC_RELAXED);
}

/* Whether it is known that an access would not move @atime. */
static inline bool cfs_mds_atime_is_recent(const struct cfs_mds *m, struct cfs_time atime)
{
	return cfs_mds_atimes_since_s(m) && !cfs_atime_is_stale(atime, cfs_mds_wall_s(m));
}

#endif
