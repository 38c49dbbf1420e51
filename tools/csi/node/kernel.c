// SPDX-License-Identifier: MIT
/* kernel.c - see kernel.h. The process ignores SIGCHLD, so no child needs to be reaped. */
#include "tools/csi/node/kernel.h"

#include "base/mount_table.h"
#include "tools/claudefs/volume/call.h"
#include "tools/csi/local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"

#define GUARD_SOURCE "claudefs-csi-guard"
#define TIMEOUT_S 10
#define POD_ATTRIBUTES (MOUNT_ATTR_NOEXEC | MOUNT_ATTR_NOSYMFOLLOW)

static void describe(const struct cfs_mount_info *info, struct csi_mount *mount)
{
	if (cfs_mount_is_claudefs(info))
		mount->kind = CSI_CLAUDEFS;
	else
		mount->kind = strcmp(info->source, GUARD_SOURCE) ? CSI_FOREIGN : CSI_GUARD;
	mount->device = info->device;
	mount->read_only = info->read_only;
	mount->is_starting = !strcmp(info->root, "/");
}

/* A kubelet directory that is a bind mount shows each mount twice, under the same last name. */
static bool is_bound(const struct cfs_mount_table *table, const struct cfs_mount_info *origin)
{
	for (size_t i = 0; i < table->n; i++)
		if (table->mounts[i].device == origin->device &&
		    strcmp(basename(table->mounts[i].target), basename(origin->target)) != 0)
			return true;
	return false;
}

static int search_table(const char *path, struct csi_mount *mount)
{
	const struct cfs_mount_info *info;
	struct cfs_mount_table *table;
	const int rc = cfs_mount_table_read(CFS_MOUNTINFO, &table);

	if (rc)
		return rc;
	info = cfs_mount_table_find(table, path);
	if (info) {
		describe(info, mount);
		mount->is_bound = is_bound(table, info);
	}
	cfs_mount_table_free(table);
	return 0;
}

/* Only the parent is resolved, because the mount itself may hang. */
int csi_mount_find(const char *path, struct csi_mount *ret_mount)
{
	const char *name = basename(path);
	char real[2 * PATH_MAX];

	*ret_mount = (struct csi_mount){ .kind = CSI_UNMOUNTED };
	if (!realpath(csi_path("%.*s", (int)(name - path), path).text, real))
		return errno == ENOENT ? 0 : -errno;
	if (*name)
		snprintf(real + strlen(real), PATH_MAX, "%s%s", real[1] ? "/" : "", name);
	return search_table(real, ret_mount);
}

struct job {
	const char *path, *target;
	unsigned argument;
	struct stat st;
	struct statfs usage;
	uint64_t used_bytes, used_inodes;
	int rc;
};

/* @fails makes only system calls, and leaves errno. Its descriptors end with the child. */
static int in_child(bool (*fails)(struct job *job), struct job *job)
{
	int ends[2], rc;
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC))
		return -errno;
	pid = fork();
	if (!pid) {
		dup2(ends[1], STDIN_FILENO);
		closefrom(STDOUT_FILENO);
		alarm(TIMEOUT_S);
		job->rc = fails(job) ? -errno : 0;
		_exit(write(STDIN_FILENO, job, sizeof(*job)) < 0);
	}
	rc = pid < 0 ? -errno : -ETIMEDOUT;
	close(ends[1]);
	if (csi_await_input(ends[0], TIMEOUT_S * 1000) &&
	    read(ends[0], job, sizeof(*job)) == sizeof(*job))
		rc = job->rc;
	close(ends[0]);
	return rc;
}

static bool try_statfs(struct job *job)
{
	return statfs(job->path, &job->usage);
}

bool csi_mount_is_dead(const char *path)
{
	const int rc = in_child(try_statfs, &(struct job){ .path = path });

	return rc == -ENOTCONN || rc == -ECONNABORTED;
}

static bool try_usage(struct job *job)
{
	struct volume_totals totals = { 0 };
	struct statx st;
	int dir;

	if (statx(AT_FDCWD, job->path, AT_STATX_FORCE_SYNC, STATX_NLINK, &st))
		return true;
	errno = ESTALE;
	if (!st.stx_nlink || try_statfs(job))
		return true;
	errno = volume_open(job->path, &dir) ?: volume_totals(dir, false, &totals);
	job->used_bytes = totals.bytes;
	job->used_inodes = totals.files + totals.dirs;
	return errno;
}

int csi_mount_usage(const char *path, struct csi_usage *ret_usage)
{
	struct job job = { .path = path };
	const int rc = in_child(try_usage, &job);

	if (!rc)
		*ret_usage = (struct csi_usage){ job.usage, job.used_bytes, job.used_inodes };
	return rc;
}

static bool try_stat(struct job *job)
{
	return stat(job->path, &job->st);
}

int csi_mount_has_group(const char *path, gid_t group)
{
	struct job job = { .path = path };
	const int rc = in_child(try_stat, &job);

	if (rc)
		return rc;
	return job.st.st_gid == group &&
	       (job.st.st_mode & CSI_GROUP_DIR_BITS) == CSI_GROUP_DIR_BITS;
}

int csi_mount_guard(const char *target)
{
	CSI_FD dir = open(target, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return dir < 0 || mount(GUARD_SOURCE, target, "tmpfs", MS_RDONLY, "size=4k,mode=0") ?
		       -errno :
		       0;
}

static bool try_bind(struct job *job)
{
	const int tree = cfs_open_tree(AT_FDCWD, job->path, OPEN_TREE_CLONE | AT_SYMLINK_NOFOLLOW);
	struct mount_attr attr = { .attr_set = job->argument,
				   .attr_clr = POD_ATTRIBUTES & ~job->argument };

	if (tree < 0 || fstatfs(tree, &job->usage))
		return true;
	errno = ENOTCONN;
	return job->usage.f_type != FUSE_SUPER_MAGIC ||
	       cfs_mount_setattr(tree, "", AT_EMPTY_PATH, &attr, sizeof(attr)) ||
	       cfs_move_mount(tree, "", AT_FDCWD, job->target, MOVE_MOUNT_F_EMPTY_PATH);
}

int csi_mount_bind(const char *source, const char *target, const struct csi_access *access)
{
	struct job job = { .path = source,
			   .target = target,
			   .argument = (access->read_only ? MOUNT_ATTR_RDONLY : 0) |
				       (access->no_exec ? MOUNT_ATTR_NOEXEC : 0) |
				       (access->no_symlinks ? MOUNT_ATTR_NOSYMFOLLOW : 0) };

	return in_child(try_bind, &job);
}

static bool try_detach(struct job *job)
{
	return umount2(job->path, MNT_DETACH | UMOUNT_NOFOLLOW | (int)job->argument);
}

int csi_mount_detach(const char *path, bool end_client)
{
	return in_child(try_detach,
			&(struct job){ .path = path, .argument = end_client ? MNT_FORCE : 0 });
}
