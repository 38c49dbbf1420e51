// SPDX-License-Identifier: MIT
/*
 * locks.c - see locks.h. The list and the flags `cancel` and `dead` of waiters are under the lock; all else of a waiter
 * belongs to the lock thread once it is on the list.
 */
#include "client/fs/lock/locks.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/machine.h"
#include "client/core/chan.h"
#include "client/core/client.h"
#include "client/core/fhtab.h"
#include "client/core/interrupt.h"
#include "client/core/jobs.h"
#include "client/core/persist.h"
#include "client/core/route.h"
#include "client/core/spawn.h"
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/fs/fs.h"
#include "client/fs/inode.h"
#include "client/fs/lock/locallocks.h"
#include "client/fs/lock/lock_callers.h"
#include "client/fs/lock/lockqueue.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/parts.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#define SEND_MS		5000u
#define IDLE_CONN_MS 2000
#define RETRY_MS	100u

/* The waiters at one shard. */
struct lane {
	struct cfs_client *c;
	struct cfs_mds *m;
	pthread_mutex_t lock;
	struct cfs_list waiters;
	bool stop;
	uint64_t conn_id;		/* where the tags of waiters mean something */
	unsigned in_flight;		/* unanswered requests on that connection */
	int wake_fd;
	struct cfs_jobs *refreshes;	/* not the client's pool: they may wait for a recall, which needs that */
	pthread_t thread;
};

struct cfs_locks {
	struct cfs_client *c;
	unsigned n;			/* atomic: waiters, here and in locallocks.c */
	pthread_mutex_t lock;		/* for creating a lane */
	struct lane *lanes[CFS_SHARDS_MAX];	/* atomic; each is created for its first waiter */
};

static int lane_create(struct cfs_mds *m, struct lane **ret_l);

/* NULL if it cannot be created, which is impossible once the shard has had a waiter. */
static struct lane *lane_of(struct cfs_locks *locks, const struct cfs_lock_req *body)
{
	struct cfs_mds *m = cfs_mds_of(locks->c, cfs_le64_to_cpu(body->ino));
	struct lane *l;

	pthread_mutex_lock(&locks->lock);
	l = locks->lanes[m->shard];
	if (!l && !lane_create(m, &l))
		__atomic_store_n(&locks->lanes[m->shard], l, __ATOMIC_SEQ_CST);
	pthread_mutex_unlock(&locks->lock);
	return l;
}

static void wake(struct lane *l)
{
	uint64_t one = 1;

	if (write(l->wake_fd, &one, sizeof(one)) < 0 && errno != EAGAIN)
		cfs_warn("cannot wake the lock thread: %s", strerror(errno));
}

static void cancel_waits(struct lane *l, const struct cfs_lock_callers *callers)
{
	struct cfs_list *pos;
	bool found = false;

	pthread_mutex_lock(&l->lock);
	cfs_list_for_each(pos, &l->waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		if (w->dying || !cfs_lock_callers_have(callers, w->unique))
			continue;
		w->dying = callers->dying;
		__atomic_store_n(&w->cancel, true, __ATOMIC_RELEASE);
		found = true;
	}
	pthread_mutex_unlock(&l->lock);
	if (found)
		wake(l);
}

/* Local waiters first: a recall moves them here, so the other order could miss one in both lists. */
static void cancel_everywhere(struct cfs_locks *locks, const struct cfs_lock_callers *callers)
{
	cfs_locallocks_cancel(locks->c, callers);
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		struct lane *l = __atomic_load_n(&locks->lanes[shard], __ATOMIC_SEQ_CST);

		if (l)
			cancel_waits(l, callers);
	}
}

void cfs_locks_interrupt(struct cfs_locks *locks, uint64_t unique)
{
	struct cfs_lock_caller caller = { .unique = unique };

	cancel_everywhere(locks, &(struct cfs_lock_callers){ .items = &caller, .count = 1 });
}

static void list_callers(struct lane *l, struct cfs_lock_callers *callers)
{
	struct cfs_list *pos;

	pthread_mutex_lock(&l->lock);
	cfs_list_for_each(pos, &l->waiters) {
		const struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		if (!w->dying && (w->cancel_ns || l->c->fs->waits_hold_threads))
			cfs_lock_callers_add(callers, w);
	}
	pthread_mutex_unlock(&l->lock);
}

void cfs_locks_look(struct cfs_locks *locks, cfs_gives_up_fn *was_killed)
{
	struct cfs_lock_callers callers = { 0 };

	if (locks->c->fs->waits_hold_threads) /* only rings can lose an INTERRUPT */
		cfs_locallocks_list_callers(locks->c, &callers);
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		struct lane *l = __atomic_load_n(&locks->lanes[shard], __ATOMIC_SEQ_CST);

		if (l)
			list_callers(l, &callers);
	}
	cfs_lock_callers_keep_dying(&callers, was_killed);
	if (callers.count)
		cancel_everywhere(locks, &callers);
	free(callers.items);
}

static unsigned waiters_max(const struct cfs_client *c)
{
	struct rlimit files;
	uint64_t rings;

	if (!c->fs->waits_hold_threads || getrlimit(RLIMIT_NOFILE, &files))
		return CFS_LOCK_WAITS_MAX;
	/* Each wait holds a ring, and the unlock that ends it needs another. */
	rings = cfs_min((uint64_t)files.rlim_cur / 4, cfs_machine_rings() / 2);
	return (unsigned)cfs_min(rings, (uint64_t)CFS_LOCK_RING_WAITS_MAX);
}

struct cfs_lock_waiter *cfs_lock_waiter_new(struct cfs_client *c, struct cfs_request *req, uint64_t fh_id, const struct cfs_lock_req *body)
{
	struct cfs_thread *t = cfs_thread_self(c);
	struct cfs_lock_waiter *w = lane_of(c->fs->locks, body) ? calloc(1, sizeof(*w)) : NULL;
	unsigned n;

	if (!w)
		return NULL;
	n = __atomic_add_fetch(&c->fs->locks->n, 1, __ATOMIC_RELAXED);
	if (n > waiters_max(c)) {
		cfs_warn("a blocking lock request fails with ENOLCK: %u are waiting already", n - 1);
		__atomic_sub_fetch(&c->fs->locks->n, 1, __ATOMIC_RELAXED);
		free(w);
		return NULL;
	}
	cfs_list_init(&w->link);
	w->req = req;
	w->fh_id = fh_id;
	w->body = *body;
	w->chan = t->chan ? cfs_chan_get(t->chan) : NULL;
	w->unique = t->serves;
	w->pid = t->pid;
	w->slot.slot = CFS_SLOT_NONE;
	w->session_gen = __atomic_load_n(&cfs_mds_of(c, cfs_le64_to_cpu(body->ino))->session_gen, __ATOMIC_ACQUIRE);
	w->lock_losses = cfs_mds_lock_losses(cfs_mds_of(c, cfs_le64_to_cpu(body->ino)));
	return w;
}

void cfs_lock_waiter_drop(struct cfs_client *c, struct cfs_lock_waiter *w)
{
	__atomic_sub_fetch(&c->fs->locks->n, 1, __ATOMIC_RELAXED);
	cfs_chan_put(w->chan);
	free(w);
}

static void record_grant(struct cfs_client *c, const struct cfs_lock_waiter *w)
{
	struct cfs_inode *i = cfs_inode_find(c, cfs_le64_to_cpu(w->body.ino));

	/* Closing another descriptor during the wait made the inode forget the owner, whose next close must release this lock. */
	if (i && w->body.space == CFS_LOCK_POSIX &&
	    cfs_inode_owner_add(i, cfs_le64_to_cpu(w->body.owner), cfs_fhtab_get(c->fs->fhtab, w->fh_id), c->persist, w->fh_id))
		cfs_warn("inode %llu: too many lock owners: a lock will not be released at close", (unsigned long long)i->ino);
	cfs_inode_put(c, i);
	cfs_lockstate_granted(c, w->fh_id, &w->body, w->session_gen, w->lock_losses);
}

/* the open file outlives its lock request */
static struct cfs_fh *locking_file(struct cfs_client *c, uint64_t fh_id)
{
	struct cfs_fh *fh = cfs_has_data(c) ? cfs_fhtab_get(c->fs->fhtab, fh_id) : NULL;

	return fh && !fh->dir && fh->i->data ? fh : NULL;
}

/*
 * sendfile(2), splice(2) and copy_file_range(2) never ask for the size. A lock of a range leaves it
 * alone, or each such lock would recall the writers of the other ranges.
 */
static bool needs_size(const struct cfs_client *c, const struct cfs_fh *fh, const struct cfs_lock_req *body)
{
	const bool is_whole = !body->start && cfs_le64_to_cpu(body->end) == INT64_MAX;

	return cfs_data_needs_size(fh->i->data) ||
	       (c->kernel && is_whole && (fh->flags & O_ACCMODE) != O_WRONLY && !cfs_data_pass(fh->i->data));
}

int cfs_locks_refresh(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *body)
{
	struct cfs_op op = { .c = c, .t = cfs_thread_self(c) };
	struct cfs_fh *fh = locking_file(c, fh_id);
	struct cfs_attr attr;
	int err = fh ? cfs_op_errno(cfs_data_locked(fh->i->data)) : 0;

	if (err || !fh || !needs_size(c, fh, body))
		return err;
	err = cfs_op_getattr(&op, fh->i->ino, &attr);
	if (err)
		return err == ESTALE ? 0 : err;
	cfs_op_overlay(c, &attr);
	cfs_front(c)->size_known(c, fh, cfs_le64_to_cpu(attr.size));
	return 0;
}

static bool needs_refresh(struct cfs_client *c, const struct cfs_lock_waiter *w)
{
	const struct cfs_fh *fh = locking_file(c, w->fh_id);

	return fh && (cfs_data_needs_refresh(fh->i->data) || needs_size(c, fh, &w->body));
}

/* the kernel gets its answer on the descriptor that the request came by */
static void reply(struct cfs_client *c, const struct cfs_lock_waiter *w, int err)
{
	struct cfs_thread *t = cfs_thread_self(c);
	struct cfs_chan *chan = t->chan;

	t->chan = w->chan;
	cfs_front(c)->lock_done(w->req, err);
	t->chan = chan;
}

static void answer(struct cfs_client *c, struct cfs_lock_waiter *w, int err)
{
	reply(c, w, err);
	cfs_lock_waiter_drop(c, w);
}

static void refresh_and_answer(struct cfs_client *c, void *arg)
{
	struct cfs_lock_waiter *w = arg;

	answer(c, w, cfs_locks_refresh(c, w->fh_id, &w->body));
}

void cfs_lock_waiter_end(struct cfs_client *c, struct cfs_lock_waiter *w, int err)
{
	if (!err)
		record_grant(c, w);
	if (err || !needs_refresh(c, w))
		answer(c, w, err);
	else if (cfs_jobs_submit(lane_of(c->fs->locks, &w->body)->refreshes, refresh_and_answer, w))
		refresh_and_answer(c, w);
}

/* off the list, and answered */
static void finish(struct lane *l, struct cfs_lock_waiter *w, int err, bool answered)
{
	pthread_mutex_lock(&l->lock);
	cfs_list_del(&w->link);
	pthread_mutex_unlock(&l->lock);
	/* a session's end makes its slots worthless, so nothing needs resolving */
	if (w->slot.slot != CFS_SLOT_NONE)
		cfs_slots_put(&l->m->slots, &w->slot, answered);
	cfs_locallocks_waited(l->c, w->file);
	if (!w->debt) {
		cfs_lock_waiter_end(l->c, w, err);
		return;
	}
	if (cfs_jobs_submit(l->refreshes, cfs_lock_debt_settle, w->debt))
		cfs_lock_debt_settle(l->c, w->debt);
	cfs_lock_waiter_drop(l->c, w);
}

/* True if the server is slow to confirm the cancellation, and the caller need not wait for that. */
static bool may_leave_early(struct lane *l, struct cfs_lock_waiter *w)
{
	if (!w->cancel || w->debt)
		return false;
	if (!w->cancel_ns)
		w->cancel_ns = cfs_boot_ns();
	return cfs_boot_ns() >= w->cancel_ns + CFS_SILENT_MS * CFS_NSEC_PER_MSEC &&
	       (w->dying || !cfs_lockstate_overlaps(l->c, w->fh_id, &w->body));
}

/* Answers one such caller, whose waiter stays until the server has answered. False if none is left. */
static bool release_caller(struct lane *l)
{
	struct cfs_lock_waiter *w = NULL;
	struct cfs_list *pos;

	pthread_mutex_lock(&l->lock);
	for (pos = l->waiters.next; pos != &l->waiters && !w; pos = pos->next)
		if (may_leave_early(l, cfs_list_entry(pos, struct cfs_lock_waiter, link)))
			w = cfs_list_entry(pos, struct cfs_lock_waiter, link);
	pthread_mutex_unlock(&l->lock);
	if (!w)
		return false;
	w->debt = cfs_lock_debt_new(l->c, &w->body, false);
	cfs_slots_forsake(&l->m->slots, w->unique & ~CFS_UNIQUE_RESENT);
	reply(l->c, w, cfs_lockstate_overlaps(l->c, w->fh_id, &w->body) ? EIO : EINTR);
	cfs_chan_put(w->chan);
	w->chan = NULL;
	return true;
}

static int send_lock(struct lane *l, struct cfs_node_conn *nc, struct cfs_lock_waiter *w, bool cancel)
{
	struct cfs_lock_req body = w->body;
	struct iovec iov = { &body, sizeof(body) };
	struct cfs_thread *t = cfs_thread_self(l->c);
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, CFS_OP_LOCK);
	hdr.tag = cfs_cpu_to_le64(++t->tag);
	hdr.session = cfs_cpu_to_le64(nc->session);
	if (cancel) {
		body.kind = CFS_LOCK_CANCEL;
		body.wait = 0;
		w->cancel_tag = t->tag;
	} else {
		hdr.slot = cfs_cpu_to_le32(w->slot.slot);
		hdr.seq = cfs_cpu_to_le64(w->slot.seq);
		w->tag = t->tag;
	}
	l->in_flight++;
	cfs_count(l->c, rpc[CFS_OP_LOCK]);
	return cfs_rpc_send(nc->conn, &hdr, &iov, 1, NULL, 0, cfs_boot_ns() + SEND_MS * CFS_NSEC_PER_MSEC);
}

static struct cfs_slot_use slot_use(const struct cfs_lock_waiter *w)
{
	return (struct cfs_slot_use){ .unique = w->unique & ~CFS_UNIQUE_RESENT, .opcode = CFS_OP_LOCK, .lock = &w->body,
				      .key = cfs_hash64(&w->body, sizeof(w->body), CFS_OP_LOCK) };
}

/* there are more slots than admitted waiters: if none is free now, one will be soon */
static bool has_slot(struct lane *l, struct cfs_lock_waiter *w)
{
	struct cfs_slot_use use = slot_use(w);

	if (w->slot.slot == CFS_SLOT_NONE)
		w->lock_losses = cfs_mds_lock_losses(l->m);
	return w->slot.slot != CFS_SLOT_NONE || !cfs_slots_get(&l->m->slots, 0, &use, &w->slot);
}

/* what there is to do for one waiter before waiting for answers; 0 or an error of the connection */
static int attend(struct lane *l, struct cfs_node_conn *nc, struct cfs_lock_waiter *w)
{
	bool cancel = w->turn == CFS_TURN_OVER || __atomic_load_n(&w->cancel, __ATOMIC_ACQUIRE);
	int rc = 0;

	if (w->session_gen != __atomic_load_n(&l->m->session_gen, __ATOMIC_ACQUIRE))
		return 0;	/* fail_stale() moves it first */
	if (l->in_flight >= nc->credits || cfs_boot_ns() < w->retry_ns || !has_slot(l, w))
		return 0;
	if (!w->tag)
		rc = send_lock(l, nc, w, false);
	if (!rc && cancel && !w->cancel_tag && l->in_flight < nc->credits)
		rc = send_lock(l, nc, w, true);
	return rc;
}

/* the LOCK is to be sent again: what cancels it has to come after it */
static void resend(struct cfs_lock_waiter *w)
{
	w->tag = w->cancel_tag = 0;
}

static void resend_all(struct lane *l)
{
	struct cfs_list *pos;

	pthread_mutex_lock(&l->lock);
	cfs_list_for_each(pos, &l->waiters)
		resend(cfs_list_entry(pos, struct cfs_lock_waiter, link));
	pthread_mutex_unlock(&l->lock);
}

static bool any_waiter(struct lane *l)
{
	bool any;

	pthread_mutex_lock(&l->lock);
	any = !cfs_list_empty(&l->waiters);
	pthread_mutex_unlock(&l->lock);
	return any;
}

/* It waits for admission again. @answered: its slot was used */
static void leave_window(struct lane *l, struct cfs_lock_waiter *w, bool answered)
{
	if (w->slot.slot != CFS_SLOT_NONE)
		cfs_slots_put(&l->m->slots, &w->slot, answered);
	w->slot.slot = CFS_SLOT_NONE;
	w->turn = CFS_TURN_QUEUED;
	resend(w);
}

/* Waiters move on to the next session, but end with the mount. An interrupted waiter that the server has not seen ends here */
static void fail_stale(struct lane *l)
{
	struct cfs_list failed = CFS_LIST_INIT(failed), *pos, *tmp;
	enum cfs_session_state state;
	bool stop;
	uint64_t gen;

	pthread_mutex_lock(&l->lock);
	gen = __atomic_load_n(&l->m->session_gen, __ATOMIC_ACQUIRE);
	state = cfs_mds_state(l->m);
	stop = l->stop;
	cfs_list_for_each_safe(pos, tmp, &l->waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);
		const bool stale = state != CFS_SESS_LIVE || w->session_gen != gen;

		if (stale)
			leave_window(l, w, false);
		w->may_hold &= !stale;
		w->session_gen = gen;
		if (stop || state == CFS_SESS_UNUSED ||
		    (w->cancel && w->slot.slot == CFS_SLOT_NONE && !w->may_hold) ||
		    (w->slot.slot == CFS_SLOT_NONE && cfs_lockstate_judge(l->c, w->fh_id, &w->body) != CFS_LOCK_PROCEEDS)) {
			cfs_list_del(pos);
			cfs_list_add_tail(&failed, pos);
		}
	}
	pthread_mutex_unlock(&l->lock);
	cfs_list_for_each_safe(pos, tmp, &failed) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		finish(l, w, w->cancel ? EINTR : EIO, false);
	}
}

/* the server has answered without granting the lock: to the end of the queue */
static void requeue(struct lane *l, struct cfs_lock_waiter *w)
{
	leave_window(l, w, true);
	pthread_mutex_lock(&l->lock);
	cfs_list_del(&w->link);
	cfs_list_add_tail(&l->waiters, &w->link);
	pthread_mutex_unlock(&l->lock);
}

static void take_reply(struct lane *l, uint64_t session, const struct cfs_lock_window *window, const struct cfs_rpc_reply *r)
{
	uint32_t status = cfs_le32_to_cpu(r->hdr.status);
	uint64_t tag = cfs_le64_to_cpu(r->hdr.tag);
	struct cfs_lock_waiter *w = NULL;

	l->in_flight -= l->in_flight > 0;
	for (unsigned i = 0; i < window->n && !w; i++)
		if (window->v[i]->tag == tag || window->v[i]->cancel_tag == tag)
			w = window->v[i];
	if (!w)
		return;
	w->retry_ns = cfs_boot_ns() + RETRY_MS * CFS_NSEC_PER_MSEC;
	/* A cancellation may end another request of the same owner and range, so it is repeated until the LOCK is answered. */
	if (w->tag != tag) {
		w->cancel_tag = 0;
		return;
	}
	if (!status && w->lock_losses != cfs_mds_lock_losses(l->m)) {
		w->may_hold = true;
		requeue(l, w);
		return;
	}
	switch (status) {
	case CFS_E_GRACE:
	case CFS_E_NOTLEADER:
		resend(w);
		break;
	case CFS_E_LEASED:	/* we are said to grant them ourselves, and know nothing of it */
		requeue(l, w);
		cfs_locallocks_disown_later(l->c, cfs_le64_to_cpu(w->body.ino));
		break;
	case EINTR:		/* fail_stale() ends it if its caller was interrupted */
		w->retry_ns = 0;
		w->may_hold = false;
		requeue(l, w);
		break;
	case CFS_E_BADSESSION:
	case CFS_E_BADSEQ:
		cfs_session_report_lost(l->m, session);
		break;
	default:
		finish(l, w, status < 512 ? (int)status : EIO, true);
	}
}

/* one round with waiters: connect, send what is unsent, take an answer */
static void serve(struct lane *l)
{
	struct cfs_client *c = l->c;
	uint32_t leader = __atomic_load_n(&l->m->leader, __ATOMIC_ACQUIRE);
	struct cfs_rpc_reply r = { .drop = false };
	uint8_t body[sizeof(struct cfs_lock_req)];
	struct cfs_node_conn *nc = NULL;
	struct cfs_lock_window window;
	struct cfs_thread *t = cfs_thread_self(c);
	uint64_t session, v;
	int rc;

	if (cfs_mds_state(l->m) != CFS_SESS_LIVE) {
		poll(NULL, 0, RETRY_MS);
		return;
	}
	session = cfs_mds_session(l->m);
	rc = cfs_node_conn(c, t, leader, session, CFS_RPC_NO_DEADLINE, &nc);
	if (rc == CFS_E_BADSESSION) {
		cfs_session_report_lost(l->m, session);
		return;
	}
	if (rc) {
		cfs_mds_next_leader(l->m, leader);
		poll(NULL, 0, RETRY_MS);
		return;
	}
	if (nc->id != l->conn_id) {
		resend_all(l);
		l->in_flight = 0;
	}
	l->conn_id = nc->id;
	pthread_mutex_lock(&l->lock);
	cfs_lockqueue_schedule(c, &l->waiters, nc->credits, &window);
	pthread_mutex_unlock(&l->lock);
	for (unsigned i = 0; i < window.n && !rc; i++)
		rc = attend(l, nc, window.v[i]);
	if (!rc) {
		r.body = body;
		r.body_max = sizeof(body);
		rc = cfs_rpc_recv(nc->conn, &r, l->wake_fd, cfs_boot_ns() + CFS_LOCK_TURN_MS * CFS_NSEC_PER_MSEC);
	}
	if (rc == -EINTR && read(l->wake_fd, &v, sizeof(v)) < 0 && errno != EAGAIN)
		cfs_warn("lock wake-up: %s", strerror(errno));
	if (!rc) {
		if (cfs_le32_to_cpu(r.hdr.status) == CFS_E_NOTLEADER)
			cfs_mds_next_leader(l->m, leader);
		take_reply(l, session, &window, &r);
	} else if (cfs_rpc_broken(nc->conn) || (rc != -EINTR && rc != -ETIMEDOUT)) {
		cfs_node_conn_close(nc);
	}
}

static void *locks_main(void *arg)
{
	struct lane *l = arg;
	struct cfs_node_conn *own = &cfs_thread_self(l->c)->own;
	uint64_t v;

	for (;;) {
		bool stop = __atomic_load_n(&l->stop, __ATOMIC_ACQUIRE);	/* who comes after that is not listed */

		fail_stale(l);
		while (release_caller(l))
			;
		if (any_waiter(l)) {
			serve(l);
			continue;
		}
		if (stop)
			break;
		if (!poll(&(struct pollfd){ .fd = l->wake_fd, .events = POLLIN }, 1, own->conn ? IDLE_CONN_MS : -1))
			cfs_node_conn_retire(own);
		if (read(l->wake_fd, &v, sizeof(v)) < 0 && errno != EAGAIN)
			break;
	}
	cfs_thread_drop(l->c);
	return NULL;
}

static int lane_create(struct cfs_mds *m, struct lane **ret_l)
{
	struct lane *l = calloc(1, sizeof(*l));
	int rc;

	if (!l)
		return -ENOMEM;
	l->c = m->c;
	l->m = m;
	cfs_list_init(&l->waiters);
	pthread_mutex_init(&l->lock, NULL);
	if (cfs_jobs_create(m->c, &l->refreshes)) {
		free(l);
		return -ENOMEM;
	}
	l->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	rc = l->wake_fd < 0 ? -errno : cfs_spawn(locks_main, l, &l->thread);
	if (rc) {
		if (l->wake_fd >= 0)
			close(l->wake_fd);
		cfs_jobs_destroy(l->refreshes);
		free(l);
		return rc;
	}
	*ret_l = l;
	return 0;
}

static void lane_destroy(struct lane *l)
{
	if (!l)
		return;
	pthread_mutex_lock(&l->lock);
	__atomic_store_n(&l->stop, true, __ATOMIC_RELEASE);
	pthread_mutex_unlock(&l->lock);
	wake(l);
	pthread_join(l->thread, NULL);
	cfs_jobs_destroy(l->refreshes);
	close(l->wake_fd);
	pthread_mutex_destroy(&l->lock);
	free(l);
}

int cfs_locks_create(struct cfs_client *c, struct cfs_locks **ret_l)
{
	struct cfs_locks *locks = calloc(1, sizeof(*locks));

	if (!locks)
		return -ENOMEM;
	locks->c = c;
	pthread_mutex_init(&locks->lock, NULL);
	*ret_l = locks;
	return 0;
}

void cfs_locks_destroy(struct cfs_locks *locks)
{
	if (!locks)
		return;
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++)
		lane_destroy(locks->lanes[shard]);
	pthread_mutex_destroy(&locks->lock);
	free(locks);
}

void cfs_locks_add(struct cfs_locks *locks, struct cfs_lock_waiter *w)
{
	struct lane *l = lane_of(locks, &w->body);

	pthread_mutex_lock(&l->lock);
	cfs_list_add_tail(&l->waiters, &w->link);
	/* what comes from now on finds the waiter */
	w->cancel |= cfs_interrupt_pending(l->c, w->unique);
	if (l->stop) {	/* the thread may be gone */
		pthread_mutex_unlock(&l->lock);
		finish(l, w, EIO, false);
		return;
	}
	pthread_mutex_unlock(&l->lock);
	wake(l);
}

void cfs_locks_wait(struct cfs_client *c, struct cfs_request *req, uint64_t fh_id, const struct cfs_lock_req *body, struct cfs_lockfile *f)
{
	struct cfs_slot_use use;
	struct cfs_lock_waiter *w = cfs_lock_waiter_new(c, req, fh_id, body);

	if (!w) {
		cfs_locallocks_waited(c, f);
		cfs_front(c)->lock_done(req, ENOLCK);
		return;
	}
	w->file = f;
	/* one that waited before the daemon died goes on waiting */
	use = slot_use(w);
	cfs_slots_claim(&cfs_mds_of(c, cfs_le64_to_cpu(body->ino))->slots, &use, &w->slot);
	cfs_locks_add(c->fs->locks, w);
}
