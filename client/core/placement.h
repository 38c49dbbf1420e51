/* SPDX-License-Identifier: MIT */
/* placement.h - objects in any pool, by the client's cluster map. Any thread. */
#ifndef CFS_CLIENT_CORE_PLACEMENT_H
#define CFS_CLIENT_CORE_PLACEMENT_H

#include "placement/map.h"

struct cfs_client;

struct cfs_location {
	struct cfs_placement group;
	enum cfs_group_access access;
};

/* Whether a write has to reach the slot's target. */
static inline bool cfs_location_writes(const struct cfs_location *at, uint32_t slot)
{
	return at->group.holders[slot].up || at->access != CFS_GROUP_DEGRADED;
}

/* Fetches the map if it lacks the object's group. False if it still does. */
bool cfs_client_locate(struct cfs_client *c, const struct cfs_oid *oid, struct cfs_location *ret);

enum cfs_absence {
	CFS_ABSENCE_NONE, /* every holder is up, or the administrator has given it up */
	CFS_ABSENCE_ONGOING,
	CFS_ABSENCE_ENDED,
};
/* Whether a holder of the object is down, or has come up after @tried_ns. */
enum cfs_absence cfs_client_absence(struct cfs_client *c, const struct cfs_oid *oid,
				    uint64_t tried_ns);
/* Whether no group is writable until targets return. */
bool cfs_client_writes_wait(struct cfs_client *c);

struct cfs_awaited_target {
	uint32_t id;
	uint32_t node; /* index in cfs_client.nodes */
};
/*
 * Lists up to @max targets that are down, and for which reads have just waited or writes must wait.
 * Returns how many there are.
 */
unsigned cfs_client_awaited_targets(struct cfs_client *c, struct cfs_awaited_target *ret,
				    unsigned max);

/* A target that is up, chosen by @hash, and if possible not avoided. False if there is none. */
bool cfs_client_any_target(struct cfs_client *c, uint64_t hash, uint32_t *ret_target);
/* An id for a new object of file @ino. False if the pool has no writable group. */
bool cfs_client_new_oid_in(struct cfs_client *c, uint64_t ino, enum cfs_pool_id pool,
			   struct cfs_oid *ret_oid);
/* Fetches the map if it lacks this coded pool, which the first layout that named it has created. */
void cfs_client_need_pool(struct cfs_client *c, enum cfs_pool_id pool);
/* Fetches the map; see cfs_map_pool_possible(). */
bool cfs_client_pool_possible(struct cfs_client *c, enum cfs_pool_id pool);
/* The members of shard 0, or those of @ino's shard if they are fewer. 0: not known. */
uint32_t cfs_client_metadata_servers(struct cfs_client *c, uint64_t ino);
struct cfs_ioc_layouts;
/* By the latest map. */
void cfs_client_layouts(struct cfs_client *c, struct cfs_ioc_layouts *ret);
/* A hash that changes when a server restarts. */
uint64_t cfs_client_starts(struct cfs_client *c);

#endif
