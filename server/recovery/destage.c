// SPDX-License-Identifier: MIT
/* destage.c - see destage.h. */
#include "server/recovery/destage.h"

#include "server/member/replica.h"
#include "server/member/notes.h"
#include "server/meta/staged.h"
#include "server/target/copies.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define BATCH_MAX 128u
#define REMOTE_MAX (CFS_PEER_CALLS_MAX / 2) /* objects of a batch with a replica elsewhere */
#define COLLECT_NS (50 * CFS_NSEC_PER_MSEC)
#define APPLY_POLL_NS CFS_NSEC_PER_MSEC
#define RETRY_NS CFS_NSEC_PER_SEC
#define REPORTED_PASSES 2u /* one may fail just because the map has changed */

struct cfs_destage {
	struct cfs_replica *r;
	struct cfs_timer timer;
	bool closed;
	struct cfs_oid cursor; /* the last object that this pass has taken */
	bool pass_over; /* the last batch took all that was staged */
	int err; /* why some object of this pass stays staged */
	int reported_err; /* of the last pass that failed */
	unsigned failed_passes; /* in a row, up to REPORTED_PASSES */
	struct cfs_copy_write batch[BATCH_MAX];
	unsigned pending;
	struct cfs_oid written[BATCH_MAX];
	unsigned n_written;
	uint64_t logged_term; /* in which `written` was proposed; 0: no record is outstanding */
};

static void later(struct cfs_destage *d, uint64_t ns)
{
	struct cfs_clock *clock = d->r->host->p.clock;

	if (!d->closed)
		cfs_timer_set(clock, &d->timer, cfs_clock_boot_ns(clock) + ns);
}

static bool leads(const struct cfs_replica *r)
{
	return r->raft_leads && r->shard && r->meta && r->host->map && !r->restoring;
}

static void batch_put(struct cfs_destage *d)
{
	if (!--d->pending)
		later(d, 0);
}

static void object_written(struct cfs_copy_write *w, int err)
{
	struct cfs_destage *d = w->user;

	/* EEXIST: the client has reused the name of a stored object, which stays. */
	if (!err || err == -EEXIST)
		d->written[d->n_written++] = w->oid;
	else
		d->err = err;
	batch_put(d);
}

static bool has_remote_replica(struct cfs_replica *r, const struct cfs_placement *group)
{
	for (uint32_t i = 0; i < group->width; i++)
		if (!cfs_reactor_target(r->host->reactor, group->holders[i].target))
			return true;
	return false;
}

/* False: nothing was left to take. */
static bool write_batch(struct cfs_destage *d)
{
	struct cfs_replica *r = d->r;
	struct cfs_staged staged;
	unsigned taken = 0, remote = 0;

	d->pending = 1;
	while (taken < BATCH_MAX && remote < REMOTE_MAX &&
	       !cfs_meta_staged_after(r->meta, &d->cursor, &staged)) {
		struct cfs_copy_write *write = &d->batch[taken];
		struct cfs_placement group;

		d->cursor = staged.oid;
		taken++;
		/* If the client made the group up, nobody can read the object. */
		if (!cfs_map_locate(r->host->map, cfs_map_group(r->host->map, &staged.oid),
				    &group)) {
			d->written[d->n_written++] = staged.oid;
			continue;
		}
		remote += has_remote_replica(r, &group);
		*write = (struct cfs_copy_write){ .oid = staged.oid,
						  .data = staged.data,
						  .len = staged.len,
						  .done = object_written,
						  .user = d };
		d->pending++;
		cfs_copy_write(r->host->reactor, write);
	}
	d->pass_over = taken < BATCH_MAX && remote < REMOTE_MAX;
	if (taken)
		batch_put(d);
	else
		d->pending = 0;
	return taken;
}

/*
 * True once the last batch is no longer staged. Were one of its objects written again, the write
 * could overtake the object's deletion.
 */
static bool log_written(struct cfs_destage *d)
{
	struct cfs_replica *r = d->r;

	if (d->n_written && !d->logged_term) {
		const int rc = cfs_shard_propose(r->shard, CFS_LOG_DESTAGED, d->written,
						 d->n_written * sizeof(d->written[0]));

		if (rc)
			d->err = rc;
		else
			d->logged_term = r->raft_term;
	}
	if (d->logged_term == r->raft_term && cfs_meta_is_staged(r->meta, &d->written[0]))
		return false;
	d->n_written = 0;
	d->logged_term = 0;
	return true;
}

static void end_pass(struct cfs_destage *d)
{
	if (!d->err && d->failed_passes == REPORTED_PASSES)
		cfs_info("staged objects reach their targets again");
	if (!d->err)
		d->failed_passes = 0;
	else if (d->failed_passes < REPORTED_PASSES && ++d->failed_passes == REPORTED_PASSES)
		cfs_warn("cannot write staged objects to their targets: %s; retrying every second",
			 strerror(-d->err));
	d->reported_err = d->err;
	d->err = 0;
	d->cursor = (struct cfs_oid){ 0 };
	d->pass_over = false;
}

void cfs_destage_notes(const struct cfs_destage *d, struct cfs_notes *notes)
{
	if (d && d->failed_passes == REPORTED_PASSES && leads(d->r))
		cfs_notes_add(notes, CFS_NOTE_DEGRADED,
			      "cannot write staged objects to their targets: %s; "
			      "they stay readable in the metadata",
			      strerror(-d->reported_err));
}

static void step(struct cfs_timer *timer)
{
	struct cfs_destage *d = cfs_container_of(timer, struct cfs_destage, timer);

	if (!leads(d->r)) {
		d->n_written = 0;
		d->logged_term = 0;
		d->failed_passes = 0;
		return;
	}
	if (!log_written(d)) {
		later(d, d->r->state_full ? RETRY_NS : APPLY_POLL_NS);
		return;
	}
	if (!d->pass_over && write_batch(d))
		return;
	if (cfs_meta_staged_count(d->r->meta))
		later(d, d->err ? RETRY_NS : COLLECT_NS);
	end_pass(d);
}

void cfs_destage_kick(struct cfs_destage *d)
{
	if (leads(d->r) && cfs_meta_staged_count(d->r->meta) && !d->pending &&
	    !cfs_timer_armed(&d->timer))
		later(d, COLLECT_NS);
}

struct cfs_destage *cfs_destage_new(struct cfs_replica *r)
{
	struct cfs_destage *d = calloc(1, sizeof(*d));

	if (d) {
		d->r = r;
		d->timer.fn = step;
	}
	return d;
}

void cfs_destage_close(struct cfs_destage *d)
{
	if (!d)
		return;
	d->closed = true;
	cfs_timer_cancel(d->r->host->p.clock, &d->timer);
}

bool cfs_destage_busy(const struct cfs_destage *d)
{
	return d && d->pending;
}

void cfs_destage_abandon(struct cfs_destage *d)
{
	if (d)
		d->pending = 0;
}

void cfs_destage_free(struct cfs_destage *d)
{
	if (!d)
		return;
	CFS_ASSERT(!d->pending);
	cfs_destage_close(d);
	free(d);
}
