/* SPDX-License-Identifier: MIT */
/*
 * conn.c - connections to a node: HELLO first, in time; then each message to who answers it. See
 * node_i.h.
 */
#include "server/member/clients.h"
#include "server/cluster/shards/coordinator.h"
#include "server/member/forward.h"
#include "server/node/node_i.h"
#include "server/node/online_disks.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "server/node/access_check.h"
#include "server/node/enrol.h"
#include "server/node/revocations.h"
#include "server/cluster/s3.h"
#include "server/meta/ops.h"
#include "tls/creds.h"
#include "base/errname.h"

static bool is_shard_op(uint16_t op)
{
	return cfs_op_is_request(cfs_op_of(op));
}

/* does its certificate allow as much? Without TLS everybody may do everything */
static bool may(const struct node_conn *nc, enum cfs_cert_role role)
{
	return !nc->caller.conn->who || nc->caller.conn->who->role >= role;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void free_conn(struct cfs_caller *caller)
{
	free(cfs_container_of(caller, struct node_conn, caller));
}

static void hello_late(struct cfs_timer *t)
{
	cfs_caller_refuse(&cfs_container_of(t, struct node_conn, hello)->caller, "no HELLO within 5 s");
}

static void on_open(struct cfs_conn *conn)
{
	struct cfs_node *n = conn->user;
	struct node_conn *nc = n->host.phase == CFS_HOST_SERVING || n->host.phase == CFS_HOST_STARTING ?
				       calloc(1, sizeof(*nc)) :
				       NULL;

	conn->user = nc;	/* NULL: a connection we do not want, until it has gone */
	if (!nc) {
		cfs_conn_close(conn);
		return;
	}
	nc->n = n;
	nc->caller.conn = conn;
	nc->caller.reactor = cfs_service_main(n->host.service);
	nc->caller.refs = 1;
	nc->caller.free = free_conn;
	cfs_port_init(&nc->port, n->root, &nc->caller);
	nc->hello.fn = hello_late;
	cfs_list_add_tail(&n->conns, &nc->link);
	n->n_conns++;
	cfs_timer_set(n->host.p.clock, &nc->hello, cfs_clock_boot_ns(n->host.p.clock) + NODE_HELLO_NS);
}

/* it has ended, or moved on */
static void release(struct node_conn *nc, int err)
{
	struct cfs_node *n = nc->n;

	cfs_port_ended(&nc->port, err);
	cfs_timer_cancel(n->host.p.clock, &nc->hello);
	if (nc->reporter[0])
		cfs_membership_on_disconnect(n->cluster.membership, nc->reporter);
	cfs_list_del(&nc->link);
	n->n_conns--;
	cfs_caller_put(&nc->caller);
}

static void on_close(struct cfs_conn *conn, int err)
{
	if (conn->user)
		release(conn->user, err);
}

void cfs_node_conns_close(struct cfs_node *n)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &n->conns)
		cfs_caller_close(&cfs_list_entry(pos, struct node_conn, link)->caller);
}

void cfs_node_conns_leave_shard(struct cfs_node *n)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &n->conns)
		cfs_port_leave_shard(&cfs_list_entry(pos, struct node_conn, link)->port);
}

void cfs_node_visit_clients(void *node, cfs_client_visit_fn *visit, void *arg)
{
	const struct cfs_node *n = node;
	struct cfs_list *pos;

	cfs_list_for_each(pos, &n->conns) {
		const struct node_conn *nc = cfs_list_entry(pos, struct node_conn, link);

		if (nc->role == CFS_ROLE_CALLBACK && nc->caller.conn && nc->caller.conn->who)
			visit(arg, nc->caller.conn->who);
	}
}

/* ---- HELLO ----------------------------------------------------------------------------------- */

/* the other thread answers HELLO, so that the other end stays silent until the connection has moved */
static bool hand_over(struct node_conn *nc, const struct cfs_runner_hello *hello)
{
	struct cfs_runner *runner = cfs_agent_runner(nc->n->agent, cfs_hello_shard(hello->flags));
	const bool data = hello->flags & CFS_HELLO_DATA && (hello->role == CFS_ROLE_WORKER || hello->role == CFS_ROLE_PEER) &&
			  cfs_service_takes_conns(nc->n->host.service);
	struct cfs_conn *conn = nc->caller.conn;

	if (runner && cfs_runner_take(runner, conn, hello)) {
		release(nc, 0);
		return true;
	}
	if (!conn->net->ops->detach || (cfs_hello_shard(hello->flags) ? !runner : !data))
		return false;
	nc->role = hello->role;
	nc->moving = *hello;
	conn->net->ops->detach(conn);
	return true;
}

static void on_detach(struct cfs_conn *conn, struct cfs_detached *detached)
{
	struct node_conn *nc = conn->user;
	const uint32_t shard = cfs_hello_shard(nc->moving.flags);
	struct cfs_runner *runner = cfs_agent_runner(nc->n->agent, shard);

	if (runner)
		cfs_runner_adopt(runner, detached, &nc->moving);
	else if (shard)
		cfs_detached_free(detached);
	else
		cfs_service_adopt(nc->n->host.service, detached, nc->role == CFS_ROLE_PEER, &nc->moving.hdr, &nc->hello_rep);
	release(nc, 0);
}

static void on_hello(struct node_conn *nc, const struct cfs_msg *msg)
{
	static const uint8_t any[16];
	uint64_t session = cfs_le64_to_cpu(msg->hdr.session);
	struct cfs_node *n = nc->n;
	struct cfs_hello_req req;
	struct cfs_hello_rep rep;
	struct cfs_cursor c;
	uint32_t status = 0, role, flags;

	cfs_cursor_init(&c, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	cfs_take_struct(&c, &req);
	if (cfs_cursor_end(&c)) {
		cfs_caller_reply(&nc->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
		cfs_caller_refuse(&nc->caller, "malformed HELLO");
		return;
	}
	role = cfs_le32_to_cpu(req.role);
	flags = cfs_le32_to_cpu(req.flags);
	rep = nc->hello_rep = cfs_port_hello_reply(&nc->port);
	if (cfs_le32_to_cpu(req.version_min) > CFS_WIRE_VERSION ||
	    cfs_le32_to_cpu(req.version_max) < CFS_WIRE_VERSION)
		status = CFS_E_VERSION;
	else if (memcmp(req.cluster, any, sizeof(any)) &&
		 memcmp(req.cluster, n->host.cluster, sizeof(any)))
		status = CFS_E_CLUSTER;
	else if (cfs_le64_to_cpu(req.features) & ~CFS_FEAT_ALL || role < CFS_ROLE_WORKER || role > CFS_ROLE_PEER ||
		 (session && role != CFS_ROLE_WORKER && role != CFS_ROLE_CALLBACK))
		status = CFS_E_PROTO;
	else if (role == CFS_ROLE_PEER && !may(nc, CFS_CERT_SERVER))
		status = EACCES;
	else if (role == CFS_ROLE_PEER && memcmp(req.cluster, n->host.cluster, sizeof(any)))
		status = CFS_E_CLUSTER;
	else if (session && !cfs_shard_of(session) && n->root->shard && cfs_shard_session_gone(n->root->shard, session))
		status = CFS_E_BADSESSION;
	if (!status && hand_over(nc, &(struct cfs_runner_hello){ msg->hdr, (enum cfs_role)role, flags }))
		return;
	if (!status && cfs_hello_shard(flags))
		status = CFS_E_NOTLEADER;
	if (!status || status == CFS_E_BADSESSION)
		cfs_caller_reply(&nc->caller, &msg->hdr, status, &rep, sizeof(rep));
	else
		cfs_caller_reply(&nc->caller, &msg->hdr, status, NULL, 0);
	if (status) {
		if (status != CFS_E_BADSESSION && status != CFS_E_NOTLEADER)
			cfs_info("HELLO of %s refused with %s", nc->caller.conn->peer,
				 cfs_error_name(status));
		cfs_caller_close(&nc->caller);		/* the answer goes out first */
		return;
	}
	cfs_timer_cancel(n->host.p.clock, &nc->hello);
	nc->ready = true;
	nc->role = role;
	cfs_port_open(&nc->port, session, (enum cfs_role)role, flags);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* a pool is created when the first layout names it; the request is repeated until then */
static void to_shard(struct node_conn *nc, struct cfs_msg *msg)
{
	const enum cfs_pool_id pool = cfs_port_layout(&nc->port, msg);

	if (pool != CFS_POOLS && cfs_membership_awaits_pool(nc->n->cluster.membership, pool))
		cfs_caller_reply(&nc->caller, &msg->hdr, CFS_E_GRACE, NULL, 0);
	else
		cfs_port_to_shard(&nc->port, msg);
}

static void on_raft(struct node_conn *nc, const struct cfs_msg *msg)
{
	const char *why = "";

	if (cfs_raft_log_receive(nc->n->root->raft, msg->body, cfs_le32_to_cpu(msg->hdr.body_len), msg->payload,
				 cfs_le32_to_cpu(msg->hdr.payload_len), &why)) {
		cfs_warn("Raft message from %s: %s", nc->caller.conn->peer, why);
		cfs_caller_refuse(&nc->caller, "malformed Raft message");
	}
}

static void on_shard_report(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_coordinator_serve(cfs_container_of(port, struct node_conn, port)->n->cluster.coordinator, port->caller, msg);
}

static void on_status(struct node_conn *nc, const struct cfs_msg *msg)
{
	char *text = cfs_node_status(nc->n);

	if (text && strlen(text) <= CFS_BODY_MAX)
		cfs_caller_reply(&nc->caller, &msg->hdr, 0, text, (uint32_t)strlen(text));
	else
		cfs_caller_reply(&nc->caller, &msg->hdr, ENOMEM, NULL, 0);
	free(text);
}

static void on_object(struct node_conn *nc, struct cfs_msg *msg, uint16_t op)
{
	struct cfs_node *n = nc->n;

	/* an evicted client learns it early here; what it writes elsewhere is collected as garbage */
	if (op == CFS_OP_OBJ_WRITE && !nc->caller.is_server && cfs_node_is_leader(n) && !cfs_shard_of(cfs_le64_to_cpu(msg->hdr.session)) &&
	    !cfs_meta_session_exists(n->root->meta, cfs_le64_to_cpu(msg->hdr.session)))
		cfs_caller_reply(&nc->caller, &msg->hdr, CFS_E_BADSESSION, NULL, 0);
	else
		cfs_serve_object(&nc->caller, msg);
}

static void on_node_report(struct node_conn *nc, const struct cfs_msg *msg)
{
	struct cfs_report_reply reply = { .verdict = cfs_cpu_to_le32(CFS_VERDICT_NONE) };
	struct cfs_node *n = nc->n;
	struct cfs_report report;

	if (cfs_report_decode(msg->body, cfs_le32_to_cpu(msg->hdr.body_len), &report)) {
		cfs_caller_reply(&nc->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	memcpy(nc->reporter, report.head.addr, sizeof(nc->reporter));
	cfs_membership_on_report(n->cluster.membership, &report, &reply);
	if (!cfs_cluster_leader_addr(&n->cluster, reply.leader) && n->root->raft_leads)
		snprintf(reply.leader, sizeof(reply.leader), "%s", n->host.advertise);
	cfs_caller_reply(&nc->caller, &msg->hdr, 0, &reply, (uint32_t)(report.facts.bytes ? sizeof(reply) : strlen(reply.leader)));
}

static void on_member(struct node_conn *nc, const struct cfs_msg *msg)
{
	char why[CFS_MEMBER_WHY_MAX] = "";
	struct cfs_member_req req;
	struct cfs_cursor c;
	uint32_t status, action;
	bool lists;

	cfs_cursor_init(&c, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	cfs_take_struct(&c, &req);
	action = cfs_le32_to_cpu(req.action);
	lists = action == CFS_MEMBER_LIST || action == CFS_MEMBER_TARGET_LIST || action == CFS_MEMBER_SHARD_LIST;
	if (cfs_cursor_end(&c)) {
		status = CFS_E_PROTO;
	} else if (action == CFS_MEMBER_SHARD_LIST && cfs_node_is_leader(nc->n)) {
		cfs_host_reply_json(&nc->caller, &msg->hdr, cfs_shards_json(nc->n->cluster.coordinator, true));
		return;
	} else if (lists && cfs_node_is_leader(nc->n)) {
		cfs_host_reply_json(&nc->caller, &msg->hdr,
				    (action == CFS_MEMBER_LIST ? cfs_membership_nodes_json : cfs_membership_targets_json)(nc->n->cluster.membership));
		return;
	} else if (!lists && action != CFS_MEMBER_OK_TO_STOP && !may(nc, CFS_CERT_ADMIN)) {
		status = EACCES;
		strcpy(why, "that takes the certificate of an admin or a server");
	} else if (action == CFS_MEMBER_TARGET_RELOAD) {
		cfs_node_reload_request(nc->n, &nc->caller, &msg->hdr);
		return;
	} else if (cfs_node_recover_request(nc->n, &nc->caller, msg, &req)) {
		return;
	} else if ((action == CFS_MEMBER_CLIENT_LIST || action == CFS_MEMBER_CLIENT_EVICT) && cfs_node_is_leader(nc->n)) {
		if (cfs_shard_of(cfs_le64_to_cpu(req.member)))
			cfs_forward(&nc->n->host, cfs_shard_of(cfs_le64_to_cpu(req.member)), &nc->caller, msg);
		else
			cfs_replica_clients_request(nc->n->root, &nc->caller, &msg->hdr, &req);
		return;
	} else {
		status = cfs_members_change(&nc->n->cluster, &req, why);
	}
	cfs_caller_reply(&nc->caller, &msg->hdr, status, why, (uint32_t)strlen(why));
}

static bool allowed(const struct node_conn *nc, uint16_t op)
{
	if (op == CFS_OP_SHARD_ROUTE)
		return true;
	if (op == CFS_OP_REVOCATIONS)
		return nc->role == CFS_ROLE_ADMIN || nc->role == CFS_ROLE_PEER;
	switch (nc->role) {
	case CFS_ROLE_WORKER:
		return is_shard_op(op) || cfs_is_object_op(op) || op == CFS_OP_MAP ||
		       op == CFS_OP_STATUS;
	case CFS_ROLE_CALLBACK:
		return is_shard_op(op) || op == CFS_OP_MAP;
	case CFS_ROLE_ADMIN:
		return op == CFS_OP_STATUS || op == CFS_OP_MAP || op == CFS_OP_MEMBER || op == CFS_OP_S3;
	case CFS_ROLE_PEER:
		return cfs_is_object_op(op) || op == CFS_OP_MAP ||
		       (nc->n->root->raft && (op == CFS_OP_NODE_REPORT || op == CFS_OP_HEALTH_REPORT || op == CFS_OP_MEMBER || op == CFS_OP_ACCESS ||
					      op == CFS_OP_SHARD_REPORT));
	}
	return false;
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	uint16_t op = cfs_le16_to_cpu(msg->hdr.opcode);
	struct node_conn *nc = conn->user;

	if (!nc || nc->caller.closing || nc->n->host.phase == CFS_HOST_STOPPING || nc->n->host.phase == CFS_HOST_FAILED)
		return;
	if (msg->hdr.flags & CFS_MSG_REPLY) {
		if (nc->port.in_shard && nc->role == CFS_ROLE_CALLBACK && (op == CFS_OP_CB_BREAK || op == CFS_OP_CB_ASK))
			to_shard(nc, msg);
		else
			cfs_caller_refuse(&nc->caller, "a reply to nothing");
		return;
	}
	if (!nc->ready) {
		if (op == CFS_OP_HELLO && !nc->role)
			on_hello(nc, msg);
		else if (op == CFS_OP_ENROL && !nc->role)
			cfs_enrol_serve(nc->n, &nc->caller, msg);
		else
			cfs_caller_refuse(&nc->caller, "no HELLO first");
		return;
	}
	if (!nc->n->root->raft && (op == CFS_OP_RAFT || op == CFS_OP_TARGETS)) {
		cfs_caller_refuse(&nc->caller, "it takes this storage node for a metadata server");
		return;
	}
	if (op == CFS_OP_RAFT && nc->role == CFS_ROLE_PEER) {	/* not answered */
		on_raft(nc, msg);
		return;
	}
	if (op == CFS_OP_TARGETS && nc->role == CFS_ROLE_PEER) {	/* nor is this */
		if (cfs_members_heard(&nc->n->cluster, msg))
			cfs_caller_refuse(&nc->caller, "malformed list of targets");
		return;
	}
	if (op == CFS_OP_SHARD_MESSAGE && nc->role == CFS_ROLE_PEER) {
		if (nc->n->root->shard)
			cfs_shard_receive(nc->n->root->shard, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
		return;
	}
	if (!cfs_caller_admit(&nc->caller, &msg->hdr))
		return;
	if (!allowed(nc, op)) {
		cfs_debug("%s: opcode %u in role %" PRIu32, conn->peer, op, nc->role);
		cfs_caller_reply(&nc->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
	} else if (is_shard_op(op)) {
		to_shard(nc, msg);
	} else if (cfs_is_object_op(op)) {
		on_object(nc, msg, op);
	} else if ((op == CFS_OP_STATUS || op == CFS_OP_MEMBER || op == CFS_OP_S3) && cfs_port_rights(&nc->port)->dir[0]) {
		cfs_caller_reply(&nc->caller, &msg->hdr, EACCES, NULL, 0);	/* they name other clients and files */
	} else if (op == CFS_OP_ACCESS) {
		cfs_access_serve(nc->n, &nc->caller, msg);
	} else if (op == CFS_OP_REVOCATIONS) {
		cfs_revocations_serve(nc->n->revocations, &nc->caller, msg);
	} else if (op == CFS_OP_STATUS) {
		on_status(nc, msg);
	} else if (op == CFS_OP_MEMBER) {
		on_member(nc, msg);
	} else if (op == CFS_OP_S3) {
		cfs_cluster_s3_command(&nc->n->cluster, &nc->caller, msg, may(nc, CFS_CERT_ADMIN));
	} else if (op == CFS_OP_NODE_REPORT) {
		on_node_report(nc, msg);
	} else if (op == CFS_OP_HEALTH_REPORT) {
		cfs_health_on_report(nc->n->cluster.health, &nc->caller, msg);
	} else if (op == CFS_OP_SHARD_REPORT) {
		cfs_port_as_leader(&nc->port, msg, on_shard_report);
	} else if (op == CFS_OP_SHARD_ROUTE) {
		cfs_directory_route(nc->n->host.directory, &nc->caller, msg, cfs_node_is_leader(nc->n) && cfs_raft_log_lease(nc->n->root->raft));
	} else {
		cfs_host_reply_map(&nc->n->host, &nc->caller, msg);
	}
}

const struct cfs_conn_handler cfs_node_handler = { .on_open = on_open,
						   .on_msg = on_msg,
						   .on_close = on_close,
						   .on_detach = on_detach };
