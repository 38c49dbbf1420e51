/* SPDX-License-Identifier: MIT */
/*
 * packer.h - a shard's leader moves cold inline files into packs, and compacts sparse packs. See
 * docs/internals/packing.md. All calls are on the replica's thread.
 */
#ifndef CFS_SERVER_RECOVERY_PACKER_H
#define CFS_SERVER_RECOVERY_PACKER_H

#include "server/recovery/compact.h"

struct cfs_packer;

/* @compact names its objects. NULL if out of memory. */
struct cfs_packer *cfs_packer_new(struct cfs_replica *r, struct cfs_compact *compact);
/* Once the replica has its state. */
void cfs_packer_start(struct cfs_packer *p);
/* Its CFS_LOG_PACK has been applied. */
void cfs_packer_applied(struct cfs_packer *p, uint32_t status);

/* These accept NULL. After close nothing new begins; free once it is not busy, or abandoned. */
struct json_t *cfs_packer_json(const struct cfs_packer *p);
void cfs_packer_close(struct cfs_packer *p);
void cfs_packer_abandon(struct cfs_packer *p);
bool cfs_packer_busy(const struct cfs_packer *p);
void cfs_packer_free(struct cfs_packer *p);

#endif
