// SPDX-License-Identifier: MIT
/*
 * group.c - applies a pod's fsGroup to a volume's files. It works by inode number, with the volume's
 * own certificate, so no symbolic link or rename can lead it out of the volume.
 */
#include "base/log.h"
#include "tools/csi/config.h"
#include "tools/csi/node/node.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define DEPTH_MAX 2048u
#define BATCH 64u

struct walk {
	struct claudefs *fs;
	uint32_t group;
	unsigned depth;
	uint64_t immutable;
	struct level {
		struct claudefs_dir *dir;
		uint64_t cookie;
	} levels[DEPTH_MAX];
	struct claudefs_dirent entries[BATCH];
};

static bool is_gone(int rc)
{
	return rc == -ENOENT || rc == -ESTALE;
}

static uint32_t wanted_mode(const struct claudefs_attr *attr, uint32_t group)
{
	if (S_ISDIR(attr->mode))
		return attr->mode | CSI_GROUP_DIR_BITS;
	if (S_ISLNK(attr->mode))
		return attr->mode;
	/* A program must not become set-group-ID for another group. */
	return (attr->gid == group ? attr->mode : attr->mode & ~S_ISGID) | S_IRGRP | S_IWGRP;
}

static int change(struct walk *walk, const struct claudefs_attr *attr)
{
	const uint32_t mode = wanted_mode(attr, walk->group);
	const struct claudefs_changes changes = {
		.struct_size = sizeof(changes),
		.mask = CLAUDEFS_SET_GID | (S_ISLNK(mode) ? 0 : CLAUDEFS_SET_MODE),
		.mode = mode & ALLPERMS,
		.gid = walk->group,
	};
	int rc;

	if (attr->gid == walk->group && attr->mode == mode)
		return 0;
	if (attr->flags & CLAUDEFS_ATTR_IMMUTABLE) {
		walk->immutable++;
		return 0;
	}
	rc = claudefs_setattr(walk->fs, &csi_caller, attr->ino, &changes, NULL);
	return is_gone(rc) ? 0 : rc;
}

static int descend(struct walk *walk, uint64_t ino)
{
	struct claudefs_dir *dir;
	const int rc = walk->depth < DEPTH_MAX ?
			       claudefs_opendir(walk->fs, &csi_caller, ino, &dir) :
			       -ELOOP;

	if (!rc)
		walk->levels[walk->depth++] = (struct level){ .dir = dir };
	return is_gone(rc) ? 0 : rc;
}

/* Handles the next entries of the deepest directory, up to the first subdirectory. */
static int advance(struct walk *walk)
{
	struct level *level = &walk->levels[walk->depth - 1];
	const int count = claudefs_readdir(level->dir, &csi_caller, level->cookie,
					   CLAUDEFS_READDIR_ATTRS, walk->entries, BATCH);

	if (count <= 0) {
		claudefs_closedir(walk->levels[--walk->depth].dir);
		return is_gone(count) ? 0 : count;
	}
	for (int i = 0; i < count; i++) {
		const struct claudefs_dirent *entry = &walk->entries[i];
		int rc;

		level->cookie = entry->cookie;
		if (!entry->attr.ino || !strcmp(entry->name, ".") || !strcmp(entry->name, ".."))
			continue;
		rc = change(walk, &entry->attr);
		if (rc || S_ISDIR(entry->attr.mode))
			return rc ?: descend(walk, entry->attr.ino);
	}
	return 0;
}

/* The top directory comes last, so that its group shows that a walk has completed. */
static int change_tree(struct walk *walk, const char *path)
{
	struct claudefs_attr attr;
	uint64_t top;
	int rc = csi_fs_find(walk->fs, path, &top);

	rc = rc ?: descend(walk, top);
	while (!rc && walk->depth)
		rc = advance(walk);
	while (walk->depth)
		claudefs_closedir(walk->levels[--walk->depth].dir);
	rc = rc ?: claudefs_getattr(walk->fs, &csi_caller, top, &attr);
	return rc ?: change(walk, &attr);
}

static enum grpc_code run(struct grpc_call *call, const struct csi_record *record,
			  struct walk *walk)
{
	const struct csi_path keys = csi_state_path(record->id, "");
	const enum grpc_code code =
		csi_fs_connect(call, csi_config.tls ? keys.text : NULL, 0, &walk->fs);
	int rc;

	if (code)
		return code;
	rc = change_tree(walk, record->path);
	claudefs_disconnect(walk->fs, NULL, 0);
	if (walk->immutable)
		cfs_warn("%s: %llu immutable files keep their group", record->id,
			 (unsigned long long)walk->immutable);
	if (rc == -ELOOP)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "applying fsGroup: the volume has more than %u directory levels",
				 DEPTH_MAX);
	return csi_status(call, rc, "applying fsGroup");
}

enum grpc_code csi_apply_group(struct grpc_call *call, const char *id, const char *staged,
			       const struct csi_access *access)
{
	const int rc = csi_mount_has_group(staged, access->group);
	struct csi_record record;
	enum grpc_code code;
	struct walk *walk;

	if (rc)
		return csi_local_status(call, rc, "reading the volume's group");
	call->activity = "fsGroup is being applied to the volume's files";
	code = csi_read_record(call, id, &record);
	if (code)
		return code;
	walk = calloc(1, sizeof(*walk));
	if (!walk)
		return grpc_fail(call, GRPC_UNAVAILABLE, "out of memory");
	walk->group = access->group;
	code = run(call, &record, walk);
	free(walk);
	return code;
}
