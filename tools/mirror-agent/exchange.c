// SPDX-License-Identifier: MIT
/* exchange.c - see exchange.h. */
#include "tools/mirror-agent/exchange.h"

#include "base/log.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <inttypes.h>

enum { POLL_MS = 100, MSEC_PER_SEC = 1000 };

int cfs_exchange_hello(struct cfs_tunnel *tunnel, const struct cfs_mirror *own,
		       enum cfs_protocol protocol, struct cfs_agent_hello *ret_peer)
{
	const bool takes_lanes = own->side && own->peer && own->orders & CFS_ORDER_TOP;
	struct cfs_agent_hello hello = { protocol, own->id, own->side, own->self, own->peer };

	if (cfs_tunnel_send_words(tunnel, CFS_TUNNEL_HELLO, &hello, sizeof(hello)) ||
	    cfs_tunnel_receive_words(tunnel, CFS_TUNNEL_HELLO, &hello, sizeof(hello)))
		return -ECANCELED;
	if (hello.version != CFS_PROTOCOL_DIALOGUE &&
	    (hello.version != CFS_PROTOCOL_LANE || !takes_lanes))
		return cfs_tunnel_fail(tunnel,
				       "the agents use protocol versions %d and %" PRIu64
				       "; upgrade the older one",
				       CFS_PROTOCOL_DIALOGUE, hello.version);
	if (hello.id != own->id || hello.side != (own->side ^ 1) || !hello.self)
		return cfs_tunnel_reject(tunnel, "hello");
	if ((own->peer && own->peer != hello.self) || (hello.peer && hello.peer != own->self))
		return cfs_tunnel_fail(
			tunnel,
			"the token is already paired with another volume; add a new replica");
	*ret_peer = hello;
	return 0;
}

/* By the agent's monotonic clock. */
static bool is_due(const struct cfs_end *end)
{
	return !(end->record.mirror.orders & CFS_ORDER_MEMBER) &&
	       (cfs_agent_now_ms() - end->round_ms) / MSEC_PER_SEC >= end->record.mirror.seconds;
}

/* Without the counters, whose changes need no exchange. */
static int read_state(struct cfs_end *end, struct cfs_end_state *ret_state)
{
	struct cfs_mirror *m = &ret_state->mirror;

	if (cfs_end_read(end, &end->record))
		return -ECANCELED;
	*ret_state = (struct cfs_end_state){
		.mirror = end->record.mirror,
		.due = end->record.mirror.role == CFS_MIRROR_PRIMARY &&
		       (end->wants_round || is_due(end)),
		.caught_up = end->caught_up,
		.config_hash = end->record.config_hash,
		.held = cfs_agent_now_ms() < end->backoff.until_ms ? end->backoff.requests : 0,
	};
	m->agent = CFS_AGENT_FEATURES | (end->is_at_level_6 ? CFS_AGENT_LEVEL_6 : 0);
	m->contact_ns = m->link_bytes = m->round_bytes = 0;
	return 0;
}

int cfs_exchange_config(struct cfs_end *end, const struct cfs_site_record *record)
{
	char received[CFS_MIRROR_CONFIG_MAX];
	const char *json = record ? record->config : received;
	const int len = record ? (int)record->config_len :
				 cfs_tunnel_receive(&end->tunnel, CFS_TUNNEL_CONFIG, received,
						    sizeof(received));

	if (record && cfs_tunnel_send(&end->tunnel, CFS_TUNNEL_CONFIG, json, (size_t)len))
		return -ECANCELED;
	if (len < 0 || cfs_mirror_config_decode(json, (size_t)len, &end->config))
		return cfs_tunnel_reject(&end->tunnel, "configuration");
	end->tunnel.bandwidth = end->config.bandwidth;
	return 0;
}

static bool is_valid_peer(const struct cfs_mirror *peer, const struct cfs_mirror *own)
{
	return peer->self == own->peer && peer->side == (own->side ^ 1) &&
	       peer->role >= CFS_MIRROR_PRIMARY && peer->role <= CFS_MIRROR_REPLICA &&
	       peer->work <= CFS_MIRROR_REVERTING && peer->cursor.phase <= CFS_DIFF_END &&
	       peer->term <= INT64_MAX;
}

int cfs_exchange_states(struct cfs_end *end)
{
	uint64_t seconds;

	end->is_at_level_6 = end->is_at_level_6 || cfs_site_is_at_level_6(&end->site);
	if (read_state(end, &end->own) ||
	    cfs_tunnel_send_words(&end->tunnel, CFS_TUNNEL_STATE, &end->own, sizeof(end->own)) ||
	    cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_STATE, &end->peer, sizeof(end->peer)))
		return -ECANCELED;
	end->stepping = false;
	end->has_lifted &= end->own.mirror.role == CFS_MIRROR_REPLICA;
	if (!is_valid_peer(&end->peer.mirror, &end->own.mirror))
		return cfs_tunnel_reject(&end->tunnel, "state");
	if (~end->peer.mirror.agent & CFS_AGENT_FEATURES)
		return cfs_tunnel_fail(
			&end->tunnel,
			"the other site's agent is older than release 0.5: upgrade it");
	if (end->own.mirror.orders & CFS_ORDER_MEMBER) /* its lane has the settings */
		return 0;
	if (cfs_end_side(end, 0)->config_hash != end->config_hash &&
	    cfs_exchange_config(end, end->own.mirror.side ? NULL : &end->record))
		return -ECANCELED;
	end->config_hash = cfs_end_side(end, 0)->config_hash;
	if (!(end->peer.mirror.orders & CFS_ORDER_PROMOTE)) {
		end->caught_up = false;
		end->catch_ups = 0;
	}
	seconds = cfs_end_side(end, 0)->mirror.seconds;
	if (seconds == end->own.mirror.seconds)
		return 0;
	return cfs_end_control(
		end, CFS_MIRROR_CONFIGURE,
		(struct cfs_site_request){ .args.mirror.configure.interval_s = seconds }, NULL);
}

int cfs_exchange_await(struct cfs_end *end)
{
	struct cfs_end_state now;

	do {
		const int type = cfs_tunnel_peek(&end->tunnel, POLL_MS);

		if (type)
			return cfs_min(type, 0);
		if (read_state(end, &now))
			return -ECANCELED;
	} while (!memcmp(&now, &end->own, sizeof(now)));
	return 0;
}

void cfs_exchange_conclude(struct cfs_end *end)
{
	const char *error = end->tunnel.error[0] ? end->tunnel.error : NULL;

	if (!cfs_site_is_responsive(&end->site) || cfs_end_read(end, &end->record)) {
		if (error)
			cfs_info("mirror %016" PRIx64 ": disconnected: %s", end->site.id, error);
		return;
	}
	/* It has not handed over, so the peer cannot take over. Users need not wait for the link. */
	if (end->record.mirror.role == CFS_MIRROR_FROZEN) {
		const int rc = cfs_site_control(&end->site, CFS_MIRROR_THAW,
						(struct cfs_site_request){ 0 }, NULL);

		if (rc)
			cfs_warn("mirror %016" PRIx64 ": the volume stays frozen: %s", end->site.id,
				 strerror(-rc));
	}
	cfs_end_report(end, error, 0);
}
