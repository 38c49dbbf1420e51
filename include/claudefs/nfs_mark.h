/* SPDX-License-Identifier: MIT */
/*
 * nfs_mark.h - the extended attribute on a directory that the kernel's NFS server exports. Its name
 * is the prefix, the directory's inode number, and a hash of the gateway and its mount point.
 */
#ifndef CLAUDEFS_NFS_MARK_H
#define CLAUDEFS_NFS_MARK_H

#include <inttypes.h>

#define CFS_NFS_MARK_PREFIX "trusted.claudefs.nfs."
#define CFS_NFS_MARK_FORMAT CFS_NFS_MARK_PREFIX "%" PRIx64 "."

#endif
