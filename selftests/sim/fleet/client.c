// SPDX-License-Identifier: MIT
/* client.c - a client's connections, session and map. It has one call in flight, and no cache. */
#include "fleet.h"

#include "base/version.h"

#define TICK_NS (20 * MS)
#define SILENCE_NS SECOND /* then a connection is given up */
#define BEAT_NS (LEASE_MS * MS / 4)

static void drop(struct link *l)
{
	if (l->conn) {
		l->conn->user = NULL;
		cfs_conn_close(l->conn);
	}
	l->conn = NULL;
	l->ready = false;
}

static void transmit(struct link *l, struct cfs_send *send)
{
	send->hdr.session = cfs_cpu_to_le64(l->client->session);
	if (!l->conn || cfs_conn_send(l->conn, send))
		free(send->payload_arg);
}

static void notify(struct link *l, enum cfs_opcode opcode, const void *body, uint32_t len)
{
	struct cfs_send send = { .body = body, .body_len = len };

	cfs_hdr_init(&send.hdr, opcode);
	send.hdr.tag = cfs_cpu_to_le64(++l->client->tag);
	transmit(l, &send);
}

static void send_call(struct client *c)
{
	struct call *call = &c->call;
	struct cfs_send send = { .body = call->body, .body_len = call->body_len };

	call->sent_ns = now();
	call->hdr.tag = cfs_cpu_to_le64(++c->tag);
	if (!call->link->ready)
		return;
	send.hdr = call->hdr;
	if (call->hdr.opcode == cfs_cpu_to_le16(CFS_OP_OBJ_WRITE)) {
		send.payload_arg = malloc(call->payload_len);
		CFS_ASSERT(send.payload_arg);
		send.payload = memcpy(send.payload_arg, call->payload, call->payload_len);
		send.payload_len = call->payload_len;
		send.payload_done = free;
	}
	transmit(call->link, &send);
}

static void complete(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	reply_fn *done = c->call.done;

	c->call.done = NULL;
	done(c, status, reply);
}

static void change_leader(struct client *c, unsigned step)
{
	/* The search changes the members, and this client does not ask for routes. */
	const struct server *known = world->shape.search ? leader_of(c->shard) : NULL;

	c->leader = known ? known->index : (c->leader + step) % world->shape.metadata;
	drop(&c->worker);
	drop(&c->callback);
	c->beat_tag = 0;
}

static void link_failed(struct link *l)
{
	struct client *c = l->client;

	drop(l);
	if (l == &c->worker || l == &c->callback)
		change_leader(c, 1);
	else if (c->call.done && c->call.link == l)
		complete(c, ENOTCONN, NULL);
}

void client_reset(struct client *c)
{
	cfs_map_fetch_end(&c->fetch);
	work_abandon(c);
	change_leader(c, 0);
	for (unsigned i = 0; i < SERVERS_MAX; i++)
		drop(&c->data[i]);
	c->session = c->seq = c->leader_epoch = 0;
	c->grant = (struct grant){ 0 };
	c->call.done = NULL;
	c->next = NULL;
	cfs_map_put(c->map);
	c->map = NULL;
}

static void answer_recall(struct link *l, const struct cfs_msg *msg)
{
	uint8_t body[sizeof(struct cfs_break_rep) + CFS_BREAK_MAX] = { 0 };
	struct cfs_send send = { .body = body };

	CFS_ASSERT(msg->hdr.opcode == cfs_cpu_to_le16(CFS_OP_CB_BREAK));
	memcpy(body, msg->body, sizeof(cfs_le32));
	send.body_len = (uint32_t)sizeof(struct cfs_break_rep) + cfs_get_le32(body);
	cfs_hdr_init_reply(&send.hdr, &msg->hdr, 0);
	transmit(l, &send);
}

static void take_grant(struct grant *grant, const struct cfs_msg *msg)
{
	struct cfs_grant_rep rep;

	memcpy(&rep, (const uint8_t *)msg->body + sizeof(struct cfs_heartbeat_rep), sizeof(rep));
	grant->unused = cfs_min(grant->unused + cfs_le64_to_cpu(rep.more),
				cfs_max(grant->need, cfs_le64_to_cpu(rep.share)));
	grant->refused = cfs_le32_to_cpu(rep.verdict) == CFS_GRANT_FULL;
}

static void on_heartbeat(struct client *c, const struct cfs_msg *msg)
{
	const struct cfs_lease_list nothing = { .flags = cfs_cpu_to_le32(CFS_RECLAIM_LAST) };
	struct cfs_heartbeat_rep rep;

	memcpy(&rep, msg->body, sizeof(rep));
	if (world->shape.search)
		take_grant(&c->grant, msg);
	c->heard_epoch = cfs_le64_to_cpu(rep.map_epoch);
	if (c->leader_epoch != cfs_le64_to_cpu(rep.leader_epoch))
		notify(&c->callback, CFS_OP_RECLAIM, &nothing, sizeof(nothing));
	c->leader_epoch = cfs_le64_to_cpu(rep.leader_epoch);
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	const uint32_t status = cfs_le32_to_cpu(msg->hdr.status);
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	struct link *l = conn->user;
	struct client *c = l ? l->client : NULL;

	if (!l)
		return;
	if (!(msg->hdr.flags & CFS_MSG_REPLY)) {
		answer_recall(l, msg);
	} else if (status == CFS_E_BADSESSION) {
		trace("client %u loses its session", c->index);
		client_reset(c);
	} else if (status == CFS_E_NOTLEADER) {
		link_failed(l);
	} else if (opcode == CFS_OP_HELLO) {
		l->ready = !status;
		if (c->call.done && c->call.link == l)
			send_call(c);
	} else if (opcode == CFS_OP_HEARTBEAT) {
		c->beat_tag = 0;
		if (!status)
			on_heartbeat(c, msg);
	} else if (c->call.done && msg->hdr.tag == c->call.hdr.tag) {
		if (status == CFS_E_GRACE && l == &c->worker)
			c->call.sent_ns = 0;
		else
			complete(c, status, msg);
	}
}

static void on_close(struct cfs_conn *conn, int err)
{
	struct link *l = conn->user;

	(void)err;
	if (!l)
		return;
	l->conn = NULL;
	link_failed(l);
}

static void dial(struct client *c, struct link *l, unsigned server)
{
	static const struct cfs_conn_handler handler = { .on_msg = on_msg, .on_close = on_close };
	const uint32_t features = world->shape.search ? CFS_HELLO_VOLUMES | CFS_HELLO_SHARDS : 0;
	const uint32_t to_leader =
		CFS_HELLO_LARGE_MAP | features | c->shard << CFS_HELLO_SHARD_SHIFT;
	const struct cfs_hello_req hello = {
		.version_min = cfs_cpu_to_le32(CFS_WIRE_VERSION),
		.version_max = cfs_cpu_to_le32(CFS_WIRE_VERSION),
		.role = cfs_cpu_to_le32(l == &c->callback ? CFS_ROLE_CALLBACK : CFS_ROLE_WORKER),
		.flags = cfs_cpu_to_le32(
			CFS_VERSION_CODE << CFS_HELLO_VERSION_SHIFT |
			(l == &c->worker || l == &c->callback ? to_leader : CFS_HELLO_DATA)),
	};
	struct cfs_net *net = cfs_sim_node_net(c->machine);

	if (l->conn)
		return;
	l->client = c;
	CFS_ASSERT(!net->ops->connect(net, world->servers[server].addr, &handler, l, &l->conn));
	notify(l, CFS_OP_HELLO, &hello, sizeof(hello));
}

static void prepare(struct client *c, struct link *l, enum cfs_opcode opcode, const void *body,
		    size_t len, reply_fn *done)
{
	CFS_ASSERT(!c->call.done && len <= sizeof(c->call.body));
	c->call.done = done;
	c->call.link = l;
	c->call.body_len = (uint32_t)len;
	memcpy(c->call.body, body, len);
	cfs_hdr_init(&c->call.hdr, opcode);
}

void call_leader(struct client *c, enum cfs_opcode opcode, const void *body, size_t len,
		 reply_fn *done)
{
	prepare(c, &c->worker, opcode, body, len, done);
	if (opcode >= CFS_OP_SETATTR) {
		c->call.hdr.slot = 0;
		c->call.hdr.seq = cfs_cpu_to_le64(++c->seq);
	}
	if (opcode == CFS_OP_COMMIT) {
		c->call.hdr.map_epoch = cfs_cpu_to_le64(c->commit_epoch);
		c->commit_epoch = 0;
	}
	send_call(c);
}

void call_target(struct client *c, uint32_t target, enum cfs_opcode opcode, const void *body,
		 size_t len, reply_fn *done)
{
	const unsigned server = server_of(target)->index;

	prepare(c, &c->data[server], opcode, body, len, done);
	c->call.hdr.map_epoch = cfs_cpu_to_le64(c->map->epoch);
	dial(c, c->call.link, server);
	send_call(c);
}

void client_pause(struct client *c, uint64_t ns, void (*next)(struct client *c))
{
	c->wake_ns = now() + ns;
	c->next = next;
}

static void map_fetched(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	const char *why = "refused";
	const int rc = status ? -EPROTO :
				cfs_map_fetch_take(&c->fetch, reply->body,
						   cfs_le32_to_cpu(reply->hdr.body_len), &why);

	if (rc > 0) {
		call_leader(c, CFS_OP_MAP, &c->fetch.req, c->fetch.req_len, map_fetched);
		return;
	}
	if (rc) {
		fail("client %u gets no map: %s", c->index, why);
	} else if (!c->map || c->map->epoch <= c->fetch.map->epoch) {
		cfs_map_put(c->map);
		c->map = cfs_map_get(c->fetch.map);
	}
	cfs_map_fetch_end(&c->fetch);
}

void client_fetch_map(struct client *c, void (*next)(struct client *c))
{
	client_pause(c, 0, next);
	cfs_map_fetch_end(&c->fetch);
	cfs_map_fetch_begin(&c->fetch, c->map);
	call_leader(c, CFS_OP_MAP, &c->fetch.req, c->fetch.req_len, map_fetched);
}

static void session_opened(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	if (status)
		return;
	c->session = cfs_get_le64(reply->body);
	c->oid_seq = 0;
	change_leader(c, 0);
	client_fetch_map(c, work_next);
}

static void open_session(struct client *c)
{
	struct cfs_session_open_req req = { .slots = cfs_cpu_to_le32(1) };

	for (unsigned i = 0; i < sizeof(req.nonce); i++)
		req.nonce[i] = (uint8_t)pick(256);
	call_leader(c, CFS_OP_SESSION_OPEN, &req, sizeof(req), session_opened);
}

static void keep_session(struct client *c)
{
	if (c->beat_tag && now() > c->beat_ns + BEAT_NS)
		change_leader(c, 1);
	dial(c, &c->worker, c->leader);
	if (!c->session)
		return;
	if (!c->callback.conn)
		c->beat_ns = 0;
	dial(c, &c->callback, c->leader);
	if (now() > c->beat_ns + BEAT_NS) {
		const struct cfs_grant_req grant = { cfs_cpu_to_le64(c->grant.used),
						     cfs_cpu_to_le64(c->grant.unused),
						     cfs_cpu_to_le64(c->grant.need) };

		notify(&c->callback, CFS_OP_HEARTBEAT, &grant, sizeof(grant));
		c->beat_tag = c->tag;
		c->beat_ns = now();
	}
}

static void tick(void *arg)
{
	struct client *c = arg;
	void (*next)(struct client *) = c->next;

	cfs_sim_at(world->sim, now() + TICK_NS, tick, c);
	if (world->failed || c->dormant || (!c->session && world->workload == WORK_NONE))
		return;
	keep_session(c);
	if (c->call.done && !c->call.sent_ns) {
		send_call(c);
	} else if (c->call.done && now() > c->call.sent_ns + SILENCE_NS) {
		c->call.sent_ns = now();
		link_failed(c->call.link);
	} else if (!c->call.done && !c->session) {
		open_session(c);
	} else if (!c->call.done && next && now() >= c->wake_ns) {
		c->next = NULL;
		next(c);
	}
}

void client_start(struct client *c, unsigned index)
{
	char name[16];

	snprintf(name, sizeof(name), "c%u", index);
	c->index = index;
	CFS_ASSERT(!cfs_sim_node_create(world->sim, name, &c->machine));
	tick(c);
}
