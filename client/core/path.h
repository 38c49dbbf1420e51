/* SPDX-License-Identifier: MIT */
/* path.h - paths of files, for messages. These calls send no request and take leaf locks only. */
#ifndef CFS_CLIENT_PATH_H
#define CFS_CLIENT_PATH_H

#include "client/cache/paths.h"
#include "client/core/client.h"

/* The last known path of @ino; see cfs_paths_format(). Names may contain any byte but NUL. */
static inline void cfs_client_path(struct cfs_client *c, uint64_t ino, char *buf, size_t size)
{
	cfs_paths_format(cfs_dcache_paths(c->dcache), ino, buf, size);
}

/* @ino is being written: protect its path from eviction by lookups of other files. */
static inline void cfs_client_path_written(struct cfs_client *c, uint64_t ino)
{
	cfs_paths_written(cfs_dcache_paths(c->dcache), ino);
}

#endif
