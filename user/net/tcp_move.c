/* SPDX-License-Identifier: MIT */
/*
 * tcp_move.c - moves a connection from one net to another, usually on another thread; see tcp_i.h.
 *
 * A detaching connection stops receiving and sends what it has queued. Once the ring has no request
 * of it left, its socket and TLS session are independent of the net and travel in a cfs_detached.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/tcp_i.h"

struct cfs_detached {
	int fd;
	struct cfs_tls *tls; /* NULL: plaintext */
	char peer[sizeof(((struct cfs_conn *)NULL)->peer)];
};

void cfs_detached_free(struct cfs_detached *d)
{
	if (!d)
		return;
	close(d->fd);
	cfs_tls_destroy(d->tls);
	free(d);
}

void tcp_move_detach(struct cfs_conn *conn)
{
	struct tcp_conn *c = tcp_conn_of(conn);

	CFS_ASSERT(conn->handler->on_detach);
	if (c->closing || c->detaching)
		return;
	if (!tcp_conn_ready(c)) {
		tcp_conn_fail(c, -ENOTCONN);
		return;
	}
	c->detaching = true;
	c->since_tick = c->t->ticks;
	tcp_end_later(c);
}

void tcp_move_settle(struct tcp_conn *c)
{
	if (cfs_channel_partial(&c->channel)) {
		tcp_conn_fail(c, -EPROTO);
	} else if (!c->ops && !c->notifs && tcp_tx_idle(c)) {
		c->ended = true;
		tcp_end_later(c);
	} else if (c->t->ticks - c->since_tick > TCP_DRAIN_TICKS) {
		tcp_conn_fail(c, -ETIMEDOUT);
	} else {
		tcp_rx_cancel(c);
	}
}

bool tcp_move_hand_over(struct tcp_conn *c)
{
	struct cfs_detached *d = c->closing ? NULL : malloc(sizeof(*d));

	if (!d) {
		if (!c->closing)
			c->err = -ENOMEM;
		return false;
	}
	d->fd = c->fd;
	d->tls = cfs_channel_swap_tls(&c->channel, NULL);
	memcpy(d->peer, c->conn.peer, sizeof(d->peer));
	c->fd = -1;
	c->conn.handler->on_detach(&c->conn, d);
	return true;
}

int tcp_move_adopt(struct cfs_net *net, struct cfs_detached *d,
		   const struct cfs_conn_handler *handler, void *user, struct cfs_conn **ret_conn)
{
	struct tcp_net *t = cfs_container_of(net, struct tcp_net, net);
	struct tcp_conn *c;
	int rc;

	if (t->closing)
		rc = -EPIPE;
	else if (d->tls ? !t->link.creds : t->link.creds && !t->link.migration)
		rc = -EINVAL;
	else
		rc = tcp_conn_new(t, NULL, CFS_CHANNEL_ACCEPTING, handler, user, &c);
	if (rc) {
		cfs_detached_free(d);
		return rc;
	}
	c->fd = d->fd;
	cfs_channel_swap_tls(&c->channel, d->tls);
	c->channel.may_offload = !t->link.no_ktls;
	c->conn.who = cfs_channel_peer(&c->channel);
	memcpy(c->conn.peer, d->peer, sizeof(d->peer));
	free(d);
	tcp_conn_start(c);
	*ret_conn = &c->conn;
	return 0;
}
