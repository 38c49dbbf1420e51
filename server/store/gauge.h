/* SPDX-License-Identifier: MIT */
/*
 * gauge.h - times a store's requests to its device. The store's thread only.
 *
 * A request's latency includes the queue ahead of it. Its *cost* is the latency divided by the
 * length of that queue, so that a busy drive does not look like a slow one.
 */
#ifndef CFS_SERVER_STORE_GAUGE_H
#define CFS_SERVER_STORE_GAUGE_H

#include "base/clock.h"
#include "dev/dev.h"

enum cfs_io_class { CFS_IO_READ, CFS_IO_WRITE, CFS_IO_CLASSES };

/* Of the completed reads or writes, since the store was opened. */
struct cfs_io_totals {
	uint64_t count, latency_ns, cost_ns;
};

struct cfs_gauge {
	struct cfs_clock *clock;
	struct cfs_list pending; /* the oldest first */
	uint64_t pending_bytes;
	uint32_t pending_changes; /* requests other than reads */
	uint64_t changed_ns; /* when one of those last completed, or the first was submitted */
	struct cfs_io_totals totals[CFS_IO_CLASSES];
};

void cfs_gauge_init(struct cfs_gauge *g, struct cfs_clock *clock);
/* As cfs_dev_submit(). Discards and reservations may take long, and are not timed. */
[[nodiscard]] int cfs_gauge_submit(struct cfs_gauge *g, struct cfs_dev *dev,
				   struct cfs_dev_req *req);
/* Counts @req as outstanding in between, for work that reaches the device in another way. */
void cfs_gauge_begin(struct cfs_gauge *g, struct cfs_dev_req *req);
void cfs_gauge_end(struct cfs_gauge *g, struct cfs_dev_req *req);
/* The age of the oldest request; 0 if there is none. */
uint64_t cfs_gauge_waiting_ns(const struct cfs_gauge *g);
/* How long writes have been outstanding without one completing. */
uint64_t cfs_gauge_stalled_ns(const struct cfs_gauge *g);
/* How long no write has completed, even if none is outstanding. */
uint64_t cfs_gauge_unchanged_ns(const struct cfs_gauge *g);

#endif
