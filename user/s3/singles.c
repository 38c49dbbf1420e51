// SPDX-License-Identifier: MIT
/* singles.c - see singles.h. */
#include "s3/singles.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "base/base.h"
#include "s3/failure.h"

#define LANES 16u

struct singles {
	struct cfs_bucket *bucket;
	struct cfs_clock *clock;
	const struct cfs_s3_batch *batch;
	void (*done)(void *arg);
	void *arg;
	uint64_t deadline_ns; /* 0: none */
	unsigned next, running, first_failed;
	struct lane {
		struct singles *singles;
		struct cfs_bucket_req req;
		unsigned index;
	} lanes[LANES];
};

static void on_deleted(struct cfs_bucket_req *req);

static void start_next(struct singles *s, struct lane *lane)
{
	struct cfs_bucket_req *all = s->batch->req;

	while (s->next < all->del.count && s->batch->gone[s->next])
		s->next++;
	if (s->next == all->del.count || all->rc)
		return;
	if (s->deadline_ns && cfs_clock_boot_ns(s->clock) > s->deadline_ns) {
		cfs_s3_fail(all, -EIO, "the store deletes slowly");
		all->deferred = true;
		return;
	}
	lane->singles = s;
	lane->index = s->next;
	lane->req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_DELETE,
					     .purpose = all->purpose,
					     .retry_ms = all->retry_ms,
					     .reply_to = s->clock,
					     .done = on_deleted };
	cfs_s3_batch_key(all, s->next++, lane->req.key);
	s->running++;
	cfs_bucket_submit(s->bucket, &lane->req);
}

static void end_if_idle(struct singles *s)
{
	if (s->running)
		return;
	s->batch->req->del.gone = cfs_min(s->next, s->first_failed);
	s->done(s->arg);
	free(s);
}

static void on_deleted(struct cfs_bucket_req *req)
{
	struct lane *lane = cfs_container_of(req, struct lane, req);
	struct singles *s = lane->singles;

	s->running--;
	if (req->rc)
		s->first_failed = cfs_min(s->first_failed, lane->index);
	if (req->rc && (!s->batch->req->rc || s->batch->req->deferred)) {
		cfs_s3_fail(s->batch->req, req->rc, "%s", req->why);
		s->batch->req->deferred = req->deferred;
	}
	start_next(s, lane);
	end_if_idle(s);
}

void cfs_s3_delete_singly(struct cfs_bucket *bucket, struct cfs_clock *clock,
			  const struct cfs_s3_batch *batch, void (*done)(void *arg), void *arg)
{
	struct singles *s = malloc(sizeof(*s));

	if (!s) {
		cfs_s3_fail(batch->req, -EIO, "out of memory");
		done(arg);
		return;
	}
	*s = (struct singles){ bucket, clock, batch, done, .arg = arg, .first_failed = UINT_MAX };
	if (batch->req->retry_ms)
		s->deadline_ns =
			cfs_clock_boot_ns(clock) + batch->req->retry_ms * CFS_NSEC_PER_MSEC;
	batch->req->rc = 0;
	for (struct lane *lane = s->lanes; lane < s->lanes + LANES; lane++)
		start_next(s, lane);
	end_if_idle(s);
}
