// SPDX-License-Identifier: MIT
/*
 * rdma_upgrade.c - moves a connection to a link: offer, token, trial, switch. A failure before the
 * switch leaves the connection on TCP. See rdma_net_i.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/random.h>

#include "net/header.h"
#include "net/rdma/rdma_memlock.h"
#include "net/rdma/rdma_net_i.h"
#include "net/rdma/rdma_policy.h"
#include "net/rdma/rdma_verbs.h"

#define BACKLOG 128

static uint64_t now_ns(const struct rdma_conn *c)
{
	return cfs_clock_boot_ns(cfs_loop_clock(c->n->loop));
}

static bool send_on_anchor(struct rdma_conn *c, const struct cfs_send *send)
{
	const int rc = cfs_conn_send(c->anchor, send);

	if (rc)
		rdma_conn_end(c, rc);
	return !rc;
}

static void request(struct rdma_conn *c, uint16_t opcode, enum cfs_rdma_phase next)
{
	struct cfs_send send = { 0 };

	cfs_hdr_init(&send.hdr, opcode);
	if (send_on_anchor(c, &send))
		c->phase = next;
}

/* ---- a connection's link ---- */

void rdma_link_drop(struct rdma_conn *c)
{
	struct cfs_rdma_link *link = c->rdma;

	cfs_rdma_attempt_cancel(c->attempt);
	c->attempt = NULL;
	if (!link)
		return;
	rdma_watch_del(c->n, cfs_rdma_link_manager_fd(link));
	rdma_watch_del(c->n, cfs_rdma_link_completion_fd(link));
	c->rdma = NULL;
	c->phase = CFS_RDMA_IDLE;
	cfs_rdma_link_destroy(link);
}

/* An acceptor cannot tell other failures from a peer that closes during the attempt. */
static bool is_conclusive(enum cfs_no_rdma reason)
{
	return reason == CFS_NO_RDMA_DEVICE || reason == CFS_NO_RDMA_IWARP ||
	       reason == CFS_NO_RDMA_MEMORY || reason == CFS_NO_RDMA_NO_LARGE;
}

/* Only for an acceptor. */
static void give_up(struct rdma_conn *c, enum cfs_no_rdma reason)
{
	rdma_link_drop(c);
	c->phase = CFS_RDMA_IDLE;
	if (is_conclusive(reason))
		cfs_rdma_note_outcome(&c->peer, c->side, reason);
}

static void on_completion(struct rdma_watch *watch)
{
	struct rdma_conn *c = cfs_container_of(watch, struct rdma_conn, completion_watch);

	if (!c->rdma)
		return;
	cfs_rdma_link_notified(c->rdma);
	rdma_pump(c);
}

static void on_manager(struct rdma_watch *watch)
{
	struct rdma_conn *c = cfs_container_of(watch, struct rdma_conn, manager_watch);

	if (!c->rdma)
		return;
	c->hangup = cfs_rdma_link_manage(c->rdma);
	rdma_pump(c);
}

/* Sends the last message over TCP. */
static void switch_over(struct rdma_conn *c, const struct cfs_send *send, enum cfs_rdma_phase next)
{
	int rc;

	if (!send_on_anchor(c, send))
		return;
	c->phase = next;
	c->completion_watch.ready = on_completion;
	c->manager_watch.ready = on_manager;
	rc = rdma_watch_add(c->n, cfs_rdma_link_completion_fd(c->rdma), &c->completion_watch);
	if (!rc)
		rc = rdma_watch_add(c->n, cfs_rdma_link_manager_fd(c->rdma), &c->manager_watch);
	if (rc)
		rdma_conn_end(c, rc);
	else
		rdma_conn_dirty(c);
}

/* ---- listening ---- */

static void listener_close(struct rdma_listener *l)
{
	if (l->id)
		cfs_verbs.rdma_destroy_id(l->id);
	if (l->manager) {
		rdma_watch_del(l->n, l->manager->fd);
		cfs_verbs.rdma_destroy_event_channel(l->manager);
	}
	l->id = NULL;
	l->manager = NULL;
}

void rdma_listeners_close(struct rdma_net *n)
{
	for (unsigned i = 0; i < RDMA_LISTENERS_MAX; i++)
		listener_close(&n->listeners[i]);
}

static struct rdma_conn *holder_of_token(struct rdma_net *n, const struct rdma_conn_param *param)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &n->conns) {
		struct rdma_conn *c = cfs_list_entry(pos, struct rdma_conn, link);

		if (c->side == CFS_RDMA_ACCEPTOR && c->phase == CFS_RDMA_ASKED && !c->closing &&
		    cfs_rdma_token_matches(&c->token, param->private_data, param->private_data_len))
			return c;
	}
	return NULL;
}

static void begin_accepting(struct rdma_conn *c, struct rdma_cm_id *id)
{
	struct cfs_rdma_link *link;
	const int rc = cfs_rdma_link_accept(id, &link);

	c->attempt = rc ? NULL : cfs_rdma_attempt_begin(link, CFS_RDMA_ACCEPT, &c->peer);
	c->attempt_noted = false;
	if (c->attempt)
		c->phase = CFS_RDMA_CONNECTING;
	else
		give_up(c, cfs_no_rdma_from_error(rc));
}

static void on_listener(struct rdma_watch *watch)
{
	struct rdma_listener *l = cfs_container_of(watch, struct rdma_listener, watch);
	struct rdma_cm_event *event;
	struct rdma_cm_id *id;
	struct rdma_conn *c;

	if (!l->manager || cfs_verbs.rdma_get_cm_event(l->manager, &event))
		return;
	if (event->event != RDMA_CM_EVENT_CONNECT_REQUEST) {
		cfs_verbs.rdma_ack_cm_event(event);
		listener_close(
			l); /* its device or address has gone; the next offer opens another */
		return;
	}
	id = event->id;
	c = holder_of_token(l->n, &event->param.conn);
	cfs_verbs.rdma_ack_cm_event(event);
	if (c) {
		begin_accepting(c, id);
	} else {
		cfs_verbs.rdma_reject(id, NULL, 0);
		cfs_verbs.rdma_destroy_id(id);
	}
}

/* Binding fails unless an RDMA device has that address. */
static const struct rdma_listener *listener_at(struct rdma_net *n, const struct cfs_addr *host)
{
	struct rdma_listener *l = NULL;

	for (struct rdma_listener *at = n->listeners; at < n->listeners + RDMA_LISTENERS_MAX;
	     at++) {
		if (!at->manager)
			l = at;
		else if (cfs_rdma_same_host(&at->host, host))
			return at;
	}
	if (!l)
		return NULL;
	*l = (struct rdma_listener){ .watch.ready = on_listener, .n = n, .host = *host };
	l->manager = cfs_verbs.rdma_create_event_channel();
	if (l->manager && !fcntl(l->manager->fd, F_SETFL, O_NONBLOCK) &&
	    !cfs_verbs.rdma_create_id(l->manager, &l->id, NULL, RDMA_PS_TCP) &&
	    !cfs_verbs.rdma_bind_addr(l->id, (struct sockaddr *)&l->host.ss) &&
	    !cfs_verbs.rdma_listen(l->id, BACKLOG) && !rdma_watch_add(n, l->manager->fd, &l->watch))
		return l;
	listener_close(l);
	return NULL;
}

/* ---- the acceptor ---- */

static void make_offer(struct rdma_conn *c, const struct cfs_msg_hdr *req)
{
	const struct rdma_listener *l;
	struct cfs_rdma_offer offer = { 0 };
	struct cfs_send send = { .body = &offer };
	uint32_t status = 0;

	rdma_link_drop(c); /* an earlier attempt */
	c->phase = CFS_RDMA_IDLE;
	l = listener_at(c->n, &c->host);
	if (l && !cfs_rdma_memlock_suffices()) {
		give_up(c, CFS_NO_RDMA_MEMORY);
		status = ENOMEM;
	} else if (l && getrandom(&c->token, sizeof(c->token), 0) == sizeof(c->token)) {
		offer.token = c->token;
		offer.traffic_class = c->n->traffic_class;
		offer.port = cfs_cpu_to_le32(be16toh(cfs_verbs.rdma_get_src_port(l->id)));
		send.body_len = sizeof(offer);
		c->phase = CFS_RDMA_ASKED;
	} else {
		give_up(c, l ? CFS_NO_RDMA_SETUP : CFS_NO_RDMA_DEVICE);
		status = ENODEV;
	}
	cfs_hdr_init_reply(&send.hdr, req, status);
	send_on_anchor(c, &send);
}

/* The anchor is still open, so a failed trial is not the end of the peer's process. */
static void note_attempt(struct rdma_conn *c)
{
	enum cfs_no_rdma outcome;

	if (!c->attempt || c->attempt_noted || !cfs_rdma_attempt_is_over(c->attempt))
		return;
	c->attempt_noted = true;
	outcome = cfs_rdma_attempt_outcome(c->attempt);
	if (outcome)
		give_up(c, outcome);
	else
		cfs_rdma_note_outcome(&c->peer, c->side, CFS_NO_RDMA_NONE);
}

static void note_fault(const struct rdma_conn *c, const struct cfs_msg *msg)
{
	const enum cfs_no_rdma reason =
		cfs_rdma_fault_decode(msg->body, cfs_le32_to_cpu(msg->hdr.body_len));

	if (reason)
		cfs_rdma_note_outcome(&c->peer, c->side, reason);
}

static void accept_switch(struct rdma_conn *c, const struct cfs_msg_hdr *req)
{
	struct cfs_send send = { 0 };

	c->rdma = c->attempt ? cfs_rdma_attempt_take(c->attempt) : NULL;
	c->attempt = NULL;
	if (!c->rdma) {
		rdma_conn_end(c, -ECONNRESET); /* the link has failed meanwhile */
		return;
	}
	cfs_hdr_init_reply(&send.hdr, req, 0);
	cfs_rdma_note_outcome(&c->peer, c->side, CFS_NO_RDMA_NONE);
	switch_over(c, &send, CFS_RDMA_ON);
}

static bool acceptor_receive(struct rdma_conn *c, const struct cfs_msg *msg, uint16_t opcode)
{
	if (c->phase == CFS_RDMA_OFF)
		return false;
	if (opcode == CFS_OP_RDMA_OFFER)
		make_offer(c, &msg->hdr);
	else if (opcode == CFS_OP_RDMA_SWITCH)
		accept_switch(c, &msg->hdr);
	else if (opcode == CFS_OP_RDMA_FAULT)
		note_fault(c, msg);
	else
		return false;
	return true;
}

static bool is_welcome(const struct cfs_msg_hdr *hdr, uint32_t body_len)
{
	return cfs_le16_to_cpu(hdr->opcode) == CFS_OP_HELLO && hdr->flags & CFS_MSG_REPLY &&
	       !hdr->status && body_len == sizeof(struct cfs_hello_rep);
}

/* Only a connection whose HELLO was accepted may ask for an offer. */
int rdma_upgrade_send(struct rdma_conn *c, const struct cfs_send *send)
{
	struct cfs_hello_rep rep;
	struct cfs_send welcome;

	if (c->side != CFS_RDMA_ACCEPTOR || c->phase != CFS_RDMA_OFF ||
	    !is_welcome(&send->hdr, send->body_len))
		return cfs_conn_send(c->anchor, send);
	if (!cfs_rdma_local_host(cfs_net_tcp_fd(c->anchor), &c->host)) {
		c->obstacle = CFS_NO_RDMA_LOOPBACK;
		return cfs_conn_send(c->anchor, send);
	}
	(void)cfs_rdma_peer_host(cfs_net_tcp_fd(c->anchor), &c->peer);
	memcpy(&rep, send->body, sizeof(rep));
	rep.features |= cfs_cpu_to_le64(CFS_FEAT_RDMA | CFS_FEAT_RDMA_TRIAL);
	welcome = *send;
	welcome.body = &rep;
	c->phase = CFS_RDMA_IDLE;
	return cfs_conn_send(c->anchor, &welcome);
}

/* ---- the connector ---- */

static void follow_plan(struct rdma_conn *c)
{
	const struct cfs_rdma_plan plan = cfs_rdma_connector_plan(&c->connector, now_ns(c));

	if (plan.fault) {
		const cfs_le32 fault = cfs_cpu_to_le32(plan.fault);
		struct cfs_send send = { .body = &fault, .body_len = sizeof(fault) };

		cfs_hdr_init(&send.hdr, CFS_OP_RDMA_FAULT);
		if (!send_on_anchor(c, &send))
			return;
	}
	if (plan.ask)
		request(c, CFS_OP_RDMA_OFFER, CFS_RDMA_ASKED);
}

static void finish_attempt(struct rdma_conn *c)
{
	struct cfs_send send = { 0 };

	c->rdma = cfs_rdma_connector_finish(&c->connector, c->attempt);
	c->attempt = NULL;
	c->phase = CFS_RDMA_IDLE;
	if (!c->rdma)
		return;
	cfs_hdr_init(&send.hdr, CFS_OP_RDMA_SWITCH);
	switch_over(c, &send, CFS_RDMA_SWITCHING);
}

void rdma_upgrade_try(struct rdma_conn *c)
{
	if (c->closing)
		return;
	if (c->side == CFS_RDMA_ACCEPTOR)
		note_attempt(c);
	else if (c->phase == CFS_RDMA_IDLE)
		follow_plan(c);
	else if (c->attempt && cfs_rdma_attempt_is_over(c->attempt))
		finish_attempt(c);
}

static void welcomed(struct rdma_conn *c, const struct cfs_hello_rep *welcome)
{
	if (!cfs_rdma_peer_host(cfs_net_tcp_fd(c->anchor), &c->host))
		c->obstacle = CFS_NO_RDMA_LOOPBACK;
	else if (!(cfs_le64_to_cpu(welcome->features) & CFS_FEAT_RDMA))
		c->obstacle = CFS_NO_RDMA_NOT_OFFERED;
	c->peer = c->connector.host = c->host;
	if (!c->obstacle) {
		c->phase = CFS_RDMA_IDLE;
		rdma_upgrade_try(c);
	} else if (c->n->requested) {
		cfs_rdma_note_outcome(&c->peer, c->side, c->obstacle);
	}
}

static bool connector_receive(struct rdma_conn *c, const struct cfs_msg *msg, uint16_t opcode)
{
	if (c->phase == CFS_RDMA_ASKED && opcode == CFS_OP_RDMA_OFFER) {
		c->attempt = cfs_rdma_connector_begin(&c->connector, &msg->hdr, msg->body);
		c->phase = c->attempt ? CFS_RDMA_CONNECTING : CFS_RDMA_IDLE;
		return true;
	}
	if (c->phase == CFS_RDMA_SWITCHING && opcode == CFS_OP_RDMA_SWITCH) {
		c->phase = CFS_RDMA_ON;
		rdma_conn_dirty(c);
		return true;
	}
	if (c->phase == CFS_RDMA_OFF && is_welcome(&msg->hdr, cfs_le32_to_cpu(msg->hdr.body_len)))
		welcomed(c, msg->body);
	return false;
}

bool rdma_upgrade_receive(struct rdma_conn *c, const struct cfs_msg *msg)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);

	if (c->phase == CFS_RDMA_ON) {
		rdma_conn_end(c, -EPROTO);
		return true;
	}
	return c->side == CFS_RDMA_ACCEPTOR ? acceptor_receive(c, msg, opcode) :
					      connector_receive(c, msg, opcode);
}
