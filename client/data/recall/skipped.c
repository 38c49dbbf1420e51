// SPDX-License-Identifier: MIT
/* skipped.c - reads what the folios that a recall skips have held. See pages/folio_copies.c. */
#include "client/data/read/plan.h"
#include "client/data/recall/recall.h"

#define READS_MAX 8u /* of one recall */

/* A lease that a takeover has inherited has no extents here, so this asks for them. */
static int read_stored(struct cfs_data *d, struct cfs_read_cursor *at)
{
	struct cfs_data_open_buf reply;

	while (at->pos < at->end) {
		const uint64_t before = at->pos;
		int rc = cfs_acquire_peek(d, at->pos, &reply);

		if (rc)
			return rc;
		at->end = cfs_min(at->end, cfs_le64_to_cpu(reply.rep.attr.size));
		if (at->pos >= at->end)
			break;
		rc = cfs_read_step_unleased(d, at, &reply);
		if (rc || at->pos == before)
			return rc ? rc : -EAGAIN;
	}
	return 0;
}

static int copy(struct cfs_data *d, struct cfs_range range)
{
	struct cfs_read_cursor at = { .off = range.off, .pos = range.off, .end = range.end };
	const uint64_t epoch = cfs_attrs_epoch(d);
	int rc;

	at.buf = calloc(1, range.end - range.off);
	rc = at.buf ? read_stored(d, &at) : -ENOMEM;
	range.end = cfs_pages_end(d, at.pos);
	if (!rc && cfs_attrs_epoch(d) == epoch)
		cfs_folios_copy(d, range, at.buf);
	free(at.buf);
	return rc;
}

/* Requests are served during a read, so another sweep follows it. After a failure, hashes remain. */
enum cfs_sweep cfs_recall_sweep_shared(struct cfs_data *d, bool may_decline)
{
	const uint32_t losses = cfs_lease_losses(d);
	struct cfs_rangeset tried = { 0 };
	struct cfs_range range;
	enum cfs_sweep result = cfs_pages_sweep_shared(d, may_decline);
	int rc = 0;

	for (unsigned n = 0; result == CFS_SWEEP_DONE && !rc && n < READS_MAX; n++) {
		if (!cfs_folios_next_to_copy(d, &tried, &range))
			break;
		cfs_rangeset_add(&tried, range.off, range.end);
		rc = copy(d, range);
		result = cfs_lease_losses(d) == losses ? cfs_pages_sweep_shared(d, may_decline) :
							 CFS_SWEEP_LOST;
	}
	cfs_rangeset_clear(&tried);
	return result;
}
