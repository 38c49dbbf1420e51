// SPDX-License-Identifier: MIT
/* log.c - the journal of a life; see life.h. */
#include "selftests/drives/life.h"

#include <inttypes.h>
#include <string.h>

#define GROUP 0u

static struct cfs_journal_entry entry_at(const struct life *l, uint64_t index)
{
	return (struct cfs_journal_entry){ .index = index,
					   .term = 1,
					   .len = index % 3 ? 100 : 360000,
					   .data = l->pattern + index };
}

static int loaded(void *arg, const struct cfs_journal_entry *e)
{
	struct life *l = arg;
	/* The journal may still have entries that it was allowed to drop. */
	const uint64_t index =
		l->loaded_index ? l->loaded_index + 1 : cfs_min(e->index, l->kept_index);
	const struct cfs_journal_entry want = entry_at(l, index);

	if (e->index != want.index || e->len != want.len || memcmp(e->data, want.data, e->len) != 0)
		life_fail("journal entry %" PRIu64 " is wrong or was skipped", want.index);
	l->loaded_index = index;
	return 0;
}

/* A corrupt record at the end may be lost if the store has reported it. */
static int load(struct life *l, bool loss_reported)
{
	uint64_t snapshot_index = 0, term, vote;
	const void *manifest;
	uint32_t len;
	int rc;

	cfs_journal_last_snapshot(l->journal, &snapshot_index, &term, &manifest, &len);
	if (snapshot_index < l->snapshot_index)
		life_fail("an acknowledged snapshot is lost");
	cfs_journal_get_vote(l->journal, &term, &vote);
	if (term < l->term)
		life_fail("an acknowledged vote is lost");
	l->loaded_index = 0;
	rc = cfs_journal_load(l->journal, loaded, l);
	if (rc)
		return rc;
	if (!l->loaded_index && l->kept_index > snapshot_index)
		l->loaded_index = snapshot_index;
	if (l->loaded_index + loss_reported < l->last_index)
		life_fail("the journal ends before acknowledged entry %" PRIu64, l->last_index);
	l->last_index = l->loaded_index;
	return 0;
}

/* True if the bad block is a record of the journal, or the block at which another would begin. */
static bool stream_is_touched(const struct life *l)
{
	const uint8_t *bytes = cfs_crashdev_held(l->cd)->bytes;
	const struct cfs_store *st = l->st;

	for (uint32_t seg = 0; seg < st->n_segs; seg++) {
		const struct cfs_seg_id id = cfs_seg_ident(st, seg);
		uint32_t at = CFS_DISK_SEG_HDR_BLOCKS;

		while (st->segs[seg].state == CFS_SS_JOURNAL && at < st->seg_blocks) {
			const uint64_t offset = cfs_seg_off(st, seg, at);
			const struct cfs_disk_rec *rec = (const void *)(bytes + offset);
			const bool valid = cfs_rec_check(rec, &id, at);
			const uint32_t blocks = valid ? cfs_le32_to_cpu(rec->blocks) : 1;

			if (fault_touches(&l->fault, offset, (uint64_t)blocks * BLK))
				return true;
			at = valid ? at + blocks : st->seg_blocks;
		}
	}
	return false;
}

/* True if the bad block is in a record that lies right behind the end of the opened journal. */
static bool next_record_is_touched(const struct life *l)
{
	const struct cfs_journal *j = l->journal;
	const uint8_t *bytes = cfs_crashdev_held(l->cd)->bytes;
	const uint32_t seg = j->segs[j->n_segs - 1].seg;
	const struct cfs_seg_id id = cfs_seg_ident(l->st, seg);

	for (uint32_t at = CFS_DISK_SEG_HDR_BLOCKS; at < l->st->seg_blocks; at++) {
		const uint64_t offset = cfs_seg_off(l->st, seg, at);
		const struct cfs_disk_rec *rec = (const void *)(bytes + offset);

		if (cfs_rec_check(rec, &id, at) && cfs_le64_to_cpu(rec->seq) == j->next_seq)
			return fault_touches(&l->fault, offset,
					     (uint64_t)cfs_le32_to_cpu(rec->blocks) * BLK);
	}
	return false;
}

/* Only a bit that is wrong in every read may cost a record. */
static bool loss_is_reported(const struct life *l, uint64_t errors_before)
{
	return l->fault.shape->silent && l->fault.shape->blocks &&
	       l->st->checksum_errors > errors_before &&
	       cfs_journal_dropped_corrupt_end(l->journal) && next_record_is_touched(l);
}

void log_open(struct life *l)
{
	const uint32_t failed_before = l->fault.failed;
	const uint64_t errors_before = l->st->checksum_errors;
	char why[256];
	int rc;

	l->fault.activity = ACTIVITY_LOAD;
	rc = cfs_journal_open(l->st, GROUP, &l->journal, why, sizeof(why));
	if (!rc)
		rc = load(l, loss_is_reported(l, errors_before));
	if (!rc)
		return;
	if (!l->start_failed_io && l->fault.failed == failed_before)
		life_fail("a working drive's journal is refused: %s", why);
	if (l->fault.shape->blocks == 1 && !(l->fault.shape->reads && stream_is_touched(l)))
		life_fail("the journal is refused, but its records are readable: %s", why);
	l->reached->states[RARE_JOURNAL_REFUSED]++;
	log_close(l);
}

static void appended(struct cfs_journal_append *a, int err)
{
	life_request_ended(a->user, err);
}

void log_append(struct life *l, uint32_t count)
{
	for (; l->journal && count; count--) {
		const struct cfs_journal_entry e = entry_at(l, l->last_index + 1);
		struct cfs_journal_append a = { .entries = &e, .n = 1, .done = appended, .user = l };

		l->fault.activity = ACTIVITY_APPEND;
		l->pending++;
		cfs_journal_append(l->journal, &a);
		if (!life_wait(l))
			l->last_index++;
		else if (l->fault.shape->blocks == 1)
			life_fail("one bad block stops the journal");
		else
			l->reached->states[RARE_APPEND_FAILED]++;
	}
}

static void snapshot_taken(struct cfs_journal_snapshot *s, int err)
{
	life_request_ended(s->user, err);
}

static bool ends_segment(const struct cfs_journal *j, uint64_t index)
{
	for (uint32_t i = 0; i + 1 < j->n_segs; i++)
		if (j->segs[i].last_index == index)
			return true;
	return false;
}

void log_snapshot(struct life *l, uint32_t behind, uint32_t trailing)
{
	const uint64_t index = l->last_index - cfs_min(l->last_index, (uint64_t)behind);
	struct cfs_journal_snapshot s = {
		.index = index, .term = 1, .trailing = trailing, .done = snapshot_taken, .user = l
	};

	if (!l->journal || index < l->attempted_index)
		return;
	/* A snapshot that fails may have been stored all the same. */
	l->attempted_index = index;
	l->kept_index = cfs_max(l->kept_index, index + 1 - cfs_min(index, (uint64_t)trailing));
	l->reached->states[RARE_SNAPSHOT_BEHIND] += index < l->last_index;
	l->reached->states[RARE_SNAPSHOT_AT_BOUNDARY] += ends_segment(l->journal, l->kept_index);
	l->fault.activity = ACTIVITY_SNAPSHOT;
	l->pending++;
	cfs_journal_snapshot(l->journal, &s);
	if (!life_wait(l))
		l->snapshot_index = s.index;
}

void log_vote(struct life *l)
{
	if (!l->journal)
		return;
	l->fault.activity = ACTIVITY_VOTE;
	if (!cfs_journal_set_vote(l->journal, l->term + 1, 1))
		l->term++;
	else if (l->fault.shape->blocks == 1)
		life_fail("one bad block prevents a vote");
	else
		l->reached->states[RARE_VOTE_FAILED]++;
}

void log_close(struct life *l)
{
	cfs_journal_close(l->journal);
	l->journal = NULL;
}
