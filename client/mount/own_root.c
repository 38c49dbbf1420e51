// SPDX-License-Identifier: MIT
/* own_root.c - see own_root.h. */
#include "client/mount/own_root.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/core/client.h"
#include "client/core/rpc.h"

#define TIMEOUT_MS 60000u /* covers the grace period of a restarted server */
#define ERRNO_LIMIT 512 /* higher statuses are the protocol's own */

static int call_root(struct cfs_client *client, uint16_t opcode, void *request, size_t len,
		     struct cfs_attr_rep *reply)
{
	const struct iovec body = { request, len };
	struct cfs_call call = { .opcode = opcode,
				 .mutating = opcode == CFS_OP_SETATTR,
				 .body = &body,
				 .n_body = 1,
				 .rep = reply,
				 .rep_max = sizeof(*reply),
				 .timeout_ms = TIMEOUT_MS };
	const int rc = cfs_call(client, &call);

	if (!rc)
		return call.rep_len == sizeof(*reply) ? 0 : -EPROTO;
	if (rc >= ERRNO_LIMIT)
		return -EIO;
	return rc < 0 ? rc : -rc;
}

int cfs_mount_own_root(struct cfs_client *client, char *err, size_t errlen)
{
	struct cfs_ino_req get = { .ino = cfs_cpu_to_le64(CFS_INO_ROOT) };
	struct cfs_setattr_req set = { .ino = get.ino,
				       .uid = cfs_cpu_to_le32(geteuid()),
				       .gid = cfs_cpu_to_le32(getegid()),
				       .valid = cfs_cpu_to_le32(CFS_SA_UID | CFS_SA_GID) };
	struct cfs_attr_rep root;
	int rc = call_root(client, CFS_OP_GETATTR, &get, sizeof(get), &root);

	if (!rc && root.attr.uid == set.uid)
		return 0;
	if (!rc && cfs_le64_to_cpu(root.attr.change) != 1) {
		snprintf(err, errlen, "option 'own_root': the file system is not new: ask root");
		return -EPERM;
	}
	rc = rc ?: call_root(client, CFS_OP_SETATTR, &set, sizeof(set), &root);
	if (rc)
		snprintf(err, errlen, "option 'own_root': %s", strerror(-rc));
	return rc;
}
