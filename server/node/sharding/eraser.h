/* SPDX-License-Identifier: MIT */
/*
 * eraser.h - deletes the state, checkpoints and journal of members that have left this node, one at
 * a time. It needs proof: the table lists the member as a former one, and its shard was removed
 * or has a leader. The journal goes last, so the work resumes after a crash. Main reactor only.
 */
#ifndef CFS_SERVER_SHARDING_ERASER_H
#define CFS_SERVER_SHARDING_ERASER_H

#include "server/member/notes.h"
#include "server/node/sharding/inventory.h"

struct cfs_eraser;

/* For free(), once it is closed and not busy. NULL if out of memory. */
struct cfs_eraser *cfs_eraser_new(struct cfs_inventory *inventory);
/* After updating the inventory. @running: this node's member of each shard; id 0: none. */
void cfs_eraser_look(struct cfs_eraser *e, const struct cfs_shard_member running[CFS_SHARDS_MAX]);
/* No member of that shard may start then, because their checkpoints look alike. */
bool cfs_eraser_works_on(const struct cfs_eraser *e, uint32_t shard);
void cfs_eraser_notes(const struct cfs_eraser *e, struct cfs_notes *notes);

void cfs_eraser_close(struct cfs_eraser *e);
bool cfs_eraser_busy(const struct cfs_eraser *e);
/* The simulated machine is gone. */
void cfs_eraser_abandon(struct cfs_eraser *e);

#endif
