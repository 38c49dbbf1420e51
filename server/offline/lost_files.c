// SPDX-License-Identifier: MIT
/* lost_files.c - names the files whose objects are on no target; see offline.h. */
#include "server/offline/console.h"

#include "base/escape.h"
#include "server/meta/mirror/mirror.h"
#include "server/meta/staged.h"
#include "server/meta/tier/tier.h"
#include "server/meta/volume/kept.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum damage { INTACT, UNREACHABLE, LOST };

struct walk {
	struct cfs_lost_files *files;
	uint64_t ino;
	enum damage damage;
};

int cfs_offline_read_map(struct cfs_meta *meta, struct cfs_map **ret_map)
{
	const char *why;

	return cfs_meta_map(meta, ret_map, &why);
}

int cfs_lost_files_add(struct cfs_lost_files *l, const struct cfs_oid *stored)
{
	if (l->count == l->capacity) {
		const size_t capacity = l->capacity ? 2 * l->capacity : 1024;
		struct cfs_oid *grown = reallocarray(l->stored, capacity, sizeof(*grown));

		if (!grown)
			return -ENOMEM;
		l->stored = grown;
		l->capacity = capacity;
	}
	l->stored[l->count++] = *stored;
	return 0;
}

void cfs_lost_files_free(struct cfs_lost_files *l)
{
	free(l->stored);
}

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct cfs_oid));
}

static bool is_in_bucket(struct cfs_meta *meta, const struct cfs_oid *oid)
{
	struct cfs_tier_object object;
	struct cfs_blob blob;

	return !cfs_meta_tier_object(meta, oid, &object) && object.blob &&
	       !cfs_meta_blob(meta, object.blob, &blob) && blob.list != CFS_BLOBS_DAMAGED;
}

/* Replicas count on any target, because recovery finds them there. */
static enum damage examine(const struct cfs_lost_files *l, const struct cfs_extent *extent)
{
	struct cfs_placement group;
	uint32_t found = 0, hidden = 0;

	if (cfs_le32_to_cpu(extent->flags) & CFS_EXT_UNWRITTEN ||
	    cfs_meta_is_staged(l->meta, &extent->oid) || is_in_bucket(l->meta, &extent->oid))
		return INTACT;
	if (cfs_meta_extent_is_lost(l->meta, extent) ||
	    !cfs_map_locate(l->map, cfs_map_group(l->map, &extent->oid), &group))
		return LOST;
	for (uint32_t slot = 0; slot < group.width && l->count; slot++) {
		const struct cfs_oid stored = cfs_oid_stored(&extent->oid, slot);

		found += bsearch(&stored, l->stored, l->count, sizeof(stored), compare) != NULL;
	}
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++)
		hidden +=
			!l->listed[h->index] && l->map->targets[h->index].state != CFS_TARGET_LOST;
	if (found >= group.data)
		return INTACT;
	return found + hidden >= group.data || l->outsiders ? UNREACHABLE : LOST;
}

/* @path is NULL if it is unknown. */
static void report(const struct cfs_lost_files *l, uint64_t ino, const char *state,
		   const char *path)
{
	char text[4 * PATH_MAX];

	if (path)
		cfs_escape(path, text, sizeof(text));
	else
		snprintf(text, sizeof(text), "inode %" PRIu64, ino);
	if (l->found)
		l->found(l->arg, &(struct cfs_lost_file){ ino, state, text, path != NULL });
	else
		cfs_console_say(l->console, "%s: %s", state, text);
}

static void finish_file(const struct walk *w)
{
	struct cfs_lost_files *l = w->files;
	char path[PATH_MAX];

	if (w->damage == INTACT)
		return;
	l->lost += w->damage == LOST;
	l->unreachable += w->damage == UNREACHABLE;
	report(l, w->ino, w->damage == LOST ? "lost" : "unreachable",
	       cfs_meta_path(l->meta, w->ino, path, sizeof(path)) ? NULL : path);
}

/* The original of such a copy may have been discarded since the backup. */
static void report_moves(struct cfs_lost_files *l)
{
	struct cfs_mirror_view end;
	char path[PATH_MAX];

	for (uint64_t root = 0; cfs_meta_next_mirror(l->meta, &root, &end); root++) {
		if (!end.local || !end.incomplete)
			continue;
		l->lost++;
		report(l, root, "incomplete",
		       cfs_meta_dir_path(l->meta, root, path, sizeof(path)) ? NULL : path);
	}
}

/* Deleted files have inode 0. */
static int visit(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	struct walk *w = arg;

	if (ino != w->ino) {
		finish_file(w);
		*w = (struct walk){ .files = w->files, .ino = ino };
	}
	if (ino) {
		const enum damage damage = examine(w->files, extent);

		w->damage = damage > w->damage ? damage : w->damage;
	}
	return 0;
}

int cfs_lost_files_report(struct cfs_lost_files *l)
{
	struct walk w = { .files = l };
	int rc;

	if (l->count)
		qsort(l->stored, l->count, sizeof(*l->stored), compare);
	rc = cfs_meta_walk_extents(l->meta, visit, &w);
	if (rc)
		return rc;
	finish_file(&w);
	report_moves(l);
	return 0;
}
