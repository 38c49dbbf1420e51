// SPDX-License-Identifier: MIT
/*
 * writer.c - see node.h. RUN-DIR/ID/writer has the token with which this node has become the
 * writer. While the volume has pods here, a new client may only resume with it.
 */
#include "base/log.h"
#include "client/mount/mount.h"
#include "tools/csi/config.h"
#include "tools/csi/mounter.h"
#include "tools/csi/node/node.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define TOKEN_FILE "writer"
#define TOKEN_BYTES 24u
#define TOKEN_BITS 62u

static bool is_fenced(const struct csi_record *record, const struct csi_access *access)
{
	if (record->read_only || csi_config.fencing == CSI_FENCE_OFF)
		return false;
	if (record->fenced)
		return access->one_node || access->read_only;
	return access->one_node && csi_config.fencing == CSI_FENCE_ALL;
}

/* Each takeover needs a new token, so that no session of an earlier one becomes current again. */
static int make_token(char token[TOKEN_BYTES])
{
	uint64_t number;

	if (getentropy(&number, sizeof(number)))
		return -errno;
	snprintf(token, TOKEN_BYTES, "%" PRIu64, number >> (64 - TOKEN_BITS) | 1);
	return 0;
}

/* A node's ID is any text, but a mount option is not. */
static struct csi_path node_name(void)
{
	struct csi_path name = csi_path("%.255s", *csi_config.node_id ? csi_config.node_id : "_");

	for (char *c = name.text; *c; c++)
		if (!isalnum((unsigned char)*c) && *c != '.' && *c != '-')
			*c = '_';
	return name;
}

struct launch {
	const char *id, *source, *path, *options;
};

static enum grpc_code launch_writer(struct grpc_call *call, const struct launch *launch,
				    const char *token, bool resumes)
{
	const struct csi_path options =
		csi_path("%s,writer=%s,writer_token=%s%s", launch->options, node_name().text, token,
			 resumes ? ",writer_resume" : "");
	const enum grpc_code code =
		csi_mounter_call(call, launch->id, launch->source, launch->path, options.text);

	if (code && strstr(call->error, "unknown option 'writer'")) {
		cfs_warn("%s is not fenced on this node until its mounter is upgraded", launch->id);
		return csi_mounter_call(call, launch->id, launch->source, launch->path,
					launch->options);
	}
	return code && strstr(call->error, CFS_MOUNT_OTHER_WRITER) ? GRPC_FAILED_PRECONDITION :
								     code;
}

enum grpc_code csi_start_client(struct grpc_call *call, const struct csi_record *record,
				const struct csi_access *access, const char *path,
				const char *options)
{
	const struct csi_path source = csi_path("%s:%s", csi_config.servers, record->path);
	const struct csi_path token_path = csi_state_path(record->id, TOKEN_FILE);
	const struct launch launch = { record->id, source.text, path, options };
	char token[TOKEN_BYTES];
	int rc;

	if (!is_fenced(record, access))
		return csi_mounter_call(call, record->id, source.text, path, options);
	rc = csi_read_file(token_path.text, token, sizeof(token));
	if (rc >= 0) {
		const enum grpc_code code = launch_writer(call, &launch, token, true);

		if (code != GRPC_FAILED_PRECONDITION || csi_has_pods(record->id))
			return code;
	}
	/* Without a claim, it must not serve a later pod that writes. */
	if (rc == -ENOENT && access->read_only)
		return csi_mounter_call(call, record->id, source.text, path,
					csi_path("%s,ro", options).text);
	/* The token is saved before the servers see it, because the driver may end at any time. */
	if (rc >= 0 || rc == -ENOENT)
		rc = make_token(token) ?: csi_write_file(token_path.text, token);
	return csi_local_status(call, rc, csi_config.run_dir) ?:
		       launch_writer(call, &launch, token, false);
}

bool csi_is_deposed(const struct csi_mount *mount)
{
	json_auto_t *status = csi_ask_client(mount->device, "status\n");

	return json_is_true(json_object_get(status, "deposed"));
}
