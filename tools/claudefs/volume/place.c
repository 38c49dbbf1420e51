// SPDX-License-Identifier: MIT
/* place.c - see place.h. */
#include "tools/claudefs/volume/place.h"

#include "base/mount_table.h"
#include "tools/claudefs/volume/report.h"

#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

void place_close(const struct place *place)
{
	volume_close(&place->dir);
}

static bool is_special(const char *name)
{
	return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "/") == 0;
}

int place_open(const char *path, struct place *ret_place)
{
	REPORT_TEXT *first = report_need(strdup(path));
	REPORT_TEXT *second = report_need(strdup(path));
	const char *parent = dirname(first), *name = basename(second);
	struct statfs fs;
	struct stat st;
	int err;

	if (!*path || is_special(name))
		return *path ? EINVAL : ENOENT;
	if (strlen(name) > NAME_MAX)
		return ENAMETOOLONG;
	memcpy(ret_place->name, name, strlen(name) + 1);
	err = volume_open(parent, &ret_place->dir);
	if (err == EACCES) {
		ret_place->dir = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
		if (ret_place->dir >= 0 && !fstatfs(ret_place->dir, &fs))
			err = fs.f_type == FUSE_SUPER_MAGIC ? 0 : ENOTTY;
	}
	if (!err && path[strlen(path) - 1] == '/' &&
	    !fstatat(ret_place->dir, name, &st, AT_SYMLINK_NOFOLLOW) && !S_ISDIR(st.st_mode))
		return ENOTDIR;
	return err;
}

const char *place_below(const char *path, const char *top)
{
	const size_t len = strlen(top);

	if (strncmp(path, top, len) != 0)
		return NULL;
	if (!len || !path[len] || top[len - 1] == '/')
		return path + len;
	return path[len] == '/' ? path + len + 1 : NULL;
}

bool place_has_mounts(int dir)
{
	char link[32], path[PATH_MAX] = "";
	struct cfs_mount_table *table;
	bool found = false;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", dir);
	if (readlink(link, path, sizeof(path) - 1) <= 0)
		return false;
	if (cfs_mount_table_read(CFS_MOUNTINFO, &table))
		return false;
	for (size_t i = 0; i < table->n && !found; i++) {
		const char *rest = place_below(table->mounts[i].target, path);

		found = rest && *rest;
	}
	cfs_mount_table_free(table);
	return found;
}

char *place_resolve(const char *path)
{
	REPORT_TEXT *start = report_need(strdup(path));
	REPORT_TEXT *missing = report_join("", "", "");
	const char *existing = start;
	struct stat st;

	errno = ENOENT;
	while (*path && (lstat(existing, &st) || !S_ISDIR(st.st_mode))) {
		REPORT_TEXT *copy = report_need(strdup(existing));
		const char *name = basename(copy);
		char *longer;

		if (is_special(name))
			return NULL;
		longer = report_join(name, missing, "");
		free(missing);
		missing = longer;
		existing = dirname(start);
		if (!stat(existing, &st) && S_ISDIR(st.st_mode))
			break;
	}
	REPORT_TEXT *real = realpath(existing, NULL);

	return real ? report_join(real, missing, "") : NULL;
}

bool place_ascend(char *path)
{
	char *slash = strrchr(path, '/');

	if (!slash || !slash[1])
		return false;
	slash[slash == path] = '\0';
	return true;
}
