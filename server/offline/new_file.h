/* SPDX-License-Identifier: MIT */
/*
 * new_file.h - a file that gets its name when it is complete, so that an interruption leaves nothing.
 *
 * Until then it has no name. Where the file system lacks O_TMPFILE, it has a hidden one, which a
 * handler for SIGHUP, SIGINT and SIGTERM removes. After SIGKILL or a crash, the next new file in
 * that directory removes it. Any thread may have one. Functions return 0 or -errno.
 */
#ifndef CFS_SERVER_OFFLINE_NEW_FILE_H
#define CFS_SERVER_OFFLINE_NEW_FILE_H

#include <stdio.h>

struct cfs_new_file {
	FILE *stream;
	int directory_fd;
	struct cfs_hidden_name *hidden; /* or NULL */
};

/* Creates it with mode 0600, in the directory of @path. */
int cfs_new_file_open(struct cfs_new_file *file, const char *path);
/* Replaces @path, which is on the same file system. The caller has flushed the stream. */
int cfs_new_file_rename(struct cfs_new_file *file, const char *path);
int cfs_new_file_sync_directory(const struct cfs_new_file *file);
/* Removes the file unless it has been renamed. */
void cfs_new_file_close(struct cfs_new_file *file);

#endif
