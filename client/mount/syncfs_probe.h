/* SPDX-License-Identifier: MIT */
/*
 * syncfs_probe.h - whether the kernel sends SYNCFS to fuseblk mounts. INIT has no flag for it, and
 * the protocol version of a kernel with backports proves nothing either way.
 */
#ifndef CFS_CLIENT_SYNCFS_PROBE_H
#define CFS_CLIENT_SYNCFS_PROBE_H

/*
 * Syncs a file system that is mounted nowhere, on the unused block device @source. Needs
 * CAP_SYS_ADMIN. Return: 1 if SYNCFS arrived, 0 if not, or -errno.
 */
int cfs_syncfs_probe(const char *source);

#endif
