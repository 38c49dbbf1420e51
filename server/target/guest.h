/* SPDX-License-Identifier: MIT */
/*
 * guest.h - what the target service provides to a shard's thread: a reactor for its object requests,
 * and a store for its journal. The service never waits for a guest.
 */
#ifndef CFS_SERVER_TARGET_GUEST_H
#define CFS_SERVER_TARGET_GUEST_H

#include "server/target/request.h"

/* Main reactor. The same for each call with this shard, until the service ends. NULL if out of memory. */
struct cfs_reactor *cfs_guest_reactor(struct cfs_service *s, uint32_t shard,
				      const struct cfs_reactor_seams *seams);
/* On its thread. It reaches all targets through @peers, which stay the caller's. */
void cfs_guest_set_peers(struct cfs_reactor *r, struct cfs_peers *peers);
bool cfs_guest_has_jobs(const struct cfs_reactor *r);
/* The simulated machine is gone. */
void cfs_guest_abandon(struct cfs_reactor *r);

/* A store that stays open, even if its target is detached, until cfs_lent_return(). */
struct cfs_lent_store {
	struct cfs_local_target *target;
	struct cfs_store *store;
	struct cfs_clock *home;
};
/* Main reactor; @index as for cfs_service_status(). */
struct cfs_lent_store cfs_service_lend(struct cfs_service *s, unsigned index);
/* Any thread. */
void cfs_lent_return(const struct cfs_lent_store *lent);
/* Any thread. Takes the last damaged checkpoint object of @shard that the store has reported. */
bool cfs_lent_take_damage(const struct cfs_lent_store *lent, uint32_t shard, struct cfs_oid *ret);

#endif
