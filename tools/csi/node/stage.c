// SPDX-License-Identifier: MIT
/* stage.c - NodeStageVolume and NodeUnstageVolume: one client for each volume on the node. */
#include "base/log.h"
#include "tools/csi/config.h"
#include "tools/csi/node/node.h"

#include <string.h>
#include <unistd.h>

/* A node has many mounts, so each gets less than a client's default. */
#define DEFAULT_OPTIONS "nosuid,nodev,nokeep_cache,cachesize=2G"
#define EXIT_TRIES 1000u
#define EXIT_PAUSE_US 20000u

enum grpc_code csi_check_place(struct grpc_call *call, const char *id, const char *field,
			       const char *path)
{
	if (!csi_is_path(path))
		return grpc_fail(call, GRPC_INVALID_ARGUMENT, "%s must be a plain absolute path",
				 field);
	return csi_require(call, "volume_id", id);
}

enum grpc_code csi_inspect(struct grpc_call *call, const char *path, struct csi_mount *ret_mount)
{
	const enum grpc_code code = csi_local_status(call, csi_mount_find(path, ret_mount), path);

	if (!code && ret_mount->kind == CSI_FOREIGN)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "another file system is mounted at %s", path);
	return code;
}

static bool state_is(const char *id, const char *file, const char *wanted)
{
	char text[PATH_MAX];

	return csi_is_id(id) &&
	       csi_read_file(csi_state_path(id, file).text, text, sizeof(text)) >= 0 &&
	       !strcmp(text, wanted);
}

static enum grpc_code await_exit(struct grpc_call *call, const char *id)
{
	for (unsigned i = 0; csi_client_runs(id); i++) {
		if (i == EXIT_TRIES)
			return grpc_fail(call, GRPC_UNAVAILABLE,
					 "a client of %s is still running: see the mounter's log",
					 id);
		usleep(EXIT_PAUSE_US);
	}
	return GRPC_OK;
}

static enum grpc_code start_client(struct grpc_call *call, const char *id, const char *path,
				   const struct csi_access *access)
{
	const char *options = access->options;
	struct csi_record record;
	const enum grpc_code code = await_exit(call, id) ?: csi_fetch_keys(call, id, &record);
	struct csi_path all;
	int rc;

	if (code)
		return code;
	rc = csi_write_file(csi_state_path(id, "options").text, options);
	rc = rc ?: csi_write_file(csi_state_path(id, "staged").text, path);
	if (rc)
		return csi_local_status(call, rc, csi_config.run_dir);
	/* The client serves all pods. The last option wins, and each bind mount has its own. */
	all = csi_path(DEFAULT_OPTIONS "%s,%s,cachedir=%s", options, record.read_only ? "ro" : "rw",
		       csi_cache_path(id).text);
	if (csi_config.tls)
		all = csi_path("%s,tls=%s", all.text, csi_state_path(id, "").text);
	return csi_start_client(call, &record, access, path, all.text);
}

static enum grpc_code ensure_mounted(struct grpc_call *call, const char *id, const char *path,
				     const struct csi_access *access, struct csi_mount *mount)
{
	enum grpc_code code = csi_inspect(call, path, mount);

	if (!code && mount->kind == CSI_CLAUDEFS && csi_mount_is_dead(path)) {
		cfs_warn("the client of %s has died: mounting it again", id);
		code = csi_local_status(call, csi_mount_detach(path, false), path) ?:
			       csi_inspect(call, path, mount);
	}
	if (!code && access->one_node && mount->kind == CSI_CLAUDEFS && !mount->is_bound &&
	    csi_is_deposed(mount))
		code = csi_local_status(call, csi_mount_detach(path, true), path) ?:
			       csi_inspect(call, path, mount);
	if (!code && mount->kind == CSI_UNMOUNTED)
		code = start_client(call, id, path, access) ?: csi_inspect(call, path, mount);
	if (!code && (mount->kind != CSI_CLAUDEFS || mount->is_starting))
		return grpc_fail(call, GRPC_UNAVAILABLE,
				 "the mount of %s has not appeared: check the mount propagation",
				 id);
	return code;
}

enum grpc_code csi_restage(struct grpc_call *call, const char *id, const char *path,
			   const struct csi_access *access, struct csi_mount *ret_mount)
{
	struct csi_access staged = *access;
	int rc;

	if (!state_is(id, "staged", path))
		return grpc_fail(call, GRPC_FAILED_PRECONDITION, "%.128s is not staged at %s", id,
				 path);
	rc = csi_read_file(csi_state_path(id, "options").text, staged.options,
			   sizeof(staged.options));
	return csi_local_status(call, rc, csi_config.run_dir) ?:
		       ensure_mounted(call, id, path, &staged, ret_mount);
}

/* A kubelet that restarts stages each volume again, and starts no pod until that succeeds. */
static enum grpc_code note_options(struct grpc_call *call, const char *id, const char *options)
{
	if (state_is(id, "options", options))
		return GRPC_OK;
	cfs_warn("the client of %s keeps its mount options until its pods on this node have ended",
		 id);
	return csi_local_status(call, csi_write_file(csi_state_path(id, "options").text, options),
				csi_config.run_dir);
}

/* The kubelet does not unstage after a failure. An earlier staging keeps its state, for its pods. */
static enum grpc_code stage(struct grpc_call *call, const char *id, const char *path,
			    const struct csi_access *wanted)
{
	const bool was_staged = !access(csi_state_path(id, "staged").text, F_OK);
	struct csi_mount mount;
	const enum grpc_code code = ensure_mounted(call, id, path, wanted, &mount);

	if (code && !was_staged && csi_is_volume_id(id) && !csi_client_runs(id))
		csi_remove_local(id);
	return code;
}

enum grpc_code csi_stage(struct grpc_call *call, const void *message)
{
	const Csi__StageRequest *request = message;
	const char *id = request->volume_id, *path = request->staging_target_path;
	enum grpc_code code = csi_check_place(call, id, "staging_target_path", path);
	struct csi_access access;
	CSI_CLAIM(claim);

	code = code ?: csi_check_capability(call, request->volume_capability, &access);
	if (code)
		return code;
	if (!csi_is_id(id))
		return grpc_fail(
			call, GRPC_NOT_FOUND,
			"the volume ID is malformed: that of a static volume is static-NAME");
	code = csi_claim(call, id, &claim) ?: stage(call, id, path, &access);
	if (!code && !state_is(id, "staged", path))
		return grpc_fail(call, GRPC_ALREADY_EXISTS, "%s has another volume", path);
	return code ?: note_options(call, id, access.options);
}

static enum grpc_code end_client(struct grpc_call *call, const char *path,
				 const struct csi_mount *mount)
{
	if (mount->is_bound)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION, "the volume is still published");
	return csi_flush(call, path, mount) ?:
		       csi_local_status(call, csi_mount_detach(path, true), path);
}

enum grpc_code csi_unstage(struct grpc_call *call, const void *message)
{
	const Csi__UnstageRequest *request = message;
	const char *id = request->volume_id, *path = request->staging_target_path;
	enum grpc_code code = csi_check_place(call, id, "staging_target_path", path);
	struct csi_mount mount;
	CSI_CLAIM(claim);

	code = code ?: csi_claim(call, id, &claim);
	if (code || !csi_is_volume_id(id))
		return code;
	if (!state_is(id, "staged", path)) {
		csi_remove_if_unused(id); /* a reboot has emptied the run directory */
		return GRPC_OK;
	}
	code = csi_inspect(call, path, &mount);
	if (!code && mount.kind == CSI_CLAUDEFS)
		code = end_client(call, path, &mount);
	code = code ?: await_exit(call, id);
	if (code)
		return code;
	csi_remove_local(id);
	return GRPC_OK;
}
