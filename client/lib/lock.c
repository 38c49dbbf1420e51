// SPDX-License-Identifier: MIT
/* lock.c - byte-range locks and flock. A blocked caller sleeps until client/fs has a result. */
#include "client/core/interrupt.h"
#include "client/fs/lock/locks.h"
#include "client/lib/call.h"
#include "client/lib/front.h"

#include <claudefs/wire_proxy.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/file.h>

struct cfs_lib_lock_wait {
	pthread_mutex_t lock;
	int err; /* CFS_LOCK_PENDING until there is a result */
};

/* The waiter sleeps on the descriptor that a cancellation writes to. */
void cfs_lib_lock_done(struct cfs_request *req, int err)
{
	const struct cfs_lib_call *call = (const struct cfs_lib_call *)req;
	struct cfs_lib_lock_wait *wait = call->lock_wait;

	pthread_mutex_lock(&wait->lock);
	wait->err = err;
	eventfd_write(call->op.t->intr_fd, 1);
	pthread_mutex_unlock(&wait->lock);
}

/* @err: of the lock operation. The wait ends with a grant, a cancellation or the session. */
static int await_result(struct cfs_lib_call *call, int err)
{
	struct pollfd wakeup = { .fd = call->op.t->intr_fd, .events = POLLIN };
	eventfd_t count;

	while (err == CFS_LOCK_PENDING) {
		if (cfs_interrupt_pending(call->fs->c, call->id))
			cfs_locks_interrupt(call->fs->c->fs->locks, call->id);
		pthread_mutex_lock(&call->lock_wait->lock);
		err = call->lock_wait->err;
		pthread_mutex_unlock(&call->lock_wait->lock);
		if (err == CFS_LOCK_PENDING)
			poll(&wakeup, 1, -1);
		eventfd_read(wakeup.fd, &count);
	}
	return -err;
}

static int import_lock(const struct claudefs_lock *lock, struct flock *ret_lock)
{
	static const short types[] = {
		[CLAUDEFS_UNLOCK] = F_UNLCK,
		[CLAUDEFS_LOCK_SHARED] = F_RDLCK,
		[CLAUDEFS_LOCK_EXCLUSIVE] = F_WRLCK,
	};

	if (lock->type >= CFS_ARRAY_SIZE(types) || lock->owner == CFS_LIB_NO_LOCK_OWNER ||
	    lock->start < 0 || lock->length < 0)
		return -EINVAL;
	if (lock->length - 1 > INT64_MAX - lock->start)
		return -EOVERFLOW;
	*ret_lock = (struct flock){ .l_type = types[lock->type],
				    .l_whence = SEEK_SET,
				    .l_start = lock->start,
				    .l_len = lock->length };
	/* The same range, but its end can be computed without overflow. */
	if (lock->length > INT64_MAX - lock->start)
		ret_lock->l_len = 0;
	return 0;
}

static bool are_valid(const struct claudefs *fs, unsigned flags)
{
	return !flags || flags == CLAUDEFS_LOCK_WAIT ||
	       (flags == CLAUDEFS_LOCK_RECLAIM && fs->proxy_locks);
}

static pid_t holder_of(const struct cfs_lib_call *call, const struct claudefs_lock *lock)
{
	if (call->fs->proxy_locks)
		return (pid_t)(CFS_PID_PROXY | (lock->pid & CFS_PROXY_TAG_MASK));
	return (pid_t)(call->op.tid & ~CFS_PID_PROXY);
}

int claudefs_setlk(struct claudefs_file *file, const struct claudefs_caller *caller,
		   const struct claudefs_lock *lock, unsigned flags)
{
	struct cfs_lib_lock_wait wait = { PTHREAD_MUTEX_INITIALIZER, CFS_LOCK_PENDING };
	struct cfs_lib_call call;
	struct flock range;
	int rc = are_valid(cfs_lib_of_fh(&file->fh), flags) ? import_lock(lock, &range) : -EINVAL;

	if (rc)
		return rc;
	if ((range.l_type == F_RDLCK && !cfs_lib_readable(file)) ||
	    (range.l_type == F_WRLCK && !cfs_lib_writable(file)))
		return -EBADF;
	rc = cfs_lib_begin(&call, cfs_lib_of_fh(&file->fh), caller);
	if (rc)
		return rc;
	cfs_session_want_full_lease(call.fs->c);
	call.lock_wait = &wait;
	range.l_pid = holder_of(&call, lock);
	if (flags == CLAUDEFS_LOCK_RECLAIM)
		rc = cfs_fs_reclaim_lock(&call.op, &file->fh, lock->owner, &range);
	else
		rc = cfs_fs_setlk(&call.op, &file->fh, lock->owner, &range, flags);
	rc = await_result(&call, rc);
	cfs_lib_end(&call);
	return rc;
}

int claudefs_leave_locks(struct claudefs *fs)
{
	if (!fs->proxy_locks)
		return -EINVAL;
	__atomic_store_n(&fs->c->fs->leaves_locks, true, __ATOMIC_SEQ_CST);
	return 0;
}

int claudefs_getlk(struct claudefs_file *file, const struct claudefs_caller *caller,
		   const struct claudefs_lock *lock, struct claudefs_lock *ret_conflict)
{
	struct cfs_lib_call call;
	struct flock range;
	int rc = lock->type == CLAUDEFS_UNLOCK ? -EINVAL : import_lock(lock, &range);

	if (!rc)
		rc = cfs_lib_begin(&call, cfs_lib_of_fh(&file->fh), caller);
	if (rc)
		return rc;
	rc = -cfs_fs_getlk(&call.op, &file->fh, lock->owner, &range);
	cfs_lib_end(&call);
	if (rc)
		return rc;
	*ret_conflict = (struct claudefs_lock){ .start = range.l_start,
						.length = range.l_len,
						.pid = (uint32_t)range.l_pid };
	if (range.l_type != F_UNLCK)
		ret_conflict->type =
			range.l_type == F_RDLCK ? CLAUDEFS_LOCK_SHARED : CLAUDEFS_LOCK_EXCLUSIVE;
	return 0;
}

int claudefs_flock(struct claudefs_file *file, const struct claudefs_caller *caller,
		   enum claudefs_lock_type type, unsigned flags)
{
	static const int operations[] = {
		[CLAUDEFS_UNLOCK] = LOCK_UN,
		[CLAUDEFS_LOCK_SHARED] = LOCK_SH,
		[CLAUDEFS_LOCK_EXCLUSIVE] = LOCK_EX,
	};
	struct cfs_lib_lock_wait wait = { PTHREAD_MUTEX_INITIALIZER, CFS_LOCK_PENDING };
	struct cfs_lib_call call;
	int rc;

	if ((unsigned)type >= CFS_ARRAY_SIZE(operations) || (flags & ~(unsigned)CLAUDEFS_LOCK_WAIT))
		return -EINVAL;
	rc = cfs_lib_begin(&call, cfs_lib_of_fh(&file->fh), caller);
	if (rc)
		return rc;
	cfs_session_want_full_lease(call.fs->c);
	call.lock_wait = &wait;
	__atomic_store_n(&file->used_flock, true, __ATOMIC_RELAXED);
	rc = await_result(&call, cfs_fs_flock(&call.op, &file->fh, file->fh.id,
					      operations[type] | (flags ? 0 : LOCK_NB)));
	cfs_lib_end(&call);
	return rc;
}
