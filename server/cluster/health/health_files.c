// SPDX-License-Identifier: MIT
/*
 * health_files.c - finds the files that own lost or unreachable objects, and their paths. This is
 * the only walk over all extents, and it runs only when there are such objects.
 */
#include "server/cluster/health/health_i.h"

#include "base/limit.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

CFS_LIMIT(BATCH, 256u, 4);
#define INODES_PER_LOOKUP 4u /* so a step reads at most 4 * BATCH inodes */
#define NAME_STEPS_MAX 1024u /* for one path; then the file is listed by its inode number */

/* It differs after a write, a rename or a removal. */
static uint64_t change_of(const struct health_scans *h, uint64_t ino)
{
	struct cfs_attr attr;

	return cfs_meta_getattr(h->replica->meta, ino, &attr) ? 0 : cfs_le64_to_cpu(attr.change);
}

static enum cfs_object_damage damage_of(const struct health_scans *h,
					const struct cfs_extent *extent)
{
	if (cfs_meta_extent_is_lost(h->replica->meta, extent))
		return CFS_DAMAGE_LOST;
	if (cfs_le32_to_cpu(extent->flags) & CFS_EXT_UNWRITTEN)
		return CFS_DAMAGE_NONE;
	return h->damage(h->damage_arg, &extent->oid);
}

/* When the list is full, a lost file replaces an unreachable one. */
static void note_file(const struct health_scans *h, struct health_search *s,
		      const struct cfs_extent *extent, bool lost)
{
	const uint64_t off = cfs_le64_to_cpu(extent->file_off);
	struct health_files *files = &s->next;
	struct health_file *slot = NULL;

	files->count += s->last_ino != s->ino;
	s->last_ino = s->ino;
	for (struct health_file *file = files->listed; file < files->listed + files->n_listed;
	     file++) {
		if (file->ino == s->ino) {
			file->off = lost && !file->lost ? off : file->off;
			file->lost |= lost;
			return;
		}
		if (lost && !file->lost)
			slot = file;
	}
	if (files->n_listed < HEALTH_FILES_MAX)
		slot = &files->listed[files->n_listed++];
	if (slot)
		*slot = (struct health_file){
			.ino = s->ino, .off = off, .change = change_of(h, s->ino), .lost = lost
		};
}

static void examine(const struct health_scans *h, struct health_search *s,
		    const struct cfs_extent *extent)
{
	const enum cfs_object_damage damage = damage_of(h, extent);

	if (!damage)
		return;
	note_file(h, s, extent, damage == CFS_DAMAGE_LOST);
	cfs_damage_spans_add(&s->next_spans, h->replica->meta, s->ino);
}

static bool is_damaged(const struct cfs_damage_source *source, const struct cfs_oid *oid,
		       bool or_unreachable)
{
	const struct health_scans *h =
		cfs_container_of(source, const struct health_scans, search.for_mirrors);
	const enum cfs_object_damage damage = h->damage(h->damage_arg, oid);

	return damage == CFS_DAMAGE_LOST || (damage && or_unreachable);
}

/* Return: 0, -ENOENT after the last file, or another -errno. */
static int walk_extents(const struct health_scans *h, struct health_search *s)
{
	struct cfs_extent extents[BATCH_FULL];
	unsigned budget = BATCH;

	while (budget) {
		int got = s->off ? 1 :
				   cfs_meta_next_file(h->replica->meta, &s->ino, INODES_PER_LOOKUP);

		if (got < 0)
			return got;
		if (!got) {
			budget--;
			continue;
		}
		got = cfs_meta_file_extents(h->replica->meta, s->ino, s->off, extents, budget);
		if (got < 0 && got != -ENOENT)
			return got;
		for (int i = 0; i < got; i++) {
			s->off = cfs_le64_to_cpu(extents[i].file_off) +
				 cfs_le32_to_cpu(extents[i].len);
			examine(h, s, &extents[i]);
		}
		if (got < (int)budget) {
			s->ino++;
			s->off = 0;
		}
		budget -= got > 0 ? (unsigned)got : 1;
	}
	return 0;
}

/* The same for the trash and the snapshots. */
static int walk_kept(const struct health_scans *h, struct health_search *s)
{
	for (unsigned budget = BATCH; budget; budget--) {
		struct cfs_extent extent;
		const int got = cfs_meta_next_kept(h->replica->meta, &s->kept, &s->ino, &extent);

		if (got < 0)
			return got;
		if (got && s->ino)
			examine(h, s, &extent);
	}
	return 0;
}

static void name_next_file(const struct health_scans *h, struct health_search *s)
{
	struct health_file *file = &s->next.listed[s->named];
	const char *path;
	int rc;

	if (!s->name_steps)
		cfs_path_walk_init(&s->walk, file->ino);
	rc = cfs_path_walk_step(h->replica->meta, &s->walk, &path);
	if (rc == -EAGAIN && ++s->name_steps < NAME_STEPS_MAX)
		return;
	snprintf(file->path, sizeof(file->path), "%s%s", rc ? "" : path,
		 rc ? "" : cfs_meta_kept_note(h->replica->meta, file->ino));
	s->named++;
	s->name_steps = 0;
}

static void step(struct cfs_task *task)
{
	struct health_scans *h = cfs_container_of(task, struct health_scans, search.task);
	struct health_search *s = &h->search;

	if (!cfs_replica_leads(h->replica)) {
		s->phase = SEARCH_IDLE;
	} else if (s->phase == SEARCH_EXTENTS) {
		const int rc = walk_extents(h, s);

		if (rc)
			s->phase = rc == -ENOENT ? SEARCH_KEPT : SEARCH_IDLE;
	} else if (s->phase == SEARCH_KEPT) {
		const int rc = walk_kept(h, s);

		if (rc)
			s->phase = rc == -ENOENT ? SEARCH_NAMES : SEARCH_IDLE;
	} else if (s->named < s->next.n_listed) {
		name_next_file(h, s);
	} else {
		s->last = s->next;
		s->for_mirrors.spans = s->next_spans;
		s->phase = SEARCH_IDLE;
	}
	if (s->phase != SEARCH_IDLE)
		cfs_task_run(task, 0, BATCH * CFS_TASKS_ENTRY_COST);
}

/* 0 without damaged blobs. Changes with their number, and with the live bytes of the first ones. */
static uint64_t blob_damage_version(struct cfs_meta *meta)
{
	uint64_t version = cfs_meta_tier(meta)->blobs[CFS_BLOBS_DAMAGED];
	struct cfs_blob blobs[BATCH_FULL];
	const int got =
		version ? cfs_meta_blobs_in(meta, CFS_BLOBS_DAMAGED, 0, blobs, BATCH_FULL) : 0;

	for (int i = 0; i < got; i++)
		version = cfs_hash_u64(cfs_hash_u64(version ^ blobs[i].id) ^ blobs[i].live);
	return version;
}

static void begin_search(struct health_search *s, uint64_t version)
{
	s->phase = SEARCH_EXTENTS;
	s->ino = s->off = s->last_ino = s->named = s->name_steps = 0;
	s->kept = (struct cfs_kept_cursor){ 0 };
	s->next.count = s->next.n_listed = s->next_spans.n = 0;
	s->next.version = version;
	cfs_task_run(&s->task, 0, 0);
}

static void begin_naming(struct health_search *s)
{
	s->phase = SEARCH_NAMES;
	s->named = s->name_steps = 0;
	s->next = s->last;
	s->next_spans = s->for_mirrors.spans;
	cfs_task_run(&s->task, 0, 0);
}

static bool is_still_damaged(const struct health_scans *h, const struct health_file *file)
{
	struct cfs_extent extent;

	return cfs_meta_file_extents(h->replica->meta, file->ino, file->off, &extent, 1) == 1 &&
	       damage_of(h, &extent);
}

/*
 * A snapshot or the trash keeps the damaged objects of a file that is rewritten or removed. A file
 * that has changed in another way needs no new walk, but may have been renamed.
 */
static void follow_changes(const struct health_scans *h, struct health_search *s)
{
	bool has_changed = false;

	for (unsigned i = 0; i < s->last.n_listed; i++) {
		struct health_file *file = &s->last.listed[i];
		const uint64_t change = change_of(h, file->ino);

		if (change == file->change)
			continue;
		if (!is_still_damaged(h, file)) {
			begin_search(s, s->last.version);
			return;
		}
		file->change = change;
		has_changed = true;
	}
	if (has_changed)
		begin_naming(s);
}

bool cfs_health_search_update(struct health_scans *h, const struct cfs_census *census)
{
	const uint64_t in_blobs = blob_damage_version(h->replica->meta);
	const uint64_t version = census->damage_version + in_blobs;
	struct health_search *s = &h->search;

	if (!census->counts.lost && !census->counts.unreachable && !in_blobs) {
		s->last.count = s->last.n_listed = s->for_mirrors.spans.n = 0;
		s->last.version = version;
	}
	s->for_mirrors.outdated = s->last.version != version;
	cfs_meta_set_damage(h->replica->meta, &s->for_mirrors);
	if (s->phase == SEARCH_IDLE && !census->counting) {
		if (s->for_mirrors.outdated)
			begin_search(s, version);
		else
			follow_changes(h, s);
	}
	return s->for_mirrors.outdated;
}

void cfs_health_search_init(struct health_scans *h)
{
	h->search.for_mirrors.is_damaged = is_damaged;
	cfs_task_init(&h->search.task, h->replica->host->tasks, h->replica->host->p.clock, step);
}
