// SPDX-License-Identifier: MIT
/* cache_place.c - see cache_place.h. */
#include "client/mount/cache_place.h"

#include "base/log.h"
#include "base/machine.h"
#include "client/data/cachefile/cachefile.h"
#include "client/data/content/content.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "base/compat.h"

#define OWN_PARENT "/var/cache"
#define OWN_BASE OWN_PARENT "/claudefs"
#define RANDOM_PART "XXXXXX"
#define ZFS_MAGIC 0x2fc12fc1
#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW)
#define SWEEP_ENTRIES_MAX 65536u
#define NEW_SECONDS 60 /* for a client to lock the directory that it has made */
#define DISK_CACHE_MIN (64 * CFS_MIB)
#define MEMORY_CACHE_MIN (32 * CFS_MIB)

static const char *prefix_in(const char *base)
{
	return strcmp(base, OWN_BASE) ? "claudefs-mount-" : "mount-";
}

static bool is_memory(const struct statfs *fs)
{
	return fs->f_type == TMPFS_MAGIC || (uint32_t)fs->f_type == RAMFS_MAGIC;
}

/* ---- the caches of killed clients ---- */

/* On a network file system, the lock of a client on another machine may not show. */
static bool shows_all_locks(int dir)
{
	static const uint32_t local[] = { EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
					  F2FS_SUPER_MAGIC, ZFS_MAGIC,	     OVERLAYFS_SUPER_MAGIC };
	struct statfs fs;

	if (fstatfs(dir, &fs))
		return false;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(local); i++)
		if ((uint32_t)fs.f_type == local[i])
			return true;
	return is_memory(&fs);
}

static bool awaits_recovery(void *arg, int dir, uint64_t ino, int fd)
{
	const bool flagged = cfs_content_is_flagged(fd);

	(void)dir, (void)ino;
	*(unsigned *)arg += flagged;
	return flagged;
}

/* A client that is starting has an empty directory, which it has not locked yet. */
static bool may_be_starting(int parent, const char *name, const struct stat *st)
{
	const int fd = openat(parent, name, DIR_FLAGS);
	DIR *dir = fd < 0 ? NULL : fdopendir(fd);
	unsigned n = 0;

	if (!dir) {
		if (fd >= 0)
			close(fd);
		return true;
	}
	while (n <= 2 && readdir(dir))
		n++;
	closedir(dir);
	return n <= 2 && llabs(time(NULL) - st->st_mtime) < NEW_SECONDS;
}

static void remove_if_abandoned(const char *base, int parent, const char *name)
{
	const int fd = openat(parent, name, DIR_FLAGS);
	struct cfs_cachestore store;
	unsigned n_unsaved = 0;
	struct stat st;

	if (fd < 0)
		return;
	if (fstat(fd, &st) || st.st_uid != geteuid() || st.st_mode & (S_IRWXG | S_IRWXO) ||
	    may_be_starting(parent, name, &st)) {
		close(fd);
		return;
	}
	/* This takes the descriptor, and deletes the cache files if it gets the lock. */
	if (cfs_cachestore_open(&store, name, fd, 0, 0, awaits_recovery, &n_unsaved))
		return;
	unlinkat(parent, name, AT_REMOVEDIR); /* fails if it holds anything to recover */
	cfs_cachestore_close(&store);
	if (n_unsaved)
		cfs_warn("a killed client was writing %u files: to recover them, mount with "
			 "-o cachedir=%s/%s",
			 n_unsaved, base, name);
}

static void sweep(const char *base)
{
	const char *prefix = prefix_in(base);
	DIR *dir = opendir(base);
	const struct dirent *entry;

	if (!dir)
		return;
	for (unsigned n = shows_all_locks(dirfd(dir)) ? SWEEP_ENTRIES_MAX : 0;
	     n && (entry = readdir(dir)); n--)
		if (!strncmp(entry->d_name, prefix, strlen(prefix)) &&
		    strlen(entry->d_name) == strlen(prefix) + strlen(RANDOM_PART))
			remove_if_abandoned(base, dirfd(dir), entry->d_name);
	closedir(dir);
}

/* ---- a new one ---- */

static int create_in(const char *base, char ret_path[PATH_MAX])
{
	if (!strcmp(base, OWN_BASE) && mkdir(base, S_IRWXU) && errno != EEXIST)
		return -errno;
	sweep(base);
	if (snprintf(ret_path, PATH_MAX, "%s/%s" RANDOM_PART, base, prefix_in(base)) >= PATH_MAX)
		return -ENAMETOOLONG;
	return mkdtemp(ret_path) ? 0 : -errno;
}

/* It is mounted nowhere, and ends with its last descriptor. */
static int create_tmpfs(char ret_path[PATH_MAX])
{
	const int context = cfs_fsopen("tmpfs", FSOPEN_CLOEXEC);
	int root = -1, fd = -1;

	if (context >= 0 && !cfs_fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		root = cfs_fsmount(context, FSMOUNT_CLOEXEC, MOUNT_ATTR_NODEV | MOUNT_ATTR_NOSUID);
	if (root >= 0) {
		fd = openat(root, ".", DIR_FLAGS);
		close(root);
	}
	if (context >= 0)
		close(context);
	if (fd >= 0)
		snprintf(ret_path, PATH_MAX, "/proc/%d/fd/%d", getpid(), fd);
	return fd;
}

int cfs_cache_place_create(char ret_path[PATH_MAX])
{
	const char *tmp = getenv("TMPDIR");
	const char *user_base = tmp && *tmp == '/' ? tmp : "/tmp";
	const char *const bases[] = { geteuid() ? user_base : OWN_BASE, "/var/tmp", "/dev/shm" };
	const int rc = create_in(bases[0], ret_path);
	int fd;

	if (!rc)
		return 0;
	for (size_t i = 1; i < CFS_ARRAY_SIZE(bases); i++)
		if (!create_in(bases[i], ret_path)) {
			cfs_info("%s: %s; the cache is in %s", bases[0], strerror(-rc), ret_path);
			return 0;
		}
	fd = create_tmpfs(ret_path);
	if (fd < 0) {
		snprintf(ret_path, PATH_MAX, "%s", bases[0]);
		return rc;
	}
	cfs_warn(
		"%s: %s; the cache and its recovery directory are in memory, and end with the mount",
		bases[0], strerror(-rc));
	return fd;
}

bool cfs_cache_place_is_stacked(void)
{
	struct statfs fs;

	if (statfs(OWN_BASE, &fs) && statfs(OWN_PARENT, &fs))
		return false;
	return fs.f_type == OVERLAYFS_SUPER_MAGIC || fs.f_type == ECRYPTFS_SUPER_MAGIC;
}

/* Half of what is free: the rest of the machine needs its disk too. */
uint64_t cfs_cache_place_limit(const char *dir, int fd, uint64_t given_bytes)
{
	uint64_t half_free, memory;
	struct statfs fs;

	if (fd > 0 ? fstatfs(fd, &fs) : statfs(dir, &fs))
		return given_bytes ? given_bytes : DISK_CACHE_MIN;
	half_free = (uint64_t)fs.f_bavail * (uint64_t)fs.f_frsize / 2;
	if (!is_memory(&fs))
		return given_bytes ? given_bytes : cfs_max(half_free, DISK_CACHE_MIN);
	memory = cfs_machine_memory();
	if (!given_bytes) /* one without a size limit reports no blocks */
		return cfs_max(cfs_min(fs.f_blocks ? half_free : UINT64_MAX, memory / 8),
			       MEMORY_CACHE_MIN);
	if (given_bytes > memory / 2)
		cfs_warn("%s is in memory, so cachesize is lowered to %" PRIu64 " MiB", dir,
			 (uint64_t)(memory / 2 / CFS_MIB));
	return cfs_min(given_bytes, memory / 2);
}
