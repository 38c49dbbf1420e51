// SPDX-License-Identifier: MIT
/* log.c - the journal of a life; see life.h. */
#include "selftests/drives/life.h"

#include "base/hash.h"
#include "server/store/journals.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#define GROUP 0u
#define JOURNAL_SEGMENTS_MAX 4u /* with more, it takes only single entries */

static struct cfs_journal_entry entry_at(const struct life *l, uint64_t index, uint64_t term)
{
	return (struct cfs_journal_entry){ .index = index,
					   .term = term,
					   .len = (index + term) % 3 ? 100 : 360000,
					   .data = l->pattern + index + term % 256 * LIFE_ENTRIES };
}

static uint32_t manifest_bytes(uint64_t index)
{
	return (uint32_t)(cfs_hash_u64(index) % (2 * BLK));
}

static bool is_intact(const struct life *l, const struct cfs_journal_entry *e)
{
	const struct cfs_journal_entry want = entry_at(l, e->index, e->term);

	return e->index < LIFE_ENTRIES && e->len == want.len &&
	       memcmp(e->data, want.data, e->len) == 0;
}

static int loaded(void *arg, const struct cfs_journal_entry *e)
{
	struct life *l = arg;
	/* The journal may still have entries that it was allowed to drop. */
	const uint64_t index =
		l->loaded_index ? l->loaded_index + 1 : cfs_min(e->index, l->kept_index);

	if (e->index != index || !is_intact(l, e))
		life_fail("journal entry %" PRIu64 " is wrong or was skipped", index);
	if (index <= l->firm_index && e->term != l->entry_terms[index])
		life_fail("the replaced journal entry %" PRIu64 " is back", index);
	l->entry_terms[index] = e->term;
	l->loaded_index = index;
	return 0;
}

static uint64_t load_snapshot(const struct life *l)
{
	uint64_t index = 0, term;
	const void *manifest;
	uint32_t len;

	if (!cfs_journal_last_snapshot(l->journal, &index, &term, &manifest, &len) &&
	    (len != manifest_bytes(index) || memcmp(manifest, l->pattern + index, len) != 0))
		life_fail("the snapshot has a wrong manifest");
	if (index < l->snapshot_index)
		life_fail("an acknowledged snapshot is lost");
	return index;
}

/* A corrupt record that no later one vouches for ends the log, if the store has reported it. */
static int load(struct life *l, bool loss_reported)
{
	const uint64_t snapshot_index = load_snapshot(l);
	uint64_t term, vote;
	int rc;

	cfs_journal_get_vote(l->journal, &term, &vote);
	if (term < l->term)
		life_fail("an acknowledged vote is lost");
	/* An offline zone may have held entries that the snapshot covers. */
	if (l->fault.shape->zone == CFS_ZONE_OFFLINE && l->fault.begun)
		l->kept_index = cfs_max(l->kept_index, snapshot_index + 1);
	l->loaded_index = 0;
	l->firm_index = loss_reported ? cfs_min(l->last_index, l->tail_index - 1) : l->last_index;
	rc = cfs_journal_load(l->journal, loaded, l);
	if (rc)
		return rc;
	if (!l->loaded_index && l->kept_index > snapshot_index)
		l->loaded_index = snapshot_index;
	if (l->loaded_index < l->firm_index)
		life_fail("the journal ends before acknowledged entry %" PRIu64, l->last_index);
	if (l->loaded_index > l->last_index && l->ends_exactly && !loss_reported)
		life_fail("the journal has entries after %" PRIu64, l->last_index);
	l->last_index = l->loaded_index;
	l->attempted_index = snapshot_index;
	l->kept_index = cfs_min(l->kept_index, snapshot_index + 1);
	l->ends_exactly = false;
	l->entry_term++;
	return 0;
}

static int salvaged(void *arg, const struct cfs_journal_entry *e)
{
	if (!is_intact(arg, e))
		life_fail("the salvaged entry %" PRIu64 " is wrong", e->index);
	return 0;
}

/* As the tools do. */
static void salvage(struct life *l)
{
	if (!cfs_journal_open_damaged(l->st, GROUP, 0, &l->journal))
		cfs_journal_load(l->journal, salvaged, l);
	log_close(l);
}

/*
 * True if the bad block is a record of the journal, or the block at which another would begin.
 * Behind a torn record, any block might prove that it was acknowledged.
 */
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
			const uint32_t rest = l->cut_append ? st->seg_blocks - at : 1;
			const uint32_t blocks = valid ? cfs_le32_to_cpu(rec->blocks) : rest;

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
	salvage(l);
}

static void appended(struct cfs_journal_append *a, int err)
{
	struct life *l = a->user;

	if (!err) {
		if (a->entries->index != l->last_index + 1)
			life_fail("entry %" PRIu64 " is acknowledged out of order",
				  a->entries->index);
		l->tail_index = l->appends[0].entries->index; /* these were in flight together */
		for (uint32_t i = 0; i < a->n; i++)
			l->entry_terms[++l->last_index] = a->entries[i].term;
		l->ends_exactly = l->journal->last_index == l->last_index;
	} else if (l->was_short && (err == -ENOSPC || err == -EINVAL)) {
		/* The appends after a refused one leave a gap. */
		l->reached->states[RARE_TRUNCATION_REFUSED] += l->journal->trunc != 0;
	} else if (l->fault.shape->blocks == 1) {
		life_fail("one bad block stops the journal");
	} else {
		life_check_error(l, err, "an append");
		l->reached->states[RARE_APPEND_FAILED]++;
	}
	life_request_ended(l, err);
}

static void submit(struct life *l, struct append *a, uint64_t first, uint32_t count)
{
	CFS_ASSERT(first + count < LIFE_ENTRIES);
	for (uint32_t i = 0; i < count; i++)
		a->entries[i] = entry_at(l, first + i, l->entry_term);
	a->request = (struct cfs_journal_append){
		.entries = a->entries, .n = count, .done = appended, .user = l
	};
	l->highest_index = cfs_max(l->highest_index, first + count - 1);
	l->ends_exactly = false;
	l->fault.activity = ACTIVITY_APPEND;
	l->pending++;
	cfs_journal_append(l->journal, &a->request);
}

void log_append(struct life *l, uint32_t count)
{
	for (; l->journal && count; count--) {
		submit(l, l->appends, l->last_index + 1, 1);
		life_wait(l);
	}
}

void log_submit(struct life *l)
{
	const struct append *end = l->appends + 1 + life_pick(l, LIFE_APPENDS);
	uint64_t index = l->last_index + 1;

	if (!l->journal || l->st->n_journal > JOURNAL_SEGMENTS_MAX)
		return;
	for (struct append *a = l->appends; a < end; index += a->request.n, a++)
		submit(l, a, index, 1 + life_pick(l, APPEND_ENTRIES));
}

static void repaired(struct cfs_journal_append *a, int err)
{
	life_request_ended(a->user, err);
}

void log_repair(struct life *l)
{
	struct cfs_journal_entry entries[LIFE_ENTRIES];
	struct cfs_journal_append a = { .entries = entries, .done = repaired, .user = l };
	uint64_t first, last;

	if (!l->journal || !cfs_journal_lost(l->journal, &first, &last))
		return;
	for (uint64_t index = first; index && index <= last; index++)
		entries[a.n++] = entry_at(l, index, l->entry_terms[index]);
	l->fault.activity = ACTIVITY_APPEND;
	l->pending++;
	cfs_journal_again(l->journal, &a);
	l->reached->states[RARE_WRITTEN_AGAIN] += !life_wait(l);
}

static void truncate_after(struct life *l, uint64_t index)
{
	if (cfs_journal_truncate(l->journal, index + 1))
		life_fail("a truncation is refused");
	l->last_index = cfs_min(l->last_index, index);
	l->ends_exactly = false;
	l->entry_term++;
}

void log_truncate(struct life *l)
{
	const uint64_t dropped = 1 + life_pick(l, 8);

	if (l->journal)
		truncate_after(l, cfs_max(l->last_index, l->attempted_index + dropped) - dropped);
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

static int take_snapshot(struct life *l, uint64_t index, uint32_t trailing)
{
	struct cfs_journal_snapshot s = { .index = index,
					  .term = 1,
					  .manifest = l->pattern + index,
					  .manifest_len = manifest_bytes(index),
					  .trailing = trailing,
					  .done = snapshot_taken,
					  .user = l };
	int err;

	/* A snapshot that fails may have been stored all the same. */
	l->attempted_index = index;
	l->kept_index = cfs_max(l->kept_index, index + 1 - cfs_min(index, (uint64_t)trailing));
	l->reached->states[RARE_SNAPSHOT_AT_BOUNDARY] += ends_segment(l->journal, l->kept_index);
	l->fault.activity = ACTIVITY_SNAPSHOT;
	l->pending++;
	cfs_journal_snapshot(l->journal, &s);
	err = life_wait(l);
	life_check_error(l, err, "a snapshot");
	if (!err)
		l->snapshot_index = index;
	return err;
}

void log_snapshot(struct life *l, uint32_t behind, uint32_t trailing)
{
	const uint64_t index = l->last_index - cfs_min(l->last_index, (uint64_t)behind);

	if (!l->journal || !index || index < l->attempted_index)
		return;
	l->reached->states[RARE_SNAPSHOT_BEHIND] += index < l->last_index;
	/* Entries that have been dropped stay so. */
	take_snapshot(l, index, (uint32_t)cfs_min((uint64_t)trailing, index + 1 - l->kept_index));
}

void log_install(struct life *l, uint64_t index)
{
	const uint64_t before = l->attempted_index, kept_before = l->kept_index;

	if (!l->journal)
		return;
	l->reached->states[RARE_INSTALLED_BEFORE_END] += index < l->last_index;
	truncate_after(l, before);
	if (!take_snapshot(l, index, 0)) {
		while (l->last_index < index)
			l->entry_terms[++l->last_index] = 0;
		l->ends_exactly = true;
	} else if (!l->journal->failed) {
		l->attempted_index = before;
		l->kept_index = kept_before;
	}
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
