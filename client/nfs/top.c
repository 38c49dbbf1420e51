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

static int walk(struct claudefs *fs, const char *path, uint64_t *ret_ino)
{
	struct claudefs_attr attr;
	const int rc = claudefs_walk(fs, &cfs_nfs_root, CLAUDEFS_ROOT_INO, path,
				     CLAUDEFS_WALK_STORED, &attr);

	if (rc || !S_ISDIR(attr.mode))
		return rc ? rc : -ENOTDIR;
	*ret_ino = attr.ino;
	return 0;
}

int cfs_nfs_top_bind(struct cfs_nfs_export *export, const char *path)
{
	uint64_t ino = 0;
	int rc;

	if (!path[strspn(path, "/")])
		return 0;
	rc = walk(export->fs, path, &ino);
	export->top.path = gsh_strdup(path);
	export->top.hash = XXH64(path, strlen(path), 0);
	export->top.ino = ino;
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
