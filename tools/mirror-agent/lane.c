// SPDX-License-Identifier: MIT
/* lane.c - see lane.h. */
#include "tools/mirror-agent/lane.h"

#include "tools/mirror-agent/exchange.h"
#include "tools/mirror-agent/step.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { POLL_MS = 20, CROWDED_MS = 1000 /* after a pass that has run out of lanes */ };

/* The message CFS_TUNNEL_VISIT, as words. */
struct visit {
	uint64_t root, id;
	uint64_t orders; /* for this end */
	uint64_t due;
};

struct outcome {
	bool began, settled, vanished;
	const char *conflict;
};

/* ---- either side ---- */

static void turn_to(struct cfs_end *end, uint64_t root, uint64_t id)
{
	pthread_mutex_lock(&end->lock);
	end->site.root = root;
	end->site.id = id;
	end->reported_ms = cfs_agent_now_ms();
	pthread_mutex_unlock(&end->lock);
}

static int claim(struct cfs_end *end, uint64_t tree, const struct visit *visit)
{
	const struct cfs_site member = { end->site.fs, visit->root, visit->id };
	const struct cfs_mirror *m = &end->record.mirror;
	uint64_t found;
	int rc = cfs_site_read(&member, &end->record);

	if (!rc)
		rc = cfs_site_tree(&member, &found);
	if (!rc && (found != tree || !(m->orders & CFS_ORDER_MEMBER)))
		rc = -ENOKEY;
	if (!rc)
		rc = cfs_site_control(&member, CFS_MIRROR_CLAIM, cfs_site_claim(0, true), NULL);
	if (cfs_end_has_vanished(end, &member, rc))
		return cfs_tunnel_fail(&end->tunnel, CFS_END_VANISHED);
	if (rc)
		return cfs_end_check(end, rc, "claim it");
	end->round_bytes = m->round_bytes;
	turn_to(end, member.root, member.id);
	return 0;
}

/* A promotion is ordered for one visit. A resync stays, since it may be an administrator's. */
static int give_orders(struct cfs_end *end, uint64_t orders)
{
	const uint64_t had = end->record.mirror.orders;
	const struct cfs_mirror_order_args order = {
		.set = orders & ~had & (CFS_ORDER_PROMOTE | CFS_ORDER_RESYNC),
		.clear = had & ~orders & CFS_ORDER_PROMOTE,
	};

	if (!order.set && !order.clear)
		return 0;
	return cfs_end_control(end, CFS_MIRROR_ORDER,
			       (struct cfs_site_request){ .args.mirror.order = order }, NULL);
}

static void take_steps(struct cfs_end *end, struct outcome *outcome)
{
	while (!end->suspended && !cfs_exchange_states(end)) {
		const struct cfs_agent_step own = cfs_roles_decide(&end->own, &end->peer);
		const struct cfs_agent_step peer = cfs_roles_decide(&end->peer, &end->own);

		if (own.kind == CFS_STEP_WAIT && peer.kind == CFS_STEP_WAIT) {
			outcome->settled = !end->record.error[0] || !cfs_end_report(end, "", 0);
			return;
		}
		outcome->began |=
			(own.kind == CFS_STEP_SEND || own.kind == CFS_STEP_RECEIVE) && !own.serial;
		outcome->conflict = own.conflict ? own.conflict : peer.conflict;
		if (cfs_step_take(end, own) || outcome->conflict)
			return;
	}
}

/* The pass before a promotion has caught up, so a member is frozen at once. */
static struct outcome attend(struct cfs_end *end, uint64_t tree, const struct visit *visit)
{
	struct outcome outcome = { .began = false };

	end->wants_round = visit->due;
	end->caught_up = true;
	end->suspended = false;
	if (claim(end, tree, visit))
		return outcome;
	if (!give_orders(end, visit->orders))
		take_steps(end, &outcome);
	if (!outcome.settled)
		cfs_exchange_conclude(end);
	turn_to(end, 0, 0);
	return outcome;
}

/* ---- side 1 ---- */

void cfs_lane_serve(struct cfs_end *end)
{
	const uint64_t tree = end->site.root;
	struct visit visit;
	pthread_t monitor;

	end->is_lane = true;
	turn_to(end, 0, 0);
	if (cfs_exchange_config(end, NULL) || cfs_end_start_monitor(end, &monitor))
		return;
	while (!cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_VISIT, &visit, sizeof(visit)))
		attend(end, tree, &visit);
	cfs_end_join_monitor(end, monitor);
}

/* ---- side 0 ---- */

enum lane_state { LANE_UNUSED, LANE_ACTIVE, LANE_STRAGGLES, LANE_ENDED /* as a straggler */ };

/* What its thread needs of the top is copied, because a straggler may outlast that. */
struct lane {
	struct cfs_lanes *lanes;
	struct cfs_site_record top;
	struct cfs_mirror_config config;
	uint64_t tree;
	int exit_fd;

	/* Under the lock: */
	enum lane_state state;
	struct cfs_pair *visited; /* in the arrangement, while the lane is active */
	struct cfs_pair pair; /* a copy, with the outcome */
	uint64_t cycle_ms;
	const struct cfs_tunnel *tunnel; /* during a visit */
};

struct cfs_lanes {
	struct cfs_agent *agent;
	pthread_mutex_t lock; /* for the rest, and for the arrangement */
	unsigned refs; /* the owner's, and one for each thread */
	struct cfs_arrangement *arrangement; /* NULL once no further visit is to begin */
	size_t next;
	unsigned unreachable; /* lanes of this pass that could not connect */
	uint64_t link_bytes;
	struct lane of[CFS_LANES_MAX];
};

struct cfs_lanes *cfs_lanes_new(struct cfs_agent *agent)
{
	struct cfs_lanes *lanes = calloc(1, sizeof(*lanes));

	if (!lanes)
		return NULL;
	lanes->agent = agent;
	pthread_mutex_init(&lanes->lock, NULL);
	lanes->refs = 1;
	return lanes;
}

void cfs_lanes_put(struct cfs_lanes *lanes)
{
	bool is_last;

	if (!lanes)
		return;
	pthread_mutex_lock(&lanes->lock);
	is_last = !--lanes->refs;
	pthread_mutex_unlock(&lanes->lock);
	if (is_last)
		free(lanes);
}

static bool has_pairs_locked(struct cfs_lanes *lanes)
{
	const struct cfs_arrangement *a = lanes->arrangement;

	while (a && lanes->next < a->n && !a->pairs[lanes->next].visits)
		lanes->next++;
	return a && lanes->next < a->n;
}

static bool take_pair_locked(struct lane *lane)
{
	struct cfs_lanes *lanes = lane->lanes;

	if (lane->state != LANE_ACTIVE || !has_pairs_locked(lanes))
		return false;
	lane->visited = &lanes->arrangement->pairs[lanes->next++];
	lane->pair = *lane->visited;
	return true;
}

/* ---- a lane's thread ---- */

static bool take_pair(struct lane *lane)
{
	bool found;

	pthread_mutex_lock(&lane->lanes->lock);
	found = take_pair_locked(lane);
	pthread_mutex_unlock(&lane->lanes->lock);
	return found;
}

static void set_tunnel(struct lane *lane, const struct cfs_tunnel *tunnel)
{
	pthread_mutex_lock(&lane->lanes->lock);
	lane->tunnel = tunnel;
	pthread_mutex_unlock(&lane->lanes->lock);
}

/* @problem may be NULL. That of a straggler is in its member's record. */
static void end_visit(struct lane *lane, struct outcome outcome, unsigned primary,
		      const char *problem)
{
	struct cfs_lanes *lanes = lane->lanes;

	pthread_mutex_lock(&lanes->lock);
	lane->tunnel = NULL;
	lane->pair.began |= outcome.began;
	lane->pair.settled = outcome.settled;
	lane->pair.vanished = outcome.vanished;
	lane->pair.primary = primary;
	if (lane->state == LANE_ACTIVE && lanes->arrangement) {
		*lane->visited = lane->pair;
		if (problem)
			cfs_problems_add(&lanes->arrangement->problems, lane->pair.path.text, "%s",
					 problem);
	}
	pthread_mutex_unlock(&lanes->lock);
}

static void give_up(struct lane *lane, const char *problem)
{
	pthread_mutex_lock(&lane->lanes->lock);
	lane->lanes->unreachable++;
	pthread_mutex_unlock(&lane->lanes->lock);
	end_visit(lane, (struct outcome){ .began = false }, 0, problem);
}

/* The peer's errors have a prefix. */
static bool is_vanished(const char *error)
{
	const size_t len = strlen(error), tail = strlen(CFS_END_VANISHED);

	return len >= tail && strcmp(error + len - tail, CFS_END_VANISHED) == 0;
}

static void visit_pair(struct lane *lane, struct cfs_end *end)
{
	const struct cfs_pair *pair = &lane->pair;
	const struct visit own = { pair->ends[0].root, pair->id, pair->orders[0], pair->due };
	const struct visit peer = { pair->ends[1].root, pair->id, pair->orders[1], pair->due };
	struct outcome outcome = { .began = false };
	bool has_failed;

	if (!cfs_tunnel_send_words(&end->tunnel, CFS_TUNNEL_VISIT, &peer, sizeof(peer))) {
		set_tunnel(lane, &end->tunnel);
		outcome = attend(end, lane->tree, &own);
	}
	has_failed = end->tunnel.state != CFS_TUNNEL_OPEN && end->tunnel.error[0];
	outcome.vanished = has_failed && is_vanished(end->tunnel.error);
	has_failed &= !outcome.vanished;
	end_visit(lane, outcome, end->own.mirror.role == CFS_MIRROR_REPLICA,
		  outcome.conflict   ?:
			  has_failed ? end->tunnel.error :
				       NULL);
}

/* Visits the lane's pair, and further ones until the tunnel stops. False if it did not get that far. */
static bool visit_pairs(struct lane *lane, struct cfs_end *end)
{
	struct cfs_agent_hello hello;
	pthread_t monitor;

	if (cfs_exchange_hello(&end->tunnel, &lane->top.mirror, CFS_PROTOCOL_LANE, &hello) ||
	    cfs_exchange_config(end, &lane->top) || cfs_end_start_monitor(end, &monitor)) {
		give_up(lane, end->tunnel.error);
		return false;
	}
	do
		visit_pair(lane, end);
	while (end->tunnel.state == CFS_TUNNEL_OPEN && take_pair(lane));
	cfs_tunnel_stop(&end->tunnel);
	cfs_end_join_monitor(end, monitor);
	return true;
}

/* Each connection has a session of its own, so that what a failed round has stored becomes garbage. */
static bool run_connection(struct lane *lane, unsigned *address)
{
	struct cfs_lanes *lanes = lane->lanes;
	struct cfs_end end = { .is_lane = true,
			       .exit_fd = lane->exit_fd,
			       .lock = PTHREAD_MUTEX_INITIALIZER };
	struct cfs_attempt attempt = { .error = "the agent cannot open another connection" };
	bool served = false;

	if (cfs_agent_connect(lanes->agent, &end.site.fs)) {
		give_up(lane, attempt.error);
		return false;
	}
	if (cfs_handshake_reach(lane->top.mirror.id, &lane->config, address, &attempt) &&
	    !cfs_tunnel_open(&end.tunnel, &attempt.socket)) {
		served = visit_pairs(lane, &end);
		cfs_tunnel_close(&end.tunnel);
	} else {
		give_up(lane, attempt.error);
	}
	claudefs_disconnect(end.site.fs, NULL, 0);
	pthread_mutex_lock(&lanes->lock);
	lanes->link_bytes += end.link_bytes + end.tunnel.bytes;
	pthread_mutex_unlock(&lanes->lock);
	return served;
}

static void lane_main(void *arg)
{
	struct lane *lane = *(struct lane **)arg;
	struct cfs_lanes *lanes = lane->lanes;
	unsigned address = 0;

	while (run_connection(lane, &address) && take_pair(lane))
		;
	close(lane->exit_fd);
	pthread_mutex_lock(&lanes->lock);
	lane->state = lane->state == LANE_ACTIVE ? LANE_UNUSED : LANE_ENDED;
	pthread_mutex_unlock(&lanes->lock);
	cfs_lanes_put(lanes);
}

/* ---- the pass's thread ---- */

static struct cfs_pair *find_pair(const struct lane *lane, struct cfs_pair *pairs, size_t n)
{
	return n ? bsearch(&lane->pair, pairs, n, sizeof(*pairs), cfs_pair_compare) : NULL;
}

void cfs_lanes_collect(struct cfs_lanes *lanes, uint64_t cycle_ms, struct cfs_pair *pairs, size_t n)
{
	pthread_mutex_lock(&lanes->lock);
	for (struct lane *lane = lanes->of; lane < lanes->of + CFS_LANES_MAX; lane++) {
		struct cfs_pair *pair;

		if (lane->state != LANE_ENDED)
			continue;
		lane->state = LANE_UNUSED;
		pair = lane->cycle_ms == cycle_ms ? find_pair(lane, pairs, n) : NULL;
		if (!pair)
			continue;
		pair->began |= lane->pair.began;
		pair->settled = lane->pair.settled;
		pair->primary = lane->pair.primary;
	}
	pthread_mutex_unlock(&lanes->lock);
}

static int start_locked(struct lane *lane, struct cfs_lanes *lanes, const struct cfs_end *top,
			uint64_t cycle_ms)
{
	*lane = (struct lane){ .lanes = lanes,
			       .top = top->record,
			       .config = top->config,
			       .tree = top->site.root,
			       .exit_fd = fcntl(top->tunnel.stop_fd, F_DUPFD_CLOEXEC, 0),
			       .cycle_ms = cycle_ms };
	if (lane->exit_fd < 0)
		return -errno;
	lane->state = LANE_ACTIVE;
	take_pair_locked(lane);
	if (cfs_agent_spawn(lanes->agent, lane_main, &lane, sizeof(struct lane *))) {
		lanes->refs++;
		return 0;
	}
	lane->state = LANE_UNUSED;
	close(lane->exit_fd);
	return -EAGAIN;
}

static unsigned count_locked(const struct cfs_lanes *lanes, enum lane_state state)
{
	unsigned n = 0;

	for (const struct lane *lane = lanes->of; lane < lanes->of + CFS_LANES_MAX; lane++)
		n += lane->state == state;
	return n;
}

/* Returns the number of active lanes, or -errno. A limited bandwidth is that of one lane. */
static int supervise_locked(struct cfs_lanes *lanes, const struct cfs_end *top, uint64_t cycle_ms)
{
	const unsigned most = top->config.bandwidth ? 1 : CFS_LANES_ACTIVE;
	int rc = 0;

	for (struct lane *lane = lanes->of; !rc && lane < lanes->of + CFS_LANES_MAX; lane++) {
		if (lane->state == LANE_ACTIVE && lane->tunnel &&
		    cfs_agent_now_ms() >= lane->tunnel->message_ms + CFS_STRAGGLER_MS)
			lane->state = LANE_STRAGGLES;
		if (lane->state == LANE_UNUSED && has_pairs_locked(lanes) &&
		    count_locked(lanes, LANE_ACTIVE) + lanes->unreachable < most)
			rc = start_locked(lane, lanes, top, cycle_ms);
	}
	return rc ? rc : (int)count_locked(lanes, LANE_ACTIVE);
}

/* A straggler that has ended counts until it is collected, since the survey may be older. */
static void note_stragglers_locked(const struct cfs_lanes *lanes, struct cfs_arrangement *a)
{
	for (const struct lane *lane = lanes->of; lane < lanes->of + CFS_LANES_MAX; lane++) {
		struct cfs_pair *pair = lane->state == LANE_STRAGGLES || lane->state == LANE_ENDED ?
						find_pair(lane, a->pairs, a->n) :
						NULL;

		if (!pair)
			continue;
		pair->straggles = true;
		pair->visits = false;
	}
}

/* Meanwhile the top's keepalives must be read. */
static int await_active(struct cfs_lanes *lanes, struct cfs_end *top, uint64_t cycle_ms)
{
	for (;;) {
		int active;

		pthread_mutex_lock(&lanes->lock);
		active = supervise_locked(lanes, top, cycle_ms);
		pthread_mutex_unlock(&lanes->lock);
		if (active <= 0)
			return cfs_end_check(top, active, "start a thread");
		if (cfs_tunnel_peek(&top->tunnel, POLL_MS))
			return cfs_tunnel_reject(&top->tunnel, "message");
	}
}

int cfs_lanes_run(struct cfs_lanes *lanes, struct cfs_end *top, uint64_t cycle_ms,
		  struct cfs_arrangement *arrangement, uint64_t *ret_link_bytes)
{
	bool is_crowded;
	int rc;

	pthread_mutex_lock(&lanes->lock);
	note_stragglers_locked(lanes, arrangement);
	lanes->arrangement = arrangement;
	lanes->next = lanes->unreachable = 0;
	pthread_mutex_unlock(&lanes->lock);

	rc = await_active(lanes, top, cycle_ms);

	pthread_mutex_lock(&lanes->lock);
	is_crowded = has_pairs_locked(lanes) && !lanes->unreachable;
	lanes->arrangement = NULL;
	note_stragglers_locked(lanes, arrangement);
	*ret_link_bytes = lanes->link_bytes;
	lanes->link_bytes = 0;
	pthread_mutex_unlock(&lanes->lock);
	if (is_crowded)
		cfs_agent_sleep(top->tunnel.stop_fd, CROWDED_MS);
	return rc;
}
