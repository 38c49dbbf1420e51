/* SPDX-License-Identifier: MIT */
/* health.c - the health monitor's life cycle, the quorum, and a follower's copy of the report. */
#include "server/cluster/health_i.h"
#include "server/cluster/members_i.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define SCAN_PAUSE_NS (2 * CFS_NSEC_PER_MSEC) /* between two steps of a scan */

bool cfs_health_has_quorum(const struct cfs_health *h)
{
	const struct node_members *members = h->node->members;
	struct cfs_raft_stat raft;

	if (h->node->phase != NODE_SERVING)
		return false;
	/* A leader steps down when a majority has been silent for an election timeout. */
	cfs_raft_log_stat(h->node->raft, &raft);
	for (unsigned i = 0; raft.leader && i < members->count; i++)
		if (members->m[i].id == raft.leader)
			return cfs_member_is_here(members, &members->m[i]);
	return false;
}

/* Whether this server is the leader. If so, the state of the probes is brought up to date. */
static bool refresh_if_leader(struct cfs_health *h)
{
	const struct cfs_node *node = h->node;

	if (node->phase != NODE_SERVING || !cfs_node_is_leader(node) || !node->map)
		return false;
	if (h->term != node->raft_term) {
		h->term = node->raft_term;
		memset(&h->scan, 0, sizeof(h->scan));
		h->probe.n_members = 0;
		h->probe.active = false;
	}
	cfs_health_probe_refresh(h);
	return true;
}

static void report_fetched(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct health_copy *copy = call->user;

	copy->calling = false;
	json_decref(copy->report);
	copy->report = NULL;
	if (err || reply->hdr.status)
		return;
	copy->report = json_loadb((const char *)reply->body, cfs_le32_to_cpu(reply->hdr.body_len),
				  0, NULL);
	copy->generation = cfs_le64_to_cpu(copy->req.generation);
	copy->fetched_ns = copy->asked_ns;
}

static void fetch_report(struct cfs_health *h)
{
	struct health_copy *copy = &h->copy;
	struct cfs_raft_stat raft;

	cfs_raft_log_stat(h->node->raft, &raft);
	if (copy->calling || !raft.leader || raft.leader == raft.id || !raft.leader_addr[0])
		return;
	copy->req.member = cfs_cpu_to_le64(raft.id);
	copy->req.generation = cfs_cpu_to_le64(h->local.generation);
	copy->asked_ns = health_now(h);
	copy->call = (struct cfs_peer_call){ .opcode = CFS_OP_HEALTH_REPORT,
					     .body = &copy->req,
					     .body_len = sizeof(copy->req),
					     .done = report_fetched,
					     .user = copy };
	copy->calling = !cfs_peer_call(h->node->peers, raft.leader_addr, &copy->call);
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_health *h = cfs_container_of(timer, struct cfs_health, timer);

	if (h->node->phase != NODE_SERVING)
		return;
	if (!refresh_if_leader(h)) {
		fetch_report(h);
		cfs_health_schedule(h, HEALTH_TICK_NS);
		return;
	}
	if (!h->probe.active) {
		cfs_health_scan_step(h);
		cfs_health_probe_begin(h);
	}
	if (!cfs_health_probe_end(h)) {
		cfs_health_schedule(h, HEALTH_TICK_NS);
		return;
	}
	cfs_health_scan_count(h);
	cfs_health_schedule(h, h->scan.phase == HEALTH_IDLE ? HEALTH_TICK_NS : SCAN_PAUSE_NS);
}

void cfs_health_schedule(struct cfs_health *h, uint64_t delay_ns)
{
	if (!h->closed)
		cfs_timer_set(h->node->p.clock, &h->timer, health_now(h) + delay_ns);
}

json_t *cfs_health_json(struct cfs_health *h)
{
	const struct health_copy *copy = &h->copy;

	if (!cfs_health_has_quorum(h))
		return cfs_health_bare_report(
			"unavailable", "no quorum: this server has no contact with a leader");
	if (refresh_if_leader(h))
		return cfs_health_leader_report(h);
	if (json_is_object(copy->report) && copy->generation == h->local.generation &&
	    health_now(h) < copy->fetched_ns + HEALTH_SILENT_NS)
		return json_deep_copy(copy->report);
	return cfs_health_bare_report("unknown", "waiting for the leader's report");
}

void cfs_health_on_report(struct cfs_health *h, struct node_conn *nc, const struct cfs_msg *msg)
{
	struct health_report_req req;
	json_t *report;
	char *text;

	if (cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(req)) {
		cfs_node_reply(nc, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	if (!refresh_if_leader(h)) {
		cfs_node_reply(nc, &msg->hdr, CFS_E_NOTLEADER, NULL, 0);
		return;
	}
	/* The follower may know of a loss that the next probe has yet to find. */
	memcpy(&req, msg->body, sizeof(req));
	for (unsigned i = 0; i < h->probe.n_members; i++) {
		const struct health_member *member = &h->probe.members[i];

		if (member->up && member->id == cfs_le64_to_cpu(req.member))
			h->changes += member->answer.rep.generation != req.generation;
	}
	report = cfs_health_leader_report(h);
	text = report ? json_dumps(report, JSON_COMPACT) : NULL;
	if (text && strlen(text) <= CFS_BODY_MAX)
		cfs_node_reply(nc, &msg->hdr, 0, text, (uint32_t)strlen(text));
	else
		cfs_node_reply(nc, &msg->hdr, ENOMEM, NULL, 0);
	free(text);
	json_decref(report);
}

struct cfs_health *cfs_health_new(struct cfs_node *node)
{
	struct cfs_health *h = calloc(1, sizeof(*h));

	if (!h)
		return NULL;
	h->node = node;
	h->timer.fn = tick;
	h->local.generation = cfs_clock_real_ns(node->p.clock); /* differs after each restart */
	return h;
}

void cfs_health_start(struct cfs_health *h)
{
	cfs_health_schedule(h, HEALTH_TICK_NS / 10);
}

void cfs_health_close(struct cfs_health *h)
{
	if (!h)
		return;
	h->closed = true;
	cfs_timer_cancel(h->node->p.clock, &h->timer);
}

void cfs_health_free(struct cfs_health *h)
{
	if (!h)
		return;
	cfs_health_close(h);
	json_decref(h->copy.report);
	free(h);
}
