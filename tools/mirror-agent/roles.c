// SPDX-License-Identifier: MIT
/* roles.c - see roles.h. */
#include "tools/mirror-agent/roles.h"

#include <xxhash.h>

static struct cfs_agent_step step(enum cfs_agent_step_kind kind, uint64_t serial)
{
	return (struct cfs_agent_step){ .kind = kind, .serial = serial };
}

static struct cfs_agent_step conflict(const char *text)
{
	return (struct cfs_agent_step){ .kind = CFS_STEP_CONFLICT, .conflict = text };
}

static bool is_replica(const struct cfs_mirror *end)
{
	return end->role == CFS_MIRROR_REPLICA;
}

static bool is_paused(const struct cfs_mirror *end)
{
	return end->orders & CFS_ORDER_PAUSE;
}

static bool gives_way(const struct cfs_mirror *end, const struct cfs_mirror *other)
{
	return (end->orders & CFS_ORDER_RESYNC) && !is_replica(other) &&
	       !(other->orders & CFS_ORDER_RESYNC);
}

/* The volume that has moved has lost its points, so the replica must be copied again. */
static bool must_renew(const struct cfs_mirror *end, const struct cfs_mirror *other)
{
	return end->orders & CFS_ORDER_MEMBER && (end->orders | other->orders) & CFS_ORDER_MOVED &&
	       is_replica(end) && !is_replica(other) &&
	       (end->base.serial || end->term > other->term);
}

static bool has_point(const struct cfs_mirror *end, uint64_t serial)
{
	return serial &&
	       (serial == end->base.serial || (!is_replica(end) && serial == end->next.serial));
}

static uint64_t common_point(const struct cfs_mirror *a, const struct cfs_mirror *b)
{
	if (!is_replica(a) && has_point(b, a->next.serial))
		return a->next.serial;
	return has_point(b, a->base.serial) ? a->base.serial : 0;
}

static bool follows(const struct cfs_mirror *replica, const struct cfs_mirror *primary)
{
	return is_replica(replica) && replica->term <= primary->term &&
	       (!replica->base.serial || has_point(primary, replica->base.serial));
}

/* By the clocks alone, which may have been wrong. */
static bool seems_older(const struct cfs_mirror *replica, const struct cfs_mirror *primary)
{
	return replica->term <= primary->term && replica->base.serial < primary->base.serial;
}

/* A restored replica shares no point with its primary, which has counted more rounds. */
static bool must_catch_up(const struct cfs_mirror *end, const struct cfs_mirror *other)
{
	return is_replica(end) && !is_replica(other) && !follows(end, other) &&
	       seems_older(end, other) && end->rounds < other->rounds && !is_paused(end) &&
	       !is_paused(other) && cfs_roles_at_level_6(end, other);
}

static bool must_revert(const struct cfs_mirror *end, const struct cfs_mirror *other)
{
	if (end->work != CFS_MIRROR_RECEIVING)
		return end->work != CFS_MIRROR_IDLE;
	return ((end->orders | other->orders) & CFS_ORDER_RESTART) || gives_way(end, other) ||
	       (!is_replica(other) &&
		(end->next.serial != other->next.serial || end->base.serial != other->base.serial));
}

static bool must_thaw(const struct cfs_mirror *end, const struct cfs_mirror *other)
{
	return end->role == CFS_MIRROR_FROZEN && !gives_way(end, other) &&
	       !(follows(other, end) && (other->orders & CFS_ORDER_PROMOTE) && !is_paused(end) &&
		 !is_paused(other));
}

/* The steps that precede any round or handover, and for which the other end waits. */
static struct cfs_agent_step prepare(const struct cfs_mirror *end, const struct cfs_mirror *other)
{
	if (must_revert(end, other))
		return step(CFS_STEP_REVERT, 0);
	if ((end->orders & CFS_ORDER_RESTART) && other->work == CFS_MIRROR_IDLE)
		return step(CFS_STEP_RESTARTED, 0);
	if (must_thaw(end, other))
		return step(CFS_STEP_THAW, 0);
	if (!gives_way(end, other))
		return must_renew(end, other) || must_catch_up(end, other) ?
			       (struct cfs_agent_step){ .kind = CFS_STEP_YIELD, .renews = true } :
			       step(CFS_STEP_WAIT, 0);
	return end->role == CFS_MIRROR_PRIMARY ? step(CFS_STEP_FREEZE, 0) :
						 step(CFS_STEP_YIELD, common_point(end, other));
}

static bool wants_sync(const struct cfs_mirror *end)
{
	return end->syncs_asked > end->syncs_done;
}

/* A command cannot see that the other end is paused. */
static struct cfs_agent_step while_paused(const struct cfs_mirror *primary,
					  const struct cfs_mirror *replica)
{
	if (!is_paused(primary) && wants_sync(primary))
		return conflict("the replica is paused; run `claudefs mirror resume` on it");
	if (!is_paused(replica) && (wants_sync(replica) || (replica->orders & CFS_ORDER_PROMOTE)))
		return conflict("the primary is paused; run `claudefs mirror resume` on it");
	return step(CFS_STEP_WAIT, 0);
}

static struct cfs_agent_step lead(const struct cfs_end_state *state,
				  const struct cfs_mirror *replica)
{
	const struct cfs_mirror *primary = &state->mirror;
	const bool promote = replica->orders & CFS_ORDER_PROMOTE;

	if (primary->orders & CFS_ORDER_RESYNC)
		return conflict(
			"the only primary cannot be resynced; run `claudefs mirror promote` on the replica");
	if (!follows(replica, primary) && seems_older(replica, primary))
		return conflict(
			"the replica has an older state, which the primary no longer has; run `claudefs mirror resync` on the replica");
	if (!follows(replica, primary))
		return conflict(
			"the replica has a state that the primary lacks; run `claudefs mirror resync` on the replica, or promote it with --force");
	if (replica->base.serial != primary->base.serial)
		return step(CFS_STEP_ADVANCE, replica->base.serial);
	if (is_paused(primary) || is_paused(replica))
		return while_paused(primary, replica);
	if (replica->work == CFS_MIRROR_RECEIVING)
		return step(CFS_STEP_SEND, primary->next.serial);
	if (primary->role == CFS_MIRROR_FROZEN && primary->final && primary->base.serial &&
	    !primary->next.serial)
		return step(CFS_STEP_HAND_OVER, primary->base.serial);
	if (promote && primary->role == CFS_MIRROR_PRIMARY && state->caught_up)
		return (struct cfs_agent_step){ .kind = CFS_STEP_FREEZE, .planned = true };
	if (promote || state->due || !primary->base.serial || primary->next.serial ||
	    wants_sync(primary) || wants_sync(replica))
		return step(CFS_STEP_SEND, 0);
	return step(CFS_STEP_WAIT, 0);
}

static struct cfs_agent_step follow(const struct cfs_mirror *replica,
				    const struct cfs_end_state *primary)
{
	const struct cfs_agent_step theirs = lead(primary, replica);

	if (theirs.kind == CFS_STEP_SEND)
		return step(CFS_STEP_RECEIVE, theirs.serial);
	return theirs.kind == CFS_STEP_CONFLICT ? theirs : step(CFS_STEP_WAIT, 0);
}

static struct cfs_agent_step between_replicas(const struct cfs_mirror *end,
					      const struct cfs_mirror *other)
{
	if (!end->base.serial || end->base.serial != other->base.serial ||
	    end->term == other->term || end->work != CFS_MIRROR_IDLE ||
	    other->work != CFS_MIRROR_IDLE)
		return conflict(
			"both ends are replicas; run `claudefs mirror promote --force` on one");
	return end->term < other->term ? step(CFS_STEP_TAKE_OVER, end->base.serial) :
					 step(CFS_STEP_WAIT, 0);
}

struct cfs_agent_step cfs_roles_decide(const struct cfs_end_state *own,
				       const struct cfs_end_state *peer)
{
	const struct cfs_mirror *end = &own->mirror, *other = &peer->mirror;
	const struct cfs_agent_step first = prepare(end, other);

	if (first.kind != CFS_STEP_WAIT || prepare(other, end).kind != CFS_STEP_WAIT)
		return first;
	if (is_replica(end))
		return is_replica(other) ? between_replicas(end, other) : follow(end, peer);
	if (is_replica(other))
		return lead(own, other);
	if (end->orders & CFS_ORDER_RESYNC)
		return conflict("both ends were told to resync, but one must remain the primary");
	return conflict(
		"both ends are primaries; run `claudefs mirror resync` on the one that is to become the replica");
}

uint64_t cfs_roles_end_requests(const struct cfs_end_state *end)
{
	const struct cfs_mirror *m = &end->mirror;
	uint64_t words[] = { m->side, m->orders, m->syncs_asked, m->term, end->config_hash };

	cfs_words_convert(words, words, sizeof(words));
	return XXH3_64bits(words, sizeof(words));
}
