// SPDX-License-Identifier: MIT
/*
 * transport.c - see transport.h. Counters and lists are under the lock. A worker is reading, or serving; `readers` counts the
 * former, and `n_serving` the latter. The bytes of a request are read into the worker's buffer so that the data of a WRITE is page-aligned.
 * A worker whose request was answered by a stand-in does not count while it goes on.
 */
#define FUSE_USE_VERSION FUSE_MAKE_VERSION(3, 18)
#include "client/transport/transport_i.h"

#include "base/cond.h"
#include "base/log.h"
#include "base/pages.h"
#include "client/core/baseline.h"
#include "client/core/client.h"
#include "client/core/interrupt.h"
#include "client/core/persist.h"
#include "client/core/placement.h"
#include "client/fs/parts.h"
#include "client/fuse/ops/fuse_fh.h"
#include "client/fuse/ops/fuse_sync.h"
#include "client/fs/lock/locks.h"
#include "client/fuse/entries/replies.h"
#include "client/fuse/kernel.h"
#include "client/fuse/pages/write_order.h"
#include "client/transport/async_read.h"
#include "client/transport/serving.h"
#include "client/transport/standin.h"
#include "client/transport/state.h"
#include "uapi/fuse_new.h"

#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "base/compat.h"
#include "client/fuse/caller/fate.h"

#define NAP_MS		20u
#define IDLE_MAX	8u		/* readers that stay; more end, one a second, or at once beyond cfs_sizing.idle_workers */
#define SPARE_S		10		/* those are parked once they have not been needed for so long */
#define OVERFLOW_MAX	1024u		/* requests queued at the limit ... */
#define OVERFLOW_BYTES	(64u << 20)	/* ... and their bytes */
#define AWAY_MAX	64u		/* workers beyond the limit, for those that a stand-in answered for */
#define RESERVE_MAX	64u		/* workers beyond the limit, see reserve_for() */
#define ENGINE_BUSY_READS 32u
#define BUF_HEADER	4096u		/* before the data: headers end at its end */
#define BUF_BYTES	(BUF_HEADER + CFS_IO_MAX + 65536u)
#define WRITE_HEADER	(sizeof(struct fuse_in_header) + sizeof(struct fuse_write_in))

/* a clone of the /dev/fuse descriptor */
struct fd_chan {
	struct cfs_chan base;
	struct cfs_transport *t;
	int fd;
	bool shared;			/* all workers' */
};

struct queued {
	struct cfs_list link;
	struct cfs_chan *chan;
	uint64_t since_ns;
	uint64_t interrupted_ns;	/* 0: not. A later INTERRUPT can replace the note of interrupt.h */
	size_t len;
	char bytes[];
};

struct worker {
	struct cfs_list link;
	struct cfs_transport *t;
	pthread_t thread;
	struct fd_chan *chan;
	char *mem;			/* BUF_BYTES, page-aligned */
	bool ended;
};

struct cfs_transport {
	struct cfs_client *c;
	int fd;				/* libfuse's own; notifications go here */
	pthread_mutex_t lock;
	pthread_cond_t changed, unparked;
	struct cfs_list workers, overflow;
	unsigned n_workers, n_ended, readers, n_serving, n_away, n_overflow;
	unsigned n_parked, n_unparked;	/* the latter count as readers, but have not woken yet */
	size_t overflow_bytes;
	uint64_t overflowed;
	uint64_t newest;		/* the highest request number that a reader has begun to serve */
	time_t last_end, last_needed;
	bool stop, gone;		/* gone: the kernel has ended the connection */
	int end_fd;
	struct cfs_async_reads *async[CFS_ENGINES_MAX];	/* cfs_sizing.engines of them; any may be NULL */
	unsigned n_direct;		/* atomic: workers that serve a read which it could have taken */
};

/* ---- channels --------------------------------------------------------------------------- */
static ssize_t fd_reply(struct cfs_chan *ch, struct iovec *iov, int count)
{
	return writev(cfs_container_of(ch, struct fd_chan, base)->fd, iov, count);
}

static int worker_start(struct cfs_transport *tr);
static void join_ended(struct cfs_transport *tr);

/* the lock is held */
static unsigned n_active(const struct cfs_transport *tr)
{
	return tr->n_workers - tr->n_ended - tr->n_parked;
}

/* Whether one more worker may serve, if @reserve may exceed the limit. One always reads. The lock is held */
static bool may_serve(const struct cfs_transport *tr, unsigned reserve)
{
	return tr->n_serving + 1 < cfs_client_workers_max(tr->c) + cfs_min(tr->n_away, AWAY_MAX) + reserve;
}

static void fd_waiting(struct cfs_chan *ch, bool begin)
{
	struct cfs_transport *tr = cfs_container_of(ch, struct fd_chan, base)->t;

	pthread_mutex_lock(&tr->lock);
	tr->n_away = begin ? tr->n_away + 1 : tr->n_away - 1;
	if (!cfs_list_empty(&tr->overflow) && !tr->stop && may_serve(tr, 0))
		worker_start(tr);
	pthread_mutex_unlock(&tr->lock);
}

static int fd_forsake(struct cfs_chan *ch, struct iovec *iov)
{
	/* ENOENT: the kernel has ended it, and wants no answer */
	if (fd_reply(ch, iov, 1) < 0 && errno != ENOENT && errno != ENODEV)
		return -errno;
	fd_waiting(ch, true);
	return 0;
}

static void fd_destroy(struct cfs_chan *ch)
{
	struct fd_chan *f = cfs_container_of(ch, struct fd_chan, base);

	if (!f->shared)
		close(f->fd);
	free(f);
}

static int chan_new(struct cfs_transport *t, bool shared, struct fd_chan **ret_ch)
{
	struct fd_chan *ch = calloc(1, sizeof(*ch));
	uint32_t master = (uint32_t)t->fd;
	int rc = 0;

	if (!ch)
		return -ENOMEM;
	ch->base = (struct cfs_chan){ .refs = 1, .reply = fd_reply, .forsake = fd_forsake, .waiting = fd_waiting,
				      .destroy = fd_destroy };
	ch->t = t;
	ch->shared = shared;
	ch->fd = shared ? t->fd : open("/dev/fuse", O_RDWR | O_CLOEXEC);
	if (ch->fd < 0 || (!shared && ioctl(ch->fd, FUSE_DEV_IOC_CLONE, &master)))
		rc = -errno;
	if (rc) {
		if (ch->fd >= 0 && !shared)
			close(ch->fd);
		free(ch);
		return rc;
	}
	*ret_ch = ch;
	return 0;
}

/* ---- lone reads: see hand_off() ---------------------------------------------------------------- */
static __thread struct cfs_transport *direct_of;	/* this worker counts in its n_direct */

/* before the answer, which may bring the next request to another worker at once */
static void direct_end(void)
{
	if (direct_of)
		__atomic_sub_fetch(&direct_of->n_direct, 1, __ATOMIC_RELAXED);
	direct_of = NULL;
}

/* ---- what libfuse calls -------------------------------------------------------------------- */
/* libfuse negotiates rings only to serve them itself, and does not know all there is: say yes in its place */
static void answer_init(const struct cfs_thread *t, struct iovec *iov, int count)
{
	const struct fuse_in_header *in = t->in;
	struct fuse_init_out *init;

	if (!in || in->opcode != FUSE_INIT || count < 2 ||
	    iov[1].iov_len < offsetof(struct fuse_init_out, flags2) + sizeof(init->flags2))
		return;
	if (cfs_tier_ready(t->c, CFS_TIER_URING) && cfs_rings_prepare(t->c))
		t->c->kernel->init_flags |= FUSE_OVER_IO_URING;
	if (!t->c->kernel->init_flags)
		return;
	init = iov[1].iov_base;
	init->flags |= FUSE_INIT_EXT;
	init->flags2 |= (uint32_t)(t->c->kernel->init_flags >> 32);
}

/* who takes over must give the same answer */
static void keep_init(struct cfs_client *c, const struct cfs_thread *t, const struct iovec *iov, int count)
{
	const struct fuse_in_header *in = t->in;
	char out[CFS_PST_INIT_MAX];
	size_t len = 0;

	if (in->opcode != FUSE_INIT || t->in_len > CFS_PST_INIT_MAX)
		return;
	for (int i = 0; i < count && len + iov[i].iov_len <= sizeof(out); i++) {
		memcpy(out + len, iov[i].iov_base, iov[i].iov_len);
		len += iov[i].iov_len;
	}
	cfs_persist_init_done(c->persist, in, t->in_len, out, len);
}

/* answers go where their request came from; notifications have no request */
static ssize_t io_writev(int fd, struct iovec *iov, int count, void *userdata)
{
	struct fuse_out_header *out = iov[0].iov_base;
	struct cfs_client *c = userdata;
	struct cfs_thread *t;
	uint64_t ticket = 0;
	bool served;
	ssize_t n;

	if (!out->unique)
		return writev(fd, iov, count);
	t = cfs_thread_self(c);
	served = t->in && ((const struct fuse_in_header *)t->in)->unique == out->unique;
	if (served && t->forsaken) {
		cfs_serving_done(t, -EIO, 0);
		errno = ENOENT;		/* as the kernel says it of what it does not wait for */
		return -1;
	}
	/* EINTR promises that the call had no effect. */
	if (served && out->error == -EINTR && t->sent_change &&
	    __atomic_load_n(&t->abandoned, __ATOMIC_SEQ_CST) == out->unique)
		out->error = -EIO;
	if (served) { /* before anybody can know of the answer */
		cfs_serving_replied(t, iov, count);
		cfs_fh_done(t);
		direct_end();
	}
	answer_init(t, iov, count);
	if (served && c->persist && !c->takeover)
		keep_init(c, t, iov, count);
	if (served && count > 1 && cfs_root_is_served(c))
		ticket = cfs_reply_record(c, t->in, &iov[1]);
	n = t->chan ? t->chan->reply(t->chan, iov, count) : writev(fd, iov, count);
	cfs_reply_sent(c, ticket);
	if (served) {
		int err = errno;

		cfs_thread_answered(t);
		errno = err;
	}
	return n;
}

static ssize_t io_read(int fd, void *buf, size_t len, void *userdata)
{
	(void)userdata;
	return read(fd, buf, len);
}

/* the answer to INIT was written, so the kernel has acted on it: what it allows from now on, the tiers may ask for */
static void init_answered(struct cfs_client *c)
{
	pthread_mutex_lock(&c->lock);
	c->requests->ready = c->kernel->agreed;
	pthread_cond_broadcast(&c->cond);
	pthread_mutex_unlock(&c->lock);
}

/* ---- serving ---------------------------------------------------------------------------------- */
static const struct fuse_in_header *header(const struct queued *q)
{
	return (const void *)q->bytes;
}

static void interrupt_queued(struct cfs_transport *tr, uint64_t unique)
{
	struct cfs_list *pos;

	pthread_mutex_lock(&tr->lock);
	cfs_list_for_each(pos, &tr->overflow) {
		struct queued *q = cfs_list_entry(pos, struct queued, link);

		if (header(q)->unique == unique)
			q->interrupted_ns = cfs_boot_ns();
	}
	pthread_mutex_unlock(&tr->lock);
}

static void take_interrupt(struct cfs_client *c, const struct fuse_in_header *in, size_t len)
{
	const struct fuse_interrupt_in *body = (const void *)(in + 1);

	if (len < sizeof(*in) + sizeof(*body))
		return;
	cfs_interrupt(c, body->unique);
	interrupt_queued(c->requests->transport, body->unique);
	cfs_locks_interrupt(c->fs->locks, body->unique);
}

/* Answers a request that libfuse has not seen. */
static void reply_directly(struct cfs_client *c, const struct fuse_in_header *in, int err,
			   void *body, uint32_t len)
{
	struct fuse_out_header out = { .len = sizeof(out) + len, .error = -err, .unique = in->unique };
	struct iovec iov[] = { { &out, sizeof(out) }, { body, len } };

	io_writev(fuse_session_fd(c->kernel->se), iov, len ? 2 : 1, c);
}

/* libfuse lacks SYNCFS, and after DESTROY it would refuse the RELEASE requests that are still queued */
static void serve_sync(struct cfs_thread *t, const struct fuse_in_header *in)
{
	struct fuse_out_header out = { .len = sizeof(out), .unique = in->unique };

	cfs_busy_end_now(t);
	if (in->opcode == FUSE_SYNCFS) {
		t->req = &out;	/* makes the waits interruptible */
		out.error = -cfs_fuse_syncfs(t->c, in->pid);
		t->req = NULL;
	} else {
		cfs_fuse_final_drain(t->c);
	}
	io_writev(fuse_session_fd(t->c->kernel->se), &(struct iovec){ &out, sizeof(out) }, 1, t->c);
}

/* Such a WRITE names the thread that began the write-back. If it failed, the kernel would drop other programs' stores. */
static bool writes_pages(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_WRITE && ((const struct fuse_write_in *)(in + 1))->write_flags & FUSE_WRITE_CACHE;
}

/* @queued_ns counts towards softerr's timeout. */
static bool serve(struct cfs_client *c, struct cfs_chan *chan, char *bytes, size_t len, uint64_t queued_ns)
{
	struct cfs_thread *t = cfs_thread_self(c);
	const struct fuse_in_header *in = (const void *)bytes;
	struct fuse_buf buf = { .size = len, .mem = bytes };
	const bool for_hidden_root = cfs_hidden_root_translate(c, (void *)bytes);
	uint32_t opcode = in->opcode;
	uint64_t unique = in->unique;
	bool forsaken;

	if (opcode < CFS_FUSE_OPS_MAX)
		cfs_count(c, fuse[opcode]);
	if (opcode != FUSE_WRITE)
		cfs_write_order_skip(c->kernel->write_order, unique);
	cfs_baseline_limit_init(bytes, len);
	t->chan = chan;
	t->in = bytes;
	t->in_len = len;
	t->answered = false;
	__atomic_store_n(&t->pid, in->pid, __ATOMIC_RELAXED);
	__atomic_store_n(&t->writes_pages, writes_pages(in), __ATOMIC_SEQ_CST);
	cfs_interrupt_watch(t, in->unique);
	t->stall.total_ns = writes_pages(in) ? 0 : queued_ns;
	if (cfs_unlikely(in->unique & CFS_UNIQUE_RESENT) && c->takeover)
		cfs_fh_refused(c, in->unique & ~CFS_UNIQUE_RESENT);
	cfs_serving_took(t);
	if (opcode == FUSE_INTERRUPT)
		take_interrupt(c, in, len);
	else if (opcode == FUSE_SYNCFS || opcode == FUSE_DESTROY)
		serve_sync(t, in);
	else if (for_hidden_root)
		cfs_hidden_root_serve(c, in, reply_directly);
	else
		fuse_session_process_buf(c->kernel->se, &buf);
	cfs_write_order_skip(c->kernel->write_order, unique);
	/* a stand-in may have answered, and the bytes are gone */
	cfs_serving_done(t, 0, 0);
	cfs_thread_answered(t);
	cfs_fh_done(t);
	if (opcode == FUSE_INIT)
		init_answered(c);
	forsaken = t->forsaken;
	t->forsaken = false;
	t->chan = NULL;
	t->in = NULL;
	t->req = NULL;
	__atomic_store_n(&t->serves, 0, __ATOMIC_RELAXED);
	return forsaken;
}

bool cfs_transport_serve(struct cfs_client *c, struct cfs_chan *chan, char *bytes, size_t len)
{
	return serve(c, chan, bytes, len, 0);
}

static bool is_quick(const char *bytes)
{
	uint32_t op = ((const struct fuse_in_header *)(const void *)bytes)->opcode;

	return op == FUSE_INTERRUPT || op == FUSE_FORGET || op == FUSE_BATCH_FORGET;
}

/* at the limit: somebody else will serve it. The lock is held */
static void overflow(struct cfs_transport *tr, struct worker *w, const char *bytes, size_t len)
{
	struct queued *q;

	while ((tr->n_overflow >= OVERFLOW_MAX || tr->overflow_bytes + len > OVERFLOW_BYTES) && !tr->stop && !tr->gone)
		pthread_cond_wait(&tr->changed, &tr->lock);
	q = malloc(sizeof(*q) + len);
	CFS_ASSERT(q != NULL);
	q->chan = cfs_chan_get(&w->chan->base);
	q->since_ns = cfs_boot_ns();
	q->len = len;
	memcpy(q->bytes, bytes, len);
	q->interrupted_ns = cfs_interrupt_came(tr->c, header(q)->unique) ? q->since_ns : 0;
	cfs_list_add_tail(&tr->overflow, &q->link);
	tr->n_overflow++;
	tr->overflow_bytes += len;
	tr->overflowed++;
}

/* the lock is held */
static void unqueue(struct cfs_transport *tr, struct queued *q)
{
	cfs_list_del(&q->link);
	tr->n_overflow--;
	tr->overflow_bytes -= q->len;
	pthread_cond_broadcast(&tr->changed);
}

static void queued_free(struct queued *q)
{
	cfs_chan_put(q->chan);
	free(q);
}

/* Also if this mount's calls wait only for other mounts, which cannot store their files. */
static bool waits_for_storage(const struct cfs_transport *tr)
{
	return cfs_stall_any(tr->c) || cfs_client_writes_wait(tr->c);
}

/* How many workers beyond the limit may be serving when a request with this opcode gets one. */
static unsigned reserve_for(uint32_t opcode, bool in_outage)
{
	switch (opcode) {
	case FUSE_FLUSH:	/* a killed process cannot exit without it */
		return RESERVE_MAX;
	case FUSE_READ:
	case FUSE_WRITE:
	case FUSE_FSYNC:
	case FUSE_SYNCFS:
	case FUSE_FALLOCATE:
	case FUSE_COPY_FILE_RANGE:
		return 0;
	default:		/* few of these need a target, but they may wait for another mount's file */
		return in_outage ? RESERVE_MAX / 2 : 0;
	}
}

/* Whether a request that has just been read gets a worker. The lock is held. */
static bool admits(const struct cfs_transport *tr, const struct fuse_in_header *in)
{
	if (may_serve(tr, 0))
		return true;
	/* An append may wait for an overtaken WRITE (write_order.h). */
	if (in->opcode == FUSE_WRITE && in->unique < tr->newest)
		return may_serve(tr, RESERVE_MAX);
	return may_serve(tr, reserve_for(in->opcode, waits_for_storage(tr)));
}

/* Returns the oldest queued request that gets a worker now, or NULL. The lock is held. */
static struct queued *next_queued(struct cfs_transport *tr)
{
	struct cfs_list *pos;
	bool in_outage;

	if (cfs_list_empty(&tr->overflow))
		return NULL;
	in_outage = waits_for_storage(tr);
	cfs_list_for_each(pos, &tr->overflow) {
		struct queued *q = cfs_list_entry(pos, struct queued, link);

		if (may_serve(tr, reserve_for(header(q)->opcode, in_outage)))
			return q;
	}
	return NULL;
}

/* The lock is held, and released meanwhile. */
static void serve_overflow(struct cfs_transport *tr)
{
	struct queued *q;

	while ((q = next_queued(tr))) {
		bool forsaken;

		unqueue(tr, q);
		tr->n_serving++;
		pthread_mutex_unlock(&tr->lock);
		if (q->interrupted_ns)
			cfs_interrupt(tr->c, header(q)->unique);
		forsaken = serve(tr->c, q->chan, q->bytes, q->len, cfs_boot_ns() - q->since_ns);
		queued_free(q);
		pthread_mutex_lock(&tr->lock);
		tr->n_serving--;
		tr->n_away -= forsaken;
	}
}

static bool is_lock_wait(const struct queued *q)
{
	const struct fuse_lk_in *in = (const void *)(header(q) + 1);

	return header(q)->opcode == FUSE_SETLKW && in->lk.type != F_UNLCK;
}

/* Can it fail unseen? What a process leaves must be cleared away */
static bool can_forsake(const struct queued *q)
{
	switch (header(q)->opcode) {
	case FUSE_FLUSH:
	case FUSE_RELEASE:
	case FUSE_RELEASEDIR:
	case FUSE_INIT:
	case FUSE_DESTROY:
		return false;
	}
	return !writes_pages(header(q));
}

static void forsake_queued(struct queued *q)
{
	struct fuse_out_header out = { .len = sizeof(out), .error = -EINTR, .unique = header(q)->unique };

	if (q->chan->reply(q->chan, &(struct iovec){ &out, sizeof(out) }, 1) < 0 &&
	    errno != ENOENT && errno != ENODEV)
		cfs_warn("answering a request that waited for a thread: %s", strerror(errno));
	queued_free(q);
}

/* A copy, because a worker may take the request while /proc is read. */
struct queued_caller {
	uint64_t unique, interrupted_ns;
	uint32_t pid;
	bool waits_for_lock;
};

static unsigned list_overdue(struct cfs_transport *tr, struct queued_caller callers[OVERFLOW_MAX])
{
	const uint64_t before = cfs_boot_ns() - CFS_SILENT_MS * CFS_NSEC_PER_MSEC;
	struct cfs_list *pos;
	unsigned n = 0;

	CFS_LOCKED(&tr->lock);
	cfs_list_for_each(pos, &tr->overflow) {
		const struct queued *q = cfs_list_entry(pos, struct queued, link);

		if (n < OVERFLOW_MAX && q->since_ns <= before && can_forsake(q))
			callers[n++] = (struct queued_caller){ header(q)->unique, q->interrupted_ns,
							       header(q)->pid, is_lock_wait(q) };
	}
	return n;
}

/* NULL if a worker has taken it. */
static struct queued *take_queued(struct cfs_transport *tr, uint64_t unique)
{
	struct cfs_list *pos;

	CFS_LOCKED(&tr->lock);
	cfs_list_for_each(pos, &tr->overflow) {
		struct queued *q = cfs_list_entry(pos, struct queued, link);

		if (header(q)->unique == unique) {
			unqueue(tr, q);
			return q;
		}
	}
	return NULL;
}

static bool gives_up(const struct queued_caller *caller)
{
	return (caller->interrupted_ns && caller->waits_for_lock) ||
	       cfs_caller_gives_up(caller->pid, caller->interrupted_ns);
}

void cfs_transport_tend_queue(struct cfs_transport *tr)
{
	struct queued_caller callers[OVERFLOW_MAX];
	const unsigned n = list_overdue(tr, callers);

	for (unsigned i = 0; i < n; i++) {
		struct queued *q = gives_up(&callers[i]) ? take_queued(tr, callers[i].unique) : NULL;

		if (q)
			forsake_queued(q);
	}
	/* A request may have been queued before the outage was known. */
	CFS_LOCKED(&tr->lock);
	if (!tr->stop && next_queued(tr))
		worker_start(tr);
}

/* A lone read is served faster by the thread that has it. A successor could not answer for the engine */
static bool hand_off(struct cfs_transport *tr, struct worker *w, const struct fuse_in_header *in)
{
	bool lone = !__atomic_load_n(&tr->n_direct, __ATOMIC_RELAXED);
	struct cfs_async_reads *best = NULL;
	unsigned least = UINT_MAX;

	/* a further engine, with its thread and connections, starts only when the others are busy */
	for (unsigned i = 0; i < CFS_ENGINES_MAX && tr->async[i] && least >= ENGINE_BUSY_READS; i++) {
		const unsigned taken = cfs_async_reads_taken(tr->async[i]);

		lone &= !taken;
		if (taken < least) {
			least = taken;
			best = tr->async[i];
		}
	}
	if (tr->c->persist || lone || !best || !cfs_async_read_take(best, &w->chan->base, in))
		return false;
	cfs_write_order_skip(tr->c->kernel->write_order, in->unique);
	return true;
}

/* After a request, with the lock held. @all_needed: with one worker less, that request would have started one */
static bool worker_stays(struct cfs_transport *tr, bool all_needed)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	if (all_needed || tr->readers <= 1)
		tr->last_needed = now.tv_sec;
	if (tr->readers < tr->c->sizing.idle_workers &&
	    (now.tv_sec == tr->last_end || (tr->readers < IDLE_MAX && now.tv_sec < tr->last_needed + SPARE_S)))
		return true;
	tr->last_end = now.tv_sec;
	return false;
}

/* a request was read: serve it, or see that it is served. false: this worker is not needed any more */
static bool handle(struct cfs_transport *tr, struct worker *w, char *bytes, size_t len)
{
	const struct fuse_in_header *in = (const void *)bytes;
	const bool direct = cfs_async_read_fits(bytes, len);
	bool stay, forsaken, all_needed;

	if (is_quick(bytes)) {
		cfs_transport_serve(tr->c, &w->chan->base, bytes, len);
		return true;
	}
	if (direct && hand_off(tr, w, in))
		return true;
	pthread_mutex_lock(&tr->lock);
	if (!admits(tr, in) || (tr->readers == 1 && worker_start(tr))) {
		if (tr->n_serving) {
			if (in->opcode != FUSE_WRITE)
				cfs_write_order_skip(tr->c->kernel->write_order, in->unique);
			overflow(tr, w, bytes, len);
			pthread_mutex_unlock(&tr->lock);
			return true;
		}
	}
	all_needed = --tr->readers <= 1;
	tr->n_serving++;
	tr->newest = cfs_max(tr->newest, in->unique & ~CFS_UNIQUE_RESENT);
	pthread_mutex_unlock(&tr->lock);
	if (direct) {
		direct_of = tr;
		__atomic_add_fetch(&tr->n_direct, 1, __ATOMIC_RELAXED);
	}
	forsaken = cfs_transport_serve(tr->c, &w->chan->base, bytes, len);
	direct_end();
	pthread_mutex_lock(&tr->lock);
	tr->n_serving--;
	tr->n_away -= forsaken;
	serve_overflow(tr);
	stay = worker_stays(tr, all_needed);
	tr->readers += stay;
	pthread_mutex_unlock(&tr->lock);
	return stay;
}

/* False: this worker is not needed any more. True: the transport ends */
static bool read_requests(struct worker *w)
{
	struct cfs_transport *tr = w->t;
	char *bytes = w->mem + BUF_HEADER - WRITE_HEADER;
	size_t room = BUF_BYTES - BUF_HEADER + WRITE_HEADER;
	bool stay = true;

	/* a request that is being copied into a page which is not there yet would be lost with a process that is killed just then */
	if (tr->c->persist)
		memset(w->mem, 0, BUF_BYTES);
	pthread_mutex_lock(&tr->lock);
	if (tr->readers > 1 && !cfs_list_empty(&tr->overflow)) {	/* it is here for these */
		tr->readers--;
		serve_overflow(tr);
		tr->readers++;
	}
	pthread_mutex_unlock(&tr->lock);
	while (stay && !__atomic_load_n(&tr->stop, __ATOMIC_ACQUIRE)) {
		ssize_t n = read(w->chan->fd, bytes, room);

		if (n >= (ssize_t)sizeof(struct fuse_in_header)) {
			stay = handle(tr, w, bytes, (size_t)n);
		} else if (n >= 0 || errno == ENODEV || errno == ECONNABORTED) {
			break;
		} else if (errno != EINTR && errno != EAGAIN && errno != ENOENT) {
			cfs_err("reading from /dev/fuse: %s", strerror(errno));
			break;
		}
	}
	cfs_thread_drop(tr->c);
	cfs_pages_discard(w->mem, BUF_BYTES);
	return stay;
}

/* A few threads wait to be needed again, because GnuTLS never frees a thread's random generator. False: this one ends */
static bool park(struct cfs_transport *tr)
{
	bool needed = false;

	pthread_mutex_lock(&tr->lock);
	if (tr->readers + tr->n_parked < IDLE_MAX) {
		tr->n_parked++;
		while (!tr->n_unparked && !tr->stop)
			pthread_cond_wait(&tr->unparked, &tr->lock);
		needed = tr->n_unparked;
		if (needed)
			tr->n_unparked--;
		else
			tr->n_parked--;
	}
	pthread_mutex_unlock(&tr->lock);
	return needed;
}

static void *worker_main(void *arg)
{
	struct worker *w = arg;
	struct cfs_transport *tr = w->t;
	bool is_reader;

	do
		is_reader = read_requests(w);
	while (!is_reader && park(tr));
	pthread_mutex_lock(&tr->lock);
	if (is_reader) {
		tr->readers--;
		if (!tr->stop && !tr->gone) {
			uint64_t one = 1;

			tr->gone = true;
			CFS_ASSERT(write(tr->end_fd, &one, sizeof(one)) == sizeof(one));
		}
	}
	join_ended(tr);
	w->ended = true;
	tr->n_ended++;
	pthread_cond_broadcast(&tr->changed);
	pthread_mutex_unlock(&tr->lock);
	return NULL;
}

static void worker_free(struct worker *w)
{
	if (w->chan)
		cfs_chan_put(&w->chan->base);
	free(w->mem);
	free(w);
}

/* the lock is held */
static void join_ended(struct cfs_transport *tr)
{
	struct cfs_list *pos, *tmp;

	cfs_list_for_each_safe(pos, tmp, &tr->workers) {
		struct worker *old = cfs_list_entry(pos, struct worker, link);

		if (!tr->n_ended || tr->stop)
			break;
		if (!old->ended)
			continue;
		pthread_join(old->thread, NULL);
		cfs_list_del(&old->link);
		tr->n_workers--;
		tr->n_ended--;
		worker_free(old);
	}
}

/* the lock is held */
static int worker_start(struct cfs_transport *tr)
{
	struct worker *w;
	int rc = -ENOMEM;

	if (tr->n_parked && !tr->stop) {
		tr->n_parked--;
		tr->n_unparked++;
		tr->readers++;
		pthread_cond_signal(&tr->unparked);
		return 0;
	}
	join_ended(tr);
	w = calloc(1, sizeof(*w));
	if (!w)
		return rc;
	w->t = tr;
	w->mem = aligned_alloc(4096, BUF_BYTES);
	if (w->mem)
		rc = tr->stop ? -ESHUTDOWN : chan_new(tr, tr->c->persist, &w->chan);
	if (!rc) {
		rc = -pthread_create(&w->thread, NULL, worker_main, w);
		if (!rc) {
			cfs_list_add_tail(&tr->workers, &w->link);
			tr->n_workers++;
			tr->readers++;
			return 0;
		}
	}
	worker_free(w);
	return rc;
}

/* ---- life ------------------------------------------------------------------------------------------ */
static void on_wake_signal(int sig)
{
	(void)sig;
}

int cfs_transport_create(struct cfs_client *c, int fd, unsigned workers_max, struct cfs_transport **ret_t)
{
	static const struct fuse_custom_io io = { .writev = io_writev, .read = io_read };
	struct sigaction sa = { .sa_handler = on_wake_signal };
	struct cfs_transport *t = calloc(1, sizeof(*t));
	int rc;

	if (!t)
		return -ENOMEM;
	t->c = c;
	c->threads.signals_wait = true;
	if (workers_max)
		c->sizing.workers = cfs_max(workers_max, 2u);
	t->fd = c->fuse_fd = fd;
	cfs_list_init(&t->workers);
	cfs_list_init(&t->overflow);
	pthread_mutex_init(&t->lock, NULL);
	cfs_cond_init(&t->changed);
	cfs_cond_init(&t->unparked);
	sigaction(CFS_WAKE_SIGNAL, &sa, NULL);
	t->end_fd = eventfd(0, EFD_CLOEXEC);
	rc = t->end_fd < 0 ? -errno : fuse_session_custom_io(c->kernel->se, &io, sizeof(io), t->fd);
	if (rc) {
		free(t);
		return rc;
	}
	for (unsigned i = 0; i < c->sizing.engines; i++)
		t->async[i] = cfs_async_reads_new(c);
	*ret_t = t;
	return 0;
}

int cfs_transport_start(struct cfs_transport *t)
{
	int rc = cfs_standin_start(t->c, &t->c->requests->standin);

	if (rc)
		return rc;
	pthread_mutex_lock(&t->lock);
	rc = worker_start(t);
	pthread_mutex_unlock(&t->lock);
	return rc;
}

int cfs_transport_end_fd(struct cfs_transport *t)
{
	return t->end_fd;
}

void cfs_transport_stop(struct cfs_transport *t)
{
	pthread_mutex_lock(&t->lock);
	__atomic_store_n(&t->stop, true, __ATOMIC_RELEASE);
	pthread_cond_broadcast(&t->changed);
	pthread_cond_broadcast(&t->unparked);
	pthread_mutex_unlock(&t->lock);
}

bool cfs_transport_quiesce(struct cfs_transport *t, unsigned timeout_ms)
{
	struct timespec nap = { .tv_nsec = NAP_MS * 1000000 };
	bool all = false;

	cfs_transport_stop(t);
	for (unsigned ms = 0; ms <= timeout_ms; ms += NAP_MS) { /* a signal may come just before the read(2) that it should end */
		struct cfs_list *pos;

		pthread_mutex_lock(&t->lock);
		all = t->n_ended == t->n_workers;
		cfs_list_for_each(pos, &t->workers) {
			struct worker *w = cfs_list_entry(pos, struct worker, link);

			if (!w->ended)
				pthread_kill(w->thread, CFS_WAKE_SIGNAL);
		}
		pthread_mutex_unlock(&t->lock);
		if (all)
			break;
		nanosleep(&nap, NULL);
	}
	return all;
}

void cfs_transport_destroy(struct cfs_transport *t)
{
	if (!t)
		return;
	while (!cfs_transport_quiesce(t, 10000))
		;
	for (unsigned i = 0; i < CFS_ENGINES_MAX; i++)
		cfs_async_reads_free(t->async[i]);
	cfs_standin_stop(t->c->requests->standin);
	t->c->requests->standin = NULL;
	while (!cfs_list_empty(&t->workers)) {
		struct worker *w = cfs_list_first(&t->workers, struct worker, link);

		cfs_list_del(&w->link);
		pthread_join(w->thread, NULL);
		worker_free(w);
	}
	while (!cfs_list_empty(&t->overflow)) { /* the kernel fails them when the descriptors close */
		struct queued *q = cfs_list_first(&t->overflow, struct queued, link);

		cfs_list_del(&q->link);
		queued_free(q);
	}
	close(t->end_fd);
	pthread_cond_destroy(&t->changed);
	pthread_cond_destroy(&t->unparked);
	pthread_mutex_destroy(&t->lock);
	free(t);
}

void cfs_transport_stat(struct cfs_transport *t, struct cfs_transport_stat *ret)
{
	pthread_mutex_lock(&t->lock);
	*ret = (struct cfs_transport_stat){ .workers = n_active(t), .idle = t->readers,
					    .overflow = t->n_overflow, .overflowed = t->overflowed };
	pthread_mutex_unlock(&t->lock);
}
