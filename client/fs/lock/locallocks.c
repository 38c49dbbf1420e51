// SPDX-License-Identifier: MIT
/*
 * locallocks.c - see locallocks.h. One lock for all of it, held for moments: never across a request. Those of jobs.c and locks.c are taken under it.
 *
 * A file whose locks were asked about lately has an entry, which says who grants them. It goes from SERVER to ASKING, and from
 * there to HELD if the lease came with the lock, then by way of RETURNING back. Only in SERVER and HELD is anything decided; whoever comes
 * in between waits for the one who changes it.
 *
 * A lease may be shared, and then allows only read locks. And a file that has returned an idle lease keeps its table while nothing changes it.
 * Both pass through RETURNING again on their way to the whole lease (convert()).
 *
 * Deadlocks. The server finds circles among locks and waits that it knows. So an owner who has POSIX locks there must not wait here: the
 * lease of the file for which he waits goes back first, also when he gets such a lock only later (told_add()). Circles among those who
 * wait here are found here.
 */
#include "client/fs/lock/locallocks.h"

#include "base/backoff.h"
#include "base/cond.h"
#include "base/htable.h"
#include "base/limit.h"
#include "base/log.h"
#include "client/core/client.h"
#include "client/core/interrupt.h"
#include "client/fs/lock/lock_callers.h"
#include "client/fs/op.h"
#include "client/fs/lock/locks.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/lock/locktab.h"

#include <claudefs/wire_proxy.h>
#include <errno.h>
#include <stdlib.h>

CFS_LIMIT(FILES_MAX, 65536u, 1); /* more are the server's */
#define IDLE_MS \
	5000u /* without a lock, then the lease goes back: when we die others wait for its end */
CFS_LIMIT(IDLE_BATCH, CFS_LOCK_TELL_MAX / 2, 1); /* files; each needs a RETURN, and its locks */
#define QUIET_MIN_MS 1000u /* after a recall or refusal no lease is asked for, doubled each time */
#define QUIET_MAX_MS 16000u
#define LOOK_MS 20u /* how often a waiting thread looks whether it may give up */
#define CHAIN_MAX 1024u /* owners looked at in search of a deadlock */

enum who { SERVER, ASKING, HELD, RETURNING };

struct cfs_lockfile {
	struct cfs_hnode node;
	uint64_t ino;
	enum who who;
	unsigned refs; /* who looks at it, asks about it, or waits for it, here or at the server: it stays */
	unsigned asked; /* LOCKs without a lease on their way */
	unsigned waits; /* at the server */
	uint64_t gen; /* HELD: of the session */
	uint32_t losses; /* ASKING: cfs_mds.lock_losses at that time */
	bool reused; /* HELD: a lock has changed since the one that came with the lease */
	bool shared, converts; /* as the server has said of the last lease */
	bool revoked; /* since it last became RETURNING */
	uint64_t held_ns, used_ns;
	uint64_t quiet_ns; /* until then no lease is asked for */
	uint32_t quiet_ms;
	struct cfs_locktab
		tab; /* RETURNING: read without the lock by who returns it. SERVER: empty, or as it was told */
};

/* this owner may have POSIX locks on the file at the server */
struct told {
	struct cfs_hnode node; /* by owner */
	uint64_t ino;
};

struct cfs_locallocks {
	struct cfs_client *c;
	pthread_mutex_t lock;
	pthread_cond_t changed; /* `who`, or `asked` */
	struct cfs_htable files, told;
	bool told_lost; /* one could not be noted: any owner may */
	struct cfs_list
		waiters; /* in the order in which they came; their files are HELD or RETURNING */
	bool stalled; /* atomic: one of them could have had his lock, but the session's deadline had passed */
	bool stop;
	uint64_t chain[CHAIN_MAX];
};

#define ms_ns(ms) (CFS_NSEC_PER_MSEC * (uint64_t)(ms))

static uint64_t session_gen(struct cfs_client *c, const struct cfs_lockfile *f)
{
	return cfs_mds_session_gen(cfs_mds_of(c, f->ino));
}

static uint32_t lock_losses(struct cfs_client *c, const struct cfs_lockfile *f)
{
	return cfs_mds_lock_losses(cfs_mds_of(c, f->ino));
}

static bool whole(const struct cfs_held_lock *l)
{
	return !l->start && l->end == INT64_MAX;
}

/* ---- files ------------------------------------------------------------------------------------- */
static struct cfs_lockfile *file_find(struct cfs_locallocks *l, uint64_t ino)
{
	return cfs_htable_find(&l->files, ino, struct cfs_lockfile, node);
}

/* with a reference; NULL: the server decides, and no lease is asked for */
static struct cfs_lockfile *file_get(struct cfs_locallocks *l, uint64_t ino)
{
	struct cfs_lockfile *f = file_find(l, ino);

	if (!f && l->files.n < FILES_MAX) {
		f = calloc(1, sizeof(*f));
		if (f) {
			f->ino = ino;
			cfs_htable_add(&l->files, &f->node, ino);
		}
	}
	if (f)
		f->refs++;
	return f;
}

static void file_free(struct cfs_locallocks *l, struct cfs_lockfile *f)
{
	cfs_htable_del(&l->files, &f->node);
	cfs_locktab_free(&f->tab);
	free(f);
}

static void set_who(struct cfs_locallocks *l, struct cfs_lockfile *f, enum who who)
{
	f->who = who;
	pthread_cond_broadcast(&l->changed);
}

static void be_quiet(struct cfs_lockfile *f)
{
	uint64_t now = cfs_boot_ns();

	if (f->held_ns && now - f->held_ns > ms_ns(QUIET_MAX_MS))
		f->quiet_ms = 0;
	f->quiet_ms = cfs_backoff_next(f->quiet_ms, QUIET_MIN_MS, QUIET_MAX_MS);
	f->quiet_ns = now + ms_ns(f->quiet_ms);
	f->held_ns = 0;
}

/* ---- who has locks at the server ------------------------------------------------------------------ */
static void recall_job(struct cfs_client *c, void *arg)
{
	cfs_locallocks_recall(c, (uint64_t)(uintptr_t)arg);
}

static struct told *told_find(const struct cfs_locallocks *l, uint64_t owner, uint64_t ino)
{
	struct told *t;

	cfs_htable_for_key(t, &l->told, owner, node)
		if (t->ino == ino)
			return t;
	return NULL;
}

static void told_add(struct cfs_locallocks *l, uint64_t owner, uint64_t ino)
{
	struct told *t = told_find(l, owner, ino);
	struct cfs_list *pos;

	if (!t) {
		t = calloc(1, sizeof(*t));
		if (t) {
			t->ino = ino;
			cfs_htable_add(&l->told, &t->node, owner);
		} else {
			l->told_lost = true;
		}
	}
	cfs_list_for_each(pos, &l->waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		if (w->body.space == CFS_LOCK_POSIX && cfs_le64_to_cpu(w->body.owner) == owner &&
		    w->file->ino != ino && w->file->who == HELD &&
		    cfs_jobs_submit(cfs_mds_of(l->c, w->file->ino)->jobs, recall_job,
				    (void *)(uintptr_t)w->file->ino))
			cfs_warn("a deadlock may not be found: too much is to be done");
	}
}

static void told_del(struct cfs_locallocks *l, uint64_t owner, uint64_t ino)
{
	struct told *t = told_find(l, owner, ino);

	if (t)
		cfs_htable_del(&l->told, &t->node);
	free(t);
}

static void told_clear_shard(struct cfs_locallocks *l, uint32_t shard)
{
	struct told *t;

	cfs_htable_for_each(t, &l->told, node) {
		const struct cfs_lockfile *f = file_find(l, t->ino);

		/* Requests and waits at the server go on under the next session. */
		if (cfs_shard_of(t->ino) == shard && !(f && f->refs))
			told_del(l, t->node.key, t->ino);
	}
	l->told_lost &= cfs_client_sharded(l->c);
}

static bool has_told(struct cfs_locallocks *l, uint64_t owner)
{
	const struct told *t;

	cfs_htable_for_key(t, &l->told, owner, node) {
		const struct cfs_lockfile *f = file_find(l, t->ino);

		if (!f || f->who != HELD)
			return true;
	}
	return l->told_lost;
}

/* ---- waiting here ----------------------------------------------------------------------------------- */
/* owners in the way of a lock join the chain */
static void chain_add(struct cfs_locallocks *l, unsigned *n, const struct cfs_lockfile *f,
		      const struct cfs_held_lock *want)
{
	for (unsigned i = 0; i < f->tab.n; i++) {
		unsigned k = 0;

		if (!cfs_held_lock_blocks(&f->tab.v[i], want))
			continue;
		while (k < *n && l->chain[k] != f->tab.v[i].owner)
			k++;
		if (k == *n && k < CHAIN_MAX)
			l->chain[(*n)++] = f->tab.v[i].owner;
	}
}

/* would waiting close a circle? As lockwait.c of the server looks for one */
static bool deadlock(struct cfs_locallocks *l, const struct cfs_lockfile *f,
		     const struct cfs_held_lock *want)
{
	struct cfs_list *pos;
	unsigned n = 0;

	chain_add(l, &n, f, want);
	for (unsigned i = 0; i < n; i++) {
		if (l->chain[i] == want->owner)
			return true;
		cfs_list_for_each(pos, &l->waiters) {
			struct cfs_lock_waiter *w =
				cfs_list_entry(pos, struct cfs_lock_waiter, link);
			struct cfs_held_lock wants = cfs_held_lock_of(&w->body);

			if (wants.space == CFS_LOCK_POSIX && wants.owner == l->chain[i])
				chain_add(l, &n, w->file, &wants);
		}
	}
	return false;
}

/* off the list, to *done; the caller ends them when he has let go of the lock */
static void waiter_done(struct cfs_lock_waiter *w, struct cfs_list *done)
{
	cfs_list_del(&w->link);
	w->file->refs--;
	w->file = NULL;
	cfs_list_add_tail(done, &w->link);
}

static void end_all(struct cfs_client *c, struct cfs_list *done, int err)
{
	while (!cfs_list_empty(done)) {
		struct cfs_lock_waiter *w = cfs_list_first(done, struct cfs_lock_waiter, link);

		cfs_list_del(&w->link);
		cfs_lock_waiter_end(c, w, err);
	}
}

/* locks of the file have changed: who can have his now? */
static void grant(struct cfs_locallocks *l, struct cfs_lockfile *f, struct cfs_list *done)
{
	const uint32_t losses = lock_losses(l->c, f);
	struct cfs_list *pos, *tmp;

	cfs_list_for_each_safe(pos, tmp, &l->waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);
		struct cfs_held_lock want = cfs_held_lock_of(&w->body);

		if (w->file != f || cfs_locktab_conflict(&f->tab, &want))
			continue;
		if (!cfs_client_live(l->c, f->ino)) {
			__atomic_store_n(&l->stalled, true, __ATOMIC_SEQ_CST);
			return;
		}
		/* too many, or no memory: he waits at the server then */
		if (!cfs_locktab_set(&f->tab, &want)) {
			w->lock_losses = losses;
			waiter_done(w, done);
			continue;
		}
		if (cfs_jobs_submit(cfs_mds_of(l->c, f->ino)->jobs, recall_job,
				    (void *)(uintptr_t)f->ino))
			cfs_warn("inode %llu: a lock has to wait: too much is to be done",
				 (unsigned long long)f->ino);
		return;
	}
}

/* EAGAIN, or what it can be: 0, -ENOMEM, -ENOSPC */
static int decide(struct cfs_locallocks *l, struct cfs_lockfile *f,
		  const struct cfs_held_lock *want, struct cfs_list *done)
{
	int rc;

	if (cfs_locktab_conflict(&f->tab, want))
		return EAGAIN;
	rc = cfs_locktab_set(&f->tab, want);
	if (rc)
		return rc;
	f->used_ns = cfs_boot_ns();
	f->reused = true;
	if (want->kind == CFS_LOCK_UNLOCK && whole(want) && want->space == CFS_LOCK_POSIX)
		told_del(l, want->owner, f->ino);
	if (!cfs_list_empty(&l->waiters) && want->kind != CFS_LOCK_WRITE)
		grant(l, f, done);
	return 0;
}

/* ---- returning ------------------------------------------------------------------------------------- */
/* a list of locks or RETURNs. It must get there: no signal ends it. 0, or there is no session any more that it was about */
static int send_list(struct cfs_client *c, const struct cfs_lock_req *items, unsigned n)
{
	struct cfs_mds *m = cfs_mds_of(c, cfs_le64_to_cpu(items[0].ino));
	struct cfs_thread *t = cfs_thread_self(c);
	struct iovec iov = { (void *)(uintptr_t)items, n * sizeof(*items) };
	struct cfs_call call = { .opcode = CFS_OP_LOCK,
				 .mutating = true,
				 .body = &iov,
				 .n_body = 1,
				 .rep = cfs_thread_buf(t),
				 .rep_max = CFS_BODY_MAX,
				 .timeout_ms = UINT32_MAX };
	uint64_t session = cfs_mds_session(m);
	void *req = t->req;
	int rc;

	t->req = NULL;
	rc = cfs_call(c, &call);
	t->req = req;
	if (rc && rc != CFS_E_BADSESSION && rc != -ESHUTDOWN) {
		cfs_err("the server did not take our locks back: %s: starting a new session",
			strerror(cfs_op_errno(rc)));
		cfs_session_report_lost(m, session);
	}
	return rc;
}

static struct cfs_lock_req return_of(uint64_t ino)
{
	return (struct cfs_lock_req){ .ino = cfs_cpu_to_le64(ino),
				      .kind = CFS_LOCK_RETURN,
				      .flags = CFS_LF_TELL };
}

/* all locks of a file, in as many parts as it takes; the last one has the RETURN. As send_list() */
static int tell(struct cfs_client *c, const struct cfs_lockfile *f)
{
	struct cfs_lock_req items[CFS_LOCK_TELL_MAX];
	unsigned i = 0, n;
	int rc;

	do {
		for (n = 0; i < f->tab.n && n < CFS_LOCK_TELL_MAX - 1; n++) {
			items[n] = cfs_held_lock_req(f->ino, &f->tab.v[i++]);
			items[n].flags = CFS_LF_TELL;
		}
		if (i == f->tab.n)
			items[n++] = return_of(f->ino);
		rc = send_list(c, items, n);
	} while (!rc && items[n - 1].kind != CFS_LOCK_RETURN);
	return rc;
}

/* The lease was returned or lost, so those who wait here go on waiting at the server. */
static void end_lease(struct cfs_locallocks *l, struct cfs_lockfile *f)
{
	struct cfs_list *pos, *tmp;

	cfs_list_for_each_safe(pos, tmp, &l->waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		if (w->file != f)
			continue;
		f->waits++; /* with its reference */
		if (w->body.space == CFS_LOCK_POSIX)
			told_add(l, cfs_le64_to_cpu(w->body.owner), f->ino);
		cfs_list_del(&w->link);
		cfs_locks_add(
			l->c->fs->locks,
			w); /* it is there: cfs_locallocks_stop() comes first, and leaves no waiter */
	}
	cfs_locktab_free(&f->tab);
	set_who(l, f, SERVER);
}

/* RETURNING -> SERVER. @rc is the result of sending the file's locks. */
static void returned(struct cfs_locallocks *l, struct cfs_lockfile *f, int rc)
{
	const bool ours = !rc && f->gen == session_gen(l->c, f);

	for (unsigned i = 0; ours && i < f->tab.n; i++)
		if (f->tab.v[i].space == CFS_LOCK_POSIX)
			told_add(l, f->tab.v[i].owner, f->ino);
	end_lease(l, f);
}

/* HELD -> SERVER. The lock is held, but not in between */
static void give_back(struct cfs_locallocks *l, struct cfs_lockfile *f)
{
	int rc;

	CFS_ASSERT(f->who == HELD);
	be_quiet(f);
	set_who(l, f, RETURNING);
	pthread_mutex_unlock(&l->lock);
	rc = tell(l->c, f);
	pthread_mutex_lock(&l->lock);
	returned(l, f, rc);
}

/* HELD and shared, or SERVER with its table -> HELD with the whole lease, or SERVER. The lock is held, but not in between */
static void convert(struct cfs_locallocks *l, struct cfs_lockfile *f)
{
	struct cfs_lock_req req = { .ino = cfs_cpu_to_le64(f->ino),
				    .kind = CFS_LOCK_CONVERT,
				    .flags = CFS_LF_LEASE };
	struct cfs_thread *t = cfs_thread_self(l->c);
	struct iovec iov = { &req, sizeof(req) };
	struct cfs_lock_rep rep;
	struct cfs_call call = { .opcode = CFS_OP_LOCK,
				 .mutating = true,
				 .body = &iov,
				 .n_body = 1,
				 .rep = &rep,
				 .rep_max = sizeof(rep),
				 .timeout_ms = UINT32_MAX };
	const bool had_lease = f->who == HELD;
	void *request = t->req;
	bool converted;

	f->revoked = false;
	set_who(l, f, RETURNING);
	pthread_mutex_unlock(&l->lock);
	t->req = NULL; /* its outcome must be known */
	converted = !cfs_call(l->c, &call) && call.rep_len == sizeof(rep);
	t->req = request;
	pthread_mutex_lock(&l->lock);
	if (f->revoked || f->gen != session_gen(l->c, f) || (!converted && !had_lease)) {
		be_quiet(f);
		end_lease(l, f);
		return;
	}
	f->shared = !converted;
	f->used_ns = cfs_boot_ns();
	set_who(l, f, HELD);
	if (!converted)
		give_back(l, f);
}

/* Before a request about a file that is SERVER or HELD. True: the lock was dropped, look again */
static bool widen_lease(struct cfs_locallocks *l, struct cfs_lockfile *f,
			const struct cfs_held_lock *want)
{
	if (f->who == HELD ? !f->shared || want->kind != CFS_LOCK_WRITE : !f->tab.n)
		return false;
	if (f->who == SERVER && (want->kind == CFS_LOCK_UNLOCK || f->gen != session_gen(l->c, f) ||
				 !cfs_client_live(l->c, f->ino))) {
		cfs_locktab_free(&f->tab);
		return false;
	}
	convert(l, f);
	return true;
}

/* ---- deciding ------------------------------------------------------------------------------------- */
static bool enabled(struct cfs_client *c)
{
	return cfs_client_features(c) & CFS_FEAT_LOCK_LEASE;
}

/* the file of a request, with a reference, and the lock held; NULL, and not held: the server decides */
static struct cfs_lockfile *enter(struct cfs_client *c, const struct cfs_lock_req *body)
{
	struct cfs_lockfile *f;

	if (!enabled(c))
		return NULL;
	pthread_mutex_lock(&c->fs->locallocks->lock);
	f = file_get(c->fs->locallocks, cfs_le64_to_cpu(body->ino));
	if (!f)
		pthread_mutex_unlock(&c->fs->locallocks->lock);
	return f;
}

/* wait a little for another thread. 0, or as cfs_call() that is given up */
static int pause_for(struct cfs_locallocks *l, uint64_t start_ns)
{
	struct cfs_client *c = l->c;
	uint64_t waited_ms;

	cfs_cond_wait_ms(&l->changed, &l->lock, LOOK_MS);
	waited_ms = (cfs_boot_ns() - start_ns) / CFS_NSEC_PER_MSEC;
	if (l->stop)
		return -ESHUTDOWN;
	if (cfs_call_interrupted(c, waited_ms))
		return -EINTR;
	return c->o.softerr && waited_ms >= c->o.timeo_ms ? -ETIMEDOUT : 0;
}

/* until it is SERVER, or HELD with the session's deadline ahead (live; who unlocks does not need that). 0, or as pause_for() */
static int await_decider(struct cfs_locallocks *l, struct cfs_lockfile *f, bool live)
{
	uint64_t start_ns = cfs_boot_ns();
	int rc = l->stop ? -ESHUTDOWN : 0;

	while (!rc && f->who != SERVER) {
		bool ahead = cfs_client_live(
			l->c,
			f->ino); /* looked at first: a new session has its number before it has a deadline */

		if (f->who != HELD) {
			rc = pause_for(l, start_ns);
		} else if (f->gen != session_gen(l->c, f)) {
			end_lease(l, f);
		} else if (ahead || !live) {
			break;
		} else {
			pthread_mutex_unlock(&l->lock);
			rc = cfs_client_await_session(l->c, f->ino);
			pthread_mutex_lock(&l->lock);
		}
	}
	return rc;
}

/* *ret_here: the answer; otherwise the server is to be asked: the file is SERVER, and the lock was not let go since that was seen */
static int try_here(struct cfs_locallocks *l, struct cfs_lockfile *f,
		    const struct cfs_held_lock *want, struct cfs_list *done, bool *ret_here)
{
	int rc;

	for (;;) {
		rc = await_decider(l, f, want->kind != CFS_LOCK_UNLOCK);
		if (!rc && widen_lease(l, f, want))
			continue;
		*ret_here = rc || f->who == HELD;
		if (!*ret_here || rc)
			return rc;
		rc = decide(l, f, want, done);
		if (rc >= 0)
			return rc;
		give_back(l, f); /* too many locks for here */
	}
}

/* SERVER -> ASKING, if a lease may be had, and when no other request about the file's locks is on its way. 0, or as pause_for() */
static int claim(struct cfs_locallocks *l, struct cfs_lockfile *f, bool *ret_asks)
{
	uint64_t start_ns = cfs_boot_ns();
	int rc = 0;

	*ret_asks = !f->waits && start_ns >= f->quiet_ns && !cfs_locktab_room(&f->tab);
	if (!*ret_asks)
		return 0;
	f->losses = lock_losses(l->c, f);
	set_who(l, f, ASKING);
	while (f->asked && !rc)
		rc = pause_for(l, start_ns);
	if (rc)
		set_who(l, f, SERVER);
	return rc;
}

bool cfs_locallocks_begin(struct cfs_client *c, struct cfs_lock_req *body,
			  struct cfs_lockfile **ret_f, int *ret_rc)
{
	struct cfs_held_lock want = cfs_held_lock_of(body);
	struct cfs_list done = CFS_LIST_INIT(done);
	struct cfs_locallocks *l = c->fs->locallocks;
	bool here, asks = false;
	struct cfs_lockfile *f;

	*ret_f = NULL;
	body->flags &= CFS_LF_RECLAIM; /* Who reclaims takes no lock leases. */
	f = enter(c, body);
	if (!f)
		return false;
	*ret_rc = try_here(l, f, &want, &done, &here);
	if (!here && want.kind != CFS_LOCK_UNLOCK) {
		*ret_rc = claim(l, f, &asks);
		here = *ret_rc != 0;
	}
	if (here) {
		f->refs--;
	} else {
		f->asked += !asks;
		body->flags = asks ? CFS_LF_LEASE | CFS_LF_SHARED : 0;
		if (want.kind != CFS_LOCK_UNLOCK && want.space == CFS_LOCK_POSIX)
			told_add(l, want.owner, f->ino);
		*ret_f = f;
	}
	pthread_mutex_unlock(&l->lock);
	end_all(c, &done, 0);
	return here;
}

/* ASKING -> HELD, or SERVER */
static void asked(struct cfs_locallocks *l, struct cfs_lockfile *f,
		  const struct cfs_held_lock *lock, const struct cfs_call *call, int rc)
{
	struct cfs_lock_rep rep = { 0 };

	if (!rc && call->rep_len == sizeof(rep))
		memcpy(&rep, call->rep, sizeof(rep));
	if (rep.leased && call->session_gen == session_gen(l->c, f) &&
	    f->losses == lock_losses(l->c, f)) {
		f->gen = call->session_gen;
		f->reused = false;
		f->shared = cfs_le32_to_cpu(rep.flags) & CFS_LR_SHARED;
		f->converts = cfs_le32_to_cpu(rep.flags) & CFS_LR_CONVERTS;
		f->held_ns = f->used_ns = cfs_boot_ns();
		CFS_ASSERT(!f->tab.n &&
			   !cfs_locktab_set(&f->tab, lock)); /* claim() has made room */
		set_who(l, f, HELD);
	} else {
		be_quiet(f);
		set_who(l, f, SERVER);
	}
}

void cfs_locallocks_end(struct cfs_client *c, struct cfs_lockfile *f,
			const struct cfs_lock_req *body, const struct cfs_call *call, int rc)
{
	struct cfs_held_lock lock = cfs_held_lock_of(body);
	struct cfs_locallocks *l = c->fs->locallocks;

	if (!f || (cfs_call_gave_up(rc) && body->flags)) /* it stays ASKING */
		return;
	pthread_mutex_lock(&l->lock);
	if (body->flags) {
		asked(l, f, &lock, call, rc);
	} else {
		f->asked--;
		pthread_cond_broadcast(&l->changed);
	}
	if (!rc && lock.kind == CFS_LOCK_UNLOCK && lock.space == CFS_LOCK_POSIX && whole(&lock))
		told_del(l, lock.owner, f->ino);
	f->refs--;
	pthread_mutex_unlock(&l->lock);
}

/* end a lease of which nothing is known here, if there is one. The lock is held, but not in between */
static void return_unseen(struct cfs_locallocks *l, struct cfs_lockfile *f)
{
	struct cfs_lock_req item = return_of(f->ino);

	cfs_locktab_free(&f->tab);
	set_who(l, f, RETURNING);
	pthread_mutex_unlock(&l->lock);
	send_list(l->c, &item, 1);
	pthread_mutex_lock(&l->lock);
	set_who(l, f, SERVER);
}

void cfs_locallocks_settled(struct cfs_client *c, uint64_t ino)
{
	struct cfs_locallocks *l = c->fs->locallocks;
	struct cfs_lockfile *f;

	pthread_mutex_lock(&l->lock);
	f = file_find(l, ino);
	CFS_ASSERT(f && f->who == ASKING);
	return_unseen(l, f);
	f->refs--;
	pthread_mutex_unlock(&l->lock);
}

void cfs_locallocks_disown(struct cfs_client *c, uint64_t ino)
{
	struct cfs_locallocks *l = c->fs->locallocks;
	struct cfs_lock_req item = return_of(ino);
	struct cfs_lockfile *f;

	pthread_mutex_lock(&l->lock);
	f = file_get(l, ino);
	/* if somebody asks, or returns it, just now, that is the one */
	if (f && f->who == SERVER)
		return_unseen(l, f);
	if (f)
		f->refs--;
	pthread_mutex_unlock(&l->lock);
	if (!f)
		send_list(c, &item, 1);
}

static void disown_job(struct cfs_client *c, void *arg)
{
	cfs_locallocks_recall(c, (uint64_t)(uintptr_t)arg);
	cfs_locallocks_disown(c, (uint64_t)(uintptr_t)arg);
}

void cfs_locallocks_disown_later(struct cfs_client *c, uint64_t ino)
{
	cfs_jobs_submit(cfs_mds_of(c, ino)->jobs, disown_job,
			(void *)(uintptr_t)ino); /* if not: who is told so again asks again */
}

bool cfs_locallocks_test(struct cfs_client *c, struct cfs_lock_req *body, int *ret_rc)
{
	struct cfs_held_lock want = cfs_held_lock_of(body);
	struct cfs_locallocks *l = c->fs->locallocks;
	const struct cfs_held_lock *other;
	struct cfs_lockfile *f;
	bool here = false;

	if (!enabled(c))
		return false;
	pthread_mutex_lock(&l->lock);
	f = file_find(l, cfs_le64_to_cpu(body->ino));
	if (f) {
		f->refs++;
		do
			*ret_rc = await_decider(l, f, true);
		while (!*ret_rc && widen_lease(l, f, &want));
		here = *ret_rc || f->who == HELD;
		if (here && !*ret_rc) {
			other = cfs_locktab_conflict(&f->tab, &want);
			if (other)
				*body = cfs_held_lock_req(f->ino, other);
			else
				body->kind = CFS_LOCK_UNLOCK;
		}
		f->refs--;
	}
	pthread_mutex_unlock(&l->lock);
	return here;
}

/* ---- who waits ---------------------------------------------------------------------------------------- */
/* *ret_w: he waits here now, and is another thread's to answer; else as try_here() */
static int wait_here(struct cfs_locallocks *l, struct cfs_lockfile *f, struct cfs_request *req,
		     uint64_t fh_id, const struct cfs_lock_req *body, struct cfs_list *done,
		     bool *ret_here, bool *ret_listed)
{
	struct cfs_held_lock want = cfs_held_lock_of(body);
	struct cfs_lock_waiter *w;
	int rc;

	for (;;) {
		rc = try_here(l, f, &want, done, ret_here);
		if (!*ret_here || rc != EAGAIN)
			return rc;
		if (want.space != CFS_LOCK_POSIX)
			break;
		if (deadlock(l, f, &want))
			return EDEADLK;
		if (!has_told(l, want.owner))
			break;
		give_back(l, f);
	}
	w = cfs_lock_waiter_new(l->c, req, fh_id, body);
	if (!w)
		return ENOLCK;
	w->file = f;
	cfs_thread_self(l->c)->req = NULL;
	cfs_list_add_tail(&l->waiters, &w->link);
	/* what comes from now on finds him */
	*ret_listed = !cfs_interrupt_pending(l->c, w->unique);
	if (!*ret_listed) {
		cfs_list_del(&w->link);
		cfs_lock_waiter_drop(l->c, w);
	}
	return EINTR;
}

bool cfs_locallocks_wait(struct cfs_client *c, struct cfs_request *req, uint64_t fh_id,
			 const struct cfs_lock_req *body, struct cfs_lockfile **ret_f)
{
	struct cfs_list done = CFS_LIST_INIT(done);
	struct cfs_locallocks *l = c->fs->locallocks;
	bool here, listed = false;
	struct cfs_lockfile *f;
	int rc;

	*ret_f = NULL;
	f = enter(c, body);
	if (!f)
		return false;
	rc = wait_here(l, f, req, fh_id, body, &done, &here, &listed);
	if (here && !rc)
		cfs_lockstate_granted(c, fh_id, body, f->gen, lock_losses(c, f));
	if (here && !listed) {
		f->refs--;
	} else if (!here) {
		f->waits++;
		if (body->space == CFS_LOCK_POSIX)
			told_add(l, cfs_le64_to_cpu(body->owner), f->ino);
		*ret_f = f;
	}
	pthread_mutex_unlock(&l->lock);
	end_all(c, &done, 0);
	if (here && !listed) {
		rc = rc ? cfs_op_errno_stale(rc) : cfs_locks_refresh(c, fh_id, body);
		cfs_thread_self(c)->req = NULL;
		cfs_front(c)->lock_done(req, rc);
	}
	return here;
}

void cfs_locallocks_waited(struct cfs_client *c, struct cfs_lockfile *f)
{
	struct cfs_locallocks *l = c->fs->locallocks;

	if (!f)
		return;
	pthread_mutex_lock(&l->lock);
	f->waits--;
	f->refs--;
	pthread_mutex_unlock(&l->lock);
}

void cfs_locallocks_list_callers(struct cfs_client *c, struct cfs_lock_callers *callers)
{
	struct cfs_locallocks *l = c->fs->locallocks;
	struct cfs_list *pos;

	pthread_mutex_lock(&l->lock);
	cfs_list_for_each(pos, &l->waiters)
		cfs_lock_callers_add(callers, cfs_list_entry(pos, struct cfs_lock_waiter, link));
	pthread_mutex_unlock(&l->lock);
}

void cfs_locallocks_cancel(struct cfs_client *c, const struct cfs_lock_callers *callers)
{
	struct cfs_list done = CFS_LIST_INIT(done), *pos, *tmp;
	struct cfs_locallocks *l = c->fs->locallocks;

	pthread_mutex_lock(&l->lock);
	cfs_list_for_each_safe(pos, tmp, &l->waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		if (cfs_lock_callers_have(callers, w->unique))
			waiter_done(w, &done);
	}
	pthread_mutex_unlock(&l->lock);
	end_all(c, &done, EINTR);
}

void cfs_locallocks_live(struct cfs_client *c)
{
	struct cfs_list done = CFS_LIST_INIT(done);
	struct cfs_locallocks *l = c->fs->locallocks;
	struct cfs_lockfile *f;

	if (!l || !__atomic_load_n(&l->stalled, __ATOMIC_SEQ_CST))
		return;
	pthread_mutex_lock(&l->lock);
	__atomic_store_n(&l->stalled, false, __ATOMIC_SEQ_CST);
	cfs_htable_for_each(f, &l->files, node)
		if (f->who == HELD && f->gen == session_gen(c, f))
			grant(l, f, &done);
	pthread_mutex_unlock(&l->lock);
	end_all(c, &done, 0);
}

/* ---- ends of leases ------------------------------------------------------------------------------------- */
void cfs_locallocks_recall(struct cfs_client *c, uint64_t ino)
{
	struct cfs_locallocks *l = c->fs->locallocks;
	struct cfs_lockfile *f;

	cfs_inode_await_releases(c, ino);
	pthread_mutex_lock(&l->lock);
	f = file_find(l, ino);
	if (f) {
		f->refs++;
		while ((f->who == ASKING || f->who == RETURNING) && !l->stop)
			pthread_cond_wait(&l->changed, &l->lock);
		if (f->who == HELD && f->gen == session_gen(c, f))
			give_back(l, f);
		f->refs--;
	}
	pthread_mutex_unlock(&l->lock);
}

/* Once the leader knows the locks, only a conflicting request can take them during an outage. */
static bool is_idle(const struct cfs_lockfile *f, uint64_t now_ns)
{
	return f->who == HELD && !f->refs && now_ns >= f->used_ns + ms_ns(IDLE_MS);
}

/* A program that holds one lock while it takes and releases others could otherwise never get the lease again. */
static void returned_idle(struct cfs_locallocks *l, struct cfs_lockfile *f, int rc)
{
	struct cfs_locktab kept = f->tab;

	if (rc || !f->converts || !f->reused || f->revoked || f->gen != session_gen(l->c, f)) {
		returned(l, f, rc);
		return;
	}
	for (unsigned i = 0; i < kept.n; i++)
		if (kept.v[i].space == CFS_LOCK_POSIX)
			told_add(l, kept.v[i].owner, f->ino);
	f->tab = (struct cfs_locktab){ .n = 0 };
	end_lease(l, f);
	f->tab = kept;
}

/* leases that nobody needed for a while, as many as go into one request; false: there are no more */
static bool return_idle(struct cfs_locallocks *l, uint32_t shard, uint64_t now_ns)
{
	struct cfs_lockfile *f, *files[IDLE_BATCH_FULL];
	struct cfs_lock_req items[CFS_LOCK_TELL_MAX];
	unsigned n = 0, n_items = 0;
	bool more = false;
	int rc;

	pthread_mutex_lock(&l->lock);
	cfs_htable_for_each(f, &l->files, node) {
		if (cfs_shard_of(f->ino) != shard || !is_idle(f, now_ns))
			continue;
		more = n == IDLE_BATCH || n_items + f->tab.n >= CFS_LOCK_TELL_MAX;
		if (more && n)
			break;
		f->refs++;
		f->who = RETURNING;
		f->revoked = false;
		files[n++] = f;
		if (more) /* it needs several requests by itself */
			break;
		for (unsigned i = 0; i < f->tab.n; i++) {
			items[n_items] = cfs_held_lock_req(f->ino, &f->tab.v[i]);
			items[n_items++].flags = CFS_LF_TELL;
		}
		items[n_items++] = return_of(f->ino);
	}
	pthread_mutex_unlock(&l->lock);
	rc = n_items ? send_list(l->c, items, n_items) : n ? tell(l->c, files[0]) : 0;
	pthread_mutex_lock(&l->lock);
	for (unsigned i = 0; i < n; i++) {
		files[i]->refs--;
		returned_idle(l, files[i], rc);
	}
	pthread_mutex_unlock(&l->lock);
	return more;
}

void cfs_locallocks_idle(struct cfs_client *c, uint32_t shard)
{
	struct cfs_locallocks *l = c->fs->locallocks;
	uint64_t now_ns = cfs_boot_ns();
	struct cfs_lockfile *f;

	while (return_idle(l, shard, now_ns))
		;
	pthread_mutex_lock(&l->lock);
	cfs_htable_for_each(f, &l->files, node)
		if (f->who == SERVER && !f->refs && (!f->tab.n || f->gen != session_gen(c, f)) &&
		    now_ns >= f->quiet_ns + ms_ns(f->quiet_ms))
			file_free(l, f);
	pthread_mutex_unlock(&l->lock);
}

void cfs_locallocks_lost(struct cfs_client *c, uint32_t shard)
{
	struct cfs_locallocks *l = c->fs->locallocks;
	struct cfs_lockfile *f;

	pthread_mutex_lock(&l->lock);
	cfs_htable_for_each(f, &l->files, node)
		/* who asks or returns finds out by himself */
		if (f->who == HELD && cfs_shard_of(f->ino) == shard)
			end_lease(l, f);
	told_clear_shard(l, shard);
	pthread_mutex_unlock(&l->lock);
}

void cfs_locallocks_revoked(struct cfs_client *c, uint64_t ino)
{
	struct cfs_locallocks *l = c->fs->locallocks;
	struct cfs_lockfile *f;

	pthread_mutex_lock(&l->lock);
	/* This needs the lock, like the record of a grant that is made here. */
	cfs_lockstate_revoke(c, ino);
	f = file_find(l, ino);
	if (f)
		f->revoked = true;
	if (f && (f->who == HELD || (f->who == SERVER && f->tab.n))) {
		be_quiet(f);
		end_lease(l, f);
	}
	pthread_mutex_unlock(&l->lock);
}

/* ---- life --------------------------------------------------------------------------------------------------- */
int cfs_locallocks_create(struct cfs_client *c, struct cfs_locallocks **ret_l)
{
	struct cfs_locallocks *l = calloc(1, sizeof(*l));

	if (!l)
		return -ENOMEM;
	l->c = c;
	pthread_mutex_init(&l->lock, NULL);
	cfs_cond_init(&l->changed);
	cfs_list_init(&l->waiters);
	*ret_l = l;
	return 0;
}

void cfs_locallocks_stop(struct cfs_client *c)
{
	struct cfs_list done = CFS_LIST_INIT(done), *pos, *tmp;
	struct cfs_locallocks *l = c->fs->locallocks;

	if (!l)
		return;
	pthread_mutex_lock(&l->lock);
	l->stop = true;
	pthread_cond_broadcast(&l->changed);
	cfs_list_for_each_safe(pos, tmp, &l->waiters)
		waiter_done(cfs_list_entry(pos, struct cfs_lock_waiter, link), &done);
	pthread_mutex_unlock(&l->lock);
	/* The kernel restarts a lock request after EINTR, and without a signal it returns 512. */
	end_all(c, &done, EIO);
}

void cfs_locallocks_destroy(struct cfs_locallocks *l)
{
	struct cfs_lockfile *f;
	struct told *t;

	if (!l)
		return;
	CFS_ASSERT(cfs_list_empty(&l->waiters));
	cfs_htable_for_each(t, &l->told, node)
		free(t);
	cfs_htable_free(&l->told);
	cfs_htable_for_each(f, &l->files, node)
		file_free(l, f);
	cfs_htable_free(&l->files);
	pthread_cond_destroy(&l->changed);
	pthread_mutex_destroy(&l->lock);
	free(l);
}
