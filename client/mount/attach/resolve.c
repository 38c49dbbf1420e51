// SPDX-License-Identifier: MIT
/* resolve.c - see resolve.h. */
#include "client/mount/attach/resolve.h"

#include "client/fs/fs.h"

#include <limits.h>
#include <stdio.h>

enum { LINKS_MAX = 40 }; /* as in the kernel */

static bool look_up(struct cfs_client *c, uint64_t dir, const char *name, struct cfs_attr *ret_attr)
{
	struct cfs_op op = cfs_op_begin(c, NULL);
	struct cfs_entry entry;
	const bool found =
		!cfs_fs_lookup(&op, dir, name, CFS_LOOKUP_STORED, &entry) && entry.attr.ino;

	cfs_op_finish(&op);
	cfs_op_end(&op);
	if (found)
		*ret_attr = entry.attr;
	return found;
}

/* Replaces @path with the link's target, followed by @rest, which may point into @path. */
static bool follow(struct cfs_client *c, uint64_t link, const char *rest, char path[PATH_MAX])
{
	struct cfs_op op = cfs_op_begin(c, NULL);
	char joined[PATH_MAX];
	const char *target;
	const bool followed = !cfs_fs_readlink(&op, link, &target) &&
			      snprintf(joined, sizeof(joined), "%s/%s", target, rest) < PATH_MAX;

	cfs_op_finish(&op);
	cfs_op_end(&op);
	if (followed)
		snprintf(path, PATH_MAX, "%s", joined);
	return followed;
}

uint64_t cfs_mount_resolve(struct cfs_client *c, const char *subdir, struct cfs_attr *ret_attr)
{
	char path[PATH_MAX], *rest = path;
	uint64_t dir = CFS_INO_ROOT;
	unsigned links = 0;

	snprintf(path, sizeof(path), "%s", subdir);
	while (rest) {
		const char *name = strsep(&rest, "/");
		struct cfs_attr attr;

		if (!*name || (dir == CFS_INO_ROOT && !strcmp(name, "..")))
			continue;
		if (!look_up(c, dir, name, &attr))
			return 0;
		if (S_ISDIR(cfs_le32_to_cpu(attr.mode))) {
			dir = cfs_attr_ino(&attr);
			*ret_attr = attr;
			continue;
		}
		if (!S_ISLNK(cfs_le32_to_cpu(attr.mode)) || ++links > LINKS_MAX ||
		    !follow(c, cfs_attr_ino(&attr), rest ? rest : "", path))
			return 0;
		rest = path;
		if (*path == '/')
			dir = CFS_INO_ROOT;
	}
	return dir;
}
