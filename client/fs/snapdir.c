// SPDX-License-Identifier: MIT
/* snapdir.c - see snapdir.h. */
#include "client/fs/snapdir.h"

uint32_t cfs_snapdir_lookup_flags(const char *name, size_t len)
{
	return cfs_is_snapdir_name(name, len) ? CFS_LOOKUP_SNAPDIR : 0;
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

static bool belongs_to_root(struct cfs_op *op, uint64_t ino)
{
	struct cfs_attr attr;

	return ino && !cfs_op_getattr(op, ino, &attr) && !attr.uid;
}

/* knfsd does not name who removes. If root owns both, nobody else has passed the sticky bit. */
enum cfs_snap_caller cfs_snapdir_remover(struct cfs_op *op, uint64_t dir, uint64_t victim)
{
	const enum cfs_snap_caller caller = cfs_snapdir_caller(op, dir);

	if (caller == CFS_SNAP_BY_OWNER && cfs_front(op->c)->acts_as_owner(op, 0) &&
	    belongs_to_root(op, cfs_ino_live(dir)) && belongs_to_root(op, victim))
		return CFS_SNAP_BY_ROOT;
	return caller;
}
