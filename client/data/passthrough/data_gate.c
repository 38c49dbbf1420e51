/* SPDX-License-Identifier: MIT */
/*
 * data_gate.c - an inode that the kernel reads and writes by itself, through a gate over its cache file (gates.h,
 * bpf/kmod/claudefs_gate.h). What a gate lets through needs the same lease as any read or write here; the invariant is in state.h.
 *
 *   shut -> READ, WRITE    somebody waits: the lease is had, what it needs of the file is fetched (cfs_data_gate_event)
 *   READ, WRITE -> shut    recall, loss, truncation, eviction: by whoever does it, before
 *
 * What the kernel wrote is known only when the gate is asked. It is asked by everything that wants to know what is dirty, how long the
 * file is, or when it was changed; and before flush_ms are over, as the gate tells of the first byte.
 */
#include "client/data/passthrough/backing.h"
#include "client/data/passthrough/gate_window.h"

#include <fcntl.h>

#define WASTED_GATE_TOKENS 3u /* a gate makes a small new file about 60% more expensive */

/* ---- opening ------------------------------------------------------------------------------------- */
/* nobody is about to take away what the gate would stand on */
static bool may_open(const struct cfs_data *d, unsigned lease)
{
	return d->pt.gate && !cfs_lease_is_lowering(d) && !cfs_attrs_is_truncating(d) &&
	       !cfs_content_is_doomed(d) && cfs_lease_mode(d) >= lease;
}

static int wanted_ranges(struct cfs_data *d, bool writing, struct cfs_gate_ranges *ret)
{
	int rc = d->g->p.gates->ask(d->pt.gate->fd, CFS_GATE_WANTED, ret);

	ret->n = rc ? 0 : ret->n;
	for (uint32_t i = 0; i < ret->n; i++)
		if (writing && ret->range[i].end > CFS_CACHE_FAR)
			rc = -EFBIG;
	return cfs_attrs_size(d) > CFS_CACHE_FAR ? -EFBIG : rc;
}

/* A thread that serves one kind of event. It has that kind's turn until it begins to fetch. */
struct turn {
	uint8_t want;
	bool given_up;
};

static void end_turn(struct cfs_data *d, const struct turn *turn)
{
	d->pt.serving &= ~turn->want;
	cfs_data_wake(d);
}

/* The module then repeats its event if a process still waits. Returns as open_gate(), but keeps the lock. */
static int publish_window(struct cfs_data *d, unsigned lease)
{
	const struct cfs_data_gate_ops *ops = d->g->p.gates;
	struct cfs_gate_open o = { .mode = lease == CFS_LEASE_EXCL ? CFS_GATE_WRITE :
								     CFS_GATE_READ };
	struct cfs_gate_ranges wanted, window;
	int rc;

	if (!may_open(d, lease))
		return -EAGAIN;
	o.mode = cfs_max(o.mode, (uint32_t)d->pt.gate->mode);
	o.budget = cfs_dirty_is_limited(d) ?
			   1 :
			   cfs_gate_budget(d); /* one write at a time: see serve() */
	rc = wanted_ranges(d, o.mode == CFS_GATE_WRITE, &wanted);
	if (!rc)
		cfs_gate_window(d, &wanted, o.mode == CFS_GATE_WRITE, &window);
	if (!rc && d->pt.gate->mode == CFS_GATE_SHUT)
		rc = cfs_attrs_size(d) <= CFS_CACHE_FAR ?
			     cfs_cachefile_resize(&d->g->store, CFS_MEDIUM_FILE(d),
						  cfs_attrs_size(d)) :
			     -EFBIG;
	if (!rc)
		rc = ops->ask(d->pt.gate->fd, CFS_GATE_WINDOW, &window);
	/* also if it is open already: who waits for a deadline, or for its budget, is woken */
	if (!rc)
		rc = ops->ask(d->pt.gate->fd, CFS_GATE_OPEN, &o);
	if (rc)
		return rc;
	d->pt.gate->mode = (uint8_t)o.mode;
	stat_add(d->g, gate_opens, 1);
	return 0;
}

/* Returns 0 if only those who wait for @range have got the error. */
static int fail_range(struct cfs_data *d, struct cfs_gate_range range, int rc)
{
	struct cfs_gate_failure failure = { .range = range, .err = rc };

	if (rc == -EAGAIN || rc == -ENODATA || !d->pt.gate)
		return rc;
	return d->g->p.gates->ask(d->pt.gate->fd, CFS_GATE_FAIL_RANGE, &failure) ? rc : 0;
}

/*
 * Fetches at most one range, and leaves the others to the threads of further events, so that no
 * process waits for another's bytes. Lock held, dropped meanwhile. 0; -EAGAIN: look again; or -errno
 */
static int open_gate(struct cfs_data *d, unsigned lease, struct turn *turn)
{
	const bool writing = lease == CFS_LEASE_EXCL;
	struct cfs_gate_ranges wanted;
	struct cfs_gate_needs needs;
	int rc = wanted_ranges(d, writing || d->pt.gate->mode == CFS_GATE_WRITE, &wanted);

	if (!rc)
		rc = cfs_gate_make_space(d, cfs_gate_needs(d, &wanted).fetch, writing);
	if (rc || !may_open(d, lease))
		return rc ? rc : -EAGAIN;
	needs = cfs_gate_needs(d, &wanted);
	/* If all wait for other threads, the first of those to finish causes the next event. */
	if (!needs.n_unclaimed || (!turn->given_up && d->pt.n_fetchers == CFS_GATE_FETCHERS_MAX))
		return needs.n_valid || !wanted.n ? publish_window(d, lease) : 0;
	if (needs.n_valid || needs.n_unclaimed > 1)
		rc = publish_window(d, lease);
	if (rc)
		return rc;
	if (!turn->given_up) {
		turn->given_up = true;
		d->pt.n_fetchers++;
		end_turn(d, turn);
	}
	rc = cfs_gate_fetch(d, &needs);
	return rc ? fail_range(d, needs.wanted, rc) : publish_window(d, lease);
}

/* somebody waits at the gate, and holds nothing that we need. Lock held, dropped meanwhile */
static void serve(struct cfs_data *d, struct turn *turn)
{
	const unsigned lease =
		turn->want == CFS_GATE_WANT_WRITE ? CFS_LEASE_EXCL : CFS_LEASE_SHARED;
	struct cfs_admission admission = { 0 };
	int rc = -EAGAIN;

	stat_add(d->g, gate_wants, 1);
	cfs_data_use(d);
	if (lease == CFS_LEASE_EXCL) {
		if (cfs_dirty_ranges(d)->n >= CFS_DATA_DIRTY_RANGES)
			cfs_writeback_locked(d, false); /* an error is the next fsync's */
		cfs_data_unlock(d);
		rc = cfs_min(cfs_dirty_throttle(d, 0, false), 0);
		cfs_data_lock(d);
		rc = rc ? rc : -EAGAIN;
	}
	while (rc == -EAGAIN && d->pt.gate) {
		while (cfs_lease_is_recalled(d) || cfs_attrs_is_truncating(d) ||
		       cfs_content_is_doomed(d))
			cfs_data_sleep(d);
		rc = cfs_acquire_lease(d, lease, 0, UINT64_MAX, 0, NULL);
		if (!rc && cfs_call_fenced(d->g->c, d->ino))
			rc = -EIO;
		if (!rc && !may_open(d, lease))
			rc = -EAGAIN;
		if (!rc && cfs_dirty_is_limited(d))
			CFS_MEDIUM(d, shut);
		if (!rc &&
		    lease ==
			    CFS_LEASE_EXCL) /* the size of the write is unknown, so allow for the largest */
			rc = cfs_dirty_quota_admit(d, CFS_GATE_SPAN + CFS_ALLOC_BLOCK, &admission);
		if (rc)
			continue;
		/* a recall may have come with the grant: it waits a while (acquire/grant.c), the longer the oftener that was too short */
		cfs_acquire_begin_fill(d);
		rc = open_gate(d, lease, turn);
		if (rc == -ENODATA)
			rc = cfs_acquire_repair_cache(d) ? -EINTR : -EAGAIN;
		cfs_acquire_end_fill(d, rc);
	}
	if (rc && d->pt.gate) {
		cfs_debug("inode %" PRIu64 ": its gate cannot be opened: %s", d->ino,
			  strerror(-rc));
		d->g->p.gates->ask(d->pt.gate->fd, CFS_GATE_FAIL, &(int32_t){ rc });
	}
}

/*
 * The module repeats its event at every change of the gate for as long as a program waits. One
 * thread serves each kind of event, and one more waits to serve all that have come meanwhile.
 */
static void serve_in_turn(struct cfs_data *d, uint8_t want)
{
	struct turn turn = { .want = want };

	if (d->pt.queued & want)
		return;
	d->pt.queued |= want;
	while (d->pt.serving & want)
		cfs_data_sleep(d);
	d->pt.queued &= ~want;
	if (!d->pt.gate)
		return;
	d->pt.serving |= want;
	CFS_MEDIUM(d, take); /* perhaps a writer waits for the budget */
	serve(d, &turn);
	if (turn.given_up)
		d->pt.n_fetchers--;
	else
		end_turn(d, &turn);
}

void cfs_data_gate_event(struct cfs_data *d, unsigned what)
{
	struct cfs_gate_synced synced = { .sync = 0 };

	cfs_data_lock(d);
	if (d->pt.gate && what & CFS_GATE_WRITTEN)
		cfs_dirty_enqueue(d); /* the flusher will ask what it is */
	if (d->pt.gate && what & (CFS_GATE_WANT_READ | CFS_GATE_WANT_WRITE))
		serve_in_turn(d, what & CFS_GATE_WANT_WRITE ?: CFS_GATE_WANT_READ);
	if (d->pt.gate && what & CFS_GATE_SYNC) {
		cfs_gate_ask(
			d,
			CFS_GATE_TAKE); /* even of one that was shut since: only so it says who waits */
		synced.sync = d->pt.gate->sync;
	}
	cfs_data_unlock(d);
	/*
	 * The kernel knows when write(2) changes a file, and not of stores. To tell it so without need does harm: attributes that are on
	 * their way go to who asked for them, but not into the inode, whose size remains an old one for copy_file_range(2) and SEEK_END.
	 */
	if (what & CFS_GATE_STORED && d->g->p.inval_pages)
		d->g->p.inval_pages(d->g->p.arg, d->ino, -1, 0);
	if (!synced.sync)
		return;
	synced.err = cfs_data_fsync(d);
	CFS_DATA_LOCKED(d);
	if (d->pt.gate)
		d->g->p.gates->ask(d->pt.gate->fd, CFS_GATE_SYNCED, &synced);
}

/* ---- the life of a gate ----------------------------------------------------------------------------- */
/* Each open pays for its gate, which the reads of a small file do not earn back. */
static bool size_fits(const struct cfs_data *d)
{
	const struct cfs_data_params *p = &d->g->p;
	const uint64_t least = p->pass_min ? cfs_max(p->pass_min, CFS_BACKING_SMALL) : 0;

	return cfs_attrs_size(d) >= least &&
	       cfs_attrs_size(d) <= cfs_min(p->pass_max, CFS_CACHE_FAR);
}

/*
 * A miss costs more behind a gate than in the page cache: the bytes must go to the cache's disk,
 * and are fetched even to be overwritten. So only new and cached files take one.
 */
static bool gate_pays(struct cfs_data *d, int flags)
{
	if (!cfs_attrs_size(d) && (flags & O_ACCMODE) != O_RDONLY)
		return cfs_data_speculate(d->g);
	if (!size_fits(d))
		return false;
	return !d->g->p.pass_min || cfs_rangeset_covers(cfs_content_valid(d), 0, cfs_attrs_size(d));
}

static int make(struct cfs_data *d)
{
	const struct cfs_data_params *p = &d->g->p;
	struct cfs_data_gate *gate = calloc(1, sizeof(*gate));
	int rc;

	if (!gate)
		return -ENOMEM;
	rc = cfs_cachefile_keep(&d->g->store, CFS_MEDIUM_FILE(d));
	if (rc)
		goto fail;
	rc = p->gates->make(p->arg, CFS_MEDIUM_FILE(d)->fd, d->ino, &gate->fd, &gate->id);
	if (rc)
		goto fail_file;
	gate->speculative = !cfs_attrs_size(d);
	d->pt.gate = gate;
	cfs_medium_attach(d, &cfs_gate_medium, CFS_REACH_LEASED);
	return 0;
fail_file:
	cfs_cachefile_let_go(&d->g->store, CFS_MEDIUM_FILE(d));
fail:
	free(gate);
	return rc;
}

/* This saves the first read of a cached file its wait for the client. After a failure, it waits. */
static void open_in_advance(struct cfs_data *d)
{
	if (cfs_attrs_size(d) && cfs_rangeset_covers(cfs_content_valid(d), 0, cfs_attrs_size(d)) &&
	    !cfs_lease_is_recalled(d) && !cfs_call_fenced(d->g->c, d->ino))
		publish_window(d, CFS_LEASE_SHARED);
}

/* the backing id for an open, or 0 */
static int32_t count_open(struct cfs_data *d)
{
	if (d->pt.gate) {
		stat_add(d->g, opens_gate, 1);
		return d->pt.gate->id;
	}
	if (!d->pt.backing)
		return 0;
	if (d->g->p.cto)
		stat_add(d->g, opens_cto, 1);
	else
		stat_add(d->g, opens_immutable, 1);
	d->pt.backing->mappable |= d->n_mappers > 0;
	return d->pt.backing->id;
}

int32_t cfs_data_gate_begin(struct cfs_data *d, int flags, const struct cfs_attr *attr)
{
	const struct cfs_data_params *p = &d->g->p;
	int rc = 0;

	CFS_DATA_LOCKED(d);
	if (cfs_medium_is_plain(d) && p->gates && !cfs_attrs_is_gone(d) &&
	    cfs_lease_mode(d) != CFS_LEASE_NONE && !cfs_acquire_is_contended(d) &&
	    !cfs_dirty_is_limited(d) && p->gates->fits(p->arg, flags, attr) &&
	    gate_pays(d, flags)) {
		rc = make(d);
		if (!rc && (flags & O_ACCMODE) != O_WRONLY)
			open_in_advance(d);
	}
	if (rc)
		cfs_debug("inode %" PRIu64 ": cannot be passed through: %s", d->ino, strerror(-rc));
	if (!d->pt.gate)
		cfs_backing_begin(d, flags, attr);
	return count_open(d);
}

bool cfs_data_may_pass_through(const struct cfs_data *d, const struct cfs_attr *attr)
{
	const struct cfs_data_params *p = &d->g->p;

	if (d->pt.gate || d->pt.backing || d->pt.pass)
		return true;
	if (cfs_attrs_size(d) < p->pass_min ||
	    cfs_attrs_size(d) > cfs_min(p->pass_max, CFS_CACHE_FAR))
		return false;
	return cfs_backing_may_attach(d, attr) ||
	       (p->gates && size_fits(d) && p->gates->fits(p->arg, O_RDONLY, attr));
}

int32_t cfs_data_gate_id(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return count_open(d);
}

bool cfs_data_gate_mapped(struct cfs_data *d)
{
	uint32_t n = 0;

	CFS_DATA_LOCKED(d);
	return d->pt.gate && !d->g->p.gates->ask(d->pt.gate->fd, CFS_GATE_MAPPINGS, &n) && n;
}

void cfs_data_gate_free(struct cfs_data *d)
{
	struct cfs_data_gate *gate = d->pt.gate;

	if (!gate)
		return;
	CFS_MEDIUM(d, shut);
	if (gate->speculative)
		cfs_data_speculated(d->g, cfs_attrs_size(d), WASTED_GATE_TOKENS);
	d->pt.gate = NULL;
	cfs_medium_attach(d, NULL, CFS_REACH_NONE);
	d->g->p.gates->unmake(d->g->p.arg, gate->fd, gate->id);
	free(gate);
	cfs_cachefile_let_go(&d->g->store, CFS_MEDIUM_FILE(d));
}

void cfs_data_gate_end(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	cfs_data_gate_free(d);
	if (d->pt.backing) {
		d->pt.backing->open = false;
		d->pt.backing->due_ms = 0;
		cfs_backing_try_detach(d);
	}
}
