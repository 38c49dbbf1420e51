// SPDX-License-Identifier: MIT
/*
 * inode_number.c - see inode_number.h. A FUSE file handle has the node ID, which is that number in
 * every release. Getting it needs neither a permission on the file nor a request to the daemon.
 */
#include "tools/claudefs/inode_number.h"

#include "claudefs/ioctl.h"

#include <claudefs/st_ino.h>
#include <errno.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/compat.h"

#define FUSE_HANDLE_WORDS 3u /* the node ID's high and low half, and the generation */

/* For a seccomp filter or a kernel that refuses file handles. 0 if it fails too. */
static uint64_t from_token(int dir, const char *path, int flags)
{
	const int nofollow = flags & AT_SYMLINK_NOFOLLOW ? O_NOFOLLOW : 0;
	struct cfs_ioc_token token = { .ino = 0 };
	struct statfs fs;
	struct stat st;
	int fd;

	if (fstatat(dir, path, &st, flags | AT_EMPTY_PATH) ||
	    (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)))
		return 0;
	if (!*path && S_ISREG(st.st_mode))
		fd = dup(dir);
	else
		fd = openat(dir, *path ? path : ".", O_RDONLY | O_NONBLOCK | O_CLOEXEC | nofollow);
	if (fd < 0)
		return 0;
	if (fstatfs(fd, &fs) || fs.f_type != FUSE_SUPER_MAGIC || ioctl(fd, CFS_IOC_TOKEN, &token))
		token.ino = 0;
	close(fd);
	return token.ino;
}

static uint64_t node_id(int dir, const char *path, int flags)
{
	union {
		struct file_handle head;
		uint8_t bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
	} handle = { .head.handle_bytes = MAX_HANDLE_SZ };
	const int follow = flags & AT_SYMLINK_NOFOLLOW ? 0 : AT_SYMLINK_FOLLOW;
	uint32_t words[FUSE_HANDLE_WORDS];
	int mount_id;

	if (name_to_handle_at(dir, path, &handle.head, &mount_id, follow | AT_EMPTY_PATH))
		return errno == ENOENT ? 0 : from_token(dir, path, flags);
	if (handle.head.handle_bytes != sizeof(words))
		return 0;
	memcpy(words, handle.bytes + offsetof(struct file_handle, f_handle), sizeof(words));
	return (uint64_t)words[0] << 32 | words[1];
}

/* The comparison rules out other file systems, and a file that has been replaced meanwhile. */
uint64_t inode_number(int dir, const char *path, int flags, uint64_t st_ino)
{
	const uint64_t ino = node_id(dir, path, flags);

	return cfs_st_ino(CFS_NUMBERING_COMPACT, ino) == st_ino ||
			       cfs_st_ino(CFS_NUMBERING_SNAPSHOT, ino) == st_ino ?
		       ino :
		       st_ino;
}

int inode_stat(int dir, const char *path, struct stat *ret_st, int flags)
{
	if (fstatat(dir, path, ret_st, flags | (dir == AT_FDCWD ? 0 : AT_EMPTY_PATH)))
		return -1;
	ret_st->st_ino = inode_number(dir, path, flags, ret_st->st_ino);
	return 0;
}
