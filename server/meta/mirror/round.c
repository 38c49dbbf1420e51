// SPDX-License-Identifier: MIT
/* round.c - the points of an end, and the start, completion and reversal of a round. */
#include "server/meta/mirror/mirror_i.h"

#include <stdlib.h>

#define LIMITS_MAX 64u /* the innermost directory quotas above a replica apply to it */

int cfs_ms_points_fit(struct cfs_tx *t, unsigned count)
{
	return cfs_ms_slots_free(t, NULL, count);
}

static int usage_of(const struct cfs_mirror_call *c, struct cfs_usage *ret)
{
	struct cfs_dirsum sum;
	const int rc = cfs_ms_dirsum_get(c->t, c->end.root, &sum, NULL);

	*ret = cfs_ms_dir_limit(c->end.root, &sum).usage;
	return cfs_ms_required(rc);
}

int cfs_ms_point_take(struct cfs_mirror_call *c, uint64_t serial, struct cfs_mirror_point *ret)
{
	struct cfs_usage usage;
	const int rc = usage_of(c, &usage);

	*ret = (struct cfs_mirror_point){ .serial = serial,
					  .bytes = usage.bytes,
					  .inodes = usage.inodes };
	return rc ? rc : cfs_ms_snapshot_take(c->t, c->root, NULL, 0, 0, &ret->epoch);
}

int cfs_ms_point_drop(struct cfs_mirror_call *c, struct cfs_mirror_point *point)
{
	const uint64_t epoch = point->epoch;

	*point = (struct cfs_mirror_point){ 0 };
	return epoch && epoch != c->end.m.shown ? cfs_ms_snapshot_delete(c->t, epoch) : 0;
}

int cfs_ms_point_is_marked(struct cfs_tx *t, const struct cfs_mirror_point *point, bool *ret)
{
	struct cfs_snapshot snap;
	const int rc = cfs_ms_snapshot_get(t, point->epoch, &snap, NULL);

	*ret = !rc && snap.uid & CFS_SNAP_INCOMPLETE;
	return cfs_ms_optional(rc);
}

static int point_mark(struct cfs_tx *t, const struct cfs_mirror_point *point)
{
	struct cfs_snapshot snap;
	struct cfs_tail name;
	const int rc = cfs_ms_snapshot_get(t, point->epoch, &snap, &name);

	if (rc)
		return cfs_ms_required(rc);
	snap.uid |= CFS_SNAP_INCOMPLETE;
	return cfs_ms_snapshot_put(t, point->epoch, &snap, &name);
}

static int point_replace(struct cfs_mirror_call *c, uint64_t serial, struct cfs_mirror_point *point)
{
	int rc = cfs_ms_points_fit(c->t, 1);

	if (!rc)
		rc = cfs_ms_point_drop(c, point);
	return rc ? rc : cfs_ms_point_take(c, serial, point);
}

/* The totals of a top include its members. */
static int without_own_jobs(const struct cfs_mirror_call *c)
{
	struct cfs_dirsum sum;
	MDB_val v;
	int rc;

	for (uint64_t job = 0; !(rc = cfs_ms_next_id(c->t, CFS_KEY_JOB, &job, &v)); job++) {
		rc = cfs_ms_dirsum_get(c->t, job, &sum, NULL);
		if (rc < 0 || (!rc && sum.volume == c->end.root))
			return rc ? rc : EAGAIN;
	}
	return cfs_ms_optional(rc);
}

int cfs_ms_without_jobs(const struct cfs_mirror_call *c)
{
	struct cfs_dirsum sum;
	int rc;

	if (cfs_mirror_nests(c->end.m.orders))
		return without_own_jobs(c);
	rc = cfs_ms_required(cfs_ms_dirsum_get(c->t, c->end.root, &sum, NULL));
	return !rc && sum.total.v[CFS_TOTAL_JOBS] > !!c->end.m.limbo ? EAGAIN : rc;
}

static void count_round(struct cfs_mirror_call *c)
{
	struct cfs_mirror_extra *x = &c->end.extra;

	x->base_ns = x->next_ns;
	x->contact_ns = x->progress_ns = cfs_ms_elapsed_ns(c->t);
	c->end.m.rounds++;
	c->end.m.round_ns = c->end.m.contact_ns = cfs_ts_ns(c->t->now);
}

/* ---- the primary ---- */

/* Serials need only differ, so one from a wrong clock does not hold up the later ones. */
static uint64_t new_serial(const struct cfs_mirror_call *c)
{
	const struct cfs_mirror *m = &c->end.m;
	uint64_t serial = cfs_ts_ns(c->t->now);

	if (c->t->version < CFS_LOG_VERSION_LEVEL_3)
		return cfs_max(serial, cfs_max(m->base.serial, m->next.serial) + 1);
	while (!serial || serial == m->base.serial || serial == m->next.serial)
		serial++;
	return serial;
}

int cfs_ms_mirror_snapshot(struct cfs_mirror_call *c)
{
	struct cfs_mirror *m = &c->end.m;
	const uint64_t serial = new_serial(c);
	int rc = m->role == CFS_MIRROR_REPLICA ? EINVAL : 0;

	c->end.extra.next_ns = c->end.extra.progress_ns = cfs_ms_elapsed_ns(c->t);
	m->final = m->role == CFS_MIRROR_FROZEN;
	m->round_bytes = 0;
	m->orders &= ~(uint64_t)CFS_ORDER_MOVED;
	if (m->final)
		rc = cfs_ms_without_jobs(c);
	return rc ? rc : point_replace(c, serial, &m->next);
}

int cfs_ms_mirror_advance(struct cfs_mirror_call *c)
{
	struct cfs_mirror *m = &c->end.m;
	const uint64_t serial = c->call->args.mirror.point.serial;
	int rc;

	if (m->role == CFS_MIRROR_REPLICA || (serial && serial != m->next.serial))
		return EINVAL;
	rc = cfs_ms_point_drop(c, &m->base);
	if (!serial) {
		m->final = false;
		return rc ? rc : cfs_ms_point_drop(c, &m->next);
	}
	m->base = m->next;
	m->next = (struct cfs_mirror_point){ 0 };
	count_round(c);
	return rc;
}

/* ---- the replica ---- */

/* @now and @then: what the replica uses of it. */
static bool exceeds(uint64_t limit, uint64_t used, uint64_t now, uint64_t then)
{
	return limit && (then > limit || used - now > limit - then);
}

/* EDQUOT if the replica would grow beyond a quota, were it to have @then. */
static int check_quotas(struct cfs_mirror_call *c, const struct cfs_usage *now,
			struct cfs_usage then)
{
	const struct cfs_account account = { c->end.root, c->end.root, CFS_NO_OWNER, CFS_NO_OWNER };
	const struct cfs_mirror_point *base = &c->end.m.base;
	struct cfs_limit limits[LIMITS_MAX];
	unsigned n;
	const int rc = cfs_ms_limits(c->t, &account, limits, LIMITS_MAX, &n);

	for (unsigned i = 0; !rc && i < cfs_min(n, LIMITS_MAX); i++) {
		const struct cfs_usage *u = &limits[i].usage;

		if ((then.bytes > base->bytes &&
		     exceeds(u->limit_bytes, u->bytes, now->bytes, then.bytes)) ||
		    (then.inodes > base->inodes &&
		     exceeds(u->limit_inodes, u->inodes, now->inodes, then.inodes)))
			return EDQUOT;
	}
	return rc;
}

/*
 * A round needs only its net growth, although a file may grow before another one shrinks. The size of
 * a nesting end's point is of no use, because it includes the members on the primary's shard.
 */
void cfs_ms_mirror_demand(struct cfs_tx *t, const struct cfs_volume_call *call,
			  struct cfs_demand *ret)
{
	const struct cfs_mirror_args *args = &call->args.mirror;
	const bool begins = args->verb == CFS_MIRROR_BEGIN;
	struct cfs_mirror_call c = { .t = t };
	const struct cfs_mirror *m = &c.end.m;
	struct cfs_amount growth = { { UINT64_MAX, UINT64_MAX } };
	struct cfs_usage now, then;

	if ((!begins && args->verb != CFS_MIRROR_RECEIVE) || cfs_ms_end_get(t, call->ino, &c.end) ||
	    m->role != CFS_MIRROR_REPLICA || (begins && cfs_mirror_nests(m->orders)) ||
	    usage_of(&c, &now))
		return;
	if (!begins)
		growth = cfs_page_growth((const uint8_t *)call->name, call->name_len);
	*ret = (struct cfs_demand){ .account = { call->ino, call->ino, CFS_NO_OWNER, CFS_NO_OWNER },
				    .bytes = growth.v[CFS_MEASURE_BYTES],
				    .inodes = growth.v[CFS_MEASURE_INODES] };
	if (cfs_mirror_nests(m->orders))
		return;
	then.bytes = begins ? args->begin.bytes : m->next.bytes;
	then.inodes = begins ? args->begin.inodes : m->next.inodes;
	ret->bytes = cfs_min(ret->bytes, then.bytes - cfs_min(then.bytes, now.bytes));
	ret->inodes = cfs_min(ret->inodes, then.inodes - cfs_min(then.inodes, now.inodes));
	ret->replaces[CFS_MEASURE_BYTES] = then.bytes <= m->base.bytes;
	ret->replaces[CFS_MEASURE_INODES] = then.inodes <= m->base.inodes;
}

int cfs_ms_mirror_begin(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_begin_args *args = &c->call->args.mirror.begin;
	struct cfs_mirror *m = &c->end.m;
	struct cfs_usage now;
	int rc = usage_of(c, &now);

	if (rc || m->role != CFS_MIRROR_REPLICA || m->work != CFS_MIRROR_IDLE ||
	    args->base_serial != m->base.serial || !args->next_serial ||
	    args->next_serial == args->base_serial)
		return rc ? rc : EINVAL;
	if (!cfs_mirror_nests(m->orders))
		rc = check_quotas(c, &now,
				  (struct cfs_usage){ .bytes = args->bytes,
						      .inodes = args->inodes });
	/* Clients must go on seeing the volumes that a top has now. */
	if (!rc && cfs_mirror_nests(m->orders) && !m->shown)
		rc = point_replace(c, m->base.serial, &m->base);
	m->next = (struct cfs_mirror_point){ .serial = args->next_serial,
					     .bytes = args->bytes,
					     .inodes = args->inodes };
	m->term = args->term;
	c->end.previous.orphaned = false;
	m->work = CFS_MIRROR_RECEIVING;
	m->shown = m->shown ? m->shown : m->base.epoch;
	m->round_bytes = 0;
	c->end.extra.next_ns = c->end.extra.progress_ns = cfs_ms_elapsed_ns(c->t);
	return rc;
}

/* All that the round has added stays, whatever the primary has announced. */
int cfs_ms_mirror_receive(struct cfs_mirror_call *c)
{
	const struct cfs_mirror *m = &c->end.m;
	struct cfs_usage now;
	int rc = m->work == CFS_MIRROR_RECEIVING ? usage_of(c, &now) : EINVAL;

	c->end.extra.progress_ns = cfs_ms_elapsed_ns(c->t);
	if (!rc)
		rc = check_quotas(
			c, &now,
			(struct cfs_usage){ .bytes = now.bytes - cfs_min(now.bytes, m->base.bytes),
					    .inodes = now.inodes -
						      cfs_min(now.inodes, m->base.inodes) });
	return rc ? rc :
		    cfs_ms_receive(c->t, &c->end, (const uint8_t *)c->call->name, c->call->name_len,
				   c->rep);
}

/* The live tree becomes the base. Clients see it again, unless a resync has emptied it. */
static int finish(struct cfs_mirror_call *c, uint64_t serial, bool marked, bool keeps_previous)
{
	struct cfs_mirror *m = &c->end.m;
	int rc = point_replace(c, serial, &m->base);

	if (!rc && marked && c->t->version >= CFS_LOG_VERSION_LEVEL_4)
		rc = point_mark(c->t, &m->base);
	if (!rc)
		rc = cfs_ms_point_drop(c, &m->next);
	if (!rc && (serial || !c->end.extra.kept.serial)) {
		rc = cfs_ms_shown_release(c, keeps_previous);
		m->shown = 0;
		c->end.extra.kept = (struct cfs_mirror_point){ 0 };
	}
	m->work = CFS_MIRROR_IDLE;
	m->cursor = (struct cfs_diff_cursor){ 0 };
	return rc;
}

int cfs_ms_mirror_commit(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_commit_args *args = &c->call->args.mirror.commit;
	const struct cfs_mirror *m = &c->end.m;

	if (m->work != CFS_MIRROR_RECEIVING || m->cursor.phase != CFS_DIFF_END)
		return EINVAL;
	count_round(c);
	return finish(c, m->next.serial, args->marked != 0, args->keeps_previous != 0);
}

/* ---- reverting: `next` is the state to undo, and has no serial ---- */

int cfs_ms_revert_begin(struct cfs_mirror_call *c)
{
	c->end.m.work = CFS_MIRROR_REVERTING;
	c->end.m.cursor = (struct cfs_diff_cursor){ 0 };
	return point_replace(c, 0, &c->end.m.next);
}

int cfs_ms_return_to_kept(struct cfs_mirror_call *c)
{
	struct cfs_mirror_point *kept = &c->end.extra.kept;
	int rc;

	if (!kept->serial)
		return 0;
	rc = cfs_ms_revert_begin(c);
	if (!rc)
		rc = cfs_ms_point_drop(c, &c->end.m.base);
	c->end.m.base = *kept;
	*kept = (struct cfs_mirror_point){ 0 };
	return rc;
}

static int may_discard(const struct cfs_mirror_call *c, bool orphaned)
{
	struct cfs_totals total;
	int rc;

	if (c->end.m.role != CFS_MIRROR_REPLICA || c->end.m.orders & CFS_ORDER_TOP)
		return EINVAL;
	if (!(c->end.m.orders & CFS_ORDER_MEMBER) || orphaned)
		return 0;
	rc = cfs_ms_tree_totals(c->t, c->root, &total);
	if (!rc && (total.v[CFS_TOTAL_SNAPSHOT_DIRS] || total.v[CFS_TOTAL_VOLUMES] > 1))
		return ENOTEMPTY;
	return rc;
}

int cfs_ms_mirror_discard(struct cfs_mirror_call *c)
{
	struct cfs_mirror *m = &c->end.m;
	const bool orphaned = c->call->args.mirror.discard.orphaned &&
			      m->orders & CFS_ORDER_MEMBER && c->t->m->st.level >= CFS_LEVEL_6;
	int rc = may_discard(c, orphaned);

	c->end.previous.orphaned = orphaned;
	if (!rc)
		rc = cfs_ms_revert_begin(c);
	m->shown = m->shown ? m->shown : m->base.epoch;
	c->end.extra.kept = (struct cfs_mirror_point){ 0 };
	if (!rc)
		rc = cfs_ms_point_drop(c, &m->base);
	if (!rc && !orphaned) /* whose root may stay, and is really empty */
		rc = cfs_ms_discarded_put(c->t, c->end.root);
	c->root->flags &= ~CFS_IF_IMMUTABLE;
	return rc ? rc : cfs_ms_inode_put(c->t, c->root);
}

static int revert_page(struct cfs_mirror_call *c)
{
	const struct cfs_mirror *m = &c->end.m;
	struct cfs_ms_out page = { .p = malloc(CFS_PAGE_BYTES_MAX) };
	int rc = page.p ? cfs_ms_diff_revert(c->t, &c->end, &page) : -ENOMEM;

	if (!rc && c->end.extra.move)
		rc = cfs_ms_complete_page(c->t, &c->end, m->base.epoch, &page);
	if (!rc)
		rc = cfs_ms_receive(c->t, &c->end, page.p, page.len, c->rep);
	free(page.p);
	return rc;
}

static int finish_revert(struct cfs_mirror_call *c)
{
	bool marked;
	const int rc = cfs_ms_point_is_marked(c->t, &c->end.m.base, &marked);

	return rc ? rc : finish(c, c->end.m.base.serial, marked, c->end.previous.orphaned != 0);
}

/* Only a request with CFS_UNDO_LAST has recalled the leases. */
int cfs_ms_mirror_revert(struct cfs_mirror_call *c)
{
	const struct cfs_mirror *m = &c->end.m;
	int rc = 0;

	if (m->work == CFS_MIRROR_IDLE)
		return 0;
	c->end.extra.progress_ns = cfs_ms_elapsed_ns(c->t);
	if (m->work != CFS_MIRROR_REVERTING)
		rc = cfs_ms_revert_begin(c);
	else if (m->cursor.phase != CFS_DIFF_END)
		rc = revert_page(c);
	else if (c->call->args.mirror.undo.progress == CFS_UNDO_LAST)
		return finish_revert(c);
	c->rep->mirror.progress =
		cfs_cpu_to_le64(m->cursor.phase == CFS_DIFF_END ? CFS_UNDO_LAST : CFS_UNDO_MORE);
	return rc;
}
