// SPDX-License-Identifier: MIT
/*
 * ahead.c - see data_warm.h. Each file is marked as `opening` until its reply, as for a single
 * OPEN, so that opens wait for it and recalls void the grant. The result is the state of a file that
 * was read and closed.
 */
#include "client/core/batch.h"
#include "client/data/acquire/acquire.h"
#include "client/data/data_warm.h"

#include <claudefs/wire_atime.h>

struct ahead {
	struct cfs_rpc_batch batch;
	uint32_t open_flags; /* CFS_OPEN_* */
	struct {
		struct cfs_data *d;
		struct cfs_open_req req;
		uint64_t epoch;
	} files[CFS_BATCH_MAX];
};

static bool is_blank(const struct cfs_data *d)
{
	return cfs_lease_mode(d) == CFS_LEASE_NONE && !d->n_open && !d->acquire.opening &&
	       !cfs_lease_is_recalled(d) && !d->acquire.n_through && !cfs_attrs_is_resizing(d) &&
	       !cfs_dirty_is_stranded(d) && !cfs_content_is_doomed(d) && !cfs_attrs_is_gone(d) &&
	       !cfs_pages_are_inherited(d) && cfs_pages_state(d) == CFS_PAGES_CURRENT &&
	       !cfs_content_old_bytes(d) && cfs_medium_is_plain(d);
}

static void opened(struct cfs_rpc_batch *batch, unsigned index, int status, const void *reply,
		   uint32_t reply_len)
{
	const struct ahead *a = cfs_container_of(batch, struct ahead, batch);
	struct cfs_data *d = a->files[index].d;

	cfs_data_lock(d);
	d->acquire.opening = false;
	if (!status && cfs_attrs_epoch(d) == a->files[index].epoch &&
	    cfs_lease_mode(d) == CFS_LEASE_NONE && !cfs_content_is_doomed(d) &&
	    !cfs_lease_is_recalled(d))
		cfs_acquire_take_shared(d, reply, reply_len);
	/* The server may count a lease that was not taken: cfs_data_idle() returns it. */
	if (status <= 0 && !cfs_attrs_is_gone(d))
		cfs_acquire_note_claim(d);
	cfs_data_wake(d);
	cfs_data_unlock_put(&d);
}

static bool add(struct ahead *a, struct cfs_data *d)
{
	const unsigned index = a->batch.n;

	CFS_DATA_LOCKED(d);
	if (!is_blank(d))
		return false;
	d->acquire.opening = true;
	a->files[index].d = d;
	a->files[index].epoch = cfs_attrs_epoch(d);
	a->files[index].req = (struct cfs_open_req){
		.ino = cfs_cpu_to_le64(d->ino),
		.want = cfs_cpu_to_le32(CFS_LEASE_SHARED),
		.flags = cfs_cpu_to_le32(a->open_flags),
		.max_extents = cfs_cpu_to_le32(CFS_DATA_EXTENTS_ASK),
	};
	a->batch.requests[a->batch.n++].fixed = &a->files[index].req;
	return true;
}

bool cfs_data_lease_ahead(struct cfs_client *c, const uint64_t *inos, unsigned n, bool noatime)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	struct ahead a = { .batch = { .opcode = CFS_OP_OPEN,
				      .fixed_len = sizeof(struct cfs_open_req),
				      .done = opened },
			   .open_flags = noatime ? CFS_OPEN_NOATIME : 0 };

	CFS_ASSERT(n <= CFS_BATCH_MAX);
	for (unsigned i = 0; g && i < n; i++) {
		struct cfs_data *d = cfs_data_get_ino(g, inos[i]);

		if (d && !add(&a, d))
			cfs_data_put(d);
	}
	return cfs_batch_run(c, &a.batch);
}

bool cfs_data_may_speculate(struct cfs_client *c)
{
	const struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	return g && cfs_data_inodes(g) < g->p.inodes / 4 * 3;
}

bool cfs_data_is_leased(struct cfs_data *d)
{
	return cfs_lease_mode(d) != CFS_LEASE_NONE;
}
