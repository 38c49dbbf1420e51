/* SPDX-License-Identifier: MIT */
/* file.h - the state as a file: its size, images of it (db/image.h), and shrinking it. */
#ifndef CFS_SERVER_META_FILE_H
#define CFS_SERVER_META_FILE_H

#include "server/meta/db/export.h"
#include "server/meta/db/image.h"
#include "server/meta/meta.h"

/* O(1), and commits nothing. */
struct cfs_meta_size cfs_meta_size(const struct cfs_meta *m);

/*
 * Settles the state and pins it with a read transaction; O(1). Until the image is closed, LMDB
 * reuses no page that is freed. Open and close it on the state's thread. 0 or -errno.
 */
int cfs_meta_image_open(struct cfs_meta *m, struct cfs_meta_image **ret_image);
/*
 * The same, but the image is an LMDB file without free pages, and must be read in order. Opening
 * waits for its first MiB. One at a time. Reads fail if the state's map has to grow meanwhile.
 */
int cfs_meta_image_open_compact(struct cfs_meta *m, struct cfs_meta_image **ret_image);

/* Starts an export (db/export.h); one at a time. All calls are on the state's thread. 0 or -errno. */
int cfs_meta_export_open(struct cfs_meta *m, struct cfs_export **ret_export);
/* Settles the state, and does cfs_export_changes(). */
int cfs_meta_export_changes(struct cfs_meta *m, struct cfs_export *e, struct cfs_records *records,
			    size_t until_bytes);
/* Accepts a NULL @e. */
void cfs_meta_export_close(struct cfs_meta *m, struct cfs_export *e);

/* Whether the file is mostly free pages, and the state small enough for cfs_meta_shrink(). */
bool cfs_meta_can_shrink(const struct cfs_meta *m);
/*
 * Replaces the file by a compact one. Blocking, and not inside another call on the state.
 * Return: 0; or -errno, and nothing has changed: -EBUSY while an image is open.
 */
int cfs_meta_shrink(struct cfs_meta *m);

/* cfs_meta_close() without its sync and checksum of the file, for a state that will be replaced. */
void cfs_meta_close_unsealed(struct cfs_meta *m);

#endif
