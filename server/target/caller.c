// SPDX-License-Identifier: MIT
/* caller.c - credits, replies and statistics of an accepted connection; see serve.h. */
#include "server/target/serve.h"
#include "server/target/service_i.h"

#include "base/log.h"
#include "rpc/codec.h"
#include "tls/creds.h"

#include <errno.h>
#include <string.h>

void cfs_caller_put(struct cfs_caller *c)
{
	CFS_ASSERT(c->refs > 0);
	if (!--c->refs)
		c->free(c);
}

void cfs_caller_close(struct cfs_caller *c)
{
	if (c->closing || !c->conn)
		return;
	c->closing = true;
	cfs_conn_close(c->conn);
}

void cfs_caller_refuse(struct cfs_caller *c, const char *why)
{
	if (c->closing)
		return;
	cfs_reactor_count(c->reactor, CFS_COUNT_REFUSED, 1);
	cfs_warn("closing the connection of %s: %s", c->conn->peer, why);
	cfs_caller_close(c);
}

bool cfs_caller_admit(struct cfs_caller *c, const struct cfs_msg_hdr *req)
{
	cfs_reactor_count(c->reactor, CFS_COUNT_REQUESTS, 1);
	if (++c->in_flight > CFS_CREDITS_DEFAULT) {
		cfs_caller_refuse(c, "more requests in flight than granted");
		return false;
	}
	cfs_conn_set_idle(c->conn, false);
	cfs_op_started(&c->starts, req, cfs_clock_boot_ns(c->reactor->clock));
	return true;
}

void cfs_caller_answered(struct cfs_caller *c, const struct cfs_msg_hdr *reply)
{
	if (c->in_flight)
		c->in_flight--;
	if (!c->in_flight && c->conn && !c->pinned && !c->is_server)
		cfs_conn_set_idle(c->conn, true);
	cfs_op_answered(c->reactor->opstat, &c->starts, reply,
			cfs_clock_boot_ns(c->reactor->clock));
}

void cfs_caller_send(struct cfs_caller *c, struct cfs_send *send)
{
	int rc = -EPIPE;

	send->hdr.map_epoch = cfs_cpu_to_le64(atomic_load(&c->reactor->service->epoch));
	cfs_caller_answered(c, &send->hdr);
	if (c->conn && !c->closing)
		rc = cfs_conn_send(c->conn, send);
	if (rc == -ENOBUFS)
		cfs_caller_refuse(c, "it does not take its replies");
	if (rc && send->payload_done)
		send->payload_done(send->payload_arg);
}

void cfs_caller_reply(struct cfs_caller *c, const struct cfs_msg_hdr *req, uint32_t status,
		      const void *body, uint32_t body_len)
{
	struct cfs_send send = { .body = body, .body_len = body_len };

	cfs_hdr_init_reply(&send.hdr, req, status);
	cfs_caller_send(c, &send);
}

void cfs_caller_ended(struct cfs_caller *c, int err)
{
	const struct cfs_conn *conn = c->conn;

	if (cfs_tls_is_error(err))
		cfs_warn("no connection with %s (%s): %s", conn->peer,
			 conn->who && *conn->who->name ? conn->who->name : "no name",
			 cfs_tls_strerror(err));
	else if (err && !c->closing && err != -ECONNRESET && err != -EPIPE)
		cfs_info("the connection of %s ended: %s", conn->peer, strerror(-err));
	c->conn = NULL;
}
