// SPDX-License-Identifier: MIT
/* runner_conn.c - moves connections that the main reactor has authorised to a runner's member. */
#include "server/node/sharding/runner_i.h"

#include <stdlib.h>

struct runner_conn {
	struct cfs_member_conn conn;
	struct cfs_link_entry *entry;
	/* while it moves */
	struct cfs_runner *runner;
	struct cfs_hello hello;
	struct cfs_mail mail;
	struct cfs_detached *detached;
};

static void free_conn(struct cfs_caller *caller)
{
	free(cfs_container_of(caller, struct runner_conn, conn.caller));
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	struct runner_conn *c = conn->user;

	if (!cfs_member_conn_is_live(&c->conn))
		return;
	if (cfs_link_entry_due(c->entry))
		cfs_link_entry_update(c->entry, conn->net->ops->describe(conn));
	cfs_member_conn_dispatch(&c->conn, msg);
}

static void on_close(struct cfs_conn *conn, int err)
{
	struct runner_conn *c = conn->user;

	cfs_link_entry_free(c->entry);
	cfs_member_conn_ended(&c->conn, err);
}

static const struct cfs_conn_handler handler = { .on_msg = on_msg, .on_close = on_close };

static void greet(struct runner_conn *c, struct cfs_conn *conn)
{
	cfs_member_conn_open(&c->conn, &c->runner->member, conn, free_conn);
	if (conn->net->ops->describe)
		c->entry = cfs_link_table_add(cfs_service_links(c->runner->host.service),
					      cfs_link_desc(conn->net->ops->describe(conn), "shard",
							    conn->peer, conn->who));
	cfs_member_conn_greet(&c->conn, &c->hello);
}

static void arrived(struct cfs_mail *mail)
{
	struct runner_conn *c = cfs_container_of(mail, struct runner_conn, mail);
	struct cfs_runner *r = c->runner;
	struct cfs_conn *conn;

	if (r->host.phase != CFS_HOST_SERVING) {
		cfs_detached_free(c->detached);
		free(c);
	} else if (r->host.p.net->ops->adopt(r->host.p.net, c->detached, &handler, c, &conn)) {
		free(c);
	} else {
		greet(c, conn);
	}
	atomic_fetch_sub(&r->mail, 1);
}

static struct runner_conn *conn_new(struct cfs_runner *r, const struct cfs_hello *hello)
{
	struct runner_conn *c = malloc(sizeof(*c));

	if (c)
		*c = (struct runner_conn){ .runner = r, .hello = *hello, .mail.fn = arrived };
	return c;
}

void cfs_runner_adopt(struct cfs_runner *r, struct cfs_detached *conn,
		      const struct cfs_hello *hello)
{
	struct runner_conn *c = conn_new(r, hello);

	if (!c) {
		cfs_detached_free(conn);
		return;
	}
	c->detached = conn;
	atomic_fetch_add(&r->mail, 1);
	cfs_clock_post(r->host.p.clock, &c->mail);
}

bool cfs_runner_take(struct cfs_runner *r, struct cfs_conn *conn, const struct cfs_hello *hello)
{
	struct runner_conn *c = conn->net == r->host.p.net ? conn_new(r, hello) : NULL;

	if (!c)
		return false;
	conn->handler = &handler;
	conn->user = c;
	greet(c, conn);
	return true;
}
