/* SPDX-License-Identifier: MIT */
/* local.h - local files and sockets. An int is 0, a count or a descriptor, or else -errno. */
#ifndef CFS_CSI_LOCAL_H
#define CFS_CSI_LOCAL_H

#include "base/base.h"

#include <limits.h>

/* Closes a descriptor at the end of its scope, unless it is negative. */
#define CSI_FD __attribute__((cleanup(csi_close))) const int
void csi_close(const int *fd);

struct csi_path {
	char text[PATH_MAX];
};
/* The callers' arguments are validated, and so fit. */
struct csi_path csi_path(const char *format, ...) CFS_PRINTF(1, 2);

/* Adds a NUL. -EFBIG: the file does not fit. */
int csi_read_file(const char *path, char *text, size_t size);
/* Atomic, and private to the owner. */
int csi_write_file(const char *path, const char *text);
/* A private directory, unless it exists. */
int csi_make_dir(const char *path);
/* Removes the files in a directory, and the directory unless it has subdirectories. */
void csi_remove_dir(const char *path);

/* Replaces a stale socket. -EADDRINUSE: a process serves it, or it is another kind of file. */
int csi_listen(const char *path, int type);
int csi_connect(const char *path, int type);
bool csi_await_input(int fd, int timeout_ms);

#endif
