// SPDX-License-Identifier: MIT
/*
 * unpin.c - drops the pins of files in the trash, which no command can name.
 *
 * A term's first pass reads the whole trash, and each later one only the entries that are new.
 * A step examines CFS_TIER_STEP entries, and changes as many extents.
 */
#include "server/s3/tier_i.h"

#include "server/meta/level.h"
#include "server/meta/volume/volume.h"

#define PAUSE_NS (TIER_SECOND / 20) /* at least, between steps */

struct unpinner {
	struct tier_job job;
	struct cfs_trash_cursor cursor;
	bool passing;
	uint64_t pass_index; /* of the state when the last pass began; later entries have higher ids */
	uint64_t record, stepped_ns;
	struct cfs_tier_range ranges[CFS_TIER_STEP];
};

static void step(struct tier_job *job)
{
	struct unpinner *u = cfs_container_of(job, struct unpinner, job);
	struct cfs_s3_tier *t = job->tier;
	struct cfs_trash_cursor cursor;
	int got;

	if (!tier_state(t)->pinned.objects || !cfs_meta_volumes(t->meta)->trash_entries ||
	    !tier_is_applied(t, u->record) || tier_within(t, u->stepped_ns, PAUSE_NS))
		return;
	if (!u->passing && u->pass_index == cfs_meta_applied(t->meta))
		return;
	if (!u->passing) {
		u->cursor = (struct cfs_trash_cursor){ .first_id = u->pass_index };
		u->pass_index = cfs_meta_applied(t->meta);
		u->passing = true;
	}
	u->stepped_ns = tier_now(t);
	cursor = u->cursor;
	got = cfs_meta_trash_pins(t->meta, &cursor, u->ranges);
	if (got > 0)
		u->record =
			cfs_tier_log(t, &(struct tier_record){
						CFS_TIER_UNPIN, .items = u->ranges,
						.item_bytes = (size_t)got * sizeof(u->ranges[0]) });
	if (got < 0 || (got && !u->record))
		return;
	u->cursor = cursor;
	u->passing = !cursor.done;
}

const struct tier_job_type cfs_unpin_job = { .size = sizeof(struct unpinner), .step = step };
