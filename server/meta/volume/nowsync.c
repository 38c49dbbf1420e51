// SPDX-License-Identifier: MIT
/* nowsync.c - the setting that lets default mounts use delegations in a volume. */
#include "server/meta/volume/volume_i.h"

static bool is_nowsync(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_volume volume;

	return S_ISDIR(in->mode) && !t->view && !in->view.slot && t->m->st.level >= CFS_LEVEL_5 &&
	       !cfs_ms_volume_get(t, in->volume, &volume) && volume.nowsync;
}

void cfs_ms_reply_attr(struct cfs_tx *t, const struct cfs_inode *in, struct cfs_attr *ret_attr)
{
	cfs_ms_inode_attr(in, ret_attr);
	if (is_nowsync(t, in))
		ret_attr->flags |= cfs_cpu_to_le32(CFS_IF_NOWSYNC);
}

bool cfs_ms_inherits_nowsync(const struct cfs_tx *t, const struct cfs_inode *dir,
			     const struct cfs_volume *outer)
{
	return outer->nowsync &&
	       (t->m->st.level >= CFS_LEVEL_6 || dir->flags & CFS_IF_AUTO_VOLUMES);
}

int cfs_ms_control_nowsync(struct cfs_tx *t, const struct cfs_volume_call *call,
			   struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_volume volume;
	int rc;

	(void)rep;
	if (dir->volume != dir->ino || call->args.nowsync.enable > 1)
		return EINVAL;
	/* A conversion moves directories between two volumes, and recalls no delegation for that. */
	rc = cfs_ms_outside_conversion(t, dir->ino);
	if (!rc)
		rc = cfs_ms_required(cfs_ms_volume_get(t, dir->ino, &volume));
	if (!rc)
		rc = cfs_ms_change_setting(t, dir->ino, CFS_SETTING_NOWSYNC);
	if (rc)
		return rc;
	volume.nowsync = call->args.nowsync.enable;
	return cfs_ms_volume_put(t, dir->ino, &volume);
}
