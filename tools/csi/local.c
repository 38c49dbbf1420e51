// SPDX-License-Identifier: MIT
/* local.c - see local.h. */
#include "tools/csi/local.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

void csi_close(const int *fd)
{
	if (*fd >= 0)
		close(*fd);
}

struct csi_path csi_path(const char *format, ...)
{
	struct csi_path path;
	va_list args;
	int length;

	va_start(args, format);
	length = vsnprintf(path.text, sizeof(path.text), format, args);
	va_end(args);
	CFS_ASSERT(length < PATH_MAX);
	return path;
}

int csi_read_file(const char *path, char *text, size_t size)
{
	CSI_FD fd = open(path, O_RDONLY | O_CLOEXEC);
	const ssize_t length = fd < 0 ? -1 : read(fd, text, size);

	if (length < 0)
		return -errno;
	if ((size_t)length == size)
		return -EFBIG;
	text[length] = 0;
	return (int)length;
}

int csi_write_file(const char *path, const char *text)
{
	const struct csi_path next = csi_path("%s.new", path);
	CSI_FD fd = open(next.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	return fd < 0 || dprintf(fd, "%s", text) < 0 || rename(next.text, path) ? -errno : 0;
}

int csi_make_dir(const char *path)
{
	return mkdir(path, 0700) && errno != EEXIST ? -errno : 0;
}

void csi_remove_dir(const char *path)
{
	DIR *dir = opendir(path);

	if (!dir)
		return;
	for (const struct dirent *entry; (entry = readdir(dir));)
		unlinkat(dirfd(dir), entry->d_name, 0);
	closedir(dir);
	rmdir(path);
}

static int open_socket(const char *path, int type, bool serve)
{
	struct sockaddr_un local = { .sun_family = AF_UNIX };
	const struct sockaddr *address = (const struct sockaddr *)&local;
	int fd, rc;

	if (strlen(path) >= sizeof(local.sun_path))
		return -ENAMETOOLONG;
	memcpy(local.sun_path, path, strlen(path) + 1);
	fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -errno;
	if (serve)
		rc = fchmod(fd, 0600) || bind(fd, address, sizeof(local)) || listen(fd, SOMAXCONN);
	else
		rc = connect(fd, address, sizeof(local));
	if (!rc)
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

int csi_connect(const char *path, int type)
{
	return open_socket(path, type, false);
}

int csi_listen(const char *path, int type)
{
	CSI_FD other = csi_connect(path, type);
	struct stat st;

	if (other == -ECONNREFUSED && !lstat(path, &st) && S_ISSOCK(st.st_mode))
		unlink(path);
	return open_socket(path, type, true);
}

bool csi_await_input(int fd, int timeout_ms)
{
	return poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, timeout_ms) > 0;
}
