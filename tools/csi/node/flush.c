// SPDX-License-Identifier: MIT
/*
 * flush.c - waits for a client's write-back, through its control socket. Unlike syncfs(2), that works
 * on every kernel, and returns at once during an outage if nothing is dirty.
 */
#include "base/log.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"
#include "tools/csi/node/node.h"

#include <jansson.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define WAIT_MS 60000

static size_t receive(void *buf, size_t size, void *arg)
{
	const int *fd = arg;

	return (size_t)(csi_await_input(*fd, WAIT_MS) ? read(*fd, buf, size) : -1);
}

json_t *csi_ask_client(dev_t device, const char *request)
{
	const unsigned connection = major(device) << CFS_MINOR_BITS | minor(device);
	CSI_FD fd = csi_connect(csi_path("/run/claudefs/" CFS_CONTROL_ALIAS, connection).text,
				SOCK_STREAM);

	if (fd < 0 || write(fd, request, strlen(request)) < 0)
		return NULL;
	return json_load_callback(receive, &(int){ fd }, JSON_DISABLE_EOF_CHECK, NULL);
}

/* The report of client/mount/drain.h, or NULL. */
static json_t *drain(struct grpc_call *call, dev_t device)
{
	call->activity = "the volume's dirty data is being stored";
	return csi_ask_client(device, "drain\n");
}

enum grpc_code csi_flush(struct grpc_call *call, const char *path, const struct csi_mount *mount)
{
	json_auto_t *report = drain(call, mount->device);
	const long long lost = json_integer_value(json_object_get(report, "lost"));
	const long long saved = json_integer_value(json_object_get(report, "saved"));
	const char *why = "the client or the servers do not answer";

	if (lost)
		cfs_err("%s: data of %lld files was not stored: see the client's log", path, lost);
	if (saved)
		cfs_err("%s: the client's recovery directory has data of %lld files", path, saved);
	if (json_is_true(json_object_get(report, "stored")) || csi_mount_is_dead(path))
		return GRPC_OK;
	json_unpack(report, "{s:[{s:s}]}", "files", "error", &why);
	return grpc_fail(call, GRPC_UNAVAILABLE,
			 "the volume stays mounted until its dirty data is stored: %s", why);
}
