// SPDX-License-Identifier: MIT
/* lane.c - see lane.h. */
#include "tools/mirror-agent/lane.h"

#include "tools/mirror-agent/exchange.h"
#include "tools/mirror-agent/step.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>

enum { POLL_MS = 20 };

/* The message CFS_TUNNEL_VISIT, as words. */
struct visit {
	uint64_t root, id;
	uint64_t orders; /* for this end */
	uint64_t due;
};

struct outcome {
	bool began, settled;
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

	turn_to(end, 0, 0);
	if (cfs_exchange_config(end, NULL) || cfs_end_start_monitor(end, &monitor))
		return;
	while (!cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_VISIT, &visit, sizeof(visit)))
		attend(end, tree, &visit);
	pthread_join(monitor, NULL);
}

/* ---- side 0 ---- */

struct lanes {
	const struct cfs_end *top; /* constant, except for its tunnel */
	const struct cfs_agent *agent;
	struct cfs_arrangement *arrangement;
	pthread_mutex_t lock; /* for the rest, and for the problems */
	size_t next;
	uint64_t link_bytes;
	atomic_uint running;
};

static struct cfs_pair *take_pair(struct lanes *lanes)
{
	const struct cfs_arrangement *a = lanes->arrangement;
	struct cfs_pair *pair = NULL;

	pthread_mutex_lock(&lanes->lock);
	while (lanes->next < a->n && !a->pairs[lanes->next].visits)
		lanes->next++;
	if (lanes->next < a->n && lanes->top->tunnel.state == CFS_TUNNEL_OPEN)
		pair = &a->pairs[lanes->next++];
	pthread_mutex_unlock(&lanes->lock);
	return pair;
}

static void add_problem(struct lanes *lanes, const struct cfs_pair *pair, const char *text)
{
	pthread_mutex_lock(&lanes->lock);
	cfs_problems_add(&lanes->arrangement->problems, pair->name, "%s", text);
	pthread_mutex_unlock(&lanes->lock);
}

static void visit_pair(struct lanes *lanes, struct cfs_end *end, struct cfs_pair *pair)
{
	const struct visit own = { pair->ends[0].root, pair->id, pair->orders[0], pair->due };
	const struct visit peer = { pair->ends[1].root, pair->id, pair->orders[1], pair->due };
	struct outcome outcome = { .began = false };

	if (!cfs_tunnel_send_words(&end->tunnel, CFS_TUNNEL_VISIT, &peer, sizeof(peer)))
		outcome = attend(end, lanes->top->site.root, &own);
	pair->began |= outcome.began;
	pair->settled = outcome.settled;
	pair->primary = end->own.mirror.role == CFS_MIRROR_REPLICA;
	if (outcome.conflict)
		add_problem(lanes, pair, outcome.conflict);
	else if (end->tunnel.state != CFS_TUNNEL_OPEN && end->tunnel.error[0])
		add_problem(lanes, pair, end->tunnel.error);
}

/* Visits @pair, and further ones until the tunnel stops. False if it did not get that far. */
static bool visit_pairs(struct lanes *lanes, struct cfs_end *end, struct cfs_pair *pair)
{
	const struct cfs_end *top = lanes->top;
	struct cfs_agent_hello hello;
	pthread_t monitor;

	if (cfs_exchange_hello(&end->tunnel, &top->own.mirror, CFS_PROTOCOL_LANE, &hello) ||
	    cfs_exchange_config(end, &top->record) || cfs_end_start_monitor(end, &monitor)) {
		add_problem(lanes, pair, end->tunnel.error);
		return false;
	}
	do
		visit_pair(lanes, end, pair);
	while (end->tunnel.state == CFS_TUNNEL_OPEN && (pair = take_pair(lanes)));
	cfs_tunnel_stop(&end->tunnel);
	pthread_join(monitor, NULL);
	return true;
}

/* Each connection has a session of its own, so that what a failed round has stored becomes garbage. */
static bool run_connection(struct lanes *lanes, struct cfs_pair *pair, unsigned *address)
{
	const struct cfs_end *top = lanes->top;
	struct cfs_end end = { .exit_fd = top->tunnel.stop_fd, .lock = PTHREAD_MUTEX_INITIALIZER };
	struct cfs_attempt attempt = { .error = "the agent cannot open another connection" };
	bool served = false;

	if (cfs_agent_connect(lanes->agent, &end.site.fs)) {
		add_problem(lanes, pair, attempt.error);
		return false;
	}
	if (cfs_handshake_reach(top->site.id, &top->config, address, &attempt) &&
	    !cfs_tunnel_open(&end.tunnel, &attempt.socket)) {
		served = visit_pairs(lanes, &end, pair);
		cfs_tunnel_close(&end.tunnel);
	} else {
		add_problem(lanes, pair, attempt.error);
	}
	claudefs_disconnect(end.site.fs, NULL, 0);
	pthread_mutex_lock(&lanes->lock);
	lanes->link_bytes += end.link_bytes + end.tunnel.bytes;
	pthread_mutex_unlock(&lanes->lock);
	return served;
}

static void *lane_main(void *arg)
{
	struct lanes *lanes = arg;
	struct cfs_pair *pair;
	unsigned address = 0;

	while ((pair = take_pair(lanes)) && run_connection(lanes, pair, &address))
		;
	lanes->running--;
	return NULL;
}

/* A limited bandwidth is that of one lane. Meanwhile the top's keepalives must be read. */
int cfs_lanes_run(struct cfs_end *top, const struct cfs_agent *agent,
		  struct cfs_arrangement *arrangement, uint64_t *ret_link_bytes)
{
	struct lanes lanes = { .top = top,
			       .agent = agent,
			       .arrangement = arrangement,
			       .lock = PTHREAD_MUTEX_INITIALIZER };
	const unsigned most = top->config.bandwidth ? 1 : CFS_LANES_MAX;
	pthread_t threads[CFS_LANES_MAX];
	unsigned n = 0;
	int rc = 0;

	for (size_t i = 0; !rc && i < arrangement->n && n < most; i++) {
		if (!arrangement->pairs[i].visits)
			continue;
		lanes.running++;
		rc = cfs_end_check(top, -pthread_create(&threads[n], NULL, lane_main, &lanes),
				   "start a thread");
		n += !rc;
	}
	while (!rc && lanes.running)
		if (cfs_tunnel_peek(&top->tunnel, POLL_MS))
			rc = cfs_tunnel_reject(&top->tunnel, "message");
	while (n)
		pthread_join(threads[--n], NULL);
	*ret_link_bytes = lanes.link_bytes;
	return top->tunnel.state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}
