/* SPDX-License-Identifier: MIT */
/* file.h - what is asked of the file system that our own files lie on. */
#ifndef CFS_BASE_FILE_H
#define CFS_BASE_FILE_H

#include <stdbool.h>
#include <stdint.h>

/**
 * cfs_file_nocow() - have an empty file, or what will be made in a directory, overwritten in place.
 *
 * btrfs copies on write, so that even an overwrite of what was allocated may find no room; our own checksums stand
 * in for those that it then no longer makes. File systems that do not copy on write refuse the flag, which is fine.
 * Source: chattr(1), attribute C; ioctl_iflags(2).
 */
void cfs_file_nocow(int fd);

/* bytes that any user may still write to the file system of @path; UINT64_MAX if it does not say */
uint64_t cfs_fs_free_bytes(const char *path);
/* so little is free that a short write is explained by it */
bool cfs_fs_is_full(const char *path);

#endif
