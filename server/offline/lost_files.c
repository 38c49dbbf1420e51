// SPDX-License-Identifier: MIT
/* lost_files.c - names the files whose objects are on no target; see offline.h. */
#include "server/offline/console.h"

#include "base/escape.h"
#include "server/meta/check/damaged_files.h"
#include "server/meta/generation.h"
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

struct walk {
	struct cfs_lost_files *files;
	struct cfs_spill_set lost, unreachable;
};

int cfs_offline_read_map(struct cfs_meta *meta, struct cfs_map **ret_map)
{
	const char *why;

	return cfs_meta_map(meta, ret_map, &why);
}

static bool is_suspect(struct cfs_lost_files *l, const struct cfs_oid *object)
{
	return !l->screened || cfs_spill_set_has(&l->suspects, object);
}

static int add_to(struct cfs_lost_files *l, struct cfs_spill_set *set, const struct cfs_oid *stored)
{
	const struct cfs_oid object = cfs_oid_object(stored);

	if (cfs_shard_of(cfs_le64_to_cpu(stored->owner)) != l->shard || !is_suspect(l, &object))
		return l->suspects.error;
	return cfs_spill_set_add(set, stored);
}

int cfs_lost_files_add(struct cfs_lost_files *l, const struct cfs_oid *stored)
{
	return add_to(l, &l->stored, stored);
}

int cfs_lost_files_add_doubtful(struct cfs_lost_files *l, const struct cfs_oid *stored)
{
	return add_to(l, &l->doubtful, stored);
}

int cfs_lost_files_error(const struct cfs_lost_files *l)
{
	return l->suspects.error ?: l->stored.error ?: l->doubtful.error;
}

void cfs_lost_files_free(struct cfs_lost_files *l)
{
	cfs_spill_set_clear(&l->suspects);
	cfs_spill_set_clear(&l->stored);
	cfs_spill_set_clear(&l->doubtful);
}

static bool is_in_bucket(struct cfs_meta *meta, const struct cfs_oid *oid)
{
	struct cfs_tier_object object;
	struct cfs_blob blob;

	return !cfs_meta_tier_object(meta, oid, &object) && object.blob &&
	       !cfs_meta_blob(meta, object.blob, &blob) && blob.list != CFS_BLOBS_DAMAGED;
}

static bool needs_targets(struct cfs_meta *meta, const struct cfs_oid *oid)
{
	return !cfs_meta_is_staged(meta, oid) && !is_in_bucket(meta, oid);
}

/* The original of such a copy may have been discarded since the backup. */
static bool next_incomplete_move(struct cfs_meta *meta, uint64_t *root)
{
	struct cfs_mirror_view end;

	for (; cfs_meta_next_mirror(meta, root, &end); ++*root)
		if (end.local && end.incomplete)
			return true;
	return false;
}

/* ---- screening ---- */

struct screening {
	struct cfs_lost_files *files;
	int (*test)(void *arg, const struct cfs_oid *object);
	void *arg;
};

int cfs_lost_files_suspect(struct cfs_lost_files *l, const struct cfs_oid *object)
{
	return needs_targets(l->meta, object) ? cfs_spill_set_add(&l->suspects, object) : 0;
}

static int screen_extent(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	const struct screening *s = arg;

	(void)ino;
	if (cfs_le32_to_cpu(extent->flags) & CFS_EXT_UNWRITTEN)
		return 0;
	if (cfs_meta_extent_is_lost(s->files->meta, extent))
		return cfs_lost_files_suspect(s->files, &extent->oid);
	return s->test(s->arg, &extent->oid);
}

int cfs_lost_files_screen(struct cfs_lost_files *l,
			  int (*test)(void *arg, const struct cfs_oid *object), void *arg)
{
	l->screened = true;
	l->awaits_accept = cfs_meta_awaits_accept(l->meta);
	return cfs_meta_walk_extents(l->meta, screen_extent, &(struct screening){ l, test, arg });
}

int cfs_lost_files_end_screening(struct cfs_lost_files *l)
{
	uint64_t root = 0;

	return cfs_spill_set_seal(&l->suspects) ?:
		       l->suspects.batch || next_incomplete_move(l->meta, &root);
}

/* ---- the report ---- */

/* Replicas count on any target, because recovery finds them there. */
static enum cfs_file_damage examine(struct cfs_lost_files *l, const struct cfs_extent *extent)
{
	struct cfs_placement group;
	uint32_t found = 0, hidden = 0;

	if (cfs_le32_to_cpu(extent->flags) & CFS_EXT_UNWRITTEN || !is_suspect(l, &extent->oid) ||
	    !needs_targets(l->meta, &extent->oid))
		return CFS_FILE_INTACT;
	if (cfs_meta_extent_is_lost(l->meta, extent) ||
	    !cfs_map_locate(l->map, cfs_map_group(l->map, &extent->oid), &group))
		return CFS_FILE_LOST;
	for (uint32_t slot = 0; slot < group.width && found < group.data; slot++) {
		const struct cfs_oid stored = cfs_oid_stored(&extent->oid, slot);

		if (cfs_spill_set_has(&l->stored, &stored))
			found++;
		else
			hidden += cfs_spill_set_has(&l->doubtful, &stored);
	}
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++)
		hidden +=
			!l->listed[h->index] && l->map->targets[h->index].state != CFS_TARGET_LOST;
	if (found >= group.data)
		return CFS_FILE_INTACT;
	return found + hidden >= group.data || l->outsiders ? CFS_FILE_UNREACHABLE : CFS_FILE_LOST;
}

static void report(struct cfs_lost_files *l, const struct cfs_damaged_name *name, const char *state)
{
	const bool lost = name->damage == CFS_FILE_LOST;
	char text[4 * (PATH_MAX + CFS_NAME_MAX + 1)];
	const struct cfs_lost_file file = { .ino = name->ino,
					    .state = state,
					    .name = text,
					    .path = name->path,
					    .restorable = lost && name->live && name->path };

	l->lost += lost;
	l->unreachable += !lost;
	if (name->path)
		cfs_escape(name->path, text, sizeof(text));
	else
		snprintf(text, sizeof(text), "inode %" PRIu64, name->ino);
	if (l->found)
		l->found(l->arg, &file);
	else
		cfs_console_say(l->console, "%s: %s", state, text);
}

static void report_name(void *arg, const struct cfs_damaged_name *name)
{
	const struct walk *w = arg;

	report(w->files, name, name->damage == CFS_FILE_LOST ? "lost" : "unreachable");
}

static void report_moves(struct cfs_lost_files *l)
{
	char path[PATH_MAX];

	for (uint64_t root = 0; next_incomplete_move(l->meta, &root); root++) {
		struct cfs_damaged_name name = { .ino = root, .damage = CFS_FILE_LOST };

		name.path = cfs_meta_dir_path(l->meta, root, path, sizeof(path)) ? NULL : path;
		report(l, &name, "incomplete");
	}
}

static int note_object(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	struct walk *w = arg;
	const enum cfs_file_damage damage = examine(w->files, extent);
	struct cfs_spill_set *set = damage == CFS_FILE_LOST ? &w->lost : &w->unreachable;

	(void)ino;
	if (cfs_lost_files_error(w->files))
		return cfs_lost_files_error(w->files);
	return damage ? cfs_spill_set_add(set, &extent->oid) : 0;
}

static enum cfs_file_damage damage_of(void *arg, const struct cfs_oid *oid)
{
	struct walk *w = arg;

	if (cfs_spill_set_has(&w->lost, oid))
		return CFS_FILE_LOST;
	return cfs_spill_set_has(&w->unreachable, oid) ? CFS_FILE_UNREACHABLE : CFS_FILE_INTACT;
}

int cfs_lost_files_report(struct cfs_lost_files *l)
{
	struct walk w = { .files = l };
	const struct cfs_damage_search search = { damage_of, report_name, &w };
	int rc = cfs_spill_set_seal(&l->stored) ?: cfs_spill_set_seal(&l->doubtful);

	if (!rc)
		rc = cfs_meta_walk_extents(l->meta, note_object, &w);
	if (!rc)
		rc = cfs_spill_set_seal(&w.lost);
	if (!rc)
		rc = cfs_spill_set_seal(&w.unreachable);
	if (!rc && (w.lost.batch || w.unreachable.batch))
		rc = cfs_meta_find_damaged(l->meta, &search);
	if (!rc)
		rc = w.lost.error ? w.lost.error : w.unreachable.error;
	if (!rc)
		report_moves(l);
	cfs_spill_set_clear(&w.lost);
	cfs_spill_set_clear(&w.unreachable);
	return rc;
}
