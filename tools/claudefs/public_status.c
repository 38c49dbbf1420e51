// SPDX-License-Identifier: MIT
/* public_status.c - see public_status.h, and client/mount/control/public.h for the protocol. */
#include "public_status.h"

#include "base/base.h"
#include "base/boottime.h"
#include "base/mount_table.h"
#include "client/mount/control/public.h"
#include "client/mount/kernel_mount.h"
#include "cmd.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#define HEALTH_WAIT_NS (10 * CFS_NSEC_PER_SEC)
#define POLL_US 50000u

bool public_find_mount(char *ret_dir, size_t size)
{
	struct cfs_mount_table *table;
	uint32_t here = 0;
	bool found = false;

	if (cfs_mount_table_read(CFS_MOUNTINFO, &table))
		return false;
	cfs_mount_connection(".", &here);
	for (const struct cfs_mount_info *m = table->mounts; m < table->mounts + table->n; m++) {
		const uint32_t connection = major(m->device) << CFS_MINOR_BITS | minor(m->device);
		char path[sizeof(CFS_PUBLIC_SOCKET) + 16];

		snprintf(path, sizeof(path), CFS_PUBLIC_SOCKET, connection);
		if (!cfs_mount_is_claudefs(m) || access(path, F_OK) ||
		    (found && connection != here))
			continue;
		snprintf(ret_dir, size, "%s", m->target);
		found = true;
		if (connection == here)
			break;
	}
	cfs_mount_table_free(table);
	return found;
}

json_t *public_status(const char *path)
{
	static const struct timeval connect_timeout = { .tv_sec = 5 };
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	json_t *status = NULL;
	uint32_t connection;
	int fd;

	if (cfs_mount_connection(path, &connection))
		return NULL;
	snprintf(address.sun_path, sizeof(address.sun_path), CFS_PUBLIC_SOCKET, connection);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return NULL;
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &connect_timeout, sizeof(connect_timeout));
	if (!connect(fd, (struct sockaddr *)&address, sizeof(address)))
		status = cmd_read_reply(fd);
	close(fd);
	return status;
}

json_t *public_health(const char *path)
{
	const uint64_t deadline_ns = cfs_boot_ns() + HEALTH_WAIT_NS;

	do {
		json_auto_t *status = public_status(path);

		if (!status || json_object_get(status, "health"))
			return json_incref(json_object_get(status, "health"));
		usleep(POLL_US);
	} while (cfs_boot_ns() < deadline_ns);
	return json_pack("{s:s, s:b, s:[s]}", "state", "unknown", "asked", false, "problems",
			 "this mount has got no answer from the servers");
}
