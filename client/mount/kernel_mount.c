// SPDX-License-Identifier: MIT
/* kernel_mount.c - see kernel_mount.h. */
#include "client/mount/kernel_mount.h"

#include "client/mount/mount.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LINE_BYTES = 9 * PATH_MAX /* an escaped byte takes four */ };

static bool decode(const struct mntent *line, struct cfs_mount_entry *entry)
{
	const char *owner = hasmntopt(line, "user_id");

	entry->fuseblk = !strcmp(line->mnt_type, "fuseblk.claudefs");
	if (!owner || (!entry->fuseblk && strcmp(line->mnt_type, "fuse.claudefs")))
		return false;
	entry->owner = (uint32_t)strtoul(owner + strlen("user_id="), NULL, 10);
	snprintf(entry->source, sizeof(entry->source), "%s", line->mnt_fsname);
	snprintf(entry->options, sizeof(entry->options), "%s", line->mnt_opts);
	return true;
}

int cfs_mount_find(const char *dir, struct cfs_mount_entry *ret_entry)
{
	FILE *table = setmntent("/proc/self/mounts", "re");
	struct cfs_mount_entry entry;
	char buf[LINE_BYTES];
	struct mntent line;
	bool found = false;

	if (!table)
		return -errno;
	while (getmntent_r(table, &line, buf, sizeof(buf)))
		if (!strcmp(line.mnt_dir, dir))
			found = decode(&line, &entry);
	endmntent(table);
	if (!found)
		return -ENOENT;
	*ret_entry = entry;
	return 0;
}

int cfs_mount_connection(const char *path, uint32_t *ret_connection)
{
	struct statx st;

	if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, 0, &st))
		return -errno;
	*ret_connection = st.stx_dev_major << CFS_MINOR_BITS | st.stx_dev_minor;
	return 0;
}

unsigned long cfs_mount_flags(const struct cfs_mount_opts *o)
{
	return MS_NOATIME | (o->ro ? MS_RDONLY : 0) | (o->nosuid ? MS_NOSUID : 0) |
	       (o->nodev ? MS_NODEV : 0) | (o->noexec ? MS_NOEXEC : 0) |
	       (o->sync ? MS_SYNCHRONOUS : 0) | (o->dirsync ? MS_DIRSYNC : 0) |
	       (o->nosymfollow ? MS_NOSYMFOLLOW : 0);
}

/* Exits with an errno. fusermount3 prints its own reason and exits with 1, which is EPERM. */
static _Noreturn void unmount_child(const char *dir, int flags)
{
	closefrom(STDERR_FILENO + 1);
	if (!umount2(dir, flags | UMOUNT_NOFOLLOW))
		_exit(0);
	if (errno != EPERM)
		_exit(errno);
	execlp("fusermount3", "fusermount3", flags & MNT_DETACH ? "-uz" : "-u", "--", dir,
	       (char *)NULL);
	_exit(EPERM);
}

int cfs_mount_unmount(const char *dir, int flags)
{
	const pid_t child = fork();
	int status;

	if (!child)
		unmount_child(dir, flags);
	if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0)
		return -errno;
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
}
