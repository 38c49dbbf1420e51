/* SPDX-License-Identifier: MIT */
/*
 * health_scan.c - the leader's census of objects.
 *
 * A scan walks the extents of all files, one batch for each round of probes, and then looks up the
 * paths of the damaged files. It runs when a server, a target or the map has changed, repeatedly
 * while objects are damaged, and rarely otherwise.
 */
#include "server/cluster/health_i.h"

#include "server/meta/staged.h"
#include "server/store/codec.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define INODES_PER_LOOKUP 4u /* so a step reads at most 4 * HEALTH_BATCH inodes */
#define NAME_STEPS_MAX 1024u /* for one path; then the file is listed by its inode number */
#define ROUTINE_NS (60 * CFS_NSEC_PER_SEC) /* the least pause between scans of a healthy cluster */
#define ROUTINE_PAUSES 100u /* the same, in durations of the last scan */

static bool is_due(const struct cfs_health *h)
{
	const struct health_census *last = &h->scan.last;
	uint64_t took_ns = last->finished_ns - last->started_ns;
	uint64_t idle_ns = health_now(h) - last->finished_ns;

	if (!last->finished_ns || last->changes != h->changes)
		return true;
	if (last->counts.degraded || last->counts.unreachable || last->counts.lost)
		return idle_ns >= took_ns;
	return last->applied != cfs_meta_applied(h->node->meta) &&
	       idle_ns >= cfs_max(ROUTINE_NS, ROUTINE_PAUSES * took_ns);
}

static void begin_scan(struct cfs_health *h)
{
	struct health_scan *scan = &h->scan;

	scan->phase = HEALTH_COUNTING;
	scan->ino = scan->off = scan->last_damaged_ino = 0;
	scan->named = scan->name_steps = 0;
	memset(&scan->next, 0, sizeof(scan->next));
	scan->next.changes = h->changes;
	scan->next.applied = cfs_meta_applied(h->node->meta);
	scan->next.started_ns = health_now(h);
}

static void abort_scan(struct cfs_health *h)
{
	h->scan.phase = HEALTH_IDLE;
	h->probe.n_oids = 0;
	h->changes++;
}

static void finish_scan(struct cfs_health *h)
{
	struct health_scan *scan = &h->scan;
	uint64_t remaining = health_whole(scan->next.counts.repairable);

	scan->phase = HEALTH_IDLE;
	scan->last = scan->next;
	scan->last.finished_ns = health_now(h);
	if (!remaining || remaining > scan->recovery_total) {
		scan->recovery_total = remaining;
		scan->recovery_started_ns = scan->last.finished_ns;
	}
}

static void add_extent(struct cfs_health *h, const struct cfs_extent *extent)
{
	struct health_scan *scan = &h->scan;
	uint64_t off = cfs_le64_to_cpu(extent->file_off);

	scan->off = off + cfs_le32_to_cpu(extent->len);
	if (cfs_le32_to_cpu(extent->flags) & CFS_EXT_UNWRITTEN ||
	    cfs_meta_is_staged(h->node->meta, &extent->oid))
		return;
	scan->origins[h->probe.n_oids] = (struct health_origin){ scan->ino, off };
	h->probe.oids[h->probe.n_oids++] = extent->oid;
}

/* Return: 0, -ENOENT after the last file, or another -errno. */
static int fill_batch(struct cfs_health *h)
{
	struct health_scan *scan = &h->scan;
	struct cfs_extent extents[HEALTH_BATCH];
	unsigned budget = HEALTH_BATCH;

	while (budget) {
		int got = 1;

		if (!scan->off)
			got = cfs_meta_next_file(h->node->meta, &scan->ino, INODES_PER_LOOKUP);
		if (got < 0)
			return got;
		if (!got) {
			budget--;
			continue;
		}
		got = cfs_meta_file_extents(h->node->meta, scan->ino, scan->off, extents, budget);
		if (got < 0 && got != -ENOENT)
			return got;
		for (int i = 0; i < got; i++)
			add_extent(h, &extents[i]);
		if (got < (int)budget) {
			scan->ino++;
			scan->off = 0;
		}
		budget -= got > 0 ? (unsigned)got : 1;
	}
	return 0;
}

static void name_next_file(struct cfs_health *h)
{
	struct health_scan *scan = &h->scan;
	struct health_file *file = &scan->next.files[scan->named];
	const char *path;
	int rc;

	if (!scan->name_steps)
		cfs_path_walk_init(&scan->walk, file->ino);
	rc = cfs_path_walk_step(h->node->meta, &scan->walk, &path);
	if (rc == -EAGAIN && ++scan->name_steps < NAME_STEPS_MAX)
		return;
	snprintf(file->path, sizeof(file->path), "%s", rc ? "" : path);
	scan->named++;
	scan->name_steps = 0;
}

void cfs_health_scan_step(struct cfs_health *h)
{
	struct health_scan *scan = &h->scan;

	h->probe.n_oids = 0;
	if (scan->phase == HEALTH_IDLE && is_due(h))
		begin_scan(h);
	if (scan->phase == HEALTH_COUNTING) {
		int rc = fill_batch(h);

		if (rc == -ENOENT)
			scan->phase = HEALTH_NAMING;
		else if (rc)
			abort_scan(h);
	} else if (scan->phase == HEALTH_NAMING) {
		if (scan->named < scan->next.n_files)
			name_next_file(h);
		else
			finish_scan(h);
	}
}

/* Lists the file. When the list is full, a lost file replaces an unreachable one. */
static void note_damaged_file(struct health_scan *scan, uint64_t ino, bool lost)
{
	struct health_census *census = &scan->next;
	struct health_file *slot = NULL;

	census->damaged_files += scan->last_damaged_ino != ino;
	scan->last_damaged_ino = ino;
	for (unsigned i = 0; i < census->n_files; i++) {
		struct health_file *file = &census->files[i];

		if (file->ino == ino) {
			file->lost |= lost;
			return;
		}
		if (lost && !file->lost)
			slot = file;
	}
	if (census->n_files < HEALTH_FILES_MAX)
		slot = &census->files[census->n_files++];
	if (slot)
		*slot = (struct health_file){ .ino = ino, .lost = lost };
}

/* A good replica may lie outside the placement group, on a server that is being removed. */
static bool has_good_replica(const struct health_probe *probe, unsigned index)
{
	for (unsigned i = 0; i < probe->n_members; i++)
		if (probe->members[i].up && probe->members[i].answer.replicas[index].good)
			return true;
	return false;
}

static bool leaving_target_is_down(const struct cfs_health *h)
{
	const struct cfs_map *map = h->node->map;
	unsigned bit;

	for (uint32_t i = 0; i < map->n_targets; i++)
		if (cfs_map_is_leaving(&map->targets[i]) &&
		    !cfs_health_target_owner(h, cfs_le32_to_cpu(map->targets[i].id), &bit))
			return true;
	return false;
}

/* The object may have been overwritten and deleted while the probe was in flight. */
static bool is_still_referenced(const struct cfs_health *h, unsigned index)
{
	const struct health_origin *origin = &h->scan.origins[index];
	struct cfs_extent extent;

	return cfs_meta_file_extents(h->node->meta, origin->ino, origin->off, &extent, 1) == 1 &&
	       cfs_oid_eq(&extent.oid, &h->probe.oids[index]);
}

static void count_object(struct cfs_health *h, unsigned index)
{
	const struct cfs_oid *oid = &h->probe.oids[index];
	const uint32_t *group = cfs_map_pg(h->node->map, oid);
	struct health_counts *counts = &h->scan.next.counts;
	int64_t extents = cfs_meta_object_extents(h->node->meta, oid);
	uint64_t share = cfs_max(HEALTH_ONE / (uint64_t)(extents > 1 ? extents : 1), UINT64_C(1));
	unsigned down = 0, missing = 0, corrupt = 0;

	for (uint32_t i = 0; group && i < h->node->map->replicas; i++) {
		unsigned bit = 0;
		const struct health_member *owner = cfs_health_target_owner(h, group[i], &bit);

		if (!owner)
			down++;
		else if (cfs_le16_to_cpu(owner->answer.replicas[index].corrupt) & bit)
			corrupt++;
		else if (!(cfs_le16_to_cpu(owner->answer.replicas[index].good) & bit))
			missing++;
	}
	counts->checked += share;
	if ((group && !down && !missing && !corrupt) || !is_still_referenced(h, index))
		return;
	counts->down += down * share;
	counts->missing += missing * share;
	counts->corrupt += corrupt * share;
	if (has_good_replica(&h->probe, index)) {
		counts->degraded += share;
		counts->repairable += (missing + corrupt) * share;
	} else if (down || leaving_target_is_down(h)) {
		counts->unreachable += share;
		note_damaged_file(&h->scan, h->scan.origins[index].ino, false);
	} else {
		counts->lost += share;
		note_damaged_file(&h->scan, h->scan.origins[index].ino, true);
	}
}

void cfs_health_scan_count(struct cfs_health *h)
{
	if (h->probe.incomplete && h->probe.n_oids) {
		h->scan.ino = h->scan.origins[0].ino; /* repeat the batch */
		h->scan.off = h->scan.origins[0].off;
		h->scan.phase = HEALTH_COUNTING;
		return;
	}
	for (unsigned i = 0; i < h->probe.n_oids; i++)
		count_object(h, i);
}
