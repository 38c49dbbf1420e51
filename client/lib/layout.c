// SPDX-License-Identifier: MIT
/* layout.c - the layout attribute. */
#include "client/lib/lookup.h"
#include "client/lib/permission.h"
#include "client/lib/upcall.h"
#include "placement/erasure.h"

_Static_assert((int)CLAUDEFS_LAYOUT_REPLICATED == CFS_POOL_REPLICATED &&
		       (int)CLAUDEFS_LAYOUT_EC_2_1 == CFS_POOL_EC_2_1 &&
		       (int)CLAUDEFS_LAYOUT_EC_4_2 == CFS_POOL_EC_4_2 &&
		       (int)CLAUDEFS_LAYOUT_EC_8_3 == CFS_POOL_EC_8_3,
	       "a layout is a pool id");

int claudefs_get_layout(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = cfs_lib_attr(&call, cfs_lib_ino(fs, ino), &attr);
	cfs_lib_end(&call);
	return rc ? rc : (int)cfs_attr_layout(&attr);
}

static int set_layout(struct cfs_lib_call *call, uint64_t ino, enum claudefs_layout layout)
{
	struct cfs_attr attr;
	int rc = cfs_lib_lock(call, ino, 0);

	if (!rc)
		rc = cfs_lib_attr(call, ino, &attr);
	if (rc)
		return rc;
	if (!cfs_perm_acts_as_owner(call, &attr))
		return -EPERM;
	cfs_upcall_changing_inode(call, ino);
	return cfs_lib_step(call, cfs_fs_set_layout(&call->op, ino, layout));
}

int claudefs_set_layout(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
			enum claudefs_layout layout)
{
	struct cfs_lib_call call;
	int rc = cfs_lib_begin_change(&call, fs, caller);

	if (rc)
		return rc;
	rc = set_layout(&call, cfs_lib_ino(fs, ino), layout);
	cfs_lib_end(&call);
	return rc;
}
