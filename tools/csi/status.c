// SPDX-License-Identifier: MIT
/* status.c - see status.h. */
#include "tools/csi/status.h"

#include <errno.h>
#include <string.h>

/* The sidecars repeat a call after UNAVAILABLE even if its claim is gone. */
static enum grpc_code code_of(int rc)
{
	switch (-rc) {
	case EMLINK:
	case ENOSPC:
	case EDQUOT:
		return GRPC_RESOURCE_EXHAUSTED;
	case EPERM:
	case EACCES:
	case EXDEV:
	case ENOTDIR:
	case ENOTEMPTY:
	case EOPNOTSUPP:
		return GRPC_FAILED_PRECONDITION;
	default:
		return GRPC_UNAVAILABLE;
	}
}

static const char *cluster_cause(int rc)
{
	switch (-rc) {
	case ETIMEDOUT:
		return "the ClaudeFS servers do not answer, or wait for a client: see claudefs health";
	case EHOSTDOWN:
		return "its metadata shard is down: see claudefs health";
	case EINPROGRESS:
		return "the cluster is still counting its files after an upgrade";
	case EMLINK:
		return "the cluster has too many volumes, snapshots or running clones";
	case ENOSPC:
		return "the ClaudeFS cluster is full: see claudefs health";
	case EDQUOT:
		return "a ClaudeFS quota is exceeded: see claudefs quota ls";
	case EACCES:
		return "the driver's certificate does not allow it: check its directory and --root";
	case EPERM:
		return "it is immutable, or the driver's certificate is restricted";
	case EROFS:
		return "it is read-only, as the replica of a mirror is";
	case EBUSY:
		return "a clone, removal or conversion is running there";
	case ECANCELED:
		return "the server has cancelled the clone: see its log";
	case EUCLEAN:
		return "the driver's tag or record is corrupt";
	default:
		return strerror(-rc);
	}
}

const char *csi_local_cause(int rc)
{
	switch (-rc) {
	case ETIMEDOUT:
		return "the client or the servers do not answer";
	case ENOTCONN:
	case ECONNABORTED:
		return "the client has died: restart the pod";
	case ESTALE:
		return "the volume's directory has been deleted";
	case ENOSPC:
		return "the node's own file system is full";
	case ENOSYS:
		return "the kernel lacks a mount call: the driver needs Linux 5.14";
	case EPERM:
		return "not permitted: the node driver must be privileged";
	default:
		return strerror(-rc);
	}
}

enum grpc_code csi_status(struct grpc_call *call, int rc, const char *what)
{
	return rc < 0 ? grpc_fail(call, code_of(rc), "%s: %s", what, cluster_cause(rc)) : GRPC_OK;
}

enum grpc_code csi_local_status(struct grpc_call *call, int rc, const char *what)
{
	return rc < 0 ? grpc_fail(call, code_of(rc), "%s: %s", what, csi_local_cause(rc)) : GRPC_OK;
}
