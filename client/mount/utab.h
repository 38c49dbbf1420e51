/* SPDX-License-Identifier: MIT */
/* utab.h - makes umount(8) call our helper. */
#ifndef CFS_CLIENT_UTAB_H
#define CFS_CLIENT_UTAB_H

/*
 * umount(8) takes the type from statfs(2), which says "fuse", unless the directory is listed in
 * /run/mount/utab. This lists @dir, at most once, if the helper is installed. The entry matches no
 * mount, so it is harmless if it stays. Needs root; best effort.
 */
void cfs_utab_register(const char *dir);

#endif
