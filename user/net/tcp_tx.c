/* SPDX-License-Identifier: MIT */
/*
 * tcp_tx.c - sending; see tcp_i.h. Messages queue per connection and are gathered, at the end of a turn, into
 * one sendmsg; one is under way per connection, so order is kept. Header and body are copied when they are
 * queued, payloads stay where they are until the kernel has let go of them.
 *
 * Small sends are "quick": they may not wait (MSG_DONTWAIT) and say nothing when they succeed, so that the wait for the
 * next request is not cut short by the completion of the last reply: one io_uring_enter() a round trip. What does
 * not fit into the socket's buffer comes back as a completion and goes on as an ordinary send.
 *
 * With TLS in user space a batch is one slice of the queue, encrypted into a buffer of its own; a long message takes several.
 * kTLS refuses MSG_WAITALL, without which a short send would pass for a success: its sends are never quick.
 *
 * A zero-copy send from a registered buffer can take nothing else along, so such a payload ends its batch and goes by itself.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "net/header.h"
#include "net/iov.h"
#include "net/socket.h"
#include "net/tcp_i.h"

#define TX_INLINE	(sizeof(struct cfs_msg_hdr) + 448u)	/* of messages that are recycled */
#define TX_QUICK_BYTES	(32u << 10)
#define TX_FREE_MAX	4096u
#define TX_FREE_BATCHES_MAX 256u
#define TX_BATCH_BYTES	(16u << 20)	/* of one sendmsg, but for its last message */
#define TX_FIXED_MIN	(128u << 10)	/* payloads for which not pinning pages outweighs a send of their own */
#define TX_NOTIFS_MAX	16u		/* batches of a connection that the kernel still refers to */

/* ---- memory ------------------------------------------------------------------------------------ */

static struct tx_msg *msg_alloc(struct tcp_net *t, uint32_t len)
{
	uint32_t cap = cfs_max(len, (uint32_t)TX_INLINE);
	struct tx_msg *m = t->free_msgs;

	if (cap == TX_INLINE && m) {
		t->free_msgs = m->next;
		t->n_free_msgs--;
		return m;
	}
	if (cap == CFS_CHANNEL_STAGING_BYTES && t->spare_slice) {
		m = t->spare_slice;
		t->spare_slice = NULL;
		return m;
	}
	m = malloc(sizeof(*m) + cap);
	if (m)
		m->cap = cap;
	return m;
}

static void msgs_release(struct tcp_net *t, struct tx_msg *m)
{
	struct tx_msg *next;

	for (; m; m = next) {
		next = m->next;
		if (m->payload_done)
			m->payload_done(m->payload_arg);
		if (m->cap == TX_INLINE && t->n_free_msgs < TX_FREE_MAX) {
			m->next = t->free_msgs;
			t->free_msgs = m;
			t->n_free_msgs++;
		} else if (m->cap == CFS_CHANNEL_STAGING_BYTES && !t->spare_slice) {
			t->spare_slice = m;
		} else {
			free(m);
		}
	}
}

static struct tx_batch *batch_alloc(struct tcp_net *t)
{
	struct tx_batch *b = t->free_batches;

	if (b) {
		t->free_batches = b->next;
		t->n_free_batches--;
		return b;
	}
	return malloc(sizeof(*b));
}

static void batch_release(struct tcp_net *t, struct tx_batch *b)
{
	msgs_release(t, b->msgs);
	if (t->n_free_batches < TX_FREE_BATCHES_MAX) {
		b->next = t->free_batches;
		t->free_batches = b;
		t->n_free_batches++;
	} else {
		free(b);
	}
}

void tcp_tx_net_fini(struct tcp_net *t)
{
	struct tx_msg *m;
	struct tx_batch *b;

	free(t->spare_slice);
	while ((m = t->free_msgs)) {
		t->free_msgs = m->next;
		free(m);
	}
	while ((b = t->free_batches)) {
		t->free_batches = b->next;
		free(b);
	}
}

/* ---- queueing ------------------------------------------------------------------------------------ */

void tcp_tx_init(struct tcp_conn *c)
{
	c->txq_tail = &c->txq;
	cfs_list_init(&c->dirty_link);
}

int tcp_tx_send(struct cfs_conn *conn, const struct cfs_send *send)
{
	struct tcp_conn *c = tcp_conn_of(conn);
	struct cfs_msg_hdr hdr = send->hdr;
	uint32_t len = (uint32_t)sizeof(hdr) + send->body_len;
	struct tx_msg *m;

	CFS_ASSERT(send->body_len <= CFS_BODY_MAX && send->payload_len <= CFS_PAYLOAD_MAX);
	CFS_ASSERT(!send->payload_len || (send->payload && send->payload_done));
	if (c->closing || c->detaching)
		return -EPIPE;
	if (c->tx_queued >= CFS_NET_QUEUE_MSGS || c->tx_bytes + len > CFS_NET_QUEUE_BYTES)
		return -ENOBUFS;
	m = msg_alloc(c->t, len);
	if (!m)
		return -ENOBUFS;
	cfs_hdr_seal(&hdr, send->body, send->body_len, send->payload_len);
	memcpy(m->bytes, &hdr, sizeof(hdr));
	if (send->body_len)
		memcpy(m->bytes + sizeof(hdr), send->body, send->body_len);
	m->len = len;
	m->payload = send->payload;
	m->payload_len = send->payload_len;
	m->payload_done = send->payload_len ? send->payload_done : NULL;
	m->payload_arg = send->payload_arg;
	m->next = NULL;
	*c->txq_tail = m;
	c->txq_tail = &m->next;
	c->tx_queued++;
	c->tx_bytes += len;
	tcp_tx_dirty(c);
	return 0;
}

/* is there something for another batch? */
static bool tx_more(const struct tcp_conn *c)
{
	return c->connected && !c->shut && ((c->txq && tcp_conn_ready(c)) || cfs_channel_pending(&c->channel));
}

void tcp_tx_dirty(struct tcp_conn *c)
{
	if (cfs_list_empty(&c->dirty_link) && !c->tx && tx_more(c))
		cfs_list_add_tail(&c->t->dirty, &c->dirty_link);
}

bool tcp_tx_idle(const struct tcp_conn *c)
{
	return !c->tx && !c->txq && !cfs_channel_pending(&c->channel);
}

bool tcp_tx_drained(const struct tcp_conn *c)
{
	/* kTLS may hold the end of a record that TCP had no room for */
	return tcp_tx_idle(c) && !(cfs_channel_offloaded(&c->channel, CFS_TLS_SEND) && cfs_socket_unsent(c->fd));
}

void tcp_tx_offload(struct tcp_conn *c)
{
	if (!c->tx && !c->tx_sealed)
		cfs_channel_offload(&c->channel, c->fd, CFS_TLS_SEND);
}

void tcp_tx_drop(struct tcp_conn *c)
{
	struct tx_msg *m = c->txq;

	cfs_list_del(&c->dirty_link);
	c->txq = NULL;
	c->txq_tail = &c->txq;
	c->tx_queued = 0;
	c->tx_bytes = 0;
	c->tx_sealed = 0;
	msgs_release(c->t, m);
}

/* ---- sending --------------------------------------------------------------------------------------- */

static void tx_done(struct cfs_ring_op *op, int32_t res, uint32_t flags);

static uint32_t msg_bytes(const struct tx_msg *m)
{
	return m->len + m->payload_len;
}

static bool may_zero_copy(const struct tcp_conn *c)
{
	return c->tx_zc && c->notifs < TX_NOTIFS_MAX && !cfs_channel_peer(&c->channel);
}

/* messages from the queue's head into the iovec, as many as fit, until they are `enough` bytes; returns their longest payload */
static uint32_t batch_gather(const struct tcp_conn *c, struct tx_batch *b, uint64_t enough)
{
	uint32_t longest = 0;

	for (struct tx_msg *m = c->txq; m && b->iov_n + 2 <= TX_IOV_MAX && b->left < enough; m = m->next) {
		b->iov[b->iov_n++] = (struct iovec){ m->bytes, m->len };
		if (m->payload_len)
			b->iov[b->iov_n++] = (struct iovec){ (void *)(uintptr_t)m->payload, m->payload_len };
		if (m->payload_len >= TX_FIXED_MIN && longest < TCP_BULK_MIN && may_zero_copy(c))
			b->fixed = cfs_loop_mem_find(c->t->loop, m->payload, m->payload_len);
		longest = cfs_max(longest, m->payload_len);
		b->left += msg_bytes(m);
		if (b->fixed >= 0)
			break;
	}
	return longest;
}

/* moves the messages that end within the queue's first `bytes` to *list; returns how far that is into the next one */
static uint32_t queue_take(struct tcp_conn *c, uint64_t bytes, struct tx_msg **list)
{
	struct tx_msg *m;

	while ((m = c->txq) && msg_bytes(m) <= bytes) {
		bytes -= msg_bytes(m);
		c->txq = m->next;
		c->tx_queued--;
		c->tx_bytes -= m->len;
		*list = m;
		list = &m->next;
	}
	*list = NULL;
	if (!c->txq)
		c->txq_tail = &c->txq;
	return (uint32_t)bytes;
}

/* a slice of what was gathered, encrypted, takes its place */
static int batch_seal(struct tcp_conn *c, struct tx_batch *b)
{
	size_t at = c->tx_sealed;
	struct tx_msg *wire = msg_alloc(c->t, (uint32_t)cfs_channel_staging(&c->channel, b->left - at));
	ssize_t n;

	if (!wire)
		return -ENOMEM;
	wire->payload_done = NULL;
	n = cfs_channel_encode(&c->channel, b->iov, &at, b->left, wire->bytes, wire->cap);
	c->tx_sealed = queue_take(c, at, &wire->next);
	b->msgs = wire;
	if (n < 0)
		return (int)n;
	b->iov[0] = (struct iovec){ wire->bytes, (size_t)n };
	b->iov_n = 1;
	b->left = (uint64_t)n;
	return 0;
}

static int batch_fill(struct tcp_conn *c, struct tx_batch *b)
{
	bool staged = cfs_channel_is_staged(&c->channel);
	uint32_t payload = 0;
	int rc = 0;

	b->fixed = -1;
	b->msgs = NULL;
	b->left = b->iov_at = b->iov_n = 0;
	if (tcp_conn_ready(c))
		payload = batch_gather(c, b, staged ? c->tx_sealed + CFS_CHANNEL_SLICE_BYTES : TX_BATCH_BYTES);
	if (staged)
		rc = batch_seal(c, b);
	else
		queue_take(c, b->left, &b->msgs);
	b->zc = payload >= TCP_BULK_MIN && may_zero_copy(c);
	/* what comes next, also the end, needs a completion to wake the loop */
	b->quick = !payload && !tx_more(c) && !c->closing && !c->detaching && c->t->send_quick &&
		   b->left <= TX_QUICK_BYTES && !cfs_channel_offloaded(&c->channel, CFS_TLS_SEND);
	return rc;
}

static void batch_start(struct tcp_conn *c, struct tx_batch *b)
{
	struct io_uring_sqe *sqe = cfs_loop_sqe(c->t->loop);
	const struct iovec *iov = &b->iov[b->iov_at];
	unsigned parts = b->iov_n - b->iov_at;
	bool fixed = b->zc && b->fixed >= 0;
	int flags = MSG_NOSIGNAL;

	if (!cfs_channel_offloaded(&c->channel, CFS_TLS_SEND))
		flags |= MSG_WAITALL;	/* the kernel goes on after a short send */
	if (b->quick)
		flags |= MSG_DONTWAIT;

	if (parts == 1 && fixed) {
		io_uring_prep_send_zc_fixed(sqe, c->fd, iov->iov_base, iov->iov_len, flags, 0, (unsigned)b->fixed);
		c->t->fixed_sends++;
	} else if (parts == 1 && !b->zc) {
		io_uring_prep_send(sqe, c->fd, iov->iov_base, iov->iov_len, flags);
	} else {
		b->msghdr = (struct msghdr){
			.msg_iov = &b->iov[b->iov_at],
			.msg_iovlen = parts - fixed,
		};
		if (fixed)
			io_uring_prep_sendmsg(sqe, c->fd, &b->msghdr, (unsigned)flags | MSG_MORE);
		else if (b->zc)
			io_uring_prep_sendmsg_zc(sqe, c->fd, &b->msghdr, (unsigned)flags);
		else
			io_uring_prep_sendmsg(sqe, c->fd, &b->msghdr, (unsigned)flags);
	}
	cfs_loop_sqe_set(sqe, &b->op);
	c->ops++;
	if (b->quick) {
		sqe->flags |= IOSQE_CQE_SKIP_SUCCESS;
		b->mark = cfs_loop_mark(c->t->loop);
		cfs_list_add_tail(&c->t->quick, &b->quick_link);
	} else {
		tcp_conn_watch(c);
	}
}

/* the batch is sent, or given up */
static void batch_end(struct tcp_conn *c, struct tx_batch *b)
{
	b->complete = true;
	c->tx = NULL;
	tcp_tx_dirty(c);	/* at the end of the turn: until then more may come */
	if (!b->notifs)
		batch_release(c->t, b);
}

void tcp_tx_reap_quick(struct tcp_net *t)
{
	while (!cfs_list_empty(&t->quick)) {
		struct tx_batch *b = cfs_list_first(&t->quick, struct tx_batch, quick_link);
		struct tcp_conn *c = b->conn;

		if (!cfs_loop_taken(t->loop, b->mark))
			break;	/* in order of submission */
		cfs_list_del(&b->quick_link);
		c->ops--;
		batch_end(c, b);
		tcp_conn_settle(c);
	}
}

void tcp_tx_flush(struct tcp_conn *c)
{
	struct tx_batch *b;
	int rc;

	if (c->tx || !tx_more(c))
		return;
	/* the replies to one burst of requests leave together: each of its turns ends with tcp_tx_dirty() */
	if (c->deferred && !c->closing && c->tx_queued < CFS_CREDITS_DEFAULT)
		return;
	tcp_tx_offload(c);
	rc = cfs_channel_before_send(&c->channel);
	b = rc ? NULL : batch_alloc(c->t);
	if (!rc)
		rc = b ? batch_fill(c, b) : -ENOMEM;
	if (rc) {
		if (b)
			batch_release(c->t, b);
		tcp_conn_fail(c, rc);
		tcp_conn_settle(c);
		return;
	}
	b->op.done = tx_done;
	b->conn = c;
	b->notifs = 0;
	b->complete = false;
	cfs_list_init(&b->quick_link);
	c->tx = b;
	c->tx_tick = c->t->ticks;
	batch_start(c, b);
}

/* a send that ended early: is there another way? */
static bool tx_goes_on(struct tcp_conn *c, struct tx_batch *b, int32_t res)
{
	if (res > 0 || res == -EINTR || (res == -EAGAIN && b->quick))
		return true;
	if (b->zc && (res == -EOPNOTSUPP || res == -EINVAL || res == -ENOMEM || res == -ENOBUFS)) {
		/* this socket cannot, or its budget of pinned memory is used up: copying always works */
		c->tx_zc = b->zc = false;
		return true;
	}
	return false;
}

static void tx_done(struct cfs_ring_op *op, int32_t res, uint32_t flags)
{
	struct tx_batch *b = cfs_container_of(op, struct tx_batch, op);
	struct tcp_conn *c = b->conn;

	if (flags & IORING_CQE_F_NOTIF) {
		b->notifs--;
		c->notifs--;
		if (b->complete && !b->notifs)
			batch_release(c->t, b);
		tcp_conn_settle(c);
		return;
	}
	c->ops--;
	if (flags & IORING_CQE_F_MORE) {
		b->notifs++;
		c->notifs++;
	}
	if (res > 0) {
		b->left -= (uint64_t)res;
		b->iov_at += cfs_iov_advance(&b->iov[b->iov_at], (size_t)res);
		c->tx_tick = c->t->ticks;
	}
	if (b->left && !c->shut && tx_goes_on(c, b, res)) {
		b->quick = false;
		cfs_list_del(&b->quick_link);
		batch_start(c, b);
		return;
	}
	cfs_list_del(&b->quick_link);
	if (b->left && !c->shut)
		tcp_conn_fail(c, res < 0 ? res : -EPIPE);
	batch_end(c, b);
	tcp_conn_settle(c);
}
