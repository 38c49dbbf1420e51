/* SPDX-License-Identifier: MIT */
/* dirty_i.h - what only the files of this folder share. */
#ifndef CFS_CLIENT_DATA_DIRTY_DIRTY_I_H
#define CFS_CLIENT_DATA_DIRTY_DIRTY_I_H

#include "client/data/dirty/dirty.h"

uint64_t cfs_dirty_space_shortfall(const struct cfs_data *d, uint64_t more_bytes);
/* Takes from the grant, without waiting. */
bool cfs_dirty_space_take(struct cfs_data *d, uint64_t bytes);
bool cfs_dirty_is_dense(const struct cfs_data *d);
/* The bytes that cfs_dirty_blocks_add() would add to space.fresh. */
uint64_t cfs_dirty_blocks_missing(const struct cfs_data *d, uint64_t off, uint64_t end);
/* A COMMIT from before the loss of the lease has landed. */
void cfs_dirty_stranded_stored(struct cfs_data *d, const struct cfs_attr *attr, uint64_t end);
void cfs_dirty_kick_locked(struct cfs_data_ctx *g);
void cfs_dirty_closed_start(struct cfs_data_ctx *g);
void cfs_dirty_closed_stop(struct cfs_data_ctx *g);

static inline struct cfs_dirty_queue *cfs_dirty_queue_of(struct cfs_data_ctx *g, uint64_t ino)
{
	return &g->dirty.queues[cfs_shard_of(ino)];
}

static inline void cfs_dirty_charge(const struct cfs_data *d, uint64_t bytes)
{
	__atomic_add_fetch(&d->g->dirty.bytes, bytes, __ATOMIC_RELAXED);
	__atomic_add_fetch(&cfs_dirty_queue_of(d->g, d->ino)->dirty_bytes, bytes, __ATOMIC_RELAXED);
}

static inline void cfs_dirty_uncharge(const struct cfs_data *d, uint64_t bytes)
{
	cfs_dirty_charge(d, -bytes);
}

#endif
