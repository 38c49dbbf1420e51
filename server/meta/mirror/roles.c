// SPDX-License-Identifier: MIT
/* roles.c - makes and removes the end of a mirror, and changes its role. */
#include "server/meta/mirror/mirror_i.h"

static void enter(struct cfs_mirror_call *c, enum cfs_mirror_role role, uint64_t term)
{
	c->end.m.role = role;
	c->end.m.term = term;
	c->end.m.final = false;
	c->end.previous.orphaned = false;
	c->end.m.orders &= CFS_ORDER_PAUSE | CFS_ORDER_RESTORED | CFS_ORDER_KINDS;
}

/* Fails before it writes. A limbo has no job, and is not counted as one. */
static int become_replica(struct cfs_mirror_call *c, uint64_t term)
{
	struct cfs_inode limbo;
	int rc;

	enter(c, CFS_MIRROR_REPLICA, term);
	if (c->end.m.limbo)
		return 0;
	rc = cfs_ms_job_begin(c->t, c->root, &limbo);
	if (rc)
		return rc;
	cfs_ms_volumes(c->t)->jobs--;
	c->end.m.limbo = limbo.ino;
	limbo.rdev = CFS_LIMBO_RDEV;
	return cfs_ms_inode_put(c->t, &limbo);
}

static bool must_adopt(const struct cfs_mirror_call *c)
{
	if (c->end.m.role != CFS_MIRROR_REPLICA)
		return c->end.m.orders & CFS_ORDER_ADOPT;
	return c->t->m->st.level >= CFS_LEVEL_6 && !(c->end.m.orders & CFS_ORDER_MEMBER) &&
	       !c->end.extra.move;
}

/* The limbo has what the former primary was cloning or removing, and becomes a removal. */
static int become_primary(struct cfs_mirror_call *c, uint64_t term)
{
	const uint64_t limbo = c->end.m.limbo;
	const bool adopts = must_adopt(c);

	enter(c, CFS_MIRROR_PRIMARY, term);
	c->end.m.orders |= adopts ? CFS_ORDER_ADOPT : 0;
	if (!limbo)
		return 0;
	c->end.m.limbo = 0;
	cfs_ms_volumes(c->t)->jobs++;
	return cfs_ms_job_put(c->t, limbo, &(struct cfs_tree_job){ .state = CFS_JOB_REMOVING },
			      NULL);
}

/* ---- adding and removing ---- */

static bool adds(const struct cfs_mirror_call *c, uint64_t side, uint64_t move, uint16_t version)
{
	const struct cfs_mirror_add_args *args = &c->call->args.mirror.add;

	return c->t->version >= version && args->side == side && args->move == move;
}

static bool adds_guarded_copy(const struct cfs_mirror_call *c)
{
	return adds(c, 1, CFS_MIRROR_GUARDED_COPY, CFS_LOG_VERSION_LEVEL_5);
}

static bool adds_move(const struct cfs_mirror_call *c)
{
	return adds(c, 0, CFS_MIRROR_LOSSLESS, CFS_LOG_VERSION_LEVEL_3) ||
	       adds(c, 1, CFS_MIRROR_MOVE_COPY, CFS_LOG_VERSION_LEVEL_3) || adds_guarded_copy(c);
}

static bool adds_top(const struct cfs_mirror_call *c)
{
	return adds(c, 0, CFS_MIRROR_TOP, CFS_LOG_VERSION_LEVEL_5);
}

static int has_free_end(struct cfs_tx *t)
{
	uint64_t root = 0;
	MDB_val v;
	int rc = t->m->st.mirrors.ends < CFS_MIRRORS_MAX ? ENOENT : 0;

	for (unsigned n = 0; !rc && n < CFS_MIRRORS_MAX; n++, root++)
		rc = cfs_ms_next_id(t, CFS_KEY_MIRROR, &root, &v);
	return rc ? cfs_ms_optional(rc) : EMLINK;
}

static int without_volumes(const struct cfs_mirror_call *c, bool allows_junctions)
{
	struct cfs_totals total = { { 0 } };
	const int rc = cfs_ms_tree_totals(c->t, c->root, &total);

	if (allows_junctions)
		total.v[CFS_TOTAL_VOLUMES] %= CFS_TOTAL_JUNCTION_UNIT;
	if (rc || total.v[CFS_TOTAL_VOLUMES] > 1)
		return rc ? rc : EXDEV;
	/* A tree that is being removed may be a nested volume, unless an end has kept those out. */
	return total.v[CFS_TOTAL_JOBS] && !c->end.m.role ? EBUSY : 0;
}

static bool is_volume(const struct cfs_inode *root)
{
	return root->volume == root->ino && root->ino != CFS_INO_ROOT;
}

/* 0 for a volume that is no end, and for a member that may leave its tree for a move. */
static int may_replace(const struct cfs_mirror_call *c)
{
	const struct cfs_mirror *m = &c->end.m;

	if (!m->role)
		return 0;
	if (!(m->orders & CFS_ORDER_MEMBER) || !adds_move(c) || c->call->args.mirror.add.side)
		return EEXIST;
	if (m->orders & CFS_ORDER_NESTING)
		return EMEDIUMTYPE;
	if (m->orders & CFS_ORDER_RESTORED)
		return EKEYREVOKED;
	return m->role == CFS_MIRROR_FROZEN || m->work != CFS_MIRROR_IDLE || m->shown ? EBUSY : 0;
}

static int may_add(const struct cfs_mirror_call *c)
{
	const struct cfs_mirror_add_args *args = &c->call->args.mirror.add;
	int rc = may_replace(c);

	if (rc)
		return rc;
	if (args->side > 1 || !args->id || !args->self || !c->call->name_len)
		return EINVAL;
	if (c->call->name_len > CFS_MIRROR_CONFIG_MAX)
		return E2BIG;
	if (!is_volume(c->root))
		return ENOTDIR;
	rc = has_free_end(c->t);
	if (!rc && args->side && c->root->size)
		return ENOTEMPTY;
	if (!rc && !adds_top(c))
		rc = without_volumes(c, adds_move(c));
	return rc ? rc : cfs_ms_may_snapshot(c->t, c->root->ino);
}

/* Makes it a new primary, in place of any end that the volume has. */
static int start(struct cfs_mirror_call *c, uint64_t id, uint64_t side, uint64_t self)
{
	const uint64_t now_ns = cfs_ms_elapsed_ns(c->t);
	const int rc = c->end.m.role ? cfs_ms_end_release(c) : 0;

	c->end = (struct cfs_meta_end){
		.root = c->end.root,
		.m = { .id = id,
		       .side = side,
		       .self = self,
		       .role = CFS_MIRROR_PRIMARY,
		       .added_ns = cfs_ts_ns(c->t->now) },
		.extra = { .base_ns = now_ns, .contact_ns = now_ns, .progress_ns = now_ns },
	};
	return rc;
}

static int start_as_replica(struct cfs_mirror_call *c, uint64_t serial)
{
	const int rc = become_replica(c, 0);

	return rc ? rc : cfs_ms_point_take(c, serial, &c->end.m.base);
}

int cfs_ms_mirror_add(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_add_args *args = &c->call->args.mirror.add;
	const bool guarded = c->end.m.role == CFS_MIRROR_REPLICA || adds_guarded_copy(c);
	int rc = may_add(c);

	if (!rc)
		rc = start(c, args->id, args->side, args->self);
	c->end.extra.move = adds_move(c);
	c->end.m.orders = guarded ? CFS_ORDER_GUARDED : 0;
	if (adds_top(c))
		cfs_mirror_make_top(&c->end);
	if (!rc && args->side)
		rc = start_as_replica(c, 0);
	return rc ? rc : cfs_ms_mirror_configure(c);
}

/* A replica is of the same kind as its primary, and only a member that does not nest can move. */
static int joins_nesting(const struct cfs_mirror_call *c, bool *ret_nests)
{
	const uint64_t flags = c->call->args.mirror.join.flags;
	struct cfs_totals total;
	int rc;

	*ret_nests = flags & CFS_JOIN_NESTING && !(flags & CFS_JOIN_MOVED);
	if (flags & (CFS_JOIN_REPLICA | CFS_JOIN_MOVED))
		return 0;
	rc = cfs_ms_tree_totals(c->t, c->root, &total);
	if (!rc)
		*ret_nests = c->root->flags & CFS_IF_AUTO_VOLUMES || total.v[CFS_TOTAL_VOLUMES] > 1;
	return rc;
}

static int may_join(const struct cfs_mirror_call *c, bool nests)
{
	const struct cfs_mirror_join_args *args = &c->call->args.mirror.join;
	const bool is_replica = args->flags & CFS_JOIN_REPLICA;
	int rc;

	if (args->side > 1 || !args->id || args->id > INT64_MAX || !args->tree ||
	    args->tree == c->root->ino)
		return EINVAL;
	if (!is_volume(c->root))
		return ENOTDIR;
	if (args->flags & CFS_JOIN_MOVED) {
		if (!c->end.extra.move || c->end.m.role == CFS_MIRROR_REPLICA)
			return EINVAL;
	} else if (c->end.m.role) {
		return EEXIST;
	} else if (is_replica && c->root->size) {
		return ENOTEMPTY;
	}
	if (is_replica && cfs_ms_volumes(c->t)->jobs >= CFS_JOBS_MAX)
		return EMLINK;
	rc = nests ? 0 : without_volumes(c, false);
	return rc ? rc : cfs_ms_may_snapshot(c->t, c->root->ino);
}

/* A member's name follows from its id, so that its peer accepts it again after a move. */
static uint64_t member_name(uint64_t id, uint64_t side)
{
	return id << 1 | side;
}

int cfs_ms_mirror_join(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_join_args *args = &c->call->args.mirror.join;
	const bool is_replica = args->flags & CFS_JOIN_REPLICA;
	/* An empty replica is as good as a new one. */
	const bool moved = args->flags & CFS_JOIN_MOVED && (!is_replica || c->root->size);
	bool nests;
	int rc = joins_nesting(c, &nests);

	if (!rc)
		rc = may_join(c, nests);
	if (!rc)
		rc = start(c, args->id, args->side, member_name(args->id, args->side));
	if (!rc && is_replica)
		rc = start_as_replica(c, moved ? cfs_ts_ns(c->t->now) : 0);
	c->end.m.peer = member_name(args->id, !args->side);
	c->end.m.orders =
		CFS_ORDER_MEMBER | (moved ? CFS_ORDER_MOVED : 0) | (nests ? CFS_ORDER_NESTING : 0);
	c->end.tree = (struct cfs_mirror_tree){ .top = args->tree, .id = args->id };
	return rc;
}

int cfs_ms_end_release(struct cfs_mirror_call *c)
{
	struct cfs_mirror *m = &c->end.m;
	int rc = become_primary(c, 0);

	if (!rc)
		rc = cfs_ms_point_drop(c, &m->base);
	if (!rc)
		rc = cfs_ms_point_drop(c, &m->next);
	if (!rc)
		rc = cfs_ms_previous_drop(c, true) ?: cfs_ms_offers_drop(c->t, c->end.root, 0);
	m->role = 0;
	if (rc || m->orders & CFS_ORDER_MEMBER)
		return rc;
	return cfs_ms_del_id(c->t, CFS_KEY_MIRROR_CONFIG, c->end.root);
}

int cfs_ms_mirror_remove(struct cfs_mirror_call *c)
{
	int rc = cfs_ms_return_to_kept(c);

	if (!rc)
		rc = cfs_ms_mirror_revert(c);
	if (rc || c->end.m.work != CFS_MIRROR_IDLE)
		return rc;
	c->end.tree.top = 0;
	return cfs_ms_end_release(c);
}

/* ---- a planned switch ---- */

int cfs_ms_mirror_freeze(struct cfs_mirror_call *c)
{
	if (c->end.m.role == CFS_MIRROR_REPLICA)
		return EINVAL;
	if (c->end.m.role != CFS_MIRROR_FROZEN)
		c->end.extra.frozen_ns = cfs_ms_elapsed_ns(c->t);
	c->end.m.role = CFS_MIRROR_FROZEN;
	return 0;
}

int cfs_ms_mirror_thaw(struct cfs_mirror_call *c)
{
	if (c->end.m.role == CFS_MIRROR_REPLICA)
		return EINVAL;
	c->end.m.role = CFS_MIRROR_PRIMARY;
	c->end.m.final = false;
	return 0;
}

int cfs_ms_mirror_hand_over(struct cfs_mirror_call *c)
{
	const struct cfs_mirror *m = &c->end.m;

	return m->final && !m->next.serial ? become_replica(c, m->term + 1) : EINVAL;
}

int cfs_ms_mirror_take_over(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_point_args *args = &c->call->args.mirror.point;
	const struct cfs_mirror *m = &c->end.m;

	if (m->role != CFS_MIRROR_REPLICA || m->work != CFS_MIRROR_IDLE || !m->base.serial ||
	    m->base.serial != args->serial || m->term >= args->term)
		return EINVAL;
	return become_primary(c, args->term);
}

/* ---- failover and failback ---- */

/* An orphaned replica becomes an empty primary, so that it can be removed like any other. */
int cfs_ms_mirror_force(struct cfs_mirror_call *c)
{
	struct cfs_mirror *m = &c->end.m;
	const bool orphaned = c->end.previous.orphaned;
	int rc = cfs_ms_return_to_kept(c);

	if (!rc)
		rc = m->role == CFS_MIRROR_REPLICA && !m->base.serial && !orphaned ?
			     ENODATA :
			     cfs_ms_mirror_revert(c);
	if (rc || m->work != CFS_MIRROR_IDLE)
		return rc;
	if (c->end.previous.n) {
		c->rep->mirror.progress = cfs_cpu_to_le64(CFS_UNDO_MORE);
		return c->call->args.mirror.undo.progress == CFS_UNDO_LAST ?
			       0 :
			       cfs_ms_previous_name(c);
	}
	if (orphaned && !m->base.serial)
		rc = cfs_ms_point_drop(c, &m->base);
	return rc || m->role == CFS_MIRROR_PRIMARY ? rc : become_primary(c, m->term + 1);
}

/* A replica only starts afresh, after either end has moved, or if it is older than its primary. */
static bool renews(const struct cfs_mirror_call *c)
{
	return (c->end.m.orders & CFS_ORDER_MEMBER || c->t->m->st.level >= CFS_LEVEL_6) &&
	       c->end.m.role == CFS_MIRROR_REPLICA && !c->call->name_len;
}

/* Thousands of members must not each be left with a snapshot that differs in nothing. */
static int has_diverged(const struct cfs_mirror_call *c, bool *ret)
{
	const struct cfs_mirror *m = &c->end.m;
	const uint64_t kinds =
		CFS_ORDER_MEMBER | (c->t->m->st.level >= CFS_LEVEL_6 ? CFS_ORDER_TOP : 0);

	*ret = !renews(c);
	if (!*ret || !(m->orders & kinds) || c->call->args.mirror.point.serial != m->base.serial)
		return 0;
	return cfs_ms_end_has_changed(c->t, &c->end, ret);
}

static int may_yield(const struct cfs_mirror_call *c)
{
	const struct cfs_mirror *m = &c->end.m;
	const uint64_t serial = c->call->args.mirror.point.serial;
	int rc;

	if (!(m->orders & CFS_ORDER_RESYNC || renews(c)) || m->role == CFS_MIRROR_PRIMARY ||
	    m->work != CFS_MIRROR_IDLE ||
	    (serial && serial != m->base.serial && serial != m->next.serial))
		return EINVAL;
	if (c->end.extra.kept.serial)
		return 0;
	rc = cfs_ms_without_jobs(c);
	if (!rc)
		rc = cfs_ms_points_fit(c->t, 2);
	return rc || renews(c) ? rc :
				 cfs_ms_snapdir_may_add(c->t, c->end.root, c->call->name,
							c->call->name_len, c->root);
}

int cfs_ms_mirror_yield(struct cfs_mirror_call *c)
{
	struct cfs_mirror *m = &c->end.m;
	const uint64_t serial = c->call->args.mirror.point.serial;
	const bool was_replica = m->role == CFS_MIRROR_REPLICA;
	const uint64_t data_ns = was_replica ? m->base.serial : cfs_ts_ns(c->t->now);
	struct cfs_mirror_extra *x = &c->end.extra;
	uint64_t epoch;
	bool diverged;
	int rc = may_yield(c);

	if (!rc)
		rc = has_diverged(c, &diverged);
	if (!rc)
		rc = become_replica(c, c->call->args.mirror.point.term);
	if (rc || x->kept.serial) /* an interrupted resync has saved the tree already */
		return rc;
	if (diverged)
		rc = cfs_ms_snapdir_add(c->t, c->root, c->call->name, c->call->name_len, 0, &epoch);
	if (!rc && serial != m->base.serial)
		rc = cfs_ms_point_drop(c, &m->base);
	if (serial && serial == m->next.serial) {
		m->base = m->next;
		m->next = (struct cfs_mirror_point){ 0 };
		x->base_ns = x->next_ns;
	}
	if (!rc)
		rc = cfs_ms_revert_begin(c);
	m->shown = m->next.epoch;
	if (!serial && data_ns && c->t->version >= CFS_LOG_VERSION_LEVEL_3) {
		x->kept = m->next;
		x->kept.serial = data_ns;
		x->base_ns = was_replica ? x->base_ns : cfs_ms_elapsed_ns(c->t);
	}
	return rc;
}
