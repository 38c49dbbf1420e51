/* SPDX-License-Identifier: MIT */
/* run_dir.h - the directory for the control sockets and logs of this user's mounts. */
#ifndef CFS_CLIENT_RUN_DIR_H
#define CFS_CLIENT_RUN_DIR_H

#include <stdbool.h>

#define CFS_RUN_DIR_OF_ROOT "/run/claudefs"

enum { CFS_RUN_DIR_MAX = 80 };

/*
 * The first of these that is the user's, or can be created: CFS_RUN_DIR_OF_ROOT for root,
 * $XDG_RUNTIME_DIR/claudefs, and claudefs-UID in /tmp, $TMPDIR or /dev/shm.
 */
void cfs_run_dir(char ret_path[CFS_RUN_DIR_MAX]);
/*
 * Creates the directory of the file at @path if it is missing. Returns 0 or -errno; -EACCES if it
 * belongs to another user, who could put files of their own in place of the log and the socket.
 */
int cfs_run_dir_prepare(const char *path, bool is_public);

#endif
