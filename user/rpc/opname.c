// SPDX-License-Identifier: MIT
/* opname.c - see opname.h. */
#include "rpc/opname.h"

#include "base/base.h"
#include "claudefs/wire.h"
#include "claudefs/wire_tls.h"

#include <claudefs/wire_atime.h>
#include <claudefs/wire_events.h>
#include <claudefs/wire_names.h>
#include <claudefs/wire_shard.h>
#include <claudefs/wire_silence.h>
#include <claudefs/wire_usage.h>
#include <stdio.h>

static const char *const names[] = {
	[CFS_OP_NODE_REPORT] = "node_report", [CFS_OP_HEALTH_REPORT] = "health_report", [CFS_OP_ACCESS] = "access",
	[CFS_OP_HELLO] = "hello", [CFS_OP_STATUS] = "status", [CFS_OP_MAP] = "map", [CFS_OP_MEMBER] = "member", [CFS_OP_SESSION_OPEN] = "session_open",
	[CFS_OP_SESSION_CLOSE] = "session_close", [CFS_OP_HEARTBEAT] = "heartbeat", [CFS_OP_RECLAIM] = "reclaim",
	[CFS_OP_LEASE_RETURN] = "lease_return", [CFS_OP_LOOKUP] = "lookup", [CFS_OP_GETATTR] = "getattr",
	[CFS_OP_READDIR] = "readdir", [CFS_OP_READLINK] = "readlink", [CFS_OP_GETXATTR] = "getxattr",
	[CFS_OP_LISTXATTR] = "listxattr", [CFS_OP_STATFS] = "statfs", [CFS_OP_OPEN] = "open", [CFS_OP_EXTENTS] = "extents",
	[CFS_OP_SEEK] = "seek", [CFS_OP_GETLK] = "getlk", [CFS_OP_SETATTR] = "setattr", [CFS_OP_MKNODE] = "mknode",
	[CFS_OP_LINK] = "link", [CFS_OP_UNLINK] = "unlink", [CFS_OP_RENAME] = "rename", [CFS_OP_SETXATTR] = "setxattr",
	[CFS_OP_COMMIT] = "commit", [CFS_OP_FALLOCATE] = "fallocate", [CFS_OP_COPY] = "copy", [CFS_OP_LOCK] = "lock",
	[CFS_OP_RELEASE] = "release", [CFS_OP_OBJ_WRITE] = "obj_write", [CFS_OP_OBJ_READ] = "obj_read",
	[CFS_OP_OBJ_DELETE] = "obj_delete", [CFS_OP_OBJ_LIST] = "obj_list", [CFS_OP_OBJ_PROBE] = "obj_probe",
	[CFS_OP_OBJ_PULL] = "obj_pull", [CFS_OP_OBJ_HEAT] = "obj_heat", [CFS_OP_OBJ_LOCATE] = "obj_locate", [CFS_OP_S3] = "s3",
	[CFS_OP_REVOCATIONS] = "revocations", [CFS_OP_ENROL] = "enrol",
	[CFS_OP_DELEGATE] = "delegate", [CFS_OP_RESERVE] = "reserve", [CFS_OP_INTENTS] = "intents",
	[CFS_OP_QUERY] = "query", [CFS_OP_ALLOWANCE] = "allowance", [CFS_OP_CONTROL] = "control",
	[CFS_OP_USAGE_REPORT] = "usage_report", [CFS_OP_USAGE_LIST] = "usage_list",
	[CFS_OP_RANGE] = "range", [CFS_OP_OUTCOME] = "outcome", [CFS_OP_NODE_NAME] = "node_name",
	[CFS_OP_RESUME] = "resume", [CFS_OP_ATIMES] = "atimes", [CFS_OP_WRITER] = "writer",
	[CFS_OP_EVENTS_ADD] = "events_add", [CFS_OP_EVENTS_LIST] = "events_list",
	[CFS_OP_SHARD_ROUTE] = "shard_route", [CFS_OP_SHARD_REPORT] = "shard_report", [CFS_OP_SHARD_OBJECTS] = "shard_objects",
	[CFS_OP_SHARD_STATES] = "shard_states", [CFS_OP_SHARD_STAGED] = "shard_staged",
	[CFS_OP_SHARD_SCREEN] = "shard_screen", [CFS_OP_OBJ_DIGEST] = "obj_digest",
};

const char *cfs_op_name(uint32_t op, char buf[16])
{
	if (op < CFS_ARRAY_SIZE(names) && names[op])
		return names[op];
	snprintf(buf, 16, "op_%u", op);
	return buf;
}
