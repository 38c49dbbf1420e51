/* SPDX-License-Identifier: MIT */
/* purge.h - a shard's leader has the targets delete its dead objects. */
#ifndef CFS_SERVER_RECOVERY_PURGE_H
#define CFS_SERVER_RECOVERY_PURGE_H

#include "server/recovery/recovery.h"
#include "server/member/replica.h"

struct cfs_purge {
	struct cfs_replica *replica;
	void (*left_over)(void *arg,
			  uint32_t target); /* asks for a sweep; gets the replica's `arg` */
	unsigned rounds; /* under way; it may be freed at 0 */
	bool closed; /* no round begins, and the shard is told nothing */
};

/* As `delete_objects` in struct cfs_shard_params. */
void cfs_purge_objects(struct cfs_purge *purge, const struct cfs_dead *dead, unsigned count);

#endif
