// SPDX-License-Identifier: MIT
/* rmdir.c - whether a directory may be removed, and which of its records end with it. */
#include "server/meta/volume/trash_i.h"

int cfs_ms_may_end(struct cfs_tx *t, const struct cfs_inode *dir, bool keeps_trash)
{
	struct cfs_volume volume;
	struct cfs_totals total;
	int rc;

	if (dir->flags & CFS_IF_SNAPSHOTS)
		return ENOTEMPTY;
	/* The kernel's NFS server could not follow to a restored directory. */
	if (dir->flags & CFS_IF_EXPORTED && !t->in_job)
		return EBUSY;
	if (dir->ino == cfs_ms_volumes(t)->converting)
		return EBUSY;
	if (!(dir->flags & CFS_IF_VOLUME))
		return 0;
	rc = cfs_ms_required(cfs_ms_volume_get(t, dir->ino, &volume));
	if (!rc && cfs_ms_unmirrored(t, dir->ino, EBUSY))
		rc = cfs_ms_mirror_may_end(t, dir->ino);
	if (!rc)
		rc = cfs_ms_tree_totals(t, dir, &total);
	if (!rc && volume.trash_on && total.v[CFS_TOTAL_DETACHED_INODES])
		return ENOTEMPTY; /* a removal is about to fill the trash */
	if (rc || (volume.trash_entries && !keeps_trash))
		return rc ? rc : ENOTEMPTY;
	/* Entries that are still arriving from a nested volume follow its own. */
	rc = keeps_trash && t->m->st.level >= CFS_LEVEL_5 ? ENOENT :
							    cfs_ms_trash_is_host(t, dir->ino);
	if (rc != ENOENT)
		return rc ? rc : ENOTEMPTY;
	return volume.newest ? cfs_ms_mirror_may_end(t, dir->ino) : 0;
}

int cfs_ms_may_rmdir(struct cfs_tx *t, const struct cfs_inode *dir)
{
	struct cfs_trash_host host = {};
	int rc = dir->flags & CFS_IF_VOLUME ? cfs_ms_trash_host_of(t, dir->parent, &host) : 0;

	if (!rc)
		rc = cfs_ms_trash_host_for(t, dir->ino, &host);
	return rc ? rc : cfs_ms_may_end(t, dir, host.seconds);
}

int cfs_ms_dir_removed(struct cfs_tx *t, struct cfs_inode *dir)
{
	int rc = cfs_ms_limits_drop(t, dir);

	if (!rc)
		rc = cfs_ms_schedules_drop(t, dir->ino);
	if (!rc)
		rc = cfs_ms_pack_set_top(t, dir->ino, false);
	if (!rc)
		rc = cfs_ms_settings_put(t, dir->ino, &(struct cfs_dir_settings){ 0 });
	if (!rc)
		rc = cfs_ms_offers_drop(t, dir->volume, dir->ino);
	if (rc || !(dir->flags & CFS_IF_VOLUME))
		return rc;
	rc = cfs_ms_mirror_ended(t, dir);
	dir->flags &= ~CFS_IF_VOLUME;
	if (!rc)
		rc = cfs_ms_volume_end(t, dir->ino);
	return rc ? rc : cfs_ms_trash_bequeath(t, dir);
}
