// SPDX-License-Identifier: MIT
/*
 * mux.c - see mux.h. The static functions are called with m->lock held, and some drop it meanwhile.
 *
 * Whoever sets `busy` does all I/O, and sends every queued request without a payload before it
 * clears that. Requests with a payload are sent by their owners, in order. A thread sleeps on its
 * interrupt eventfd, and the poller on the socket too.
 */
#include "client/core/mux.h"

#include <errno.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>

#include "base/limit.h"
#include "base/log.h"
#include "client/core/client.h"
#include "client/core/interrupt.h"
#include "net/direct.h"

CFS_LIMIT(SEND_MAX, 64u, 1); /* requests at a time */
CFS_LIMIT(RECEIVE_MAX, 16u, 1); /* messages in a row; a large payload counts for all of them */
#define WAKE_COUNT (1ull << 32) /* added to an eventfd; an interrupt adds 1 */
/* For one message. The lower bound keeps a caller in a hurry from breaking another's message. */
#define MESSAGE_MIN_NS CFS_NSEC_PER_SEC
#define MESSAGE_MAX_NS (15 * CFS_NSEC_PER_SEC)

struct cfs_mux_waiter {
	struct cfs_list link; /* while it sleeps and has not been woken */
	struct cfs_thread *t;
	struct cfs_mux_request *request;
	const struct cfs_mux_wait *how;
	enum cfs_mux_state goal;
	bool woken, interrupted;
	int unsent_bytes; /* in the socket, at the last check */
	uint64_t quiet_since_ns, check_ns;
};

static struct cfs_mux_request *request_of(struct cfs_list *link)
{
	return cfs_container_of(link, struct cfs_mux_request, transfer.link);
}

static bool has_payload(const struct cfs_mux_request *r)
{
	return r->transfer.call->payload_len || r->transfer.call->payload_file;
}

static struct cfs_mux_request *next_with_payload(const struct cfs_mux *m)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &m->nc.queued)
		if (has_payload(request_of(pos)))
			return request_of(pos);
	return NULL;
}

static bool expects_input(const struct cfs_mux *m)
{
	return !cfs_list_empty(&m->nc.sent) || __atomic_load_n(&m->orphans, __ATOMIC_RELAXED);
}

/* ---- waking ---- */

/* A thread that is woken under the lock preempts its waker, only to sleep on that lock. */
static void unlock(struct cfs_mux *m)
{
	const unsigned n = m->n_due;
	int due[CFS_MUX_DUE_MAX];

	memcpy(due, m->due, sizeof(due));
	m->n_due = 0;
	pthread_mutex_unlock(&m->lock);
	for (unsigned i = 0; i < n; i++)
		eventfd_write(due[i], WAKE_COUNT);
}

/* A woken thread must not go on before its signal, because it might close the eventfd. */
static void await_signal(struct cfs_mux *m, int fd)
{
	eventfd_t count;

	unlock(m);
	while (eventfd_read(fd, &count) || count < WAKE_COUNT)
		poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, -1);
	pthread_mutex_lock(&m->lock);
}

static void wake(struct cfs_mux *m, struct cfs_mux_waiter *w)
{
	if (!w || w->woken)
		return;
	w->woken = true;
	cfs_list_del(&w->link);
	if (m->n_due < CFS_MUX_DUE_MAX)
		m->due[m->n_due++] = w->t->intr_fd;
	else
		eventfd_write(w->t->intr_fd, WAKE_COUNT);
}

static void complete(struct cfs_mux *m, struct cfs_mux_request *r, int rc)
{
	cfs_list_del(&r->transfer.link);
	r->state = CFS_MUX_DONE;
	r->rc = rc;
	wake(m, r->waiter);
}

/* Before a thread turns away: another one must attend to the connection. */
static void pass_on(struct cfs_mux *m)
{
	const struct cfs_mux_request *next;

	if (m->busy)
		return;
	next = next_with_payload(m);
	if (next) {
		wake(m, next->waiter);
	} else if (!m->poller && !cfs_list_empty(&m->waiters)) {
		m->poller = cfs_list_first(&m->waiters, struct cfs_mux_waiter, link);
		wake(m, m->poller);
	} else if (m->readable) {
		wake(m, m->poller);
	}
}

/* ---- failing ---- */

void cfs_mux_abandon(struct cfs_mux *m)
{
	if (!__atomic_exchange_n(&m->retired, true, __ATOMIC_RELAXED))
		cfs_count(m->nc.c, connections_lost);
}

/* Until the connection is broken, an RDMA device may write to the requests' buffers. */
static void fail(struct cfs_mux *m, struct cfs_mux_request *culprit, int rc)
{
	cfs_rpc_break(m->nc.conn);
	cfs_mux_abandon(m);
	m->failed = true;
	m->readable = false;
	if (culprit->state != CFS_MUX_DONE)
		complete(m, culprit, rc);
	while (!cfs_list_empty(&m->nc.sent))
		complete(m, request_of(m->nc.sent.next), -ECONNABORTED);
	while (!cfs_list_empty(&m->nc.queued))
		complete(m, request_of(m->nc.queued.next), -ECONNABORTED);
}

static bool is_exposed(const struct cfs_mux *m, const struct cfs_mux_request *r)
{
	if (r->state != CFS_MUX_SENT)
		return r->state == CFS_MUX_SENDING || r->state == CFS_MUX_RECEIVING;
	return m->may_use_rdma && (has_payload(r) || r->transfer.call->rep_payload_max);
}

static void cancel(struct cfs_mux *m, struct cfs_mux_request *r, int rc)
{
	if (r->state == CFS_MUX_DONE)
		return;
	if (!is_exposed(m, r)) {
		__atomic_add_fetch(&m->orphans, r->state == CFS_MUX_SENT, __ATOMIC_RELAXED);
		complete(m, r, rc);
	} else if (!m->busy) {
		fail(m, r, rc);
	} else {
		m->aborting = true;
		cfs_rpc_shutdown(m->nc.conn);
		while (m->n_due)
			eventfd_write(m->due[--m->n_due], WAKE_COUNT);
		while (!m->failed)
			pthread_cond_wait(&m->released, &m->lock);
		if (r->rc < 0)
			r->rc = rc;
	}
}

/* ---- I/O ---- */

static uint64_t message_deadline(const struct cfs_mux_waiter *w, uint64_t now_ns)
{
	const uint64_t own_ns = cfs_min(w->how->deadline_ns, now_ns + MESSAGE_MAX_NS);

	return cfs_max(own_ns, now_ns + MESSAGE_MIN_NS);
}

static unsigned take_sendable(struct cfs_mux *m, const struct cfs_mux_waiter *w,
			      struct cfs_transfer **ret_transfers)
{
	const bool my_turn = next_with_payload(m) == w->request;
	struct cfs_list *pos, *next;
	unsigned n = 0;

	cfs_list_for_each_safe(pos, next, &m->nc.queued) {
		struct cfs_mux_request *r = request_of(pos);

		if (n == SEND_MAX || (has_payload(r) && (r != w->request || !my_turn)))
			continue;
		cfs_list_del(pos);
		cfs_list_add_tail(&m->nc.sent, pos);
		r->state = CFS_MUX_SENDING;
		r->transfer.tag = ++m->tag;
		ret_transfers[n++] = &r->transfer;
	}
	return n;
}

static int send_taken(struct cfs_mux *m, struct cfs_transfer *const *transfers, unsigned n,
		      uint64_t deadline_ns)
{
	int rc;

	unlock(m);
	rc = cfs_transfers_send(m->nc.conn, transfers, n, deadline_ns);
	pthread_mutex_lock(&m->lock);
	for (unsigned i = 0; i < n; i++) {
		struct cfs_mux_request *r = request_of(&transfers[i]->link);

		r->state = CFS_MUX_SENT;
		if (r->waiter && r->waiter->goal == CFS_MUX_SENT)
			wake(m, r->waiter);
		/* Payloads that follow each other leave nobody the time to poll. */
		m->readable |= has_payload(r) && !cfs_list_empty(&m->waiters);
	}
	m->readable |= cfs_rpc_hides_input(m->nc.conn);
	return rc;
}

struct arrival {
	struct cfs_mux *m;
	struct cfs_mux_request *request;
};

/* Called without the lock. */
static void pick(struct cfs_rpc_reply *reply)
{
	struct arrival *a = reply->user;
	struct cfs_transfer *transfer;
	struct cfs_call *call;

	pthread_mutex_lock(&a->m->lock);
	transfer = cfs_transfer_find(&a->m->nc.sent, &reply->hdr);
	if (transfer) {
		a->request = request_of(&transfer->link);
		a->request->state = CFS_MUX_RECEIVING;
	} else if (__atomic_load_n(&a->m->orphans, __ATOMIC_RELAXED)) {
		__atomic_sub_fetch(&a->m->orphans, 1, __ATOMIC_RELAXED);
	}
	pthread_mutex_unlock(&a->m->lock);
	reply->drop = !transfer;
	if (!transfer)
		return;
	call = transfer->call;
	if (a->request->allocates) {
		call->rep = malloc(cfs_le32_to_cpu(reply->hdr.body_len) + 1);
		call->rep_max = call->rep ? cfs_le32_to_cpu(reply->hdr.body_len) : 0;
	}
	cfs_transfer_place(transfer, reply);
}

static bool fits(const struct cfs_rpc_reply *reply)
{
	return cfs_le32_to_cpu(reply->hdr.body_len) <= reply->body_max &&
	       cfs_le32_to_cpu(reply->hdr.payload_len) <= reply->payload_max;
}

/*
 * Returns its weight towards RECEIVE_MAX, or -errno. A request whose reply is too long ends. A
 * message with a wrong bit only breaks the connection, so that its requests are sent again.
 */
static int receive_one(struct cfs_mux *m, uint64_t deadline_ns)
{
	struct arrival a = { m, NULL };
	struct cfs_rpc_reply reply = { .pick = pick, .user = &a };
	int rc;

	unlock(m);
	rc = cfs_rpc_try_recv(m->nc.conn, &reply, deadline_ns);
	pthread_mutex_lock(&m->lock);
	if (rc == -EPROTO && a.request && !fits(&reply)) {
		fail(m, a.request, rc);
		return rc;
	}
	if (rc == -EPROTO) {
		cfs_reach_note_damage(m->nc.c, m->nc.node);
		rc = -ECONNRESET;
	}
	if (!rc && a.request) {
		a.request->transfer.call->rep_len = reply.body_len;
		a.request->transfer.call->rep_payload_len = reply.payload_len;
		a.request->slot_unused = cfs_le32_to_cpu(reply.hdr.slot) == CFS_SLOT_NONE;
		complete(m, a.request, (int)cfs_le32_to_cpu(reply.hdr.status));
	}
	m->readable = !rc && expects_input(m);
	if (rc)
		return rc == -EAGAIN ? 0 : rc;
	return reply.payload_len >= CFS_CONN_DATA_MIN_BYTES ? (int)RECEIVE_MAX : 1;
}

/* The descriptors change when the connection moves to RDMA. */
static void note_transport(struct cfs_mux *m)
{
	const unsigned n_fds = cfs_rpc_fds(m->nc.conn, m->fds);

	if (n_fds != m->n_fds)
		wake(m, m->poller);
	m->n_fds = n_fds;
	if (cfs_link_entry_due(m->nc.entry))
		cfs_link_entry_update(m->nc.entry, cfs_rpc_describe(m->nc.conn));
}

static void drive(struct cfs_mux *m, struct cfs_mux_waiter *w)
{
	unsigned received = 0;
	int rc = 0;

	m->busy = true;
	cfs_rpc_watch(m->nc.conn, w->how->watch);
	while (rc >= 0 && !m->aborting) {
		struct cfs_transfer *transfers[SEND_MAX_FULL];
		const unsigned n = take_sendable(m, w, transfers);
		uint64_t now_ns;

		if (!n && (!m->readable || received >= RECEIVE_MAX))
			break;
		now_ns = cfs_boot_ns();
		rc = n ? send_taken(m, transfers, n, message_deadline(w, now_ns)) :
			 receive_one(m, message_deadline(w, now_ns));
		if (n || rc > 0)
			m->active_ns = now_ns;
		received += rc > 0 ? (unsigned)rc : 0;
	}
	cfs_rpc_watch(m->nc.conn, NULL);
	m->busy = false;
	if (rc >= 0 && !m->aborting) {
		note_transport(m);
		return;
	}
	fail(m, w->request, m->aborting ? -ECONNABORTED : rc);
	pthread_cond_broadcast(&m->released);
}

/* ---- waiting ---- */

static bool has_work(const struct cfs_mux *m, const struct cfs_mux_waiter *w)
{
	const struct cfs_mux_request *next;

	if (m->busy)
		return false;
	next = next_with_payload(m);
	return next ? next == w->request : m->readable || !cfs_list_empty(&m->nc.queued);
}

static bool is_over(const struct cfs_mux *m, const struct cfs_mux_waiter *w)
{
	return w->request->state >= w->goal ||
	       (w->goal == CFS_MUX_SENT && m->busy && !has_payload(w->request));
}

static void sleep_once(struct cfs_mux *m, struct cfs_mux_waiter *w)
{
	struct pollfd fds[1 + CFS_RPC_FDS_MAX] = { { .fd = w->t->intr_fd, .events = POLLIN } };
	const uint64_t now_ns = cfs_boot_ns(), until_ns = cfs_min(w->check_ns, w->how->deadline_ns);
	const bool polls = !m->busy && !m->poller && !next_with_payload(m);
	/* A thread that got no eventfd cannot be woken. */
	const uint64_t ms = until_ns <= now_ns ? 0 :
			    fds[0].fd < 0      ? 1 :
						 (until_ns - now_ns) / CFS_NSEC_PER_MSEC + 1;
	const unsigned n_sockets = polls ? m->n_fds : 0;
	eventfd_t count = 0;
	int ready;

	for (unsigned i = 0; i < n_sockets; i++)
		fds[1 + i] = (struct pollfd){ .fd = m->fds[i], .events = POLLIN };
	if (polls)
		m->poller = w;
	pass_on(m);
	w->woken = false;
	w->request->waiter = w;
	cfs_list_add_tail(&m->waiters, &w->link);
	unlock(m);
	ready = poll(fds, 1 + n_sockets, (int)ms);
	if (fds[0].revents)
		eventfd_read(fds[0].fd, &count);
	pthread_mutex_lock(&m->lock);
	if (w->woken && count < WAKE_COUNT && fds[0].fd >= 0)
		await_signal(m, fds[0].fd);
	w->interrupted = (w->woken || fds[0].revents) && cfs_interrupted(w->t);
	w->request->waiter = NULL;
	cfs_list_del(&w->link);
	if (m->poller == w)
		m->poller = NULL;
	if (polls && !m->failed && (!ready || ready > (fds[0].revents != 0)))
		m->readable = true;
}

/* A shrinking send queue is progress too. */
static uint64_t quiet_ns(const struct cfs_mux *m, struct cfs_mux_waiter *w, uint64_t now_ns)
{
	int unsent_bytes = 0;

	if (m->busy ||
	    (!ioctl(m->fds[0], SIOCOUTQ, &unsent_bytes) && unsent_bytes < w->unsent_bytes))
		w->quiet_since_ns = now_ns;
	w->unsent_bytes = unsent_bytes;
	return now_ns - cfs_max(w->quiet_since_ns, m->active_ns);
}

/* 0 to wait on. */
static int check(struct cfs_mux *m, struct cfs_mux_waiter *w)
{
	struct cfs_direct_watch *watch = w->how->watch;
	const uint64_t now_ns = cfs_boot_ns();
	uint64_t silence_ns;
	int rc;

	if (now_ns >= w->how->deadline_ns)
		return -ETIMEDOUT;
	if (now_ns < w->check_ns && !w->interrupted)
		return 0;
	w->interrupted = false;
	w->check_ns = now_ns + w->how->slice_ms * CFS_NSEC_PER_MSEC;
	if (!watch)
		return 0;
	silence_ns = quiet_ns(m, w, now_ns);
	pass_on(m);
	unlock(m);
	rc = watch->quiet(watch, silence_ns);
	pthread_mutex_lock(&m->lock);
	return rc;
}

static int wait_for(struct cfs_mux *m, struct cfs_mux_request *r, const struct cfs_mux_wait *how,
		    enum cfs_mux_state goal)
{
	struct cfs_mux_waiter w = {
		.t = cfs_thread_self(m->nc.c), .request = r, .how = how, .goal = goal
	};
	int rc = 0;

	pthread_mutex_lock(&m->lock);
	w.quiet_since_ns = cfs_boot_ns();
	w.check_ns = w.quiet_since_ns + how->slice_ms * CFS_NSEC_PER_MSEC;
	while (!rc && !is_over(m, &w)) {
		if (!has_work(m, &w))
			sleep_once(m, &w);
		if (!is_over(m, &w) && has_work(m, &w))
			drive(m, &w);
		if (!is_over(m, &w))
			rc = check(m, &w);
	}
	if (rc)
		cancel(m, r, rc);
	pass_on(m);
	unlock(m);
	cfs_interrupt_again(w.t);
	return rc;
}

/* ---- the interface ---- */

void cfs_mux_queue(struct cfs_mux *m, struct cfs_mux_request *r)
{
	r->transfer.call->rep_len = r->transfer.call->rep_payload_len = 0;
	r->transfer.tag = 0;
	r->state = CFS_MUX_QUEUED;
	r->waiter = NULL;
	pthread_mutex_lock(&m->lock);
	cfs_list_add_tail(&m->nc.queued, &r->transfer.link);
	if (!cfs_transfer_fits(&r->transfer))
		complete(m, r, -EMSGSIZE);
	else if (m->failed)
		complete(m, r, -ECONNABORTED);
	unlock(m);
}

int cfs_mux_launch(struct cfs_mux *m, struct cfs_mux_request *r, const struct cfs_mux_wait *how)
{
	return wait_for(m, r, how, CFS_MUX_SENT);
}

int cfs_mux_await(struct cfs_mux *m, struct cfs_mux_request *r, const struct cfs_mux_wait *how)
{
	return wait_for(m, r, how, CFS_MUX_DONE);
}

void cfs_mux_cancel(struct cfs_mux *m, struct cfs_mux_request *r, int rc)
{
	pthread_mutex_lock(&m->lock);
	cancel(m, r, rc);
	pass_on(m);
	unlock(m);
}

void cfs_mux_init(struct cfs_mux *m)
{
	pthread_mutex_init(&m->lock, NULL);
	pthread_cond_init(&m->released, NULL);
	cfs_list_init(&m->waiters);
	m->may_use_rdma = !cfs_rpc_can_batch(m->nc.conn);
	m->n_fds = cfs_rpc_fds(m->nc.conn, m->fds);
}

void cfs_mux_fini(struct cfs_mux *m)
{
	CFS_ASSERT(cfs_list_empty(&m->nc.queued) && cfs_list_empty(&m->nc.sent));
	cfs_node_conn_retire(&m->nc);
	pthread_cond_destroy(&m->released);
	pthread_mutex_destroy(&m->lock);
}
