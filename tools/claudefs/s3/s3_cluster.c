// SPDX-License-Identifier: MIT
/* s3_cluster.c - reaches the leader for `claudefs s3`, and follows its progress. */
#include "s3_verbs.h"

#include "tools/claudefs/admin_call.h"
#include "base/boottime.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/progress.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int find_mount(const char *path, char dir[PATH_MAX], struct cfs_mount_entry *ret)
{
	if (!realpath(path, dir))
		return cmd_fail(CMD_FAIL, "s3", "%s: %s", path, strerror(errno));
	while (cfs_mount_find(dir, ret)) {
		char *slash = strrchr(dir, '/');

		if (strcmp(dir, "/") == 0)
			return cmd_fail(CMD_FAIL, "s3", "%s: not on a ClaudeFS mount", path);
		slash[slash == dir] = 0;
	}
	return CMD_OK;
}

static bool answers(const char *server)
{
	char *reply = malloc(CFS_BODY_MAX);
	uint32_t len;
	const bool answered = reply && cmd_call_server(server, CFS_OP_MAP, NULL, 0, reply,
						       CFS_BODY_MAX, &len) >= 0;

	free(reply);
	return answered;
}

int s3_find_mount(const char *name, struct s3_cluster *ret)
{
	struct cfs_mount_opts source = { 0 };
	struct cfs_mount_entry entry;
	struct stat st, root;
	char why[256];

	*ret = (struct s3_cluster){ .device = 0 };
	if (find_mount(name, ret->mount, &entry))
		return CMD_FAIL;
	if (stat(name, &st) || stat(ret->mount, &root) || st.st_dev != root.st_dev)
		return cmd_fail(CMD_FAIL, "s3", "%s: not on a ClaudeFS mount", name);
	if (cfs_mount_parse_source(&source, entry.source, why, sizeof(why)))
		return cmd_fail(CMD_FAIL, "s3", "%s: %s", ret->mount, why);
	ret->device = st.st_dev;
	ret->n_others = source.n_servers > 1 ? source.n_servers : 0;
	memcpy(ret->others, source.servers, sizeof(ret->others));
	for (unsigned i = 0; i < source.n_servers; i++) {
		snprintf(ret->server, sizeof(ret->server), "%s", source.servers[i]);
		if (i + 1 < source.n_servers && answers(ret->server))
			break;
	}
	return CMD_OK;
}

int s3_find_cluster(const char *name, struct s3_cluster *ret)
{
	if (strchr(name, '/') || !access(name, F_OK) || errno != ENOENT)
		return s3_find_mount(name, ret);
	*ret = (struct s3_cluster){ .device = 0 };
	snprintf(ret->server, sizeof(ret->server), "%s", name);
	return CMD_OK;
}

int s3_sync(const struct s3_cluster *cluster)
{
	const int err = cluster->mount[0] ? cmd_sync_mount(cluster->mount) : 0;

	return err ? cmd_fail(CMD_FAIL, "s3", "cannot sync %s: %s", cluster->mount, strerror(err)) :
		     CMD_OK;
}

int s3_call(const struct s3_cluster *cluster, const struct cfs_s3_req *req, size_t len,
	    json_t **ret_reply)
{
	const struct cmd_request request = { .opcode = CFS_OP_S3, .body = req, .len = len };
	const struct cmd_servers servers = { cluster->server, cluster->others, cluster->n_others };

	return cmd_leader_call_any("s3", servers, &request, "", ret_reply);
}

cfs_le64 s3_command_id(size_t paths)
{
	uint64_t id;

	if (getentropy(&id, sizeof(id)))
		id = cfs_boot_ns() << 24;
	return cfs_cpu_to_le64((id & ~CFS_S3_PATHS_MASK) | (paths & CFS_S3_PATHS_MASK));
}

bool s3_progress(struct s3_progress *p, uint64_t pending_bytes, bool uploading)
{
	const uint64_t now_ns = cfs_boot_ns();

	if (!p->start_ns)
		p->start_ns = p->moved_ns = now_ns;
	if (pending_bytes != p->pending)
		p->moved_ns = now_ns;
	p->active_ns = uploading ? now_ns : cfs_max(p->active_ns, p->moved_ns);
	p->pending = pending_bytes;
	p->total = cfs_max(p->total, pending_bytes);
	if (isatty(STDERR_FILENO))
		progress_draw(p->total - pending_bytes, p->total,
			      (double)(now_ns - p->start_ns) / CFS_NSEC_PER_SEC);
	return now_ns - p->active_ns < S3_STALL_SECONDS * CFS_NSEC_PER_SEC &&
	       now_ns - p->moved_ns < S3_UPLOAD_SECONDS * CFS_NSEC_PER_SEC;
}

void s3_progress_end(const struct s3_progress *p)
{
	if (p->start_ns && isatty(STDERR_FILENO))
		progress_erase();
}
