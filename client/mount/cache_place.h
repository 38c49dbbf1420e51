/* SPDX-License-Identifier: MIT */
/*
 * cache_place.h - where a mount that names no cache directory has its cache, and how large a cache
 * may be. A client locks its directory with flock(2), so the next one can remove those whose owner
 * was killed. No state.
 */
#ifndef CFS_CLIENT_MOUNT_CACHE_PLACE_H
#define CFS_CLIENT_MOUNT_CACHE_PLACE_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

/**
 * cfs_cache_place_create() - make a directory in the first writable place: on a disk, else in memory.
 * @ret_path: the directory; on failure, the preferred place
 *
 * Also removes the caches of killed clients there, except for data that awaits recovery.
 * Return: 0; the descriptor of a private tmpfs, which the caller closes; or -errno.
 */
int cfs_cache_place_create(char ret_path[PATH_MAX]);
/* Whether root's preferred place is on a stacked file system, which passthrough cannot use. */
bool cfs_cache_place_is_stacked(void);
/* The limit for a cache in @dir. @fd: its descriptor, or 0. @given_bytes: of the mount option, or 0. */
uint64_t cfs_cache_place_limit(const char *dir, int fd, uint64_t given_bytes);

#endif
