/* SPDX-License-Identifier: MIT */
/* fuse_sync.h - requests that write back the whole mount. */
#ifndef CFS_CLIENT_FUSE_SYNC_H
#define CFS_CLIENT_FUSE_SYNC_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;

/* Serves SYNCFS, which libfuse does not know, for thread @tid. Return: 0 or an errno. */
int cfs_fuse_syncfs(struct cfs_client *c, uint32_t tid);

/*
 * The mount is ending: stores its dirty data. False once write-back has made no progress for the
 * unmount timeout, and then at once for later calls.
 */
bool cfs_fuse_final_drain(struct cfs_client *c);

#endif
