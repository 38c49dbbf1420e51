/* SPDX-License-Identifier: MIT */
/* unpacker.h - turns the parts of a recovery point into a state. Functions return 0 or -errno. */
#ifndef CFS_SERVER_S3_POINT_UNPACKER_H
#define CFS_SERVER_S3_POINT_UNPACKER_H

#include "server/s3/manifest.h"

#include <stdio.h>

/* Starts zeroed. It has one of the two, by the manifest's version. */
struct cfs_unpacker {
	struct cfs_import *import;
	FILE *file;
};

/* @dir is empty. */
int cfs_unpacker_open(struct cfs_unpacker *u, const struct cfs_manifest *m, const char *dir);
/* The next part. */
int cfs_unpacker_add(struct cfs_unpacker *u, const uint8_t *part, size_t len);
void cfs_unpacker_close(struct cfs_unpacker *u);

#endif
