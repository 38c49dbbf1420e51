// SPDX-License-Identifier: MIT
/*
 * admission.c - keeps the requests for one file from taking all of Ganesha's threads.
 *
 * A request can wait without limit, in the library or for a lock of Ganesha's that a waiting thread
 * holds. It cannot be abandoned, because a change may still take effect. So the excess is refused
 * beforehand, with NFS4ERR_DELAY. A file may have half as many threads as are still free, and some
 * are never given out, so that clients can always renew their leases.
 *
 * Ganesha does not report the end of a request, but clears the thread's op_ctx. A thread that has
 * just begun another request is briefly counted for its previous file, which does no harm.
 */
#include "client/nfs/fsal_i.h"

#include "base/list.h"

#include <nfs_core.h>

/* The pool also runs the RPC library's event loops. */
enum { SPARE_SHARE = 8, SPARE_THREADS_MIN = 8, FREE_PER_WAITER = 2 };

struct worker {
	struct cfs_list link;
	struct req_op_context **context; /* the thread's op_ctx; NULL until the worker is listed */
	_Atomic uint64_t ino; /* 0: it was refused */
	_Atomic enum cfs_nfs_wait wait;
};

/* A leaf. A thread must not wait to end for as long as others keep counting. */
static pthread_rwlock_t lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static struct cfs_list workers;
static pthread_key_t exit_key;
static __thread struct worker self;

static void unlist(void *arg)
{
	struct worker *worker = arg;

	pthread_rwlock_wrlock(&lock);
	cfs_list_del(&worker->link);
	pthread_rwlock_unlock(&lock);
}

static int list_self(void)
{
	if (pthread_setspecific(exit_key, &self))
		return -ENOMEM;
	self.context = &op_ctx;
	pthread_rwlock_wrlock(&lock);
	cfs_list_add_tail(&workers, &self.link);
	pthread_rwlock_unlock(&lock);
	return 0;
}

int cfs_nfs_admission_init(void)
{
	cfs_list_init(&workers);
	return -pthread_key_create(&exit_key, unlist);
}

void cfs_nfs_admission_fini(void)
{
	pthread_key_delete(exit_key);
}

static unsigned usable_threads(void)
{
	const unsigned all = nfs_param.core_param.rpc.ioq_thrd_max;
	const unsigned spare = MAX(all / SPARE_SHARE, SPARE_THREADS_MIN);

	return all - MIN(spare, all / 2);
}

static bool has_room(uint64_t ino, enum cfs_nfs_wait wait)
{
	unsigned n_busy = 0, n_here = 0;
	struct cfs_list *pos;

	pthread_rwlock_rdlock(&lock);
	cfs_list_for_each(pos, &workers) {
		const struct worker *other = cfs_list_entry(pos, struct worker, link);
		const uint64_t its_ino = other->ino;

		if (other == &self || !its_ino ||
		    !__atomic_load_n(other->context, __ATOMIC_RELAXED))
			continue;
		n_busy++;
		n_here += its_ino == ino && other->wait == wait;
	}
	pthread_rwlock_unlock(&lock);
	return n_busy + FREE_PER_WAITER * n_here < usable_threads();
}

int cfs_nfs_admit(uint64_t ino, enum cfs_nfs_wait wait)
{
	const int rc = self.context ? 0 : list_self();

	if (rc)
		return rc;
	/* Before the count, so that concurrent threads cannot overlook each other. */
	self.wait = wait;
	self.ino = ino;
	if (has_room(ino, wait))
		return 0;
	self.ino = 0;
	return -EAGAIN;
}
