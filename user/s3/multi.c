// SPDX-License-Identifier: MIT
/*
 * multi.c - see multi.h. libcurl does not drain a socket in one call, so it needs level-triggered
 * events: each poll is one-shot, and armed again after libcurl has acted.
 */
#include "s3/multi.h"

#include <errno.h>
#include <liburing.h>
#include <poll.h>
#include <stdlib.h>

#include "base/base.h"

/* Outlives libcurl's interest in the socket until its poll has completed. */
struct watch {
	struct cfs_ring_op op;
	struct cfs_list link;
	struct cfs_s3_multi *multi;
	curl_socket_t fd;
	unsigned wanted, polled; /* poll(2) events; 0: none */
	bool removed, in_action;
};

static void act(struct cfs_s3_multi *multi, curl_socket_t fd, int events)
{
	const CURLMsg *msg;
	int n;

	curl_multi_socket_action(multi->curl, fd, events, &n);
	while ((msg = curl_multi_info_read(multi->curl, &n)))
		if (msg->msg == CURLMSG_DONE)
			multi->finished(msg->easy_handle, msg->data.result);
}

static void update_watch(struct watch *w)
{
	struct io_uring_sqe *sqe;

	if (w->in_action)
		return;
	if (w->removed && !w->polled) {
		cfs_list_del(&w->link);
		free(w);
		return;
	}
	if (w->polled == w->wanted)
		return;
	sqe = cfs_loop_sqe(w->multi->loop);
	if (w->polled) {
		/* IORING_OP_POLL_REMOVE would leave a poll armed that is just being woken. */
		io_uring_prep_cancel(sqe, &w->op, 0);
		cfs_loop_sqe_set(sqe, NULL);
	} else {
		io_uring_prep_poll_add(sqe, w->fd, w->wanted);
		cfs_loop_sqe_set(sqe, &w->op);
		w->polled = w->wanted;
	}
}

static int curl_events(int32_t res)
{
	if (res < 0)
		return CURL_CSELECT_ERR;
	/* After an error or a hangup, a read finds the rest of the reply or the reason. */
	return (res & ~POLLOUT ? CURL_CSELECT_IN : 0) |
	       (res & (POLLOUT | POLLERR | POLLHUP) ? CURL_CSELECT_OUT : 0);
}

static void on_poll(struct cfs_ring_op *op, int32_t res, uint32_t cqe_flags)
{
	struct watch *w = cfs_container_of(op, struct watch, op);

	(void)cqe_flags;
	w->polled = 0;
	if (w->wanted && res != -ECANCELED) {
		w->in_action = true;
		act(w->multi, w->fd, curl_events(res));
		w->in_action = false;
	}
	update_watch(w);
}

static int on_socket(CURL *easy, curl_socket_t fd, int what, void *arg, void *socket_arg)
{
	struct cfs_s3_multi *multi = arg;
	struct watch *w = socket_arg;

	(void)easy;
	if (!w) {
		/* Without memory the transfer times out. An error here would disable the handle. */
		w = what == CURL_POLL_REMOVE ? NULL : malloc(sizeof(*w));
		if (!w)
			return 0;
		*w = (struct watch){ .op.done = on_poll, .multi = multi, .fd = fd };
		cfs_list_add_tail(&multi->watches, &w->link);
		curl_multi_assign(multi->curl, fd, w);
	}
	w->removed = what == CURL_POLL_REMOVE;
	w->wanted = (what & CURL_POLL_IN ? POLLIN : 0) | (what & CURL_POLL_OUT ? POLLOUT : 0);
	update_watch(w);
	return 0;
}

static void on_timeout(struct cfs_timer *timer)
{
	act(cfs_container_of(timer, struct cfs_s3_multi, timer), CURL_SOCKET_TIMEOUT, 0);
}

static int on_timer_change(CURLM *curl, long timeout_ms, void *arg)
{
	struct cfs_s3_multi *multi = arg;
	struct cfs_clock *clock = cfs_loop_clock(multi->loop);

	(void)curl;
	if (timeout_ms < 0)
		cfs_timer_cancel(clock, &multi->timer);
	else
		cfs_timer_set(clock, &multi->timer,
			      cfs_clock_boot_ns(clock) + (uint64_t)timeout_ms * CFS_NSEC_PER_MSEC);
	return 0;
}

int cfs_s3_multi_init(struct cfs_s3_multi *multi, struct cfs_loop *loop, unsigned connections,
		      void (*finished)(CURL *easy, CURLcode result))
{
	*multi = (struct cfs_s3_multi){
		.curl = curl_multi_init(),
		.loop = loop,
		.finished = finished,
		.timer.fn = on_timeout,
	};
	cfs_list_init(&multi->watches);
	if (!multi->curl)
		return -ENOMEM;
	curl_multi_setopt(multi->curl, CURLMOPT_SOCKETFUNCTION, on_socket);
	curl_multi_setopt(multi->curl, CURLMOPT_SOCKETDATA, multi);
	curl_multi_setopt(multi->curl, CURLMOPT_TIMERFUNCTION, on_timer_change);
	curl_multi_setopt(multi->curl, CURLMOPT_TIMERDATA, multi);
	curl_multi_setopt(multi->curl, CURLMOPT_MAXCONNECTS, (long)connections);
	return 0;
}

void cfs_s3_multi_fini(struct cfs_s3_multi *multi)
{
	struct cfs_list *pos, *next;

	curl_multi_cleanup(multi->curl);
	cfs_timer_cancel(cfs_loop_clock(multi->loop), &multi->timer);
	/* libcurl does not report every socket that it closes. */
	cfs_list_for_each_safe(pos, next, &multi->watches) {
		struct watch *w = cfs_list_entry(pos, struct watch, link);

		w->removed = true;
		w->wanted = 0;
		update_watch(w);
	}
	for (int rc = 0; !rc && !cfs_list_empty(&multi->watches);)
		rc = cfs_loop_turn(multi->loop, UINT64_MAX);
}
