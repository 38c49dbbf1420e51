// SPDX-License-Identifier: MIT
/*
 * recall.c - lowers a data lease. It shuts the medium, has the kernel drop its pages, stores what is
 * dirty, and repeats the last two until nothing new has come. Only then does the lease change.
 */
#include "client/data/recall/recall.h"

CFS_LIMIT(SAVE_ROUNDS, 4u, 1); /* of a reader's recall, in which writes are let past all the time */
CFS_LIMIT(WRITE_ROUNDS, 8u,
	  1); /* of a writer's recall, after which write(2) has to wait for its end */
#define RETRY_MIN_MS 50u
#define RETRY_MAX_MS 1000u
#define TRUNCATION_WAIT_MS 100u
#define STORES_WAIT_MS 5000u /* in a drain: a write may hold its page while it waits for space */

enum cause {
	WANTED, /* the file may be about to change, or its memory is needed */
	DECLINABLE, /* the same, but a mapping's write-back may go first */
	DRAINED, /* drain() has just taken the stores through mappings */
	RETIRED, /* no other client waits for the file */
};

struct retry {
	struct cfs_recall_limit limit;
	uint32_t pause_ms;
};

/* After a failed write-back. False: the lease was given up, and the data set aside or abandoned. */
static bool await_retry(struct cfs_data *d, enum cfs_lease_mode to, int rc, struct retry *r)
{
	const bool refused_again = cfs_dirty_was_refused(d) && rc != -EHOSTUNREACH;
	bool hopeless;

	/* The end of the session strands the data, which may yet be written back. */
	if (rc == -EIO && cfs_client_was_cut_off(d->g->c, d->ino, UINT64_MAX))
		r->limit = (struct cfs_recall_limit){ .tried_ms = cfs_data_now_ms() };
	hopeless = rc == -EDQUOT || cfs_writeback_is_hopeless(d, &r->limit, rc);
	if (to == CFS_LEASE_SHARED && (hopeless || refused_again))
		cfs_acquire_set_aside(d, rc);
	else if (hopeless)
		cfs_acquire_abandon(d, rc,
				    "another client needs the file, and write-back keeps failing");
	else
		cfs_data_sleep_ms(d, r->pause_ms);
	r->pause_ms = cfs_backoff_next(r->pause_ms, RETRY_MIN_MS, RETRY_MAX_MS);
	return cfs_lease_mode(d) == CFS_LEASE_EXCL;
}

enum outcome {
	LOST, /* no other lease is granted before the recall ends */
	READY, /* the lease can be lowered as asked */
	READY_TO_SHARE, /* nothing is dirty, but the kernel may have pages */
};

/*
 * A write that a round lets pass can cause a READ, whose page needs another round. Programs that
 * alternate the two would keep the lease for ever, so it then goes by way of the shared lease.
 */
static enum outcome save(struct cfs_data *d, enum cfs_lease_mode to, bool drained)
{
	/* A closed file is not mapped, and its pages remain good under the shared lease. */
	bool sweep = to == CFS_LEASE_NONE || (d->n_open && !drained);
	struct retry retry = { { .tried_ms = cfs_data_now_ms() }, RETRY_MIN_MS };
	uint32_t writes = 0;
	bool swept = true;

	for (uint32_t round = 0;; round = cfs_pages_next_round(d)) {
		int rc;

		if (round < WRITE_ROUNDS)
			writes = cfs_data_page_events(d).writes;
		if (sweep)
			swept = cfs_pages_sweep_exclusive(d);
		sweep = false;
		cfs_pages_await_append(d);
		if (to == CFS_LEASE_NONE || round >= SAVE_ROUNDS)
			cfs_lease_step(d, CFS_LE_SAVE);
		rc = cfs_writeback_locked(d, true);
		while (cfs_content_is_busy(d) && cfs_lease_mode(d) == CFS_LEASE_EXCL)
			cfs_data_sleep(d);
		if (cfs_lease_mode(d) != CFS_LEASE_EXCL)
			return LOST;
		if (cfs_dirty_any(d)) {
			if (rc && !await_retry(d, to, rc, &retry))
				return LOST;
		} else if (!cfs_pages_append_pending(d)) {
			if (!swept ||
			    (round >= WRITE_ROUNDS && cfs_data_page_events(d).writes != writes))
				return READY_TO_SHARE;
			sweep = to == CFS_LEASE_NONE && cfs_pages_take_served(d);
			if (!sweep)
				return READY;
		}
	}
}

static void drop_attributes(struct cfs_data *d)
{
	cfs_data_unlock(d);
	if (d->g->p.inval_pages)
		d->g->p.inval_pages(d->g->p.arg, d->ino, -1, 0);
	cfs_data_lock(d);
}

/* It may stop at the shared lease. */
static void lower_once(struct cfs_data *d, enum cfs_lease_mode to, enum cause cause)
{
	const bool exclusive = cfs_lease_mode(d) == CFS_LEASE_EXCL;
	const bool continued = cfs_lease_state(d) == CFS_LS_SHARED_LOWERED;
	const bool may_decline = cause == DECLINABLE && !cfs_medium_is_exposed(d);
	enum outcome outcome = READY;

	CFS_MEDIUM(d, recalled);
	cfs_lease_step(d, CFS_LE_DROP);
	if (exclusive)
		CFS_MEDIUM(d, hand_over);
	if (cfs_lease_mode(d) == CFS_LEASE_NONE) /* lost meanwhile */
		return;
	CFS_MEDIUM(d, shut);
	if (!continued) /* otherwise new READs go on waiting, so that no mapping dirties a page again */
		cfs_pages_reset_rounds(d);
	if (exclusive)
		outcome = save(d, to, cause == DRAINED);
	else if (cfs_recall_sweep_shared(d, may_decline) != CFS_SWEEP_DONE)
		return;
	if (outcome == LOST)
		return;
	if (outcome == READY_TO_SHARE)
		to = CFS_LEASE_SHARED;
	if (to == CFS_LEASE_NONE)
		cfs_content_retain(d, cause == RETIRED && !cfs_medium_is_exposed(d));
	cfs_acquire_lower(d, to == CFS_LEASE_NONE ? CFS_LE_TO_NONE : CFS_LE_TO_SHARED);
	if (to == CFS_LEASE_SHARED)
		cfs_folios_shared(d);
	if (exclusive)
		drop_attributes(d);
}

static void lower(struct cfs_data *d, enum cfs_lease_mode to, enum cause cause)
{
	if (cfs_lease_mode(d) == CFS_LEASE_EXCL && to < CFS_LEASE_EXCL)
		lower_once(d, to, cause);
	if (cfs_lease_mode(d) == CFS_LEASE_SHARED && to < CFS_LEASE_SHARED)
		lower_once(d, to, cause);
}

void cfs_recall_lower(struct cfs_data *d, enum cfs_lease_mode to)
{
	lower(d, to, WANTED);
}

void cfs_recall_retire(struct cfs_data *d)
{
	if (cfs_pages_may_keep(d))
		lower(d, CFS_LEASE_SHARED, RETIRED);
	if (cfs_lease_mode(d) == CFS_LEASE_SHARED && cfs_pages_may_keep(d)) {
		cfs_pages_keep(d);
		cfs_content_retain(d, true);
		cfs_acquire_lower(d, CFS_LE_TO_NONE);
	}
	lower(d, CFS_LEASE_NONE, RETIRED);
}

void cfs_recall_begin(struct cfs_data *d)
{
	while (cfs_lease_is_recalled(d))
		cfs_data_sleep(d);
	cfs_lease_step(d, CFS_LE_RECALL);
	cfs_recall_withdraw(d);
	cfs_acquire_await_grant(d);
	cfs_lease_void_grants(d);
}

void cfs_recall_end(struct cfs_data *d)
{
	d->recall.asked &= cfs_lease_mode(d) == CFS_LEASE_EXCL;
	cfs_pages_reset_rounds(d);
	cfs_lease_void_grants(d);
	cfs_lease_step(d, CFS_LE_END);
}

bool cfs_recall_try_end(struct cfs_data *d)
{
	cfs_recall_begin(d);
	lower(d, CFS_LEASE_NONE, DECLINABLE);
	cfs_recall_end(d);
	return cfs_lease_mode(d) == CFS_LEASE_NONE;
}

/* False: the recall is declined. */
static bool lower_recalled(struct cfs_data *d, enum cfs_lease_mode to, enum cause cause)
{
	const uint32_t writes = cfs_data_page_events(d).writes;
	const uint64_t since_ns = cfs_boot_ns();

	if (cfs_lease_mode(d) > to) {
		lower(d, to, cause);
		if (cfs_lease_mode(d) > to)
			return false;
		if (cause == WANTED || cause == DECLINABLE)
			cfs_acquire_turn_given(d, since_ns, writes);
	} else if (cfs_lease_mode(d) == CFS_LEASE_NONE && cfs_pages_are_inherited(d)) {
		/* The mode of the previous daemon's lease is unknown, so everything goes. */
		const enum cfs_sweep result = cfs_recall_sweep_shared(d, cause == DECLINABLE);

		if (result == CFS_SWEEP_DONE)
			drop_attributes(d);
		return result != CFS_SWEEP_DECLINED;
	}
	return true;
}

/* Returns CFS_BRKR_OPEN and CFS_BRKR_DECLINED. */
static uint8_t break_lease(struct cfs_client *c, uint64_t ino, enum cfs_lease_mode to,
			   enum cause cause)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	const bool inherited = g && g->p.inherited;
	struct cfs_data *d = inherited ? cfs_data_get_ino(g, ino) : cfs_data_find(c, ino);
	uint8_t answer;

	if (!d)
		return 0;
	if (inherited && g->p.takeover) /* a late COMMIT must not follow the next holder's writes */
		g->p.takeover->await_commits(c, ino);
	cfs_data_lock(d);
	cfs_acquire_prepare(d);
	cfs_recall_begin(d);
	answer = lower_recalled(d, to, cause) ? 0 : CFS_BRKR_DECLINED;
	cfs_recall_end(d);
	CFS_TEST_ASSERT(cause == DECLINABLE || cfs_lease_mode(d) <= to);
	answer |= d->n_open ? CFS_BRKR_OPEN : 0;
	cfs_data_unlock_put(&d);
	return answer;
}

bool cfs_data_break(struct cfs_client *c, uint64_t ino, unsigned to_mode)
{
	return break_lease(c, ino, to_mode, WANTED) & CFS_BRKR_OPEN;
}

uint8_t cfs_data_break_or_decline(struct cfs_client *c, uint64_t ino)
{
	return break_lease(c, ino, CFS_LEASE_NONE, DECLINABLE);
}

void cfs_data_defer_recall(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	/* writes go on during this flush, unlike during that of the recall */
	if (d && cfs_acquire_turn_finish(d) && cfs_dirty_pending_bytes(d) > CFS_DATA_PACED_BYTES)
		cfs_writeback_most(d);
}

void cfs_data_break_ranges(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	if (d)
		cfs_ranges_recall(d);
}

static uint32_t while_exclusive(const struct cfs_data *d, const void *until_ms)
{
	return cfs_lease_mode(d) == CFS_LEASE_EXCL ? cfs_pages_until_deadline(d, until_ms) : 0;
}

/* Only invalidation makes the kernel write mapped pages back. */
static void drain(struct cfs_data *d)
{
	uint64_t until_ms;

	cfs_writeback_most(d);
	if (cfs_lease_mode(d) != CFS_LEASE_EXCL || !cfs_pages_may_be_mapped(d))
		return;
	until_ms = cfs_data_now_ms() + STORES_WAIT_MS;
	cfs_pages_drop_wait(d, 0, UINT64_MAX, while_exclusive, &until_ms);
	cfs_writeback_most(d);
}

static void for_each_locked(struct cfs_data *const *v, unsigned n, void (*fn)(struct cfs_data *d))
{
	for (unsigned i = 0; i < n; i++) {
		CFS_DATA_LOCKED(v[i]);
		fn(v[i]);
	}
}

void cfs_data_drain_recalled(struct cfs_client *c, const uint64_t *inos, unsigned n)
{
	struct cfs_data *v[CFS_BREAK_MAX];
	unsigned found = 0;

	CFS_ASSERT(n <= CFS_BREAK_MAX);
	for (unsigned i = 0; i < n; i++)
		if ((v[found] = cfs_data_find(c, inos[i])))
			found++;
	for_each_locked(v, found, cfs_dirty_pace_begin);
	for_each_locked(v, found, drain);
	for_each_locked(v, found, cfs_dirty_pace_end);
	while (found)
		cfs_data_put(v[--found]);
}

void cfs_recall_note_cut(struct cfs_data *d, uint64_t size)
{
	const bool grown = cfs_attrs_size(d) > cfs_stored(d)->size;
	const bool discards = grown || cfs_rangeset_last(cfs_dirty_ranges(d)).end > size;

	d->recall.cut =
		cfs_lease_mode(d) == CFS_LEASE_EXCL && discards ? CFS_CUT_DIRTY : CFS_CUT_STORED;
}

bool cfs_recall_overtook_cut(const struct cfs_data *d)
{
	return cfs_attrs_is_truncating(d) && d->recall.cut == CFS_CUT_OVERTAKEN;
}

/*
 * A truncation has already discarded dirty data, so a snapshot must follow it. It may itself be
 * waiting for this recall, though, and the snapshot is then marked as incomplete.
 */
bool cfs_data_break_drained(struct cfs_client *c, uint64_t ino, unsigned to_mode)
{
	const bool open = break_lease(c, ino, to_mode, DRAINED) & CFS_BRKR_OPEN;
	const uint64_t until_ms = cfs_data_now_ms() + TRUNCATION_WAIT_MS;
	CFS_DATA_FIND_LOCKED(d, c, ino);

	while (d && cfs_attrs_is_truncating(d) && cfs_data_sleep_until(d, until_ms))
		;
	if (d && d->recall.cut == CFS_CUT_DIRTY)
		d->recall.cut = CFS_CUT_OVERTAKEN;
	return open;
}
