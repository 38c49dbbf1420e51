// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzzes the CSI driver's input. The first byte selects a method, whose request follows, or else an
 * HTTP/2 connection. No accepted mount options may name a path, and no accepted ID may have a slash.
 */
#include "base/log.h"
#include "client/mount/mount.h"
#include "tools/csi/check.h"
#include "tools/csi/grpc/connection.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum grpc_code echo(struct grpc_call *call, const void *request)
{
	return grpc_reply(call, request);
}

static enum grpc_code stage(struct grpc_call *call, const void *message)
{
	const Csi__StageRequest *request = message;
	struct cfs_mount_opts parsed;
	struct csi_access access;
	char why[256];

	CFS_ASSERT(!csi_is_id(request->volume_id) || !strpbrk(request->volume_id, "/.,"));
	CFS_ASSERT(!csi_is_path(request->staging_target_path) ||
		   !strstr(request->staging_target_path, "/../"));
	if (csi_check_capability(call, request->volume_capability, &access))
		return GRPC_INVALID_ARGUMENT;
	cfs_mount_opts_init(&parsed);
	parsed.nosuid = parsed.nodev = true;
	CFS_ASSERT(!cfs_mount_parse_options(&parsed, access.options, false, why, sizeof(why)));
	CFS_ASSERT(!parsed.tls[0] && !parsed.cachedir[0] && !parsed.logfile[0]);
	CFS_ASSERT(parsed.nosuid && parsed.nodev && !parsed.remount && !parsed.metrics_port);
	return echo(call, request);
}

static enum grpc_code create(struct grpc_call *call, const void *request)
{
	struct csi_parameters parameters;

	return csi_check_parameters(call, request, &parameters) ?: echo(call, request);
}

static const struct grpc_method methods[] = {
	{ &csi__node__descriptor, "NodeStageVolume", stage },
	{ &csi__controller__descriptor, "CreateVolume", create },
	{ &csi__controller__descriptor, "CreateSnapshot", echo },
	{ &csi__node__descriptor, "NodePublishVolume", echo },
	{ 0 },
};

static void fuzz_message(const struct grpc_method *method, const uint8_t *data, size_t size)
{
	struct grpc_call call = { .method = method, .request_bytes = GRPC_PREFIX_BYTES + size };
	const uint32_t length = htobe32((uint32_t)size);

	call.request = calloc(1, call.request_bytes);
	CFS_ASSERT(call.request);
	memcpy(call.request + 1, &length, sizeof(length));
	memcpy(call.request + GRPC_PREFIX_BYTES, data, size);
	CFS_ASSERT(grpc_call_run(&call) ? call.error[0] && !strchr(call.error, '\n') :
					  !!call.reply);
	free(call.request);
	free(call.reply);
}

static void fuzz_connection(const uint8_t *data, size_t size)
{
	const int sink = open("/dev/null", O_WRONLY | O_CLOEXEC);
	struct grpc_connection *connection = grpc_connection_create(sink, sink, methods);
	bool alive = true;

	for (size_t at = 0; alive && at < size; at += 64) {
		alive = grpc_connection_receive(connection, data + at, cfs_min(size - at, 64u));
		while (grpc_calls_running())
			sched_yield();
		alive = alive && grpc_connection_send(connection);
	}
	grpc_connection_destroy(connection);
	close(sink);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	cfs_log_set_level(CFS_LOG_ERR);
	if (size && data[0] < CFS_ARRAY_SIZE(methods) - 1)
		fuzz_message(&methods[data[0]], data + 1, size - 1);
	else if (size)
		fuzz_connection(data + 1, size - 1);
	return 0;
}
