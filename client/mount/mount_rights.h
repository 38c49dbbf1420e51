/* SPDX-License-Identifier: MIT */
/* mount_rights.h - fits a mount's options to its certificate, which the servers enforce anyway. */
#ifndef CFS_CLIENT_MOUNT_MOUNT_RIGHTS_H
#define CFS_CLIENT_MOUNT_MOUNT_RIGHTS_H

#include "client/mount/mount.h"

/*
 * Sets `ro` for a read-only certificate. Returns 0, or -EACCES and one line if the source is outside
 * the certificate's directory. Credentials that cannot be read are left for the mount to report.
 */
int cfs_mount_fit_rights(struct cfs_mount_opts *o, char *err, size_t errlen);

#endif
