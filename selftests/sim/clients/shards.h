/* SPDX-License-Identifier: MIT */
/* shards.h - direct access to the leader and the state of each shard, without a request. */
#ifndef CFS_CLIENTSIM_SHARDS_H
#define CFS_CLIENTSIM_SHARDS_H

#include "selftests/sim/clients/mount.h"
#include "server/meta/meta.h"

/* A state with every entry that any server has applied. NULL unless a sound one is known. */
struct cfs_meta *shards_newest_state(uint32_t shard);
/* That of a random member, mostly a leader; or NULL. */
struct cfs_meta *shards_any_state(void);
/* Fails the seed unless the newest states pass the checks of fsck. Not for a client's thread. */
void shards_check_states(void);
/* Fails the seed if a lease of @mount, which is running, outlasts the leader's record of it. */
void shards_check_lease(const struct mount *mount);
/* The same if it relies on a lease of the file that the leader does not know, or calls clean. */
void shards_check_file_lease(const struct mount *mount, uint64_t ino, enum cfs_lease_mode mode,
			     bool is_dirty);
/* Whether the states say that the dirty marks of all its sessions are complete. */
bool shards_have_marks(const struct mount *mount);
/* As `claudefs client evict` for shard 0. False if no leader knows the session. */
bool shards_evict(const struct mount *mount);

#endif
