// SPDX-License-Identifier: MIT
/* journals.c - see journals.h. */
#include "server/store/journals.h"

#include "server/store/journal_i.h"

#include <errno.h>

unsigned cfs_store_journals(const struct cfs_store *store, uint32_t ret[CFS_DISK_VOTE_GROUPS])
{
	unsigned count = 0;

	for (uint32_t i = 0; i < CFS_DISK_VOTE_GROUPS; i++)
		if (store->vote_used[i])
			ret[count++] = store->vote_group[i];
	return count;
}

uint64_t cfs_journal_keep(struct cfs_journal *j, uint64_t room_bytes, uint64_t growth_bytes)
{
	uint64_t room = 0, growth = 0;
	struct cfs_list *pos;

	j->room_bytes = room_bytes;
	j->growth_bytes = growth_bytes;
	cfs_list_for_each(pos, &j->st->journals) {
		const struct cfs_journal *each = cfs_list_entry(pos, struct cfs_journal, node);

		/* The store's own reserve covers the segments of one journal. */
		room += each->room_bytes + (each->group && each->room_bytes ? j->st->seg_bytes : 0);
		growth += each->growth_bytes;
	}
	cfs_store_keep_room(j->st, room);
	cfs_store_keep_growth(j->st, growth);
	return room - room_bytes;
}

bool cfs_journal_quiesce(struct cfs_journal *j)
{
	j->closing = true;
	cfs_journal_keep(j, 0, 0);
	return !j->releasing && !j->moving && !j->outstanding;
}

static bool is_segment_of(const struct cfs_seg *s, uint32_t group)
{
	return s->state == CFS_SS_JOURNAL && s->owner == group;
}

static int free_segment(struct cfs_store *store, struct cfs_seg *s)
{
	const uint32_t seg = (uint32_t)(s - store->segs);
	const int rc = cfs_seg_hdr_write_sync(store, seg, CFS_SEG_FREE);

	if (rc)
		return rc;
	store->n_journal--;
	s->owner = 0;
	s->first_seq = 0;
	cfs_seg_release(store, seg);
	cfs_store_kick(store);
	return 0;
}

int cfs_journal_erase(struct cfs_store *store, uint32_t group)
{
	struct cfs_seg *newest = NULL;

	if (store->zoned)
		return -EOPNOTSUPP;
	for (struct cfs_seg *s = store->segs; s < store->segs + store->n_segs; s++)
		if (is_segment_of(s, group) && (!newest || s->seq > newest->seq))
			newest = s;
	if (!newest)
		return cfs_vote_erase(store, group);
	return free_segment(store, newest) ?: -EAGAIN;
}

/* The oldest segment goes first, because a member must not vote with a log that has lost its end. */
int cfs_journal_empty(struct cfs_store *store, uint32_t group)
{
	for (;;) {
		struct cfs_seg *oldest = NULL;
		int rc;

		for (struct cfs_seg *s = store->segs; s < store->segs + store->n_segs; s++)
			if (is_segment_of(s, group) && (!oldest || s->seq < oldest->seq))
				oldest = s;
		if (!oldest)
			return 0;
		rc = free_segment(store, oldest);
		if (rc)
			return rc;
	}
}
