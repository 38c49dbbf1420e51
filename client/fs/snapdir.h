/* SPDX-License-Identifier: MIT */
/* snapdir.h - what a client checks for `.snap` and the read-only inodes below it (wire_volume.h). */
#ifndef CFS_CLIENT_SNAPDIR_H
#define CFS_CLIENT_SNAPDIR_H

#include "client/fs/op.h"

#include <claudefs/wire_volume.h>

/* CFS_LOOKUP_* for a lookup of this name. */
uint32_t cfs_snapdir_lookup_flags(const char *name, size_t len);

/* 0, or the errno that refuses to add or remove an entry of @dir, which may be any directory. */
int cfs_snapdir_may_change(struct cfs_op *op, uint64_t dir);
/* For a request that makes or removes an entry of @dir. */
enum cfs_snap_caller cfs_snapdir_caller(const struct cfs_op *op, uint64_t dir);
/* The same for the removal of @victim, which may be 0. */
enum cfs_snap_caller cfs_snapdir_remover(struct cfs_op *op, uint64_t dir, uint64_t victim);

#endif
