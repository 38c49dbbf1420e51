/* SPDX-License-Identifier: MIT */
/*
 * frozen.h - a mount whose root is in a snapshot, and which therefore declines opens.
 *
 * The kernel caches names, attributes, listings, links and pages without a timeout, and is never
 * told to forget them. See docs/internals/volumes.md, "Mounts of a snapshot". Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_SNAPSHOT_FROZEN_H
#define CFS_CLIENT_FUSE_SNAPSHOT_FROZEN_H

#include "client/fs/op.h"
#include "client/fuse/kernel.h"

#define CFS_FROZEN_TIMEOUT_S 1e9

struct cfs_frozen {
	uint64_t root, generation;
	struct cfs_node_handles *handles;
	bool deleted; /* atomic: a request has found the root gone */
};

/* NULL on any other mount. */
static inline struct cfs_frozen *cfs_frozen_of(const struct cfs_client *c)
{
	return __atomic_load_n(&c->kernel->frozen, __ATOMIC_ACQUIRE);
}

/* The mount now shows only the directory @root. There is no way back. Returns 0 or -ENOMEM. */
int cfs_frozen_start(struct cfs_client *c, const struct cfs_attr *root);
void cfs_frozen_destroy(struct cfs_frozen *frozen);

/*
 * After an operation on @ino that returned @err, and before its reply. Returns ESTALE unless the
 * result is from the mount's snapshot, and otherwise @err. On a frozen mount it ends the guard, and
 * may wait for the server.
 */
int cfs_frozen_check(struct cfs_op *op, uint64_t ino, int err);
/* The same without waiting: false if the results so far are not known to be from that snapshot. */
bool cfs_frozen_is_current(struct cfs_client *c);

#endif
