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

int cfs_journal_erase(struct cfs_store *store, uint32_t group)
{
	struct cfs_seg *newest = NULL;
	int rc;

	if (store->zoned)
		return -EOPNOTSUPP;
	for (struct cfs_seg *s = store->segs; s < store->segs + store->n_segs; s++)
		if (s->state == CFS_SS_JOURNAL && s->owner == group &&
		    (!newest || s->seq > newest->seq))
			newest = s;
	if (!newest)
		return cfs_vote_erase(store, group);
	rc = cfs_seg_hdr_write_sync(store, (uint32_t)(newest - store->segs), CFS_SEG_FREE);
	if (rc)
		return rc;
	store->n_journal--;
	newest->owner = 0;
	newest->first_seq = 0;
	cfs_seg_release(store, (uint32_t)(newest - store->segs));
	cfs_store_kick(store);
	return -EAGAIN;
}
