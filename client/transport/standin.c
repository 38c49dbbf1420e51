// SPDX-License-Identifier: MIT
/*
 * standin.c - see standin.h.
 */
#include "client/transport/standin.h"

#include "base/cond.h"
#include "base/log.h"
#include "client/core/client.h"
#include "client/core/interrupt.h"
#include "client/core/persist.h"
#include "client/fs/lock/locks.h"
#include "client/fs/parts.h"
#include "client/fuse/caller/fate.h"
#include "client/transport/state.h"
#include "client/transport/transport_i.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LOOK_MS		100u	/* while an abandoned request has no answer */
#define POLL_MS		1000u	/* between checks of the callers that wait */
#define ARRIVALS_MS	10000u	/* after a dying caller was found, those of new requests are checked */

struct cfs_standin {
	struct cfs_client *c;
	pthread_mutex_t lock;
	pthread_cond_t cond;
	bool stop;
	uint64_t looked_ns;		/* the thread's: when it last checked the callers */
	pthread_t thread;
};

/* ---- dying callers ------------------------------------------------------------------------- */
static bool is_abandoned(const struct cfs_thread *t, uint64_t unique)
{
	return __atomic_load_n(&t->abandoned, __ATOMIC_SEQ_CST) == unique;
}

/* A copy, because the thread may end while /proc is read. */
struct waiting_caller {
	uint64_t unique;
	uint64_t interrupted_ns; /* 0: it was not */
	uint32_t pid;
	bool fills_pages;
};

static struct waiting_caller caller_of(const struct cfs_thread *t, uint64_t unique)
{
	const bool interrupted = __atomic_load_n(&t->interrupted, __ATOMIC_SEQ_CST) == unique;
	const uint64_t since_ns = __atomic_load_n(&t->interrupted_ns, __ATOMIC_SEQ_CST);

	return (struct waiting_caller){ unique, interrupted ? since_ns : 0,
					__atomic_load_n(&t->pid, __ATOMIC_SEQ_CST),
					__atomic_load_n(&t->fills_pages, __ATOMIC_SEQ_CST) };
}

/*
 * Only read-ahead outlives its thread. It keeps pages locked, for which other calls wait
 * unkillably, and the kernel repeats it if they are still needed. After a takeover, the requests
 * may name threads of another PID namespace.
 */
static bool is_orphaned(const struct cfs_client *c, const struct waiting_caller *caller)
{
	return caller->fills_pages && c->sees_callers && !c->takeover &&
	       cfs_caller_is_gone(caller->pid);
}

/* Returns their number, which is 0 without memory. The caller frees *@ret_callers. */
static size_t list_waiting(struct cfs_client *c, struct waiting_caller **ret_callers)
{
	size_t n_threads = 0, n = 0;
	struct cfs_list *pos;

	CFS_LOCKED(&c->threads.lock);
	cfs_list_for_each(pos, &c->threads.all)
		n_threads++;
	*ret_callers = calloc(n_threads + 1, sizeof(**ret_callers));
	if (!*ret_callers)
		return 0;
	cfs_list_for_each(pos, &c->threads.all) {
		struct cfs_thread *t = cfs_list_entry(pos, struct cfs_thread, link);
		const uint64_t unique = __atomic_load_n(&t->serves, __ATOMIC_SEQ_CST);

		if (unique && unique == t->seen && !is_abandoned(t, unique) &&
		    !__atomic_load_n(&t->writes_pages, __ATOMIC_SEQ_CST))
			(*ret_callers)[n++] = caller_of(t, unique);
		t->seen = unique;
	}
	return n;
}

static void abandon(struct cfs_client *c, uint64_t unique)
{
	struct cfs_list *pos;

	__atomic_store_n(&c->requests->check_arrivals_until_ns,
			 cfs_boot_ns() + ARRIVALS_MS * CFS_NSEC_PER_MSEC, __ATOMIC_RELAXED);
	CFS_LOCKED(&c->threads.lock);
	cfs_list_for_each(pos, &c->threads.all) {
		struct cfs_thread *t = cfs_list_entry(pos, struct cfs_thread, link);

		if (__atomic_load_n(&t->serves, __ATOMIC_SEQ_CST) == unique)
			cfs_interrupt_abandon(t, unique);
	}
}

/*
 * Checks the callers of the requests that were here the last time, too. Those without an INTERRUPT
 * count as well: the kernel sends none for the close(2) of a killed process, and Linux 6.18 none
 * for a signal that comes before the request has been copied into a ring.
 */
static void poll_callers(struct cfs_standin *s)
{
	struct cfs_client *c = s->c;
	struct waiting_caller *callers;
	size_t n;

	if (cfs_boot_ns() < s->looked_ns + POLL_MS * CFS_NSEC_PER_MSEC)
		return;
	s->looked_ns = cfs_boot_ns();
	n = list_waiting(c, &callers);
	for (size_t i = 0; i < n; i++)
		if (is_orphaned(c, &callers[i]) ||
		    cfs_caller_gives_up(callers[i].pid, callers[i].interrupted_ns))
			abandon(c, callers[i].unique);
	free(callers);
	cfs_locks_look(c->fs->locks, cfs_caller_gives_up);
	cfs_transport_tend_queue(c->requests->transport);
}

static bool queues_for_a_kernel_lock(uint32_t opcode)
{
	switch (opcode) {
	case FUSE_LOOKUP:
	case FUSE_GETATTR:
	case FUSE_SETATTR:
	case FUSE_GETXATTR:
	case FUSE_OPEN:
	case FUSE_CREATE:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_SYMLINK:
	case FUSE_LINK:
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_RENAME:
	case FUSE_RENAME2:
	case FUSE_FSYNC:
		return true;
	default:
		return false;
	}
}

bool cfs_standin_withdraws(struct cfs_client *c, const struct fuse_in_header *in)
{
	const uint64_t until_ns =
		__atomic_load_n(&c->requests->check_arrivals_until_ns, __ATOMIC_RELAXED);

	return until_ns && queues_for_a_kernel_lock(in->opcode) && cfs_boot_ns() < until_ns &&
	       cfs_caller_gives_up(in->pid, 0);
}

/* ---- the stand-in --------------------------------------------------------------------------- */
static bool is_silent(const struct cfs_thread *t)
{
	uint64_t heard_ns = __atomic_load_n(&t->heard_ns, __ATOMIC_RELAXED);

	return cfs_boot_ns() >= heard_ns + CFS_SILENT_MS * CFS_NSEC_PER_MSEC;
}

/*
 * Take the place of a thread whose request was abandoned while no server answers; NULL: there is
 * none. *ret_left: somebody is to be looked at again.
 */
static struct cfs_thread *take_place(struct cfs_client *c, bool *ret_left)
{
	struct cfs_thread *found = NULL;
	struct cfs_list *pos;

	pthread_mutex_lock(&c->threads.lock);
	cfs_list_for_each(pos, &c->threads.all) {
		struct cfs_thread *t = cfs_list_entry(pos, struct cfs_thread, link);
		uint64_t unique = __atomic_load_n(&t->serves, __ATOMIC_SEQ_CST);

		if (!unique || !is_abandoned(t, unique))
			continue;
		*ret_left |= __atomic_load_n(&t->standin, __ATOMIC_RELAXED) != CFS_STANDIN_GIVEN;
		if (!found && is_silent(t) && cfs_place_take(t))
			found = t;
	}
	pthread_mutex_unlock(&c->threads.lock);
	return found;
}

/* in the place of a thread. false: not now */
static bool answer(struct cfs_client *c, struct cfs_thread *t)
{
	uint64_t unique = t->head.unique;
	struct fuse_out_header out = { .len = sizeof(out), .error = -EIO, .unique = unique };
	struct iovec iov = { &out, sizeof(out) };

	/* it may have gone on to another request since it was looked at */
	if (!is_abandoned(t, unique) || !is_silent(t))
		return false;
	/*
	 * Once answered it does not come again, and the next process (persist.h) has to see to what
	 * was sent for it before all else.
	 */
	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m))
		cfs_slots_forsake(&m->slots, unique & ~CFS_UNIQUE_RESENT);
	if (!t->chan->forsake(t->chan, &iov)) {
		cfs_count(c, forsaken);
		return true;
	}
	__atomic_store_n(&t->heard_ns, cfs_boot_ns(), __ATOMIC_RELAXED); /* not before a while */
	return false;
}

/* true: somebody is to be looked at again */
static bool look_at_all(struct cfs_standin *s)
{
	struct cfs_thread *t;
	bool left = false;

	while ((t = take_place(s->c, &left)))
		cfs_place_leave(t, answer(s->c, t));
	return left;
}

static void *standin_main(void *arg)
{
	struct cfs_standin *s = arg;
	bool left = false;

	pthread_mutex_lock(&s->lock);
	while (!s->stop) {
		cfs_cond_wait_ms(&s->cond, &s->lock, left ? LOOK_MS : POLL_MS);
		if (s->stop)
			break;
		pthread_mutex_unlock(&s->lock);
		poll_callers(s);
		left = look_at_all(s);
		pthread_mutex_lock(&s->lock);
	}
	pthread_mutex_unlock(&s->lock);
	cfs_thread_drop(s->c);
	return NULL;
}

static void standin_free(struct cfs_standin *s)
{
	pthread_cond_destroy(&s->cond);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

int cfs_standin_start(struct cfs_client *c, struct cfs_standin **ret_s)
{
	struct cfs_standin *s = calloc(1, sizeof(*s));
	int rc;

	if (!s)
		return -ENOMEM;
	s->c = c;
	pthread_mutex_init(&s->lock, NULL);
	cfs_cond_init(&s->cond);
	rc = -pthread_create(&s->thread, NULL, standin_main, s);
	if (rc)
		standin_free(s);
	else
		*ret_s = s;
	return rc;
}

void cfs_standin_stop(struct cfs_standin *s)
{
	if (!s)
		return;
	pthread_mutex_lock(&s->lock);
	s->stop = true;
	pthread_cond_broadcast(&s->cond);
	pthread_mutex_unlock(&s->lock);
	pthread_join(s->thread, NULL);
	standin_free(s);
}
