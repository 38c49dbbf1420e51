/* SPDX-License-Identifier: MIT */
/*
 * temp_cache.h - the cache directories of connections that name none. Each is locked with flock(2)
 * while it is in use, so that another process can remove those whose owner has ended. No state.
 */
#ifndef CFS_LIB_TEMP_CACHE_H
#define CFS_LIB_TEMP_CACHE_H

#include <limits.h>

/* Returns a descriptor above 2 that holds the lock, or -errno. @path is set in both cases. */
int cfs_temp_cache_create(char path[PATH_MAX]);
/* Removes this user's abandoned directories, except for recovered data in them. */
void cfs_temp_cache_sweep(void);

#endif
