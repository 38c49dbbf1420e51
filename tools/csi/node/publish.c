// SPDX-License-Identifier: MIT
/* publish.c - NodePublishVolume and NodeUnpublishVolume: a bind mount for each pod. */
#include "tools/csi/config.h"
#include "tools/csi/node/node.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define STACKED_MAX 8u

/* Leaves only the guard at the target, which @found describes. */
static enum grpc_code prepare_target(struct grpc_call *call, const char *target,
				     struct csi_mount *found)
{
	enum grpc_code code = GRPC_OK;

	if (found->kind == CSI_CLAUDEFS) {
		if (!csi_mount_is_dead(target))
			return grpc_fail(call, GRPC_ALREADY_EXISTS,
					 "%s has another volume, or another access mode", target);
		code = csi_local_status(call, csi_mount_detach(target, false), target) ?:
			       csi_inspect(call, target, found);
	}
	if (code || found->kind != CSI_UNMOUNTED)
		return code;
	return csi_local_status(call, csi_make_dir(target) ?: csi_mount_guard(target), target);
}

/* A writer gets a read-only mount only of a static volume that is offered read-only. */
static enum grpc_code check_read_only(struct grpc_call *call, const char *id)
{
	struct csi_record record;
	const enum grpc_code code = csi_read_record(call, id, &record);

	if (code || record.read_only)
		return code;
	return grpc_fail(call, GRPC_FAILED_PRECONDITION,
			 "%s is still mounted read-only on this node: stop all its pods here", id);
}

/* For a new pod, and not for the repair of a running one's mount. */
static enum grpc_code admit_writer(struct grpc_call *call, const Csi__PublishRequest *request,
				   const struct csi_access *access, const struct csi_mount *staged)
{
	if (staged->read_only)
		return check_read_only(call, request->volume_id);
	if (access->one_node && csi_is_deposed(staged))
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "another node has taken the volume over: stop its old pods here");
	if (!access->has_group || csi_is_static(request->volume_id))
		return GRPC_OK;
	return csi_apply_group(call, request->volume_id, request->staging_target_path, access);
}

/* The kubelet does not unpublish after a final error, so the guard comes as late as possible. */
static enum grpc_code publish(struct grpc_call *call, const Csi__PublishRequest *request,
			      struct csi_access *access, const struct csi_mount *staged)
{
	const char *source = request->staging_target_path, *target = request->target_path;
	const bool writes = !request->readonly && !access->read_only;
	struct csi_mount found;
	enum grpc_code code = csi_inspect(call, target, &found);

	access->read_only = !writes || staged->read_only;
	if (code || (found.device == staged->device && found.read_only == access->read_only))
		return code;
	if (access->one_pod && found.kind == CSI_UNMOUNTED &&
	    (staged->is_bound || csi_has_pods(request->volume_id)))
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "another pod uses the volume, which is ReadWriteOncePod");
	if (writes && found.kind == CSI_UNMOUNTED)
		code = admit_writer(call, request, access, staged);
	code = code  ?:
		       csi_local_status(call, csi_note_pod(request->volume_id, target),
					csi_config.run_dir);
	code = code ?: prepare_target(call, target, &found);
	if (!code && csi_local_status(call, csi_mount_bind(source, target, access), target))
		return GRPC_UNAVAILABLE;
	return code;
}

enum grpc_code csi_publish(struct grpc_call *call, const void *message)
{
	const Csi__PublishRequest *request = message;
	enum grpc_code code =
		csi_check_place(call, request->volume_id, "target_path", request->target_path);
	struct csi_access access;
	struct csi_mount staged;
	CSI_CLAIM(target);
	CSI_CLAIM(volume);

	code = code ?: csi_check_capability(call, request->volume_capability, &access);
	code = code ?: csi_claim(call, request->target_path, &target);
	code = code ?: csi_claim(call, request->volume_id, &volume);
	code = code  ?:
		       csi_restage(call, request->volume_id, request->staging_target_path, &access,
				   &staged);
	return code ?: publish(call, request, &access, &staged);
}

/* A drain waits for this call but not for NodeUnstageVolume, so the data is stored here. */
enum grpc_code csi_unpublish(struct grpc_call *call, const void *message)
{
	const Csi__UnpublishRequest *request = message;
	const char *target = request->target_path;
	enum grpc_code code = csi_check_place(call, request->volume_id, "target_path", target);
	struct csi_mount found;
	CSI_CLAIM(claim);

	code = code ?: csi_claim(call, target, &claim);
	for (unsigned i = 0; !code && i < STACKED_MAX; i++) {
		code = csi_inspect(call, target, &found);
		if (code || found.kind == CSI_UNMOUNTED)
			break;
		if (found.kind == CSI_CLAUDEFS && !found.read_only)
			code = csi_flush(call, target, &found);
		code = code ?: csi_local_status(call, csi_mount_detach(target, false), target);
	}
	if (!code)
		csi_forget_pod(request->volume_id, target);
	return code  ?:
		       csi_local_status(call, rmdir(target) && errno != ENOENT ? -errno : 0,
					target);
}
