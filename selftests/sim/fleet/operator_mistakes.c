// SPDX-License-Identifier: MIT
/* operator_mistakes.c - what an operator does wrong with a stopped node; see operator.h. */
#include "operator.h"

#define SEGMENT_BYTES (1UL << 20)
#define SPARE_BYTES (2 * SMALL_DISK_BYTES)

enum mistake {
	OMIT_DISK,
	MISSING_DISK,
	REVERSE_DISKS,
	DUPLICATE_DISK,
	FOREIGN_DISK,
	BLANK_DISK,
	FORMAT_DISK,
	OVERWRITE_SEGMENTS,
	OLD_DISK,
	OLD_NODE,
	EMPTY_STATE,
	OLD_STATE,
	TORN_STATE,
	OTHER_STATE,
	MISTAKES
};

static const char *const names[MISTAKES] = {
	"omits a disk",		"has a disk missing",
	"reverses the disks",	"duplicates a disk",
	"adds a foreign disk",	"blanks a disk",
	"formats a disk",	"overwrites segments",
	"restores an old disk", "restores an old node",
	"empties the state",	"restores an old state",
	"tears the state",	"copies another server's state",
};

static void rewire(struct server *s)
{
	if (s->n_wired)
		return;
	for (; s->n_wired < s->n_disks; s->n_wired++)
		s->wired[s->n_wired] = s->disks[s->n_wired];
}

static struct cfs_sim_disk *add_spare(struct server *s, struct tampering *t)
{
	if (!t->spare)
		CFS_ASSERT(!cfs_sim_disk_create(s->machine, SPARE_BYTES, 4096, &t->spare));
	rewire(s);
	s->wired[s->n_wired++] = t->spare;
	return t->spare;
}

static void add_foreign(struct server *s, struct tampering *t)
{
	const struct cfs_format_params params = { .cluster = "another",
						  .target_id = s->index + DISKS_MAX * DISK_ID_STEP,
						  .label_time_ns = now() + 1,
						  .segment_bytes = SEGMENT_BYTES };

	server_format_as(s, add_spare(s, t), &params);
}

static void add_duplicate(struct server *s, struct tampering *t, unsigned disk)
{
	struct disk_image copy = { 0 };

	image_take(&copy, s, disk);
	image_write(&copy, s, add_spare(s, t));
	image_free(&copy);
}

static void misconfigure(struct server *s, struct tampering *t, enum mistake mistake, unsigned disk)
{
	if (s->n_wired || (mistake < DUPLICATE_DISK && s->n_disks == 1))
		return;
	rewire(s);
	if (mistake == OMIT_DISK) {
		s->wired[disk] = s->wired[--s->n_wired];
	} else if (mistake == MISSING_DISK) {
		s->wired[disk] = NULL;
	} else if (mistake == REVERSE_DISKS) {
		s->wired[0] = s->disks[1];
		s->wired[1] = s->disks[0];
	} else if (mistake == DUPLICATE_DISK) {
		add_duplicate(s, t, disk);
	} else {
		add_foreign(s, t);
	}
}

static void overwrite(struct server *s, struct tampering *t, enum mistake mistake, unsigned disk)
{
	if ((mistake >= OLD_DISK && !t->backup.disks[disk].n_chunks) ||
	    (mistake == OVERWRITE_SEGMENTS && t->reversible && is_metadata(s) && !disk))
		return;
	if (!t->original.disks[disk].n_chunks)
		image_take(&t->original.disks[disk], s, disk);
	if (mistake != OVERWRITE_SEGMENTS)
		t->blank = (t->blank & ~(1u << disk)) | (mistake == BLANK_DISK ? 1u << disk : 0);
	if (mistake == BLANK_DISK)
		disk_zero(s, s->disks[disk], 0, SEGMENT_BYTES);
	else if (mistake == FORMAT_DISK)
		server_format(s, disk);
	else if (mistake == OVERWRITE_SEGMENTS)
		disk_zero(s, s->disks[disk], (1 + pick(8)) * SEGMENT_BYTES,
			  (1 + pick(4)) * SEGMENT_BYTES);
	else
		image_write(&t->backup.disks[disk], s, s->disks[disk]);
}

/* As after a failed write-back: some pages are zero, and the seal may be gone. */
static void tear_state(const struct server *s)
{
	struct state_image image = { 0 };

	state_take(&image, s);
	if (image.files[0].len)
		memset(image.files[0].bytes + image.files[0].len / 2, 0, image.files[0].len / 2);
	if (pick(2)) {
		free(image.files[1].bytes);
		image.files[1].bytes = NULL;
	}
	state_write(&image, s);
	state_free(&image);
}

static void copy_state(const struct server *s)
{
	struct state_image image = { 0 };

	state_take(&image, &world->servers[pick(world->shape.metadata)]);
	state_write(&image, s);
	state_free(&image);
}

void mistake_make(struct server *s, struct tampering *t, unsigned keep)
{
	const enum mistake mistake = (enum mistake)pick(is_metadata(s) ? MISTAKES : EMPTY_STATE);
	const unsigned disk = pick(s->n_disks);

	trace("the operator %s (node %u, disk %u)", names[mistake], s->index, disk);
	world->counts.faults++;
	if (mistake < BLANK_DISK)
		misconfigure(s, t, mistake, disk);
	else if (mistake < OLD_NODE && disk != keep)
		overwrite(s, t, mistake, disk);
	for (unsigned i = 0; mistake == OLD_NODE && i < s->n_disks; i++)
		if (i != keep)
			overwrite(s, t, mistake, i);
	if (mistake == EMPTY_STATE)
		server_empty_state(s);
	else if (mistake == OLD_STATE || mistake == OLD_NODE)
		state_write(&t->backup.state, s);
	else if (mistake == TORN_STATE)
		tear_state(s);
	else if (mistake == OTHER_STATE)
		copy_state(s);
}

void mistakes_end(struct tampering *t)
{
	backup_free(&t->original);
	t->blank = 0;
	t->reversible = false;
}

void mistakes_replace(struct server *s, struct tampering *t)
{
	s->n_wired = 0;
	for (unsigned disk = 0; disk < s->n_disks; disk++)
		if (t->original.disks[disk].n_chunks)
			server_format(s, disk);
	mistakes_end(t);
}

void mistakes_undo(struct server *s, struct tampering *t)
{
	s->n_wired = 0;
	for (unsigned disk = 0; disk < s->n_disks; disk++)
		if (t->original.disks[disk].n_chunks)
			image_write(&t->original.disks[disk], s, s->disks[disk]);
	mistakes_end(t);
}
