// SPDX-License-Identifier: MIT
/* data_conn.c - connections that the main reactor has authorised and handed to a data reactor. */
#include "server/target/serve.h"
#include "server/target/service_i.h"

#include <stdlib.h>

struct data_conn {
	struct cfs_caller caller;
	struct cfs_list link;
	struct cfs_link_entry *entry;
	struct cfs_mail mail;
	struct cfs_detached *detached;
	struct cfs_msg_hdr hello;
	struct cfs_hello_rep rep;
};

static void free_conn(struct cfs_caller *caller)
{
	free(cfs_container_of(caller, struct data_conn, caller));
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	struct data_conn *dc = conn->user;

	if (dc->caller.closing)
		return;
	if (cfs_link_entry_due(dc->entry))
		cfs_link_entry_update(dc->entry, conn->net->ops->describe(conn));
	if (msg->hdr.flags & CFS_MSG_REPLY)
		cfs_caller_refuse(&dc->caller, "a reply to nothing");
	else if (!cfs_caller_admit(&dc->caller, &msg->hdr))
		return;
	else if (cfs_is_object_op(cfs_le16_to_cpu(msg->hdr.opcode)))
		cfs_serve_object(&dc->caller, msg);
	else
		cfs_caller_reply(&dc->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
}

static void on_close(struct cfs_conn *conn, int err)
{
	struct data_conn *dc = conn->user;

	cfs_caller_ended(&dc->caller, err);
	cfs_list_del(&dc->link);
	cfs_link_entry_free(dc->entry);
	cfs_reactor_count(dc->caller.reactor, CFS_COUNT_CONNECTIONS, -1);
	cfs_caller_put(&dc->caller);
}

static const struct cfs_conn_handler handler = { .on_msg = on_msg, .on_close = on_close };

static void publish(struct data_conn *dc)
{
	const struct cfs_conn *conn = dc->caller.conn;

	if (conn->net->ops->describe)
		dc->entry = cfs_link_table_add(&dc->caller.reactor->service->links,
					       cfs_link_desc(conn->net->ops->describe(conn), "data",
							     conn->peer, conn->who));
}

static void arrived(struct cfs_mail *mail)
{
	struct data_conn *dc = cfs_container_of(mail, struct data_conn, mail);
	struct cfs_reactor *r = dc->caller.reactor;

	if (r->net->ops->adopt(r->net, dc->detached, &handler, dc, &dc->caller.conn)) {
		free(dc);
		return;
	}
	cfs_list_add_tail(&r->conns, &dc->link);
	publish(dc);
	cfs_reactor_count(r, CFS_COUNT_CONNECTIONS, 1);
	cfs_caller_reply(&dc->caller, &dc->hello, 0, &dc->rep, sizeof(dc->rep));
}

bool cfs_service_takes_conns(const struct cfs_service *s)
{
	return s->p.n_data && s->reactors[1].net->ops->adopt;
}

/* Mail is ordered, so the connection arrives before the step that closes its reactor. */
void cfs_service_adopt(struct cfs_service *s, struct cfs_detached *conn, bool is_server,
		       const struct cfs_msg_hdr *hello, const struct cfs_hello_rep *rep)
{
	struct data_conn *dc = s->reactors->closed ? NULL : calloc(1, sizeof(*dc));

	if (!dc) {
		cfs_detached_free(conn);
		return;
	}
	dc->caller.reactor = cfs_service_next_worker(s);
	dc->caller.is_server = is_server;
	dc->caller.refs = 1;
	dc->caller.free = free_conn;
	dc->detached = conn;
	dc->hello = *hello;
	dc->rep = *rep;
	dc->mail.fn = arrived;
	cfs_clock_post(dc->caller.reactor->clock, &dc->mail);
}

void cfs_data_conns_close(struct cfs_reactor *r)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &r->conns)
		cfs_caller_close(&cfs_list_entry(pos, struct data_conn, link)->caller);
}
