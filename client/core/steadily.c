// SPDX-License-Identifier: MIT
/*
 * steadily.c - calls of which a signal ends only the caller's wait, not the call: cfs_call_steadily() (rpc.h).
 *
 * A thread that may be stood in for says so (CFS_STANDIN_MAY) until it is through. A stand-in (transport/standin.c)
 * takes its place (_BUSY) while it answers, and gives it back; meanwhile the thread does not get
 * through, so that all of it stays as it is. `standin` leaves _BUSY under the lock.
 */
#include "client/core/client.h"
#include "client/core/interrupt.h"

#include <string.h>

/* leaves nothing behind that the kernel would have to know when it fails, nor needs its bytes */
static bool can_fail(const struct cfs_thread *t)
{
	switch (t->head.opcode) {
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_RENAME:
	case FUSE_RENAME2:
		return !t->n_busy;	/* it writes back before its change */
	case FUSE_OPEN:
	case FUSE_SETATTR:
	case FUSE_WRITE:
	case FUSE_FSYNC:
	case FUSE_FLUSH:	/* its locks are released before it writes back */
	case FUSE_SYNCFS:
	case FUSE_IOCTL:
	case FUSE_FALLOCATE:
	case FUSE_LSEEK:
	case FUSE_COPY_FILE_RANGE:
		return true;
	}
	return false;
}

/* from one state to the next, if nobody was faster */
static bool change(struct cfs_thread *t, uint32_t from, uint32_t to)
{
	return __atomic_compare_exchange_n(&t->standin, &from, to, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
}

bool cfs_place_take(struct cfs_thread *t)
{
	return change(t, CFS_STANDIN_MAY, CFS_STANDIN_BUSY);
}

void cfs_place_leave(struct cfs_thread *t, bool answered)
{
	struct cfs_client *c = t->c;

	pthread_mutex_lock(&c->threads.places_lock);
	__atomic_store_n(&t->standin, answered ? CFS_STANDIN_GIVEN : CFS_STANDIN_MAY, __ATOMIC_SEQ_CST);
	pthread_cond_broadcast(&c->threads.places_left);
	pthread_mutex_unlock(&c->threads.places_lock);
}

/* the stand-in is here, or was: has it answered? */
static bool was_answered(struct cfs_thread *t)
{
	struct cfs_client *c = t->c;
	uint32_t state;

	pthread_mutex_lock(&c->threads.places_lock);
	while ((state = __atomic_load_n(&t->standin, __ATOMIC_SEQ_CST)) == CFS_STANDIN_BUSY)
		pthread_cond_wait(&c->threads.places_left, &c->threads.places_lock);
	__atomic_store_n(&t->standin, CFS_STANDIN_NOT, __ATOMIC_SEQ_CST);
	pthread_mutex_unlock(&c->threads.places_lock);
	return state == CFS_STANDIN_GIVEN;
}

bool cfs_call_steadily(struct cfs_client *c, void (*fn)(void *arg), void *arg)
{
	struct cfs_thread *t = cfs_thread_self(c);
	void *req = t->req;
	bool may;

	if (!req || t->forsaken) {
		fn(arg);
		return t->forsaken;
	}
	t->req = NULL;
	if (t->in)	/* a caller of the library has no stand-in */
		memcpy(&t->head, t->in, sizeof(t->head));
	__atomic_store_n(&t->heard_ns, cfs_boot_ns(), __ATOMIC_RELAXED);
	may = t->in && can_fail(t);
	if (may)
		__atomic_store_n(&t->standin, CFS_STANDIN_MAY, __ATOMIC_SEQ_CST);
	fn(arg);
	if (!may || change(t, CFS_STANDIN_MAY, CFS_STANDIN_NOT) || !was_answered(t)) {
		t->req = req;
		cfs_interrupt_again(t);
		return false;
	}
	/* what is left of the request: its buffer may have the next one */
	t->in = &t->head;
	t->in_len = sizeof(t->head);
	t->ring_buf = NULL;
	t->chan = NULL;
	t->forsaken = true;
	return true;
}
