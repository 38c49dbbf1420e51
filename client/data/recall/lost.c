// SPDX-License-Identifier: MIT
/* lost.c - leases that end without a recall, and their claim from a new leader. */
#include "client/cache/open_table.h"
#include "client/data/recall/recall.h"

#define LOST_WAIT_MS 2000u /* for the kernel to drop the pages */

static struct cfs_data_inval *lose_one(struct cfs_data *d, bool evicted)
{
	cfs_recall_withdraw(d);
	cfs_acquire_unrecord_split(d);
	cfs_ranges_abandon(d, "this client was evicted while others wrote the file");
	cfs_pages_lapse(d);
	if (cfs_lease_mode(d) != CFS_LEASE_NONE || cfs_acquire_is_opening(d) || cfs_dirty_any(d) ||
	    cfs_dirty_is_flushing(d))
		cfs_acquire_strand(d);
	cfs_content_distrust_objects(d);
	if (cfs_dirty_is_stranded(d)) {
		cfs_dirty_evicted(d, evicted);
		cfs_dirty_due_now(d);
		cfs_dirty_enqueue(d);
	}
	cfs_pages_drop_behind_requests(d);
	return cfs_pages_drop_post(d, 0, UINT64_MAX);
}

/* Consumes the references of up to CFS_RECALL_BATCH files. */
static void lose_many(struct cfs_data **v, unsigned n, uint64_t until)
{
	struct cfs_data_inval *iv[CFS_RECALL_BATCH];

	for (unsigned i = 0; i < n; i++) {
		CFS_DATA_LOCKED(v[i]);
		iv[i] = lose_one(v[i], true);
	}
	for (unsigned i = 0; i < n; i++) {
		cfs_data_lock(v[i]);
		cfs_pages_drop_finish(iv[i], cfs_pages_until_deadline, &until);
		cfs_data_unlock_put(&v[i]);
	}
}

/* A page that a stuck WRITE has locked is dropped as soon as that is answered. */
void cfs_data_session_lost(struct cfs_client *c, uint32_t mds)
{
	struct cfs_data_walk walk = { .g = cfs_data_ctx_of(c), .only_mds = 1ULL << mds };
	const uint64_t until = cfs_data_now_ms() + LOST_WAIT_MS;
	struct cfs_data *v[CFS_RECALL_BATCH];
	unsigned n;

	while ((n = cfs_data_walk(&walk, v, CFS_RECALL_BATCH)))
		lose_many(v, n, until);
}

void cfs_data_revoked(struct cfs_client *c, const uint64_t *inos, unsigned n)
{
	const uint64_t until = cfs_data_now_ms() + LOST_WAIT_MS;
	struct cfs_data *v[CFS_RECALL_BATCH];

	for (unsigned i = 0; i < n;) {
		unsigned found = 0;

		for (; i < n && found < CFS_RECALL_BATCH; i++)
			if ((v[found] = cfs_data_find(c, inos[i])))
				found++;
		lose_many(v, found, until);
	}
}

void cfs_data_lease_lost(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);
	uint64_t until_ms;

	if (!d)
		return;
	/* Its pages went at the deadline, and its READs hold theirs until the session is renewed. */
	until_ms = d->n_open && !cfs_client_live(c, ino) ? 0 : cfs_data_now_ms() + LOST_WAIT_MS;
	cfs_pages_drop_finish(lose_one(d, false), cfs_pages_until_deadline, &until_ms);
}

static struct cfs_lease_item reclaimed(struct cfs_data *d)
{
	struct cfs_lease_item item = { .ino = cfs_cpu_to_le64(d->ino) };
	cfs_le64 blocks;

	CFS_DATA_LOCKED(d);
	item.mode = cfs_acquire_reclaim(d);
	item.open =
		d->n_open || cfs_open_table_state(cfs_data_opens(d->g), d->ino) & CFS_OPEN_COUNT;
	if (cfs_ranges_reclaim(d))
		item.open = 1 | CFS_RECLAIM_RANGES;
	blocks = cfs_cpu_to_le64(cfs_align_up(cfs_dirty_quota_trim(d), CFS_ALLOC_BLOCK) /
				 CFS_ALLOC_BLOCK);
	memcpy(item.pad, &blocks, sizeof(item.pad));
	return item;
}

void cfs_data_leases(struct cfs_client *c, uint32_t mds,
		     void (*cb)(void *arg, const struct cfs_lease_item *item), void *arg)
{
	struct cfs_data_walk walk = { .g = cfs_data_ctx_of(c), .only_mds = 1ULL << mds };
	struct cfs_data *v[CFS_RECALL_BATCH];
	unsigned n;

	while ((n = cfs_data_walk(&walk, v, CFS_RECALL_BATCH))) {
		for (unsigned i = 0; i < n; i++) {
			const struct cfs_lease_item item = reclaimed(v[i]);

			if (item.mode != CFS_LEASE_NONE || item.open)
				cb(arg, &item);
			cfs_data_put(v[i]);
		}
	}
}

void cfs_data_forget(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	if (cfs_dirty_was_missed(d))
		cfs_acquire_abandon(d, -ESTALE, cfs_dirty_deletion_conflict(d));
	cfs_attrs_deleted(d);
	cfs_acquire_claim_ended(d);
	cfs_dirty_forget_loss(d, true);
	cfs_dirty_unstrand(d);
	cfs_acquire_lose(d, 0);
	cfs_dirty_dequeue(d); /* or memory would grow with the rate of deletions */
}
