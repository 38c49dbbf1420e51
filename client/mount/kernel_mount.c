// SPDX-License-Identifier: MIT
/* kernel_mount.c - see kernel_mount.h. */
#include "client/mount/kernel_mount.h"

#include "base/mount_table.h"
#include "client/mount/mount.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define OWNER_OPTION ",user_id="

int cfs_mount_find(const char *dir, struct cfs_mount_entry *ret_entry)
{
	const struct cfs_mount_info *mount;
	struct cfs_mount_table *table;
	const char *owner;
	const int rc = cfs_mount_table_read(CFS_MOUNTINFO, &table);

	if (rc)
		return rc;
	mount = cfs_mount_table_find(table, dir);
	owner = mount && cfs_mount_is_claudefs(mount) ? strstr(mount->options, OWNER_OPTION) : NULL;
	if (owner) {
		ret_entry->fuseblk = !strcmp(mount->type, "fuseblk.claudefs");
		ret_entry->root_hidden = mount->root_hidden;
		ret_entry->owner = (uint32_t)strtoul(owner + strlen(OWNER_OPTION), NULL, 10);
		snprintf(ret_entry->source, sizeof(ret_entry->source), "%s", mount->source);
		snprintf(ret_entry->options, sizeof(ret_entry->options), "%s", mount->options);
	}
	cfs_mount_table_free(table);
	return owner ? 0 : -ENOENT;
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

/* Exits with an errno. fusermount3 prints its own reason and exits with 1. */
static _Noreturn void unmount_child(const char *dir, int flags)
{
	closefrom(STDERR_FILENO + 1);
	if (!umount2(dir, flags | UMOUNT_NOFOLLOW))
		_exit(0);
	if (errno != EPERM)
		_exit(errno);
	execlp("fusermount3", "fusermount3", flags & MNT_DETACH ? "-uz" : "-u", "--", dir,
	       (char *)NULL);
	_exit(ENOPKG);
}

int cfs_mount_unmount(const char *dir, int flags)
{
	const pid_t child = fork();
	int status;

	if (!child)
		unmount_child(dir, flags);
	if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0)
		return -errno;
	if (!WIFEXITED(status))
		return -EINTR;
	return WEXITSTATUS(status) == 1 ? -ECANCELED : -WEXITSTATUS(status);
}
