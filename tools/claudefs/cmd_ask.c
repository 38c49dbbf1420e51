/* SPDX-License-Identifier: MIT */
/* cmd_ask.c - one question to a mount on this machine through its control socket (client/mount/control/control.h). */
#include "cmd.h"

#include "base/mount_table.h"
#include "client/mount/control/run_dir.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

static const struct timeval timeout = { .tv_sec = 5 };

static bool is_mounted(uint32_t connection)
{
	const dev_t device = makedev(connection >> CFS_MINOR_BITS, connection % (1u << CFS_MINOR_BITS));
	struct cfs_mount_table *table;
	bool found = false;

	if (cfs_mount_table_read(CFS_MOUNTINFO, &table))
		return false;
	for (size_t i = 0; i < table->n && !found; i++)
		found = table->mounts[i].device == device && cfs_mount_is_claudefs(&table->mounts[i]);
	cfs_mount_table_free(table);
	return found;
}

/* Finds a mount whose path differs from the one it was mounted at, or that belongs to another user. 0, -EACCES or -ENOTCONN */
static int connect_by_device(int fd, const char *dir)
{
	struct sockaddr_un sa = { .sun_family = AF_UNIX };
	struct cfs_mount_entry entry = { .owner = geteuid() };
	char places[4][CFS_RUN_DIR_MAX] = { "/run/claudefs" };
	uint32_t connection;
	struct stat st;
	int rc = -ENOTCONN;

	if (cfs_mount_connection(dir, &connection))
		return rc;
	cfs_mount_find(dir, &entry);
	cfs_run_dir(places[1]);
	snprintf(places[2], sizeof(places[2]), "/run/user/%u/claudefs", entry.owner);
	snprintf(places[3], sizeof(places[3]), "/tmp/claudefs-%u", entry.owner);
	for (size_t i = 0; i < (entry.owner ? CFS_ARRAY_SIZE(places) : 2); i++) {
		snprintf(sa.sun_path, sizeof(sa.sun_path), "%.*s/" CFS_CONTROL_ALIAS,
			 (int)CFS_RUN_DIR_MAX, places[i], connection);
		if (lstat(sa.sun_path, &st) || !S_ISSOCK(st.st_mode) || (st.st_uid && st.st_uid != entry.owner))
			continue;
		if (!connect(fd, (struct sockaddr *)&sa, sizeof(sa)))
			return 0;
		if (errno == EACCES && is_mounted(connection))
			rc = -EACCES;
	}
	return rc;
}

/*
 * The socket that is named after @dir is that of the last client to start with this mount point, perhaps in another
 * mount namespace. Its second link names its device. The first release makes no such link.
 */
static bool is_of_other_mount(const char *path, const char *dir)
{
	struct stat named, aliased;
	uint32_t connection;
	char alias[160];

	if (lstat(path, &named) || named.st_nlink < 2 || cfs_mount_connection(dir, &connection))
		return false;
	snprintf(alias, sizeof(alias), "%.*s/" CFS_CONTROL_ALIAS, (int)(strrchr(path, '/') - path), path, connection);
	return (lstat(alias, &aliased) || aliased.st_ino != named.st_ino) && is_mounted(connection);
}

int cmd_call_mount(const char *dir, const char *line, int *ret_fd)
{
	struct sockaddr_un sa = { .sun_family = AF_UNIX };
	struct iovec iov[2] = { { (void *)(uintptr_t)line, strlen(line) }, { (void *)(uintptr_t)"\n", 1 } };
	struct msghdr msg = { .msg_iov = iov, .msg_iovlen = 2 };
	int fd, rc;

	rc = cfs_mount_control_path(dir, sa.sun_path, sizeof(sa.sun_path));
	if (rc)
		return rc;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));	/* bounds connect(2), too */
	if (is_of_other_mount(sa.sun_path, dir))
		rc = -ENOTCONN;
	else if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)))
		rc = errno == ENOENT || errno == ECONNREFUSED ? -ENOTCONN : -errno;
	if (rc == -ENOTCONN)
		rc = connect_by_device(fd, dir);
	if (!rc && sendmsg(fd, &msg, MSG_NOSIGNAL) < 0)
		rc = -errno;
	if (rc)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

int cmd_ask_mount(const char *dir, const char *line, char *buf, uint32_t max, uint32_t *ret_len)
{
	uint32_t got = 0;
	ssize_t n;
	int fd, rc;

	rc = cmd_call_mount(dir, line, &fd);
	if (rc)
		return rc;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
	while (got < max && (n = TEMP_FAILURE_RETRY(recv(fd, buf + got, max - got, 0))) > 0)
		got += (uint32_t)n;
	close(fd);
	if (got == max || !got)
		return got ? -EMSGSIZE : -EPROTO;
	*ret_len = got;
	return 0;
}

/*
 * Takes one byte, so that the next reply stays in the socket. A read with a timeout is interrupted
 * even without a signal handler: by SIGCONT, or when the kernel frees an io_uring of this process.
 */
static size_t read_byte(void *buffer, size_t size, void *fd)
{
	(void)size;
	return (size_t)TEMP_FAILURE_RETRY(read(*(const int *)fd, buffer, 1));
}

json_t *cmd_read_reply(int fd)
{
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
	return json_load_callback(read_byte, &fd, JSON_DISABLE_EOF_CHECK, NULL);
}

int cmd_query_mount(const char *dir, const char *line, json_t **ret_reply)
{
	int fd, rc = cmd_call_mount(dir, line, &fd);
	json_t *reply;

	if (rc)
		return rc;
	reply = cmd_read_reply(fd);
	close(fd);
	if (!reply)
		return -ETIMEDOUT;
	*ret_reply = reply;
	return 0;
}
