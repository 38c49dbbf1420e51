// SPDX-License-Identifier: MIT
/*
 * rdma_attempt.c - see rdma_attempt.h. The thread starts with the first attempt and never ends.
 * Only that thread frees attempts, so the pointers in its epoll events stay valid.
 */
#include "net/rdma/rdma_attempt.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/boottime.h"
#include "net/rdma/rdma_policy.h"

#define EVENTS_A_TURN 64
#define EXPIRY_INTERVAL_MS 250

struct cfs_rdma_attempt {
	enum cfs_rdma_attempt_kind kind;
	struct cfs_addr peer;
	struct cfs_list queued; /* under worker.lock */
	atomic_bool released; /* by the connection */
	atomic_bool over;
	enum cfs_no_rdma outcome;

	pthread_mutex_t lock; /* for the link and what is watched of it */
	struct cfs_rdma_link *link;
	bool watches_manager, watches_completions;

	struct cfs_list timed; /* only the thread uses these two */
	uint64_t deadline_ns;
};

static struct {
	pthread_mutex_t lock;
	bool started;
	int epoll_fd;
	int queue_fd; /* a semaphore that counts the entries of `queue` */
	struct cfs_list queue; /* attempts that are new or released */
	struct cfs_list timed; /* attempts with a deadline */
} worker = { .lock = PTHREAD_MUTEX_INITIALIZER,
	     .queue = CFS_LIST_INIT(worker.queue),
	     .timed = CFS_LIST_INIT(worker.timed) };

static bool watch(int fd, struct cfs_rdma_attempt *a)
{
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = a };

	return !epoll_ctl(worker.epoll_fd, EPOLL_CTL_ADD, fd, &event);
}

static void unwatch(struct cfs_rdma_attempt *a)
{
	if (a->watches_manager)
		epoll_ctl(worker.epoll_fd, EPOLL_CTL_DEL, cfs_rdma_link_manager_fd(a->link), NULL);
	if (a->watches_completions)
		epoll_ctl(worker.epoll_fd, EPOLL_CTL_DEL, cfs_rdma_link_completion_fd(a->link),
			  NULL);
	a->watches_manager = a->watches_completions = false;
}

/* ---- the steps of an attempt ---- */

static void set_timeout(struct cfs_rdma_attempt *a, unsigned timeout_s)
{
	a->deadline_ns = cfs_boot_ns() + timeout_s * CFS_NSEC_PER_SEC;
	if (cfs_list_empty(&a->timed))
		cfs_list_add_tail(&worker.timed, &a->timed);
}

static bool is_overdue(const struct cfs_rdma_attempt *a)
{
	return a->deadline_ns && cfs_boot_ns() >= a->deadline_ns;
}

static void conclude(struct cfs_rdma_attempt *a, enum cfs_no_rdma outcome)
{
	unwatch(a);
	cfs_list_del(&a->timed);
	if (outcome) {
		cfs_rdma_link_destroy(a->link);
		a->link = NULL;
	}
	if (a->kind != CFS_RDMA_ACCEPT && !a->released) {
		if (outcome)
			cfs_rdma_note_failure(&a->peer, cfs_boot_ns());
		cfs_rdma_note_outcome(&a->peer, CFS_RDMA_CONNECTOR, outcome);
	}
	a->outcome = outcome;
	a->over = true;
}

static void run_trial(struct cfs_rdma_attempt *a)
{
	const bool had_begun = cfs_rdma_link_trial(a->link) != CFS_RDMA_TRIAL_NONE;
	enum cfs_rdma_trial trial;
	int rc;

	if (!a->watches_completions)
		a->watches_completions = watch(cfs_rdma_link_completion_fd(a->link), a);
	cfs_rdma_link_notified(a->link);
	rc = cfs_rdma_link_run_trial(a->link);
	trial = cfs_rdma_link_trial(a->link);
	if (trial && !had_begun)
		set_timeout(a, CFS_RDMA_TRIAL_TIMEOUT_S);

	if (rc == -ENOMEM)
		conclude(a, CFS_NO_RDMA_MEMORY);
	else if (!a->watches_completions || (rc && !trial))
		conclude(a, CFS_NO_RDMA_SETUP);
	else if (!rc && trial == CFS_RDMA_TRIAL_PASSED)
		conclude(a, CFS_NO_RDMA_NONE);
	else if (rc || is_overdue(a))
		conclude(a, CFS_NO_RDMA_NO_LARGE);
}

/* An acceptor has no deadline before the trial: earlier releases switch with their next request. */
static void advance(struct cfs_rdma_attempt *a)
{
	if (!a->watches_manager) {
		a->watches_manager = watch(cfs_rdma_link_manager_fd(a->link), a);
		if (a->kind != CFS_RDMA_ACCEPT)
			set_timeout(a, CFS_RDMA_CONNECT_TIMEOUT_S);
	}
	if (!a->watches_manager) {
		conclude(a, CFS_NO_RDMA_SETUP);
	} else if (cfs_rdma_link_manage(a->link)) {
		/* The peer disconnects if it sees the trial fail first. */
		conclude(a, cfs_rdma_link_trial(a->link) ? CFS_NO_RDMA_NO_LARGE :
							   cfs_rdma_link_failure(a->link));
	} else if (!cfs_rdma_link_established(a->link)) {
		if (is_overdue(a))
			conclude(a, CFS_NO_RDMA_UNREACHABLE);
	} else {
		run_trial(a);
	}
}

static void step(struct cfs_rdma_attempt *a)
{
	pthread_mutex_lock(&a->lock);
	if (a->link && !a->over)
		advance(a);
	pthread_mutex_unlock(&a->lock);
}

/* ---- the thread ---- */

static void attempt_free(struct cfs_rdma_attempt *a)
{
	unwatch(a);
	cfs_list_del(&a->timed);
	cfs_rdma_link_destroy(a->link);
	pthread_mutex_destroy(&a->lock);
	free(a);
}

/* It takes one entry in a turn, so that a crowd of new attempts cannot make trials time out. */
static void serve_queue(void)
{
	struct cfs_rdma_attempt *a;
	eventfd_t one;
	bool released;

	if (eventfd_read(worker.queue_fd, &one))
		return;
	pthread_mutex_lock(&worker.lock);
	a = cfs_list_first(&worker.queue, struct cfs_rdma_attempt, queued);
	cfs_list_del(&a->queued);
	released = a->released;
	pthread_mutex_unlock(&worker.lock);
	if (released)
		attempt_free(a);
	else
		step(a);
}

static void expire(void)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &worker.timed) {
		struct cfs_rdma_attempt *a = cfs_list_entry(pos, struct cfs_rdma_attempt, timed);

		if (is_overdue(a))
			step(a);
	}
}

static void *work(void *arg)
{
	uint64_t expiry_ns = 0;
	cpu_set_t cpus;

	pthread_setname_np(pthread_self(), "cfs-rdma-setup");
	/* The thread that started this one may be bound to a single CPU. */
	if (!sched_getaffinity(getpid(), sizeof(cpus), &cpus))
		(void)sched_setaffinity(0, sizeof(cpus), &cpus);
	for (;;) {
		struct epoll_event events[EVENTS_A_TURN];
		const int n = epoll_wait(worker.epoll_fd, events, EVENTS_A_TURN,
					 cfs_list_empty(&worker.timed) ? -1 : EXPIRY_INTERVAL_MS);

		if (n < 0 && errno != EINTR)
			return arg;
		for (int i = 0; i < n; i++)
			if (events[i].data.ptr)
				step(events[i].data.ptr);
		serve_queue();
		if (cfs_boot_ns() >= expiry_ns) {
			expire();
			expiry_ns = cfs_boot_ns() + EXPIRY_INTERVAL_MS * CFS_NSEC_PER_MSEC;
		}
	}
}

static bool spawn(void)
{
	sigset_t all, saved;
	pthread_t thread;
	int rc;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &saved);
	rc = pthread_create(&thread, NULL, work, NULL);
	pthread_sigmask(SIG_SETMASK, &saved, NULL);
	if (!rc)
		pthread_detach(thread);
	return !rc;
}

static bool start_worker(void)
{
	worker.epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (worker.epoll_fd < 0)
		return false;
	worker.queue_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK | EFD_SEMAPHORE);
	if (worker.queue_fd >= 0) {
		if (watch(worker.queue_fd, NULL) && spawn())
			return true;
		close(worker.queue_fd);
	}
	close(worker.epoll_fd);
	return false;
}

/* ---- the connection's side ---- */

/* The caller holds worker.lock. */
static void enqueue(struct cfs_rdma_attempt *a)
{
	if (!cfs_list_empty(&a->queued))
		return;
	cfs_list_add_tail(&worker.queue, &a->queued);
	eventfd_write(worker.queue_fd, 1);
}

struct cfs_rdma_attempt *cfs_rdma_attempt_begin(struct cfs_rdma_link *link,
						enum cfs_rdma_attempt_kind kind,
						const struct cfs_addr *peer)
{
	struct cfs_rdma_attempt *a;

	pthread_mutex_lock(&worker.lock);
	worker.started = worker.started || start_worker();
	a = worker.started ? malloc(sizeof(*a)) : NULL;
	if (a) {
		*a = (struct cfs_rdma_attempt){ .kind = kind, .peer = *peer, .link = link };
		pthread_mutex_init(&a->lock, NULL);
		cfs_list_init(&a->queued);
		cfs_list_init(&a->timed);
		enqueue(a);
	}
	pthread_mutex_unlock(&worker.lock);
	if (!a)
		cfs_rdma_link_destroy(link);
	return a;
}

bool cfs_rdma_attempt_is_over(const struct cfs_rdma_attempt *attempt)
{
	return attempt->over;
}

enum cfs_no_rdma cfs_rdma_attempt_outcome(const struct cfs_rdma_attempt *attempt)
{
	return attempt->outcome;
}

static bool is_usable(const struct cfs_rdma_attempt *a)
{
	if (a->over) /* The peer may have disconnected since. */
		return a->link && !cfs_rdma_link_manage(a->link);
	return a->kind == CFS_RDMA_ACCEPT && a->watches_manager &&
	       cfs_rdma_link_trial(a->link) != CFS_RDMA_TRIAL_RECEIVING;
}

struct cfs_rdma_link *cfs_rdma_attempt_take(struct cfs_rdma_attempt *attempt)
{
	struct cfs_rdma_link *link = NULL;

	pthread_mutex_lock(&attempt->lock);
	if (is_usable(attempt)) {
		unwatch(attempt);
		link = attempt->link;
		attempt->link = NULL;
	}
	pthread_mutex_unlock(&attempt->lock);
	cfs_rdma_attempt_cancel(attempt);
	return link;
}

void cfs_rdma_attempt_cancel(struct cfs_rdma_attempt *attempt)
{
	if (!attempt)
		return;
	pthread_mutex_lock(&worker.lock);
	attempt->released = true;
	enqueue(attempt);
	pthread_mutex_unlock(&worker.lock);
}
