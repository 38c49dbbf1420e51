// SPDX-License-Identifier: MIT
/* place.c - see place.h. */
#include "tools/claudefs/volume/place.h"

#include "base/mount_table.h"
#include "tools/claudefs/volume/report.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/compat.h"

#define RESOLVE_TRIES 8u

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

static bool read_mounts(int dir, char path[PATH_MAX], struct cfs_mount_table **ret_table)
{
	char link[32];

	snprintf(link, sizeof(link), "/proc/self/fd/%d", dir);
	memset(path, 0, PATH_MAX);
	return readlink(link, path, PATH_MAX - 1) > 0 &&
	       !cfs_mount_table_read(CFS_MOUNTINFO, ret_table);
}

bool place_has_mounts(int dir)
{
	struct cfs_mount_table *table;
	char path[PATH_MAX];
	bool found = false;

	if (!read_mounts(dir, path, &table))
		return false;
	for (size_t i = 0; i < table->n && !found; i++) {
		const char *rest = place_below(table->mounts[i].target, path);

		found = rest && *rest;
	}
	cfs_mount_table_free(table);
	return found;
}

/* @path, which is on @mount, from the root of its file system. The caller frees it. */
static char *path_within(const struct cfs_mount_info *mount, const char *path)
{
	const char *rest = place_below(path, mount->target) ?: "";
	char *text = NULL;

	if (asprintf(&text, "%s%s%s", mount->root, *rest && mount->root[1] ? "/" : "", rest) < 0)
		text = NULL;
	return report_need(text);
}

/* Whether something is mounted directly on @view, at or below @top within the file system. */
static bool view_holds_mounts(const struct cfs_mount_table *table,
			      const struct cfs_mount_info *view, const char *top)
{
	for (size_t i = 0; i < table->n; i++) {
		if (table->mounts[i].parent_id != view->id)
			continue;
		REPORT_TEXT *point = path_within(view, table->mounts[i].target);

		if (place_below(point, top))
			return true;
	}
	return false;
}

bool place_holds_mounts(int dir)
{
	const struct cfs_mount_info *own;
	struct cfs_mount_table *table;
	char path[PATH_MAX];
	bool found = false;
	struct statx st;

	if (statx(dir, "", AT_EMPTY_PATH, STATX_MNT_ID, &st) || !read_mounts(dir, path, &table))
		return false;
	own = cfs_mount_table_get(table, (int)st.stx_mnt_id);
	REPORT_TEXT *top = own ? path_within(own, path) : NULL;

	for (size_t i = 0; own && i < table->n && !found; i++)
		found = table->mounts[i].device == own->device &&
			view_holds_mounts(table, &table->mounts[i], top);
	cfs_mount_table_free(table);
	return own ? found : place_has_mounts(dir); /* a chroot hides the mount that it is in */
}

static char *try_resolve(const char *path)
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

/* A directory can vanish between the two steps. */
char *place_resolve(const char *path)
{
	char *real = try_resolve(path);

	for (unsigned tries = 1; !real && errno == ENOENT && tries < RESOLVE_TRIES; tries++)
		real = try_resolve(path);
	return real;
}

bool place_ascend(char *path)
{
	char *slash = strrchr(path, '/');

	if (!slash || !slash[1])
		return false;
	slash[slash == path] = '\0';
	return true;
}
