// SPDX-License-Identifier: MIT
/*
 * frozen.c - see frozen.h.
 *
 * A later snapshot can get the mount's node IDs, and requests carry no generation. But the server
 * recalls the lease on the root's attributes before it reuses the slot. If the root still has its
 * generation after an operation, that operation has read the right snapshot.
 */
#include "client/fuse/snapshot/frozen.h"

#include "client/fuse/snapshot/node_handles.h"

#include <claudefs/wire_volume.h>
#include <stdlib.h>

int cfs_frozen_start(struct cfs_client *c, const struct cfs_attr *root)
{
	struct cfs_frozen *frozen = calloc(1, sizeof(*frozen));

	if (!frozen || cfs_node_handles_create(&frozen->handles)) {
		free(frozen);
		return -ENOMEM;
	}
	frozen->root = cfs_attr_ino(root);
	frozen->generation = cfs_le64_to_cpu(root->gen);
	__atomic_store_n(&c->kernel->frozen, frozen, __ATOMIC_RELEASE);
	return 0;
}

void cfs_frozen_destroy(struct cfs_frozen *frozen)
{
	if (frozen)
		cfs_node_handles_destroy(frozen->handles);
	free(frozen);
}

int cfs_frozen_check(struct cfs_op *op, uint64_t ino, int err)
{
	struct cfs_frozen *frozen = cfs_frozen_of(op->c);
	struct cfs_attr root;
	int root_err;

	if (!frozen || err == EINTR || err == ETIMEDOUT)
		return err;
	if (op->guarded)
		cfs_op_unguard(op);
	if (cfs_ino_slot(ino) != cfs_ino_slot(frozen->root))
		return ESTALE;
	root_err = cfs_op_getattr(op, frozen->root, &root);
	if (!root_err && cfs_le64_to_cpu(root.gen) != frozen->generation)
		root_err = ESTALE;
	if (root_err == ESTALE)
		__atomic_store_n(&frozen->deleted, true, __ATOMIC_RELAXED);
	return root_err ? root_err : err;
}

bool cfs_frozen_is_current(struct cfs_client *c)
{
	const struct cfs_frozen *frozen = cfs_frozen_of(c);
	struct cfs_attr root;

	return !frozen || (cfs_op_ttl(c, frozen->root).until_ns &&
			   cfs_dcache_attr(c->dcache, frozen->root, &root) &&
			   cfs_le64_to_cpu(root.gen) == frozen->generation);
}
