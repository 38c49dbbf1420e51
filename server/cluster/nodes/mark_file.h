/* SPDX-License-Identifier: MIT */
/*
 * mark_file.h - the mark (lineage.h) in a state directory. It is not synced: an older mark, or none,
 * only proves less.
 */
#ifndef CFS_SERVER_CLUSTER_MARK_FILE_H
#define CFS_SERVER_CLUSTER_MARK_FILE_H

#include "server/store/label.h"

#define CFS_MARK_FILE "mark"

/* All zero if the file is absent, damaged or of another cluster. */
struct cfs_mark cfs_mark_file_read(int dir_fd, const uint8_t cluster[16]);
void cfs_mark_file_write(int dir_fd, const uint8_t cluster[16], const struct cfs_mark *mark);

#endif
