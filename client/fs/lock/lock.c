// SPDX-License-Identifier: MIT
/*
 * lock.c - fcntl(2) and flock(2) locks: replicated state of the server under this session, or, while nobody else locks the file, a
 * matter of this mount alone (locallocks.h). Waiting at the server is locks.c's. A lock is first asked for without waiting, on the
 * worker's own connection: that is the common case.
 */
#include "client/core/interrupt.h"
#include "client/data/data_coherence.h"
#include "client/fs/fs.h"
#include "client/fs/lock/locallocks.h"
#include "client/fs/lock/locks.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/lock/wal_index.h"
#include "client/fs/removals.h"

#include <claudefs/wire_proxy.h>
#include <claudefs/wire_volume.h>
#include <fcntl.h>
#include <sys/file.h>

#define OFF_MAX INT64_MAX
#define RELEASE_NS \
	(1000 *    \
	 CFS_NSEC_PER_MSEC) /* after that, a caller waits only for the RELEASEs that have begun */
#define RELEASE_POLL_MS 10u

static struct cfs_lock_req lock_body(uint64_t ino, uint64_t owner, uint8_t space, uint8_t kind)
{
	return (struct cfs_lock_req){ .ino = cfs_cpu_to_le64(ino),
				      .owner = cfs_cpu_to_le64(owner),
				      .end = cfs_cpu_to_le64(OFF_MAX),
				      .space = space,
				      .kind = kind };
}

static void set_range(struct cfs_lock_req *body, const struct flock *fl)
{
	body->start = cfs_cpu_to_le64((uint64_t)fl->l_start);
	body->end = cfs_cpu_to_le64(fl->l_len ? (uint64_t)(fl->l_start + fl->l_len - 1) : OFF_MAX);
	body->pid = cfs_cpu_to_le32((uint32_t)fl->l_pid);
}

static uint8_t kind_of(int type)
{
	return type == F_RDLCK ? CFS_LOCK_READ : type == F_WRLCK ? CFS_LOCK_WRITE : CFS_LOCK_UNLOCK;
}

static bool is_releasing(struct cfs_inode *i, uint64_t last_serial)
{
	const struct cfs_release *release;

	pthread_mutex_lock(&i->lock);
	for (release = i->releasing; release && release->serial > last_serial;)
		release = release->next;
	pthread_mutex_unlock(&i->lock);
	return release;
}

/* A call that does not wait for other owners' locks, but must not be refused for those of closed files. */
struct attempt {
	uint64_t until_ns;
	unsigned released; /* before the latest try */
	bool is_last;
	int error; /* of the wait */
};

static struct attempt attempt_begin(const struct cfs_inode *i)
{
	return (struct attempt){ .until_ns = cfs_boot_ns() + RELEASE_NS,
				 .released = __atomic_load_n(&i->released, __ATOMIC_ACQUIRE) };
}

/* After a conflict. A RELEASE that has begun is awaited however long it takes, but a stream of new ones is not. */
static bool tries_again(struct cfs_op *op, struct cfs_inode *i, struct attempt *a)
{
	const unsigned before = a->released;
	uint64_t last_serial;

	if (a->is_last)
		return false;
	a->is_last = !cfs_inode_await_release(i, before, a->until_ns);
	pthread_mutex_lock(&i->lock);
	last_serial = i->n_releases;
	pthread_mutex_unlock(&i->lock);
	while (a->is_last && is_releasing(i, last_serial)) {
		if (cfs_pause_ms(op->t, RELEASE_POLL_MS)) {
			cfs_interrupt_again(op->t);
			a->error = -EINTR;
			return false;
		}
	}
	a->released = __atomic_load_n(&i->released, __ATOMIC_ACQUIRE);
	return a->released != before;
}

/* Returns 0, or EAGAIN if the grant has to be given back. */
static int admit_grant(struct cfs_op *op, const struct cfs_fh *fh, const struct cfs_lock_req *body)
{
	struct cfs_lock_req unlock = *body;

	if (cfs_wal_index_admits(op, fh, body)) {
		cfs_wal_index_granted(fh, body);
		return 0;
	}
	unlock.kind = CFS_LOCK_UNLOCK;
	return cfs_op_lock(op, &unlock) ?: EAGAIN;
}

/* cfs_op_lock() that records the result. Repeated if its grant may have been revoked already. */
static int try_lock(struct cfs_op *op, const struct cfs_fh *fh, const struct cfs_lock_req *body)
{
	const struct cfs_mds *m = cfs_mds_of(op->c, fh->i->ino);
	enum cfs_lock_verdict verdict = cfs_lockstate_judge(op->c, fh->id, body);
	uint32_t losses;
	uint64_t gen;
	int rc;

	if (verdict != CFS_LOCK_PROCEEDS)
		return verdict == CFS_LOCK_IS_REFUSED ? EIO : 0;
	if (!cfs_wal_index_admits(op, fh, body))
		return EAGAIN;
	/* Once the server has the request, a record of the guard would no longer prove anything. */
	if (body->kind == CFS_LOCK_UNLOCK &&
	    __atomic_load_n(&fh->i->is_wal_index, __ATOMIC_RELAXED))
		cfs_lockstate_unlocked(op->c, fh->id, body);
	do {
		gen = cfs_mds_session_gen(m);
		losses = cfs_mds_lock_losses(m);
		rc = cfs_op_lock(op, body);
	} while (!rc && (gen != cfs_mds_session_gen(m) || losses != cfs_mds_lock_losses(m)));
	if (!rc && body->kind == CFS_LOCK_UNLOCK)
		cfs_lockstate_unlocked(op->c, fh->id, body);
	else if (!rc && !(rc = admit_grant(op, fh, body)))
		cfs_lockstate_granted(op->c, fh->id, body, gen, losses);
	verdict = cfs_lockstate_judge(op->c, fh->id, body);
	if (rc < 0 || verdict == CFS_LOCK_PROCEEDS)
		return rc;
	return verdict == CFS_LOCK_IS_REFUSED ? EIO : 0;
}

/* who does not want to wait for others does not have to wait for himself: locks of files that were closed before are none */
static int ask_now(struct cfs_op *op, const struct cfs_fh *fh, const struct cfs_lock_req *body)
{
	struct attempt attempt = attempt_begin(fh->i);
	int rc;

	do {
		rc = try_lock(op, fh, body);
	} while (rc == EAGAIN && tries_again(op, fh->i, &attempt));
	return attempt.error ? attempt.error : rc;
}

/* Even this attempt can wait, for a server or a recall. A signal ends it if an unlock undoes it. */
static int try_before_wait(struct cfs_op *op, const struct cfs_fh *fh,
			   const struct cfs_lock_req *body)
{
	int rc;

	cfs_interrupt_heed(op->t, body->kind != CFS_LOCK_UNLOCK &&
					  !cfs_lockstate_overlaps(op->c, fh->id, body));
	rc = try_lock(op, fh, body);
	cfs_interrupt_heed(op->t, false);
	return rc;
}

static int wait_lock(struct cfs_op *op, const struct cfs_fh *fh, struct cfs_lock_req *body)
{
	struct cfs_lockfile *f;

	body->wait = 1;
	if (!cfs_locallocks_wait(op->c, op->req, fh->id, body, &f)) {
		op->t->req = NULL;
		cfs_locks_wait(op->c, op->req, fh->id, body, f);
	}
	return CFS_LOCK_PENDING;
}

/* @ret_got is the lock that is in the way, or an unlock. */
static int test_lock(struct cfs_op *op, const struct cfs_lock_req *body,
		     struct cfs_lock_req *ret_got)
{
	struct cfs_op_req r = { .opcode = CFS_OP_GETLK,
				.fixed = body,
				.fixed_len = sizeof(*body),
				.rep = ret_got,
				.rep_max = sizeof(*ret_got) };
	int rc;

	*ret_got = *body;
	return cfs_locallocks_test(op->c, ret_got, &rc) ?
		       rc :
		       cfs_op_call_want(op, &r, sizeof(*ret_got));
}

/* After a conflict. True if a lock of this mount's NFS server was in the way, and may be gone now. */
static bool asks_knfsd(struct cfs_op *op, const struct cfs_inode *i,
		       const struct cfs_lock_req *body)
{
	struct cfs_lock_req got;

	/* After a takeover, the flag is unknown. */
	if ((!__atomic_load_n(&i->has_knfsd_locks, __ATOMIC_RELAXED) && !op->c->takeover) ||
	    test_lock(op, body, &got) || got.kind == CFS_LOCK_UNLOCK ||
	    cfs_le32_to_cpu(got.pid) != CFS_PID_KNFSD)
		return false;
	cfs_front(op->c)->lock_wanted(op->c, i->ino);
	return true;
}

static int take_lock(struct cfs_op *op, struct cfs_fh *fh, struct cfs_lock_req *body, bool sleep)
{
	struct cfs_fh *flocker = body->space == CFS_LOCK_FLOCK ? fh : NULL;
	int rc;

	/* it comes again, and the process before waited: what that got is not to be asked for, nor given up, beside it */
	if (sleep &&
	    cfs_slots_lock_waits(&cfs_mds_of(op->c, fh->i->ino)->slots, cfs_thread_unique(op->t))) {
		if (flocker)
			__atomic_store_n(&flocker->flocked, true, __ATOMIC_RELAXED);
		return wait_lock(op, fh, body);
	}
	rc = sleep ? try_before_wait(op, fh, body) : ask_now(op, fh, body);
	if (rc == EAGAIN && !flocker && asks_knfsd(op, fh->i, body)) {
		if (sleep) /* Only the leader keeps asking for a waiter. */
			cfs_locallocks_recall(op->c, fh->i->ino);
		else
			rc = try_lock(op, fh, body);
	}
	/*
	 * flock(2) changes a lock by giving up the old one first: two that share the file and both want it for themselves get it
	 * in turn, and who does not want to wait has lost what he had.
	 */
	if (rc == EAGAIN && flocker &&
	    __atomic_exchange_n(&flocker->flocked, false, __ATOMIC_RELAXED)) {
		cfs_lockstate_unlocked(op->c, fh->id, body);
		cfs_op_unlock_all(op, fh->i->ino, cfs_le64_to_cpu(body->owner), CFS_LOCK_FLOCK);
		rc = try_lock(op, fh, body);
	}
	if (flocker && body->kind != CFS_LOCK_UNLOCK && (!rc || sleep))
		__atomic_store_n(&flocker->flocked, true, __ATOMIC_RELAXED);
	if (rc == EAGAIN && sleep && body->kind != CFS_LOCK_UNLOCK)
		return wait_lock(op, fh, body);
	return cfs_op_errno_stale(rc);
}

/* A backing file is written back before a lock is released, and refreshed after one is taken. */
static int change_lock(struct cfs_op *op, struct cfs_fh *fh, struct cfs_lock_req *body, bool sleep)
{
	struct cfs_data *d = fh->dir ? NULL : fh->i->data;
	const bool unlock = body->kind == CFS_LOCK_UNLOCK;
	int rc = 0, err;

	cfs_removal_end(op->tid);
	if (d && body->kind == CFS_LOCK_WRITE)
		cfs_data_write_locking(d);
	else if (d)
		rc = cfs_data_unlocking(d);
	if (rc && !unlock)
		return cfs_op_errno(rc);
	err = take_lock(op, fh, body, sleep);
	if (!err && !unlock)
		return cfs_locks_refresh(op->c, fh->id, body);
	return err ? err : cfs_op_errno(rc);
}

static int set_lock(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner, const struct flock *lock,
		    bool sleep, uint8_t flags)
{
	struct cfs_lock_req body =
		lock_body(fh->i->ino, owner, CFS_LOCK_POSIX, kind_of(lock->l_type));
	bool takes_guard = false;
	int err;

	if (cfs_ino_is_view(fh->i->ino)) /* a snapshot has no writer to exclude */
		return 0;
	set_range(&body, lock);
	body.flags = flags;
	if (op->is_knfsd && op->is_knfsd(op->tid)) {
		body.pid = cfs_cpu_to_le32(CFS_PID_KNFSD);
		__atomic_store_n(&fh->i->has_knfsd_locks, true, __ATOMIC_RELAXED);
	}
	err = -cfs_wal_index_examine(op, fh, &body, &takes_guard);
	if (!err && body.kind != CFS_LOCK_UNLOCK) /* if it fails: only a needless unlock at close */
		err = cfs_inode_owner_add(fh->i, owner, fh, op->c->persist, fh->id);
	/* The grant that ends a wait would bypass cfs_wal_index_admits(). */
	return err ? err : change_lock(op, fh, &body, sleep && !takes_guard);
}

int cfs_fs_setlk(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner, const struct flock *lock,
		 bool sleep)
{
	return set_lock(op, fh, owner, lock, sleep, 0);
}

int cfs_fs_reclaim_lock(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner,
			const struct flock *lock)
{
	return set_lock(op, fh, owner, lock, false, CFS_LF_RECLAIM);
}

int cfs_fs_flock(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner, int how)
{
	int type = how & LOCK_SH ? F_RDLCK : how & LOCK_EX ? F_WRLCK : F_UNLCK;
	struct cfs_lock_req body = lock_body(fh->i->ino, owner, CFS_LOCK_FLOCK, kind_of(type));

	if (cfs_ino_is_view(fh->i->ino))
		return 0;
	body.pid = cfs_cpu_to_le32(op->tid);
	if (body.kind == CFS_LOCK_UNLOCK)
		__atomic_store_n(&fh->flocked, false, __ATOMIC_RELAXED);
	return change_lock(op, fh, &body, !(how & LOCK_NB));
}

int cfs_fs_getlk(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner, struct flock *lock)
{
	struct cfs_lock_req body = lock_body(fh->i->ino, owner, CFS_LOCK_POSIX,
					     kind_of(lock->l_type)),
			    got;
	struct attempt attempt = attempt_begin(fh->i);
	uint64_t end;
	int rc;

	if (cfs_ino_is_view(fh->i->ino)) {
		*lock = (struct flock){ .l_type = F_UNLCK, .l_whence = SEEK_SET };
		return 0;
	}
	set_range(&body, lock);
	do {
		rc = test_lock(op, &body, &got);
	} while (!rc && got.kind != CFS_LOCK_UNLOCK && tries_again(op, fh->i, &attempt));
	if (!rc && cfs_le32_to_cpu(got.pid) == CFS_PID_KNFSD && asks_knfsd(op, fh->i, &body))
		rc = test_lock(op, &body, &got);
	if (rc || attempt.error)
		return cfs_op_errno_stale(rc ? rc : attempt.error);
	memset(lock, 0, sizeof(*lock));
	lock->l_whence = SEEK_SET;
	lock->l_type = F_UNLCK;
	if (got.kind == CFS_LOCK_READ)
		lock->l_type = F_RDLCK;
	else if (got.kind == CFS_LOCK_WRITE)
		lock->l_type = F_WRLCK;
	if (lock->l_type != F_UNLCK) {
		end = cfs_le64_to_cpu(got.end);
		lock->l_start = (off_t)cfs_le64_to_cpu(got.start);
		lock->l_len = end >= OFF_MAX ? 0 : (off_t)(end - cfs_le64_to_cpu(got.start) + 1);
		if (cfs_le32_to_cpu(got.pid) < CFS_PID_PROXY)
			lock->l_pid = (pid_t)cfs_le32_to_cpu(got.pid);
	}
	return 0;
}
