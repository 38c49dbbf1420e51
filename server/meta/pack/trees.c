// SPDX-License-Identifier: MIT
/* trees.c - the setting that has the small files below a directory packed. */
#include "server/meta/pack/pack_i.h"

int cfs_ms_pack_applies(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_dirsum sum;
	uint64_t first = 0;
	MDB_val v;
	int rc = cfs_ms_next_id(t, CFS_KEY_PACK_TREE, &first, &v);

	for (uint32_t left = CFS_DEPTH_MAX; !rc && dir; dir = sum.up, left--) {
		rc = left ? cfs_ms_pack_is_top(t, dir) : -EUCLEAN;
		if (rc != ENOENT)
			return rc;
		rc = cfs_ms_dirsum_get(t, dir, &sum, NULL);
	}
	return rc ? rc : ENOENT;
}

/* 0 or ENOENT. An anchored root has a record of its own for what it inherits. */
static int is_packed_from_above(struct cfs_tx *t, const struct cfs_inode *dir)
{
	uint32_t flags;

	if (!cfs_ms_is_anchored(dir))
		return cfs_ms_pack_applies(t, dir->ino == CFS_INO_ROOT ? 0 : dir->home);
	const int rc = cfs_ms_inherited_flags(t, dir->ino, &flags);

	if (rc || !cfs_is_inherited(flags, CFS_SETTING_PACK))
		return rc ?: ENOENT;
	return cfs_ms_pack_is_top(t, dir->ino);
}

int cfs_ms_control_pack(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_inode *dir,
			union cfs_control_rep *rep)
{
	int rc;

	(void)rep;
	if (t->m->st.level < CFS_LEVEL_5 || call->args.pack.enable > 1)
		return EINVAL;
	if (!call->caller.admin)
		return EPERM;
	rc = call->args.pack.enable ? ENOENT : is_packed_from_above(t, dir);
	if (rc != ENOENT)
		return rc ? rc : EALREADY;
	return cfs_ms_change_setting(t, dir->ino, CFS_SETTING_PACK) ?:
		       cfs_ms_pack_set_top(t, dir->ino, call->args.pack.enable);
}
