// SPDX-License-Identifier: MIT
/*
 * services.c - the requests that shard 0 serves beyond those of every member: for the node's targets
 * and for the cluster. Main reactor only.
 */
#include "server/cluster/s3.h"
#include "server/cluster/shards/coordinator.h"
#include "server/cluster/vitals/prober.h"
#include "server/member/clients.h"
#include "server/member/forward.h"
#include "server/node/access_check.h"
#include "server/node/node_i.h"
#include "server/node/online_disks.h"
#include "server/node/revocations.h"
#include "server/node/usage.h"
#include "tls/creds.h"

#include <claudefs/wire_preview.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct cfs_node *node_of(const struct cfs_port *port)
{
	return port->replica->arg;
}

/* Without TLS everybody is one. */
static bool is_admin(const struct cfs_port *port)
{
	const struct cfs_identity *who = port->caller->conn->who;

	return !who || who->role >= CFS_CERT_ADMIN;
}

static void reply(const struct cfs_port *port, const struct cfs_msg *msg, uint32_t status,
		  const char *text)
{
	cfs_caller_reply(port->caller, &msg->hdr, status, text, (uint32_t)strlen(text));
}

/* ---- the node ---- */

static void on_object(struct cfs_port *port, struct cfs_msg *msg)
{
	const uint64_t session = cfs_le64_to_cpu(msg->hdr.session);

	/* An evicted client learns it early here; what it writes elsewhere becomes garbage. */
	if (cfs_le16_to_cpu(msg->hdr.opcode) == CFS_OP_OBJ_WRITE && !port->caller->is_server &&
	    cfs_replica_leads(port->replica) && !cfs_shard_of(session) &&
	    !cfs_meta_session_exists(port->replica->meta, session))
		reply(port, msg, CFS_E_BADSESSION, "");
	else
		cfs_serve_object(port->caller, msg);
}

static void on_access(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_access_serve(node_of(port), port->caller, msg);
}

static void on_status(struct cfs_port *port, struct cfs_msg *msg)
{
	char *text = cfs_node_status(node_of(port));

	if (text && strlen(text) <= CFS_BODY_MAX)
		reply(port, msg, 0, text);
	else
		reply(port, msg, ENOMEM, "");
	free(text);
}

static void on_revocations(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_revocations_serve(node_of(port)->revocations, port->caller, msg);
}

/* ---- the cluster ---- */

static void on_targets(struct cfs_port *port, struct cfs_msg *msg)
{
	if (cfs_members_heard(&node_of(port)->cluster, msg))
		cfs_caller_refuse(port->caller, "malformed list of targets");
}

static void on_node_report(struct cfs_port *port, struct cfs_msg *msg)
{
	struct cfs_report_reply rep = { .verdict = cfs_cpu_to_le32(CFS_VERDICT_NONE) };
	struct node_conn *nc = cfs_container_of(port, struct node_conn, conn.port);
	struct cfs_node *n = node_of(port);
	struct cfs_report report;

	if (cfs_report_decode(msg->body, cfs_le32_to_cpu(msg->hdr.body_len), &report)) {
		reply(port, msg, CFS_E_PROTO, "");
		return;
	}
	memcpy(nc->reporter, report.head.addr, sizeof(nc->reporter));
	cfs_membership_on_report(n->cluster.membership, &report, &rep);
	if (!cfs_cluster_leader_addr(&n->cluster, rep.leader) && n->root->raft_leads)
		snprintf(rep.leader, sizeof(rep.leader), "%s", n->host.advertise);
	cfs_caller_reply(port->caller, &msg->hdr, 0, &rep, sizeof(rep));
}

static void on_node_name(struct cfs_port *port, struct cfs_msg *msg)
{
	reply(port, msg,
	      cfs_names_receive(node_of(port)->cluster.names, msg->body,
				cfs_le32_to_cpu(msg->hdr.body_len)),
	      "");
}

static void on_link_probe(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_prober_serve(port->caller, msg);
}

static void on_vitals(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_vitals_serve(node_of(port)->cluster.vitals, port->caller, msg);
}

static void on_client_vitals(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_vitals_serve_client(node_of(port)->cluster.vitals, port->caller, CFS_REPORT_DIRECT,
				msg);
}

static void on_vitals_to_relay(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_vitals_serve_client(node_of(port)->cluster.vitals, port->caller, CFS_REPORT_TO_RELAY,
				msg);
}

static void on_relayed_vitals(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_vitals_serve_client(node_of(port)->cluster.vitals, port->caller, CFS_REPORT_RELAYED,
				msg);
}

static void on_shard_report(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_coordinator_serve(node_of(port)->cluster.coordinator, port->caller, msg);
}

static void on_health(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_health_on_report(node_of(port)->cluster.health, port->caller, msg);
}

static void on_events(struct cfs_port *port, struct cfs_msg *msg)
{
	if (is_admin(port))
		cfs_events_serve(node_of(port)->cluster.events, port->caller, msg);
	else
		reply(port, msg, EPERM, "");
}

static void on_usage_list(struct cfs_port *port, struct cfs_msg *msg)
{
	char leader[CFS_ADDR_BYTES] = "";

	if (!is_admin(port)) {
		reply(port, msg, EACCES, "that takes the certificate of an admin or a server");
	} else if (cfs_replica_leads(port->replica)) {
		cfs_host_reply_json(port->caller, &msg->hdr, cfs_node_usage_json(node_of(port)));
	} else {
		cfs_cluster_leader_addr(&node_of(port)->cluster, leader);
		reply(port, msg, CFS_E_NOTLEADER, leader);
	}
}

static void on_s3(struct cfs_port *port, struct cfs_msg *msg)
{
	if (is_admin(port))
		cfs_events_s3_command(&node_of(port)->cluster, port->caller, msg);
	cfs_cluster_s3_command(&node_of(port)->cluster, port->caller, msg, is_admin(port));
}

static void on_locate(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_cluster_s3_locate(&node_of(port)->cluster, port->caller, msg);
}

/* Of a leader. */
static struct json_t *list_json(struct cfs_cluster_node *cluster, uint32_t action)
{
	if (action == CFS_MEMBER_SHARD_LIST)
		return cfs_shards_json(cluster->coordinator, true);
	return action == CFS_MEMBER_LIST ? cfs_membership_nodes_json(cluster->membership) :
					   cfs_membership_targets_json(cluster->membership);
}

/* The leader lists or evicts clients, or has the leader of their shard do so. */
static void serve_clients(struct cfs_port *port, const struct cfs_msg *msg,
			  const struct cfs_member_req *req)
{
	const uint32_t shard = cfs_shard_of(cfs_le64_to_cpu(req->member));

	if (!req->value)
		cfs_events_command(&node_of(port)->cluster, port->caller, req, 0, "requested");
	if (shard)
		cfs_forward(port->replica->host, shard, port->caller, msg);
	else
		cfs_replica_clients_request(port->replica, port->caller, &msg->hdr, req);
}

static void conclude(struct cfs_port *port, const struct cfs_msg *msg,
		     const struct cfs_member_req *req, uint32_t status, const char *why)
{
	cfs_events_command(&node_of(port)->cluster, port->caller, req, status, why);
	reply(port, msg, status, why);
}

static void serve_preview(struct cfs_port *port, const struct cfs_msg *msg,
			  const struct cfs_member_req *req)
{
	char why[CFS_MEMBER_WHY_MAX] = "";
	struct json_t *result = NULL;
	const uint32_t status = cfs_members_preview(&node_of(port)->cluster, req, why, &result);

	if (status)
		reply(port, msg, status, why);
	else
		cfs_host_reply_json(port->caller, &msg->hdr, result);
}

static void on_admin(struct cfs_port *port, struct cfs_msg *msg)
{
	const bool leads = cfs_replica_leads(port->replica);
	struct cfs_node *n = node_of(port);
	char why[CFS_MEMBER_WHY_MAX] = "";
	struct cfs_member_req req;
	struct cfs_cursor c;
	uint32_t action;
	bool lists;

	cfs_cursor_init(&c, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	cfs_take_struct(&c, &req);
	action = cfs_le32_to_cpu(req.action);
	lists = action == CFS_MEMBER_LIST || action == CFS_MEMBER_TARGET_LIST ||
		action == CFS_MEMBER_SHARD_LIST;
	if (cfs_cursor_end(&c))
		reply(port, msg, CFS_E_PROTO, "");
	else if (action == CFS_MEMBER_TARGET_LIST && req.value && leads)
		cfs_host_reply_json(port->caller, &msg->hdr,
				    cfs_membership_targets_page(n->cluster.membership,
								cfs_le64_to_cpu(req.member)));
	else if (lists && leads)
		cfs_host_reply_json(port->caller, &msg->hdr, list_json(&n->cluster, action));
	else if (!lists && action != CFS_MEMBER_OK_TO_STOP && !is_admin(port))
		conclude(port, msg, &req, EACCES,
			 "that takes the certificate of an admin or a server");
	else if (action & CFS_MEMBER_PREVIEW)
		serve_preview(port, msg, &req);
	else if (action == CFS_MEMBER_TARGET_RELOAD)
		cfs_node_reload_request(n, port->caller, &msg->hdr);
	else if ((action == CFS_MEMBER_CLIENT_LIST || action == CFS_MEMBER_CLIENT_EVICT) && leads)
		serve_clients(port, msg, &req);
	else if (!cfs_node_recover_request(n, port->caller, msg, &req))
		conclude(port, msg, &req, cfs_members_change(&n->cluster, &req, why), why);
}

#define PEER_TO_MEMBER (CFS_FROM_PEER | CFS_NEEDS_LOG)

const struct cfs_handler cfs_node_services[] = {
	{ CFS_OP_OBJ_WRITE, CFS_OP_OBJ_DIGEST, CFS_FROM_WORKER | CFS_FROM_PEER, on_object },
	CFS_HANDLER(CFS_OP_STATUS, CFS_FROM_WORKER | CFS_FROM_ADMIN | CFS_NOT_CONFINED, on_status),
	CFS_HANDLER(CFS_OP_REVOCATIONS, CFS_FROM_ADMIN | CFS_FROM_PEER, on_revocations),
	CFS_HANDLER(CFS_OP_EVENTS_LIST, CFS_FROM_ADMIN, on_events),
	CFS_HANDLER(CFS_OP_EVENTS_ADD, PEER_TO_MEMBER, on_events),
	CFS_HANDLER(CFS_OP_S3, CFS_FROM_ADMIN | CFS_NOT_CONFINED, on_s3),
	CFS_HANDLER(CFS_OP_MEMBER, CFS_FROM_ADMIN | CFS_NOT_CONFINED, on_admin),
	CFS_HANDLER(CFS_OP_MEMBER, PEER_TO_MEMBER | CFS_NOT_CONFINED, on_admin),
	CFS_HANDLER(CFS_OP_ACCESS, PEER_TO_MEMBER, on_access),
	CFS_HANDLER(CFS_OP_TARGETS, PEER_TO_MEMBER | CFS_ONE_WAY, on_targets),
	CFS_HANDLER(CFS_OP_NODE_REPORT, PEER_TO_MEMBER, on_node_report),
	CFS_HANDLER(CFS_OP_NODE_NAME, PEER_TO_MEMBER, on_node_name),
	CFS_HANDLER(CFS_OP_LINK_PROBE, CFS_FROM_WORKER | CFS_FROM_PEER, on_link_probe),
	CFS_HANDLER(CFS_OP_VITALS, PEER_TO_MEMBER, on_vitals),
	CFS_HANDLER(CFS_OP_CLIENT_VITALS, CFS_FROM_CALLBACK | CFS_NEEDS_LOG, on_client_vitals),
	CFS_HANDLER(CFS_OP_CLIENT_VITALS, CFS_FROM_WORKER, on_vitals_to_relay),
	CFS_HANDLER(CFS_OP_CLIENT_VITALS, PEER_TO_MEMBER, on_relayed_vitals),
	CFS_HANDLER(CFS_OP_USAGE_REPORT, CFS_FROM_CALLBACK | CFS_NEEDS_LOG, cfs_node_take_usage),
	CFS_HANDLER(CFS_OP_USAGE_LIST, CFS_FROM_ADMIN | CFS_FROM_PEER | CFS_NOT_CONFINED,
		    on_usage_list),
	CFS_HANDLER(CFS_OP_HEALTH_REPORT, PEER_TO_MEMBER, on_health),
	CFS_HANDLER(CFS_OP_SHARD_LOCATE, PEER_TO_MEMBER | CFS_NEEDS_LEADER, on_locate),
	CFS_HANDLER(CFS_OP_SHARD_REPORT, PEER_TO_MEMBER | CFS_NEEDS_LEADER, on_shard_report),
	{ 0 },
};
