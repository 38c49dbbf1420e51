// SPDX-License-Identifier: MIT
/* stats.c - NodeGetVolumeStats: the usage and the condition of a volume. */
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

/* NULL: the volume is healthy. */
static const char *diagnose(const char *id, int rc, char why[CFS_CREDS_WHY_MAX])
{
	struct cfs_creds *creds = NULL;

	if (rc == -ENOTCONN || rc == -ECONNABORTED)
		return csi_local_cause(rc);
	if (csi_config.tls &&
	    cfs_creds_open(csi_state_path(id, "").text, CFS_CERT_CLIENT, why, &creds))
		return why;
	cfs_creds_close(creds);
	return rc ? csi_local_cause(rc) : NULL;
}

static enum grpc_code report(struct grpc_call *call, const struct csi_usage *used,
			     const char *fault)
{
	const struct statfs *fs = &used->fs;
	Csi__Usage bytes = usage_of(CSI__USAGE__UNIT__BYTES, (uint64_t)fs->f_frsize, fs->f_blocks,
				    used->bytes, fs->f_bavail);
	Csi__Usage inodes =
		usage_of(CSI__USAGE__UNIT__INODES, 1, fs->f_files, used->inodes, fs->f_ffree);
	Csi__Usage *usage[] = { &bytes, &inodes };
	Csi__Condition condition = CSI__CONDITION__INIT;
	Csi__StatsReply reply = CSI__STATS_REPLY__INIT;

	condition.abnormal = fault != NULL;
	condition.message = fault ?: "the volume is healthy";
	reply.volume_condition = &condition;
	reply.usage = usage; /* the kubelet discards a reply without it */
	reply.n_usage = CFS_ARRAY_SIZE(usage);
	return grpc_reply(call, &reply.base);
}

enum grpc_code csi_get_stats(struct grpc_call *call, const void *message)
{
	const Csi__StatsRequest *request = message;
	const char *id = request->volume_id, *path = request->volume_path;
	enum grpc_code code =
		csi_require(call, "volume_id", id) ?: csi_require(call, "volume_path", path);
	struct csi_mount mount = { .kind = CSI_UNMOUNTED };
	char why[CFS_CREDS_WHY_MAX];
	struct csi_usage used = { 0 };
	int rc;

	if (!code && csi_is_id(id) && csi_is_path(path))
		code = csi_local_status(call, csi_mount_find(path, &mount), path);
	if (code)
		return code;
	if (mount.kind != CSI_CLAUDEFS && mount.kind != CSI_GUARD)
		return grpc_fail(call, GRPC_NOT_FOUND, "%.128s is not mounted at %s", id, path);
	rc = mount.kind == CSI_GUARD ? -ENOTCONN : csi_mount_usage(path, &used);
	if (!rc && csi_is_deposed(&mount))
		return report(call, &used,
			      "another node has taken the volume over: restart the pod");
	return report(call, &used, diagnose(id, rc, why));
}
