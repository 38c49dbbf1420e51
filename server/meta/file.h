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

/* Starts an export (db/export.h). All calls are on the state's thread. 0 or -errno. */
int cfs_meta_export_open(struct cfs_meta *m, struct cfs_export **ret_export);
/* Settles the state, and does cfs_export_changes(). */
int cfs_meta_export_changes(struct cfs_meta *m, struct cfs_export *e, struct cfs_records *records,
			    size_t until_bytes);

/* Whether the free pages are a third of the file, and worth a copy. */
bool cfs_meta_can_shrink(const struct cfs_meta *m);
/*
 * Begins to replace the file by a compact one, while entries are applied. Opening an image cancels
 * that. Return: 0, or -errno: -EBUSY while an image is open, -ENOSPC if the copy would not fit.
 */
int cfs_meta_shrink_begin(struct cfs_meta *m);
/*
 * Continues it with a job for a helper thread of @clock. Not inside another call on the state.
 * Return: -EAGAIN until it has ended; then 0, or another -errno, and nothing has changed.
 */
int cfs_meta_shrink_step(struct cfs_meta *m, struct cfs_clock *clock);

/* cfs_meta_close() without its sync and checksum of the file, for a state that will be replaced. */
void cfs_meta_close_unsealed(struct cfs_meta *m);

#endif
