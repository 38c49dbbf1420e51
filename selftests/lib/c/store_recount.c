// SPDX-License-Identifier: MIT
/* store_recount.c - see store_recount.h. */
#include "selftests/lib/c/store_recount.h"

#include "server/store/store_i.h"

#include <stdlib.h>

#define PAGE 64U

struct tally {
	uint32_t objects, blocks, tombs;
};

static const char *count_objects(const struct cfs_store *st, struct tally *tallies)
{
	uint64_t cursor = 0, count = 0, checkpoint_blocks = 0;
	struct cfs_oid oids[PAGE];
	uint32_t lens[PAGE];
	int got;

	while ((got = cfs_index_list(st->index, &cursor, oids, lens, PAGE)) > 0) {
		for (int i = 0; i < got; i++, count++) {
			struct cfs_loc loc;

			if (!cfs_index_get(st->index, &oids[i], &loc) ||
			    !cfs_seg_is_data(&st->segs[loc.seg]))
				return "the segments that hold objects";
			tallies[loc.seg].objects++;
			tallies[loc.seg].blocks += cfs_loc_blocks(st, &loc);
			checkpoint_blocks +=
				cfs_oid_is_ckpt(&oids[i]) ? cfs_new_blocks(loc.len) : 0;
		}
	}
	if (count != cfs_index_count(st->index))
		return "objects";
	return checkpoint_blocks == st->ckpt_live ? NULL : "checkpoint blocks";
}

static void count_tombstones(const struct cfs_store *st, struct tally *tallies)
{
	for (const struct cfs_seg *s = st->segs; s < st->segs + st->n_segs; s++)
		for (uint32_t i = 0; i < s->n_homes; i++)
			if (st->segs[s->homes[i].seg].seq == s->homes[i].seq)
				tallies[s->homes[i].seg].tombs += s->homes[i].count;
}

static const char *compare_segments(const struct cfs_store *st, const struct tally *tallies)
{
	uint32_t in_state[CFS_SS_BAD + 1] = { 0 }, duplicates = 0;
	uint64_t live = 0, used = 0;

	for (uint32_t seg = 0; seg < st->n_segs; seg++) {
		const struct cfs_seg *s = &st->segs[seg];

		if (s->objects != tallies[seg].objects || s->live != tallies[seg].blocks)
			return "a segment's objects";
		if (cfs_seg_is_data(s) && s->tombs != tallies[seg].tombs)
			return "a segment's tombstones";
		in_state[s->state]++;
		duplicates += (s->flags & CFS_SF_DUP) != 0;
		live += s->live;
		used += s->state == CFS_SS_SEALED ? s->used : 0;
	}
	if (live != st->live || used != st->used)
		return "blocks";
	if (in_state[CFS_SS_FREE] != st->n_free || duplicates != st->n_dup)
		return "free or duplicate segments";
	if (in_state[CFS_SS_JOURNAL] != st->n_journal || in_state[CFS_SS_POOL] != st->n_pool)
		return "journal segments";
	return NULL;
}

const char *cfs_store_recount(const struct cfs_store *st)
{
	struct tally *tallies = calloc(st->n_segs, sizeof(*tallies));
	const char *wrong;

	CFS_ASSERT(tallies);
	count_tombstones(st, tallies);
	wrong = count_objects(st, tallies);
	if (!wrong)
		wrong = compare_segments(st, tallies);
	free(tallies);
	return wrong;
}
