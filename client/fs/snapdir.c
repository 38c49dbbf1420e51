// SPDX-License-Identifier: MIT
/* snapdir.c - see snapdir.h. */
#include "client/fs/snapdir.h"

uint32_t cfs_snapdir_lookup_flags(struct cfs_client *c, const char *name, size_t len)
{
	return cfs_is_snapdir_name(name, len) && cfs_client_features(c) & CFS_FEAT_VOLUMES ?
		       CFS_LOOKUP_SNAPDIR :
		       0;
}

int cfs_snapdir_may_change(struct cfs_op *op, uint64_t dir)
{
	struct cfs_attr attr;
	int err;

	if (cfs_ino_slot(dir) != CFS_SLOT_SNAPDIR)
		return cfs_ino_is_view(dir) ? EROFS : 0;
	err = cfs_op_getattr(op, cfs_ino_live(dir), &attr);
	if (err)
		return err;
	return cfs_front(op->c)->acts_as_owner(op, cfs_le32_to_cpu(attr.uid)) ? 0 : EPERM;
}

enum cfs_snap_caller cfs_snapdir_caller(const struct cfs_op *op, uint64_t dir)
{
	const struct cfs_front_ops *front = cfs_front(op->c);

	if (cfs_ino_slot(dir) != CFS_SLOT_SNAPDIR)
		return CFS_SNAP_BY_UNKNOWN;
	return front->acts_as_owner(op, 0) && !front->unprivileged(op) ? CFS_SNAP_BY_ROOT :
									 CFS_SNAP_BY_OWNER;
}
