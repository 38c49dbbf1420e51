// SPDX-License-Identifier: MIT
/* cache.c - the clients' cache directories, and the removal of what a reboot has left in them. */
#include "tools/csi/audit.h"
#include "tools/csi/config.h"
#include "tools/csi/node/node.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

struct csi_path csi_cache_path(const char *id)
{
	CFS_ASSERT(csi_is_id(id));
	return csi_path("%s/%s", csi_config.cache_dir, id);
}

/* A client locks its cache directory until it ends. */
bool csi_client_runs(const char *id)
{
	CSI_FD dir = open(csi_cache_path(id).text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return dir < 0 ? errno != ENOENT : flock(dir, LOCK_SH | LOCK_NB);
}

static bool is_missing(const char *path)
{
	return access(path, F_OK) && errno == ENOENT;
}

void csi_remove_local(const char *id)
{
	const struct csi_path cache = csi_cache_path(id);

	csi_remove_dir(cache.text); /* leaves the recovery directory */
	csi_remove_dir(csi_state_path(id, "").text);
	if (!is_missing(csi_path("%s/recovered", cache.text).text))
		csi_audit("%s/recovered has data that was not stored: copy it, and remove it",
			  cache.text);
}

/* While the kubelet has the staging directory, it may publish the volume without staging it. */
static bool is_staged(const char *id)
{
	struct csi_mount mount;
	char path[PATH_MAX];
	const int rc = csi_read_file(csi_state_path(id, "staged").text, path, sizeof(path));

	if (rc < 0)
		return rc != -ENOENT;
	return !csi_is_path(path) || csi_mount_find(path, &mount) || mount.kind != CSI_UNMOUNTED ||
	       !is_missing(path);
}

void csi_remove_if_unused(const char *id)
{
	const struct csi_path cache = csi_cache_path(id);
	const bool had_cache = !is_missing(cache.text);

	if (csi_client_runs(id) || is_staged(id))
		return;
	csi_remove_local(id);
	if (had_cache && is_missing(cache.text))
		csi_audit("removed the cache of %s, which is not staged", id);
}

static enum grpc_code sweep(struct grpc_call *call, const char *path)
{
	DIR *dir = opendir(path);

	if (!dir)
		return csi_local_status(call, -errno, path);
	for (const struct dirent *entry; (entry = readdir(dir));) {
		CSI_CLAIM(claim);

		if (csi_is_volume_id(entry->d_name) && !csi_client_runs(entry->d_name) &&
		    !csi_claim(call, entry->d_name, &claim))
			csi_remove_if_unused(entry->d_name);
	}
	closedir(dir);
	return GRPC_OK;
}

enum grpc_code csi_sweep(struct grpc_call *call)
{
	return sweep(call, csi_config.cache_dir) ?: sweep(call, csi_config.run_dir);
}
