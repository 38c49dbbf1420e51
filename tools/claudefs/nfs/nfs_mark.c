// SPDX-License-Identifier: MIT
/* nfs_mark.c - see nfs_mark.h. */
#include "tools/claudefs/nfs/nfs_mark.h"

#include "base/hash.h"
#include "tools/claudefs/inode_number.h"

#include <claudefs/nfs_mark.h>
#include <claudefs/wire_shard.h>
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { DEPTH_MAX = 400, TIMEOUT_S = 10, LINKS_OF_LEAF = 2 };

struct level {
	DIR *dir;
	size_t path_len;
};

static int change(const char *dir, bool exported)
{
	char host[HOST_NAME_MAX + 1] = "", export[PATH_MAX], name[XATTR_NAME_MAX + 1];
	struct stat st;

	if (inode_stat(AT_FDCWD, dir, &st, 0))
		return errno;
	if (st.st_ino == CFS_INO_ROOT)
		return 0;
	gethostname(host, sizeof(host) - 1);
	snprintf(export, sizeof(export), "%s:%s", host, dir);
	snprintf(name, sizeof(name), CFS_NFS_MARK_FORMAT "%016" PRIx64, (uint64_t)st.st_ino,
		 cfs_hash64(export, strlen(export), 0));
	if (exported)
		return setxattr(dir, name, export, strlen(export), 0) ? errno : 0;
	if (getxattr(dir, name, NULL, 0) < 0) /* a read-only mount would refuse the removal */
		return errno == ENODATA ? 0 : errno;
	return removexattr(dir, name) ? errno : 0;
}

/* Exports must be manageable during an outage, and only a fatal signal ends a hard mount's wait. */
int nfs_mark_set(const char *dir, bool exported)
{
	const pid_t child = fork();
	int status;

	if (!child) {
		signal(SIGALRM, SIG_DFL);
		alarm(TIMEOUT_S);
		_exit(change(dir, exported));
	}
	if (child < 0 || waitpid(child, &status, 0) < 0)
		return errno;
	return WIFEXITED(status) ? WEXITSTATUS(status) : ETIMEDOUT;
}

static int read_mark(int dir, uint64_t ino, struct nfs_mark *mark)
{
	char names[XATTR_LIST_MAX], prefix[XATTR_NAME_MAX + 1];
	const ssize_t size = flistxattr(dir, names, sizeof(names));
	const int prefix_len = snprintf(prefix, sizeof(prefix), CFS_NFS_MARK_FORMAT, ino);

	if (size < 0)
		return errno;
	for (const char *name = names; name < names + size; name += strlen(name) + 1) {
		ssize_t len;

		if (strncmp(name, prefix, (size_t)prefix_len) != 0)
			continue;
		len = fgetxattr(dir, name, mark->export, sizeof(mark->export) - 1);
		mark->export[len < 0 ? 0 : len] = '\0';
		snprintf(mark->name, sizeof(mark->name), "%.*s", XATTR_NAME_MAX, name);
		return 0;
	}
	return ENODATA;
}

/* Looks for a mark. If there is none, @level gets the listing of a directory that has others. */
static int enter(int parent, const char *name, struct nfs_mark *mark, struct level *level)
{
	const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;
	int err;

	*level = (struct level){ .path_len = strlen(mark->dir) };
	err = fd < 0 || inode_stat(fd, "", &st, 0) ? errno : 0;
	if (fd >= 0 && !err) {
		err = read_mark(fd, st.st_ino, mark);
		if (err == ENODATA && st.st_nlink != LINKS_OF_LEAF && !(level->dir = fdopendir(fd)))
			err = errno;
	}
	if (fd >= 0 && !level->dir)
		close(fd);
	/* Users may remove or replace it meanwhile. */
	return err == ENOENT || err == ESTALE || err == ENOTDIR || err == ELOOP ? ENODATA : err;
}

static bool moves_along(int parent, const struct dirent *entry, uint64_t root)
{
	const char *name = entry->d_name;

	return entry->d_type == DT_DIR && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
	       cfs_shard_of(inode_number(parent, name, AT_SYMLINK_NOFOLLOW, entry->d_ino)) ==
		       cfs_shard_of(root);
}

int nfs_mark_find(int root, struct nfs_mark *ret_mark)
{
	struct level levels[DEPTH_MAX + 1];
	struct nfs_mark mark = { .dir = "" };
	unsigned depth;
	struct stat st;
	int err;

	if (inode_stat(root, "", &st, 0))
		return errno;
	err = enter(root, ".", &mark, levels);
	for (depth = levels->dir ? 1 : 0; depth;) {
		const struct level *level = &levels[depth - 1];
		const bool goes_on = err == ENODATA && depth <= DEPTH_MAX;
		const struct dirent *entry;

		errno = 0;
		entry = goes_on ? readdir(level->dir) : NULL;
		if (!entry) {
			if (errno && errno != ESTALE)
				err = errno;
			closedir(levels[--depth].dir);
		} else if (moves_along(dirfd(level->dir), entry, st.st_ino)) {
			snprintf(mark.dir + level->path_len, sizeof(mark.dir) - level->path_len,
				 "/%s", entry->d_name);
			err = enter(dirfd(level->dir), entry->d_name, &mark, &levels[depth]);
			depth += levels[depth].dir ? 1 : 0;
		}
	}
	if (!err)
		*ret_mark = mark;
	return err;
}
