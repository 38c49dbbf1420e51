// SPDX-License-Identifier: MIT
/*
 * transit_sweep.c - see transit.h.
 *
 * A sweep lists the junctions below a directory, and repeats MOVE until each anchor has confirmed a
 * state that is at least as new as the directory's record. A junction that enters the tree meanwhile
 * can be missed, but its own rename has put it in transit, where the record then keeps it.
 */
#include "server/leader/volume/junction.h"

#include "base/limit.h"
#include "mirror_config/config.h"

CFS_LIMIT(ENTRIES_PER_TICK, 16384u, 4); /* that all sweeps read */
CFS_LIMIT(ENTRIES_AT_ONCE, 1024u, 1); /* that a new sweep reads without waiting for a tick */
CFS_LIMIT(MOVES_PER_TICK, 256u, 1); /* of one sweep; each confirmation lets another one follow */

struct sweep {
	struct cfs_hnode node;
	struct cfs_list link; /* in shard_transits.turns */
	uint64_t dir, id;
	enum cfs_transit_phase phase;
	struct cfs_list dirs; /* branches that it has yet to list */
	uint64_t cookie; /* in the first of them */
	struct cfs_list junctions; /* unconfirmed branches, least recently told first */
	uint64_t extent;
};

struct branch {
	struct cfs_hnode node; /* of a junction */
	struct cfs_list link;
	struct sweep *sweep;
	struct cfs_transit_branch at;
	uint64_t path_len; /* below the sweep's directory */
	uint64_t resend_ns;
};

static struct branch *first_of(const struct cfs_list *list)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): cfs_list_del() has changed list->next */
	return cfs_list_empty(list) ? NULL : cfs_list_first(list, struct branch, link);
}

static int branch_add(struct cfs_shard *s, struct sweep *sweep, const struct cfs_transit_branch *at,
		      uint64_t path_len)
{
	struct branch *branch = malloc(sizeof(*branch));

	if (!branch)
		return -ENOMEM;
	*branch = (struct branch){ .sweep = sweep, .at = *at, .path_len = path_len };
	if (!at->is_junction) {
		cfs_list_add_tail(&sweep->dirs, &branch->link);
		return 0;
	}
	cfs_list_add_tail(sweep->junctions.next, &branch->link); /* at the head */
	cfs_htable_add(&s->peers->transits.junctions, &branch->node, at->ino);
	return 0;
}

static void branch_free(struct cfs_shard *s, struct branch *branch)
{
	if (branch->at.is_junction)
		cfs_htable_del(&s->peers->transits.junctions, &branch->node);
	cfs_list_del(&branch->link);
	free(branch);
}

static void free_branches(struct cfs_shard *s, struct cfs_list *list)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, list)
		branch_free(s, cfs_list_entry(pos, struct branch, link));
}

static void sweep_free(struct cfs_shard *s, struct sweep *sweep)
{
	free_branches(s, &sweep->dirs);
	free_branches(s, &sweep->junctions);
	cfs_htable_del(&s->peers->transits.sweeps, &sweep->node);
	cfs_list_del(&sweep->link);
	free(sweep);
}

/* ---- messages ---- */

void sweep_send_move(struct cfs_shard *s, const struct cfs_junction_end *junction)
{
	const struct cfs_junction_place *place = &junction->place;
	const struct cfs_junction_msg msg = { .kind = CFS_JUNCTION_MOVE,
					      .shard = cfs_shard_of(junction->root),
					      .life = junction->life,
					      .id = cfs_meta_intent_horizon(s->p.meta),
					      .root = junction->root,
					      .dir = place->dir,
					      .request = junction->rename,
					      .value = junction->in_transit,
					      .tail = (const uint8_t *)place->path,
					      .tail_len = place->path_len };

	peer_send(s, &msg);
}

/* False unless the root is anchored, and in @parent unless that is CFS_SHARD_ANY. */
static bool report_anchor(struct cfs_shard *s, uint64_t root, uint32_t parent)
{
	const struct cfs_transit transit = cfs_meta_transit(s->p.meta, root);
	struct cfs_junction_msg msg = { .kind = CFS_JUNCTION_REPLY,
					.root = root,
					.request = CFS_JUNCTION_MOVE };
	struct cfs_junction_end anchor;
	uint32_t shard;

	if (cfs_meta_anchor_of(s->p.meta, root, &shard, &anchor) ||
	    (parent != CFS_SHARD_ANY && parent != shard))
		return false;
	msg.shard = shard;
	msg.life = anchor.life;
	msg.id = anchor.moved;
	msg.dir = transit.phase == CFS_TRANSIT_READY ? transit.extent + 1 : 0;
	peer_send(s, &msg);
	return true;
}

void sweep_answer(struct cfs_shard *s, const struct cfs_junction_msg *move)
{
	const struct cfs_junction_msg absent = { .kind = CFS_JUNCTION_REPLY,
						 .shard = move->shard,
						 .life = move->life,
						 .root = move->root,
						 .request = CFS_JUNCTION_MOVE,
						 .value = ENOENT };

	if (report_anchor(s, move->root, (uint32_t)move->shard))
		sweep_notice(s, move->root);
	else
		peer_send(s, &absent);
}

/* ---- advancing ---- */

static void log_phase(struct cfs_shard *s, const struct sweep *sweep, enum cfs_transit_phase phase)
{
	peer_try_log(s, &(struct cfs_junction_msg){ .kind = CFS_JUNCTION_TRANSIT,
						    .id = sweep->id,
						    .root = sweep->dir,
						    .request = phase,
						    .value = sweep->extent });
}

static void list_dirs(struct cfs_shard *s, struct sweep *sweep, uint32_t *budget)
{
	struct branch *dir;

	while (*budget && (dir = first_of(&sweep->dirs))) {
		struct cfs_transit_branch at;
		uint64_t cookie = sweep->cookie;
		int rc = cfs_meta_next_branch(s->p.meta, dir->at.ino, &cookie, budget, &at);

		if (!rc)
			rc = branch_add(s, sweep, &at, dir->path_len + 1 + at.name_len);
		if (rc < 0)
			return;
		sweep->cookie = rc == ENOENT ? 0 : cookie;
		if (rc == ENOENT)
			branch_free(s, dir);
		transit_progressed(s, sweep->dir, false);
	}
}

/* A volume that is nested in one that moves keeps the path that leads through the visible copy. */
static bool is_in_hidden_copy(const struct cfs_junction_end *junction)
{
	return junction->moving &&
	       cfs_mirror_has_move_name(junction->place.path, junction->place.path_len);
}

/* False if the junction needs no confirmation. */
static bool tell(struct cfs_shard *s, const struct branch *branch)
{
	const uint32_t shard = cfs_shard_of(branch->at.ino);
	struct cfs_junction_end junction;
	const int rc = cfs_meta_end(s->p.meta, CFS_SIDE_JUNCTION, shard, branch->at.ino, &junction);

	if (rc)
		return rc < 0;
	if (junction.dangling || peer_is_gone(s, shard, junction.life))
		return false;
	if (branch->sweep->phase == CFS_TRANSIT_ANNOUNCING && !junction.in_transit)
		return false; /* It has left the tree. */
	if (branch->sweep->phase == CFS_TRANSIT_ANNOUNCING && junction.moving) {
		branch->sweep->extent = CFS_TRANSIT_BUSY;
		return false;
	}
	if (is_in_hidden_copy(&junction))
		return false;
	sweep_send_move(s, &junction);
	return true;
}

static void tell_junctions(struct cfs_shard *s, struct sweep *sweep, unsigned count)
{
	struct branch *branch;

	while (count-- && (branch = first_of(&sweep->junctions)) &&
	       branch->resend_ns <= s->now_ns) {
		if (!tell(s, branch)) {
			branch_free(s, branch);
			continue;
		}
		branch->resend_ns = s->now_ns + s->tick_ns;
		cfs_list_del(&branch->link);
		cfs_list_add_tail(&sweep->junctions, &branch->link);
	}
}

static void finish_if_done(struct cfs_shard *s, const struct sweep *sweep)
{
	if (cfs_list_empty(&sweep->dirs) && cfs_list_empty(&sweep->junctions))
		log_phase(s, sweep,
			  sweep->phase == CFS_TRANSIT_SETTLING ? CFS_TRANSIT_NONE :
								 CFS_TRANSIT_READY);
}

static int restart(struct cfs_shard *s, struct sweep *sweep, const struct cfs_transit *transit)
{
	struct cfs_transit_branch top;
	int rc = cfs_meta_transit_branch(s->p.meta, sweep->dir, &top);

	free_branches(s, &sweep->dirs);
	free_branches(s, &sweep->junctions);
	if (!rc)
		rc = branch_add(s, sweep, &top, 0);
	sweep->id = rc < 0 ? 0 : transit->id;
	sweep->cookie = sweep->extent = 0;
	return cfs_min(rc, 0);
}

/* It can free the sweep. */
static void take_turn(struct cfs_shard *s, struct sweep *sweep, uint32_t *budget)
{
	const struct cfs_transit transit = cfs_meta_transit(s->p.meta, sweep->dir);

	if (!transit.phase || (transit.anchored && transit.phase == CFS_TRANSIT_READY)) {
		if (transit.phase)
			report_anchor(s, sweep->dir, CFS_SHARD_ANY);
		sweep_free(s, sweep);
		return;
	}
	sweep->phase = (enum cfs_transit_phase)transit.phase;
	if (sweep->id != transit.id && restart(s, sweep, &transit))
		return;
	if (cfs_transit_is_open(&transit) && !transit.anchored &&
	    !transit_is_claimed(s, sweep->dir, transit.id)) {
		log_phase(s, sweep, CFS_TRANSIT_SETTLING);
	} else if (transit.phase == CFS_TRANSIT_READY) {
		transit_progressed(s, sweep->dir, true);
	} else {
		list_dirs(s, sweep, budget);
		tell_junctions(s, sweep, MOVES_PER_TICK);
		finish_if_done(s, sweep);
	}
}

/* NULL if it needs none, and without memory. */
static struct sweep *sweep_get(struct cfs_shard *s, uint64_t dir)
{
	struct shard_transits *all = &s->peers->transits;
	struct sweep *sweep = cfs_htable_find(&all->sweeps, dir, struct sweep, node);
	const struct cfs_transit transit = cfs_meta_transit(s->p.meta, dir);

	if (sweep || !transit.phase || (transit.anchored && transit.phase == CFS_TRANSIT_READY))
		return sweep;
	sweep = calloc(1, sizeof(*sweep));
	all->incomplete |= !sweep;
	if (!sweep)
		return NULL;
	sweep->dir = dir;
	cfs_list_init(&sweep->dirs);
	cfs_list_init(&sweep->junctions);
	cfs_htable_add(&all->sweeps, &sweep->node, dir);
	cfs_list_add_tail(&all->turns, &sweep->link);
	return sweep;
}

void sweep_notice(struct cfs_shard *s, uint64_t dir)
{
	struct sweep *sweep = sweep_get(s, dir);
	uint32_t budget = ENTRIES_AT_ONCE;

	if (sweep)
		take_turn(s, sweep, &budget);
}

/* A reply's `id` is that of the newest MOVE applied, and its `dir` the root's extent plus one. */
static bool confirms(const struct cfs_junction_msg *reply, const struct sweep *sweep)
{
	if (sweep->phase == CFS_TRANSIT_SETTLING)
		return reply->value || reply->id >= sweep->id;
	return !reply->value && reply->id >= sweep->id && reply->dir;
}

static struct branch *find_confirmed(struct cfs_shard *s, const struct cfs_junction_msg *reply)
{
	struct branch *branch;

	cfs_htable_for_key(branch, &s->peers->transits.junctions, reply->root, node)
		if (confirms(reply, branch->sweep))
			return branch;
	return NULL;
}

void sweep_reply(struct cfs_shard *s, const struct cfs_junction_msg *reply)
{
	struct branch *branch;

	if (reply->id > cfs_meta_intent_horizon(s->p.meta)) { /* This shard has been restored. */
		peer_try_log(s, &(struct cfs_junction_msg){ .kind = CFS_JUNCTION_TRANSIT,
							    .floor = reply->id + 1 });
		return;
	}
	while (reply->shard == cfs_shard_of(reply->root) && (branch = find_confirmed(s, reply))) {
		struct sweep *sweep = branch->sweep;

		if (reply->dir)
			sweep->extent = cfs_max(sweep->extent, branch->path_len + reply->dir - 1);
		branch_free(s, branch);
		transit_progressed(s, sweep->dir, false);
		tell_junctions(s, sweep, 1);
		finish_if_done(s, sweep);
	}
}

/* ---- time and leadership ---- */

static void load_records(struct cfs_shard *s)
{
	s->peers->transits.incomplete = false;
	for (uint64_t dir = 0; !cfs_meta_next_transit(s->p.meta, &dir); dir++)
		sweep_get(s, dir);
}

void sweep_tick(struct cfs_shard *s)
{
	struct shard_transits *all = &s->peers->transits;
	uint32_t budget = ENTRIES_PER_TICK;

	if (all->incomplete)
		load_records(s);
	for (size_t left = all->sweeps.n; left && budget; left--) {
		struct sweep *sweep = cfs_list_first(&all->turns, struct sweep, link);

		cfs_list_del(&sweep->link);
		cfs_list_add_tail(&all->turns, &sweep->link);
		take_turn(s, sweep, &budget);
	}
}

void sweep_start(struct cfs_shard *s)
{
	cfs_list_init(&s->peers->transits.turns);
	s->peers->transits.incomplete = true;
}

void sweep_stop(struct cfs_shard *s)
{
	struct shard_transits *all = &s->peers->transits;
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &all->turns)
		sweep_free(s, cfs_list_entry(pos, struct sweep, link));
	cfs_htable_free(&all->sweeps);
	cfs_htable_free(&all->junctions);
}
