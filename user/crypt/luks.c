// SPDX-License-Identifier: MIT
/* luks.c - see luks.h. It follows the stack of block devices in sysfs, which any user may read. */
#include "crypt/luks.h"

#include "base/uuid.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#define UUID_PREFIX "CRYPT-LUKS2-" /* of the mappings that libcryptsetup creates */

static bool is_luks_mapping(const char *device)
{
	char path[PATH_MAX + 16], start[sizeof(UUID_PREFIX)] = "";
	int fd;

	snprintf(path, sizeof(path), "%s/dm/uuid", device);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	(void)!read(fd, start, sizeof(start) - 1);
	close(fd);
	return !strcmp(start, UUID_PREFIX);
}

/* False if the directory has no device. The kernel's limit of 40 links bounds the recursion. */
static bool all_are_on_luks(const char *directory)
{
	DIR *devices = opendir(directory);
	const struct dirent *entry;
	bool all = false;

	if (!devices)
		return false;
	while ((entry = readdir(devices))) {
		char path[PATH_MAX];

		if (entry->d_name[0] == '.')
			continue;
		all = snprintf(path, sizeof(path), "%s/%s", directory, entry->d_name) < PATH_MAX &&
		      cfs_block_is_on_luks(path);
		if (!all)
			break;
	}
	closedir(devices);
	return all;
}

bool cfs_block_is_on_luks(const char *device)
{
	char path[PATH_MAX + 16];
	bool is_partition;

	snprintf(path, sizeof(path), "%s/partition", device);
	is_partition = !access(path, F_OK);
	snprintf(path, sizeof(path), "%s/%sslaves", device, is_partition ? "../" : "");
	return is_luks_mapping(device) || all_are_on_luks(path);
}

/* btrfs may span several devices, and its st_dev names none of them. */
static bool btrfs_is_on_luks(const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct btrfs_ioctl_fs_info_args info = { 0 };
	const bool known = fd >= 0 && !ioctl(fd, BTRFS_IOC_FS_INFO, &info);
	char uuid[CFS_UUID_TEXT_BYTES], devices[80];

	if (fd >= 0)
		close(fd);
	cfs_uuid_text(uuid, info.fsid);
	snprintf(devices, sizeof(devices), "/sys/fs/btrfs/%s/devices", uuid);
	return known && all_are_on_luks(devices);
}

static enum cfs_protection protection_of_device(dev_t number)
{
	char device[48];

	snprintf(device, sizeof(device), "/sys/dev/block/%u:%u", major(number), minor(number));
	return cfs_block_is_on_luks(device) ? CFS_PROTECTION_LUKS : CFS_PROTECTION_NONE;
}

enum cfs_protection cfs_protection_of(const char *path)
{
	char copy[PATH_MAX], *existing = copy;
	struct statfs fs;
	struct stat st;

	if (!strncmp(path, "nvme:", strlen("nvme:")))
		return CFS_PROTECTION_NONE;
	snprintf(copy, sizeof(copy), "%s", path);
	while (lstat(existing, &st) && errno == ENOENT && strcmp(existing, ".") != 0)
		existing = dirname(existing);
	if (stat(existing, &st) || S_ISCHR(st.st_mode) || statfs(existing, &fs))
		return CFS_PROTECTION_NONE;
	if (S_ISBLK(st.st_mode))
		return protection_of_device(st.st_rdev);
	if (fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC)
		return CFS_PROTECTION_MEMORY;
	if (fs.f_type == BTRFS_SUPER_MAGIC)
		return btrfs_is_on_luks(existing) ? CFS_PROTECTION_LUKS : CFS_PROTECTION_NONE;
	return protection_of_device(st.st_dev);
}
