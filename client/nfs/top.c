// SPDX-License-Identifier: MIT
/*
 * top.c - binds an export's root to its path.
 *
 * `volume move` and restores give the exported directory another inode, but NFS clients keep the
 * root's handle until they unmount, and Linux also checks that its file ID stays. Both therefore
 * derive from the path, which each use resolves again, normally from the library's cache.
 */
#include "client/nfs/fsal_i.h"

#include <xxhash.h>

static int enter(struct claudefs *fs, const char *path, unsigned flags, uint64_t *dir)
{
	struct claudefs_attr attr;
	const int rc =
		claudefs_walk(fs, &cfs_nfs_root, *dir, path, CLAUDEFS_WALK_STORED | flags, &attr);

	if (rc || !S_ISDIR(attr.mode))
		return rc ? rc : -ENOTDIR;
	*dir = attr.ino;
	return 0;
}

/* It follows no symbolic link, with which a user could point the export anywhere. */
static int walk(struct claudefs *fs, const char *path, uint64_t *ret_ino)
{
	char *names = cfs_nfs_need(strdup(path)), *rest = names;
	uint64_t dir = CLAUDEFS_ROOT_INO;
	int rc = 0;

	for (const char *name; !rc && (name = strsep(&rest, "/"));)
		rc = *name ? enter(fs, name, CLAUDEFS_WALK_NOFOLLOW, &dir) : 0;
	free(names);
	if (!rc)
		*ret_ino = dir;
	return rc;
}

int cfs_nfs_top_bind(struct cfs_nfs_export *export, const char *path)
{
	uint64_t ino = CLAUDEFS_ROOT_INO;
	int rc;

	if (!path[strspn(path, "/")])
		return 0;
	rc = enter(export->fs, path, 0, &ino);
	export->top.path = cfs_nfs_need(strdup(path));
	export->top.hash = XXH64(path, strlen(path), 0);
	export->top.ino = rc ? 0 : ino;
	return rc;
}

/* A directory that was renamed stays exported until another takes its path. */
uint64_t cfs_nfs_top_ino(struct cfs_nfs_export *export)
{
	uint64_t ino;

	if (walk(export->fs, export->top.path, &ino))
		return export->top.ino;
	export->top.ino = ino;
	return ino;
}

uint64_t cfs_nfs_ino_in(struct cfs_nfs_export *export, struct fsal_obj_handle *obj)
{
	const char *path = cfs_nfs_object(obj)->path;
	uint64_t ino;

	if (!path)
		return obj->fileid;
	if (export->top.path && !strcmp(path, export->top.path))
		return cfs_nfs_top_ino(export);
	return walk(export->fs, path, &ino) ? 0 : ino;
}
