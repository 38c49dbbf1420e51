// SPDX-License-Identifier: MIT
/* dialogue.c - see dialogue.h. */
#include "tools/mirror-agent/dialogue.h"

#include "base/backoff.h"
#include "base/log.h"
#include "mirror_config/summary.h"
#include "tools/mirror-agent/exchange.h"
#include "tools/mirror-agent/lane.h"
#include "tools/mirror-agent/pass.h"
#include "tools/mirror-agent/step.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <inttypes.h>

enum { BACKOFF_MIN_MS = 2000, BACKOFF_MAX_MS = 120000, MSEC_PER_SEC = 1000 };

static bool is_top(const struct cfs_mirror *m)
{
	return m->orders & CFS_ORDER_TOP;
}

static int greet(struct cfs_end *end, struct cfs_agent_hello *ret_peer)
{
	const struct cfs_mirror *m = &end->record.mirror;

	if (cfs_end_check(end, cfs_site_read(&end->site, &end->record), "continue"))
		return -ECANCELED;
	end->round_bytes = m->round_bytes;
	end->round_ms =
		cfs_agent_now_ms() - cfs_mirror_lag_seconds(m, end->record.now_ns) * MSEC_PER_SEC;
	end->wants_round = is_top(m); /* the last pass may have left work */
	return cfs_exchange_hello(&end->tunnel, m, CFS_PROTOCOL_DIALOGUE, ret_peer);
}

/* A replica learns from its primary that it is a top. */
static int branch(struct cfs_end *end)
{
	int rc;

	if (!is_top(&cfs_end_side(end, 0)->mirror))
		return cfs_tunnel_reject(&end->tunnel, "state");
	if (!end->own.mirror.side)
		return 0;
	rc = cfs_site_control(&end->site, CFS_MIRROR_BRANCH, (struct cfs_site_request){ 0 }, NULL);
	return cfs_end_check(end, rc, "prepare the replica");
}

static int act(struct cfs_end *end, struct cfs_tree *tree)
{
	const struct cfs_agent_step own = cfs_roles_decide(&end->own, &end->peer);
	const struct cfs_agent_step peer = cfs_roles_decide(&end->peer, &end->own);
	const uint64_t requests = cfs_roles_requests(&end->own, &end->peer);

	if (is_top(&end->own.mirror) != is_top(&end->peer.mirror))
		return branch(end);
	if (cfs_end_side(end, 0)->held == requests)
		return cfs_exchange_await(end);
	if (own.kind == CFS_STEP_CONFLICT)
		return cfs_step_take(end, own) ? -ECANCELED : cfs_exchange_await(end);
	if (own.kind == CFS_STEP_WAIT && peer.kind == CFS_STEP_WAIT) {
		end->backoff = (struct cfs_backoff){ 0 };
		if (cfs_mirror_error_stops_rounds(end->record.error) && cfs_end_report(end, "", 0))
			return -ECANCELED;
		return cfs_exchange_await(end);
	}
	end->stepping = true;
	end->backoff.requests = requests;
	end->backoff.until_ms = 0;
	end->wants_round |= peer.kind == CFS_STEP_YIELD;
	tree->restarts |= own.kind == CFS_STEP_RESTARTED || peer.kind == CFS_STEP_RESTARTED;
	if (is_top(&end->own.mirror) && (own.kind == CFS_STEP_SEND || own.kind == CFS_STEP_RECEIVE))
		return cfs_pass_run(end, tree, own);
	return cfs_step_take(end, own);
}

/* Only the right peer may take the claim from a working connection. */
static void converse(struct cfs_end *end, struct cfs_agent *agent, uint64_t peer)
{
	struct cfs_tree tree = { .surveys.flusher.agent = agent };
	pthread_t monitor;

	if (cfs_end_control(end, CFS_MIRROR_CLAIM, cfs_site_claim(peer, end->record.mirror.side),
			    NULL) ||
	    cfs_end_start_monitor(end, &monitor))
		return;
	cfs_info("mirror %016" PRIx64 ": connected", end->site.id);
	while (!cfs_exchange_states(end) && !act(end, &tree))
		;
	cfs_end_join_monitor(end, monitor);
	cfs_tree_release(&tree);
}

/*
 * One volume that fails must not keep the others of its tree beyond their interval. The error of a
 * promotion must last, though, or its command would not notice it.
 */
static void back_off(struct cfs_end *end)
{
	const struct cfs_mirror *m = &end->own.mirror;
	const bool hurries =
		is_top(m) && !((m->orders | end->peer.mirror.orders) & CFS_ORDER_PROMOTE);
	const uint64_t most_ms = hurries && m->seconds < BACKOFF_MAX_MS / MSEC_PER_SEC ?
					 m->seconds * MSEC_PER_SEC :
					 BACKOFF_MAX_MS;

	end->backoff.delay_ms = cfs_backoff_next(end->backoff.delay_ms, BACKOFF_MIN_MS, most_ms);
	end->backoff.until_ms = cfs_agent_now_ms() + end->backoff.delay_ms;
}

bool cfs_dialogue_run(struct cfs_agent *agent, const struct cfs_site *site,
		      struct cfs_agent_socket *socket, struct cfs_backoff *backoff)
{
	struct cfs_end end = { .site = *site,
			       .exit_fd = agent->exit_fd,
			       .backoff = backoff ? *backoff : (struct cfs_backoff){ 0 },
			       .lock = PTHREAD_MUTEX_INITIALIZER };
	struct cfs_tunnel *tunnel = &end.tunnel;
	struct cfs_agent_hello peer = { .version = 0 };
	bool has_failed_step;

	if (cfs_tunnel_open(tunnel, socket))
		return false;
	if (!greet(&end, &peer) && peer.version == CFS_PROTOCOL_DIALOGUE)
		converse(&end, agent, peer.self);
	if (peer.version == CFS_PROTOCOL_LANE)
		cfs_lane_serve(&end);
	else
		cfs_exchange_conclude(&end);
	cfs_tunnel_close(tunnel);
	has_failed_step = end.stepping && tunnel->state != CFS_TUNNEL_BROKEN;
	if (has_failed_step && tunnel->error[0])
		back_off(&end);
	if (backoff)
		*backoff = end.backoff;
	return has_failed_step;
}
