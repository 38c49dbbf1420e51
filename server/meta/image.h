/* SPDX-License-Identifier: MIT */
/* image.h - a consistent image of the state's LMDB file, read in place while entries are applied. */
#ifndef CFS_SERVER_META_IMAGE_H
#define CFS_SERVER_META_IMAGE_H

#include "server/meta/meta.h"

struct cfs_meta_image;

/*
 * Settles the state and pins it with a read transaction; O(1). Until the image is closed, LMDB
 * reuses no page that is freed. Open and close it on the state's thread. 0 or -errno.
 */
int cfs_meta_image_open(struct cfs_meta *m, struct cfs_meta_image **ret_image);
/* Accepts NULL. */
void cfs_meta_image_close(struct cfs_meta_image *image);
uint64_t cfs_meta_image_bytes(const struct cfs_meta_image *image);
/* Blocking; any thread. Free pages may differ between two reads. 0 or -errno. */
int cfs_meta_image_read(const struct cfs_meta_image *image, uint64_t off, uint8_t *buf, size_t len);

/* cfs_meta_close() without its sync and checksum of the file, for a state that will be replaced. */
void cfs_meta_close_unsealed(struct cfs_meta *m);

#endif
