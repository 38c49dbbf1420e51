// SPDX-License-Identifier: MIT
/* stats.c - NodeGetVolumeStats and NodeGetVolumeHealth: the usage and the faults of a volume. */
#include "tls/creds.h"
#include "tools/csi/config.h"
#include "tools/csi/node/node.h"

#include <errno.h>

static Csi__Usage usage_of(Csi__Usage__Unit unit, uint64_t scale, uint64_t total, uint64_t used,
			   uint64_t available)
{
	Csi__Usage usage = CSI__USAGE__INIT;

	usage.unit = unit;
	usage.total = (int64_t)(total * scale);
	usage.used = (int64_t)used;
	usage.available = (int64_t)(available * scale);
	return usage;
}

struct finding {
	struct csi_usage used;
	Csi__Fault fault; /* without a status if the volume is healthy */
	char why[CFS_CREDS_WHY_MAX];
};

static bool has_bad_credentials(const char *id, char why[CFS_CREDS_WHY_MAX])
{
	struct cfs_creds *creds = nullptr;
	const bool is_bad = csi_config.tls && cfs_creds_open(csi_state_path(id, "").text,
							     CFS_CERT_CLIENT, why, &creds);

	cfs_creds_close(creds);
	return is_bad;
}

static void diagnose(const char *id, const char *path, const struct csi_mount *mount,
		     struct finding *ret)
{
	const int rc = mount->kind == CSI_GUARD ? -ENOTCONN : csi_mount_usage(path, &ret->used);
	Csi__Fault *fault = &ret->fault;

	csi__fault__init(fault);
	fault->status = CSI__FAULT__STATUS__INACCESSIBLE;
	if (!rc && csi_is_deposed(mount)) {
		fault->reason = "Fenced";
		fault->message = "another node has taken the volume over: restart the pod";
	} else if (rc == -ENOTCONN || rc == -ECONNABORTED) {
		fault->reason = "ClientDied";
		fault->message = csi_local_cause(rc);
	} else if (has_bad_credentials(id, ret->why)) {
		fault->status = rc ? fault->status : CSI__FAULT__STATUS__DEGRADED;
		fault->reason = "BadCertificate";
		fault->message = ret->why;
	} else if (rc) {
		fault->reason = "Unreachable";
		fault->message = csi_local_cause(rc);
	} else {
		fault->status = CSI__FAULT__STATUS__UNKNOWN_VOLUME_HEALTH_TYPE;
		fault->message = "the volume is healthy";
	}
}

/* Examines the mount at @path, or without one that at @other_path. Either may be empty. */
static enum grpc_code examine(struct grpc_call *call, const char *id, const char *path,
			      const char *other_path, struct finding *ret)
{
	struct csi_mount mount = { .kind = CSI_UNMOUNTED };
	enum grpc_code code = csi_require(call, "volume_id", id);

	if (!code && csi_is_id(id) && csi_is_path(path))
		code = csi_local_status(call, csi_mount_find(path, &mount), path);
	if (code)
		return code;
	if (mount.kind != CSI_CLAUDEFS && mount.kind != CSI_GUARD)
		return *other_path ? examine(call, id, other_path, "", ret) :
				     grpc_fail(call, GRPC_NOT_FOUND, "%.128s is not mounted at %s",
					       id, path);
	diagnose(id, path, &mount, ret);
	return GRPC_OK;
}

static enum grpc_code report(struct grpc_call *call, const struct finding *found)
{
	const struct csi_usage *used = &found->used;
	const struct statfs *fs = &used->fs;
	Csi__Usage bytes = usage_of(CSI__USAGE__UNIT__BYTES, (uint64_t)fs->f_frsize, fs->f_blocks,
				    used->bytes, fs->f_bavail);
	Csi__Usage inodes =
		usage_of(CSI__USAGE__UNIT__INODES, 1, fs->f_files, used->inodes, fs->f_ffree);
	Csi__Usage *usage[] = { &bytes, &inodes };
	Csi__Condition condition = CSI__CONDITION__INIT;
	Csi__StatsReply reply = CSI__STATS_REPLY__INIT;

	condition.abnormal = found->fault.status != 0;
	condition.message = found->fault.message;
	reply.volume_condition = &condition;
	reply.usage = usage; /* the kubelet discards a reply without it */
	reply.n_usage = CFS_ARRAY_SIZE(usage);
	return grpc_reply(call, &reply.base);
}

enum grpc_code csi_get_stats(struct grpc_call *call, const void *message)
{
	const Csi__StatsRequest *request = message;
	struct finding found = {};

	return csi_require(call, "volume_path", request->volume_path)			   ?:
		       examine(call, request->volume_id, request->volume_path, "", &found) ?:
		       report(call, &found);
}

enum grpc_code csi_get_health(struct grpc_call *call, const void *message)
{
	const Csi__HealthRequest *request = message;
	struct finding found = {};
	const enum grpc_code code = examine(call, request->volume_id, request->volume_publish_path,
					    request->staging_target_path, &found);
	Csi__HealthReply reply = CSI__HEALTH_REPLY__INIT;
	Csi__Health health = CSI__HEALTH__INIT;

	health.volume_id = request->volume_id;
	health.health_statuses = (Csi__Fault *[]){ &found.fault };
	health.n_health_statuses = found.fault.status != 0;
	reply.volume_health = &health;
	return code ?: grpc_reply(call, &reply.base);
}
