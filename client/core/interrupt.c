// SPDX-License-Identifier: MIT
/*
 * interrupt.c - see interrupt.h.
 *
 * An INTERRUPT can be read before the thread that has read its request says that it serves it. The
 * kernel would bring it again if asked, but only by the descriptor that the request was read from,
 * which nobody knows. So every one is noted first, by the number of its request, then looked for;
 * and who begins to serve says so first, and then looks whether there is a note.
 */
#include "client/core/interrupt.h"

#include "base/log.h"
#include "client/core/client.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static uint64_t *note_of(struct cfs_client *c, uint64_t unique)
{
	return &c->threads.interrupts[unique / 2 % CFS_INTERRUPTS];	/* the kernel counts in twos */
}

bool cfs_interrupt_came(struct cfs_client *c, uint64_t unique)
{
	return __atomic_load_n(note_of(c, unique), __ATOMIC_SEQ_CST) == unique;
}

bool cfs_interrupt_pending(struct cfs_client *c, uint64_t unique)
{
	return cfs_interrupt_came(c, unique) ||
	       __atomic_load_n(&cfs_thread_self(c)->interrupted, __ATOMIC_SEQ_CST) == unique;
}

void cfs_interrupt_tell(struct cfs_thread *t, uint64_t unique)
{
	uint64_t one = 1;

	if (__atomic_load_n(&t->serves, __ATOMIC_SEQ_CST) != unique)
		return;
	if (__atomic_load_n(&t->interrupted, __ATOMIC_SEQ_CST) != unique)
		__atomic_store_n(&t->interrupted_ns, cfs_boot_ns(), __ATOMIC_SEQ_CST);
	__atomic_store_n(&t->interrupted, unique, __ATOMIC_SEQ_CST);
	if (write(t->intr_fd, &one, sizeof(one)) < 0 && errno != EAGAIN)
		cfs_warn("interrupt: %s", strerror(errno));
}

void cfs_interrupt_abandon(struct cfs_thread *t, uint64_t unique)
{
	__atomic_store_n(&t->abandoned, unique, __ATOMIC_SEQ_CST);
	cfs_interrupt_tell(t, unique);
}

void cfs_interrupt_heed(struct cfs_thread *t, bool heed)
{
	t->heeds_signals = heed;
	cfs_interrupt_again(t);
}

void cfs_interrupt_watch(struct cfs_thread *t, uint64_t unique)
{
	t->sent_change = false;
	t->stall = (struct cfs_call_stall){ 0 };
	__atomic_store_n(&t->fills_pages, false, __ATOMIC_RELAXED);
	__atomic_store_n(&t->serves, unique, __ATOMIC_SEQ_CST);
	if (cfs_unlikely(cfs_interrupt_came(t->c, unique)))
		cfs_interrupt_tell(t, unique);
}

bool cfs_interrupted(const struct cfs_thread *t)
{
	uint64_t unique = t->serves;

	if (!t->req || !unique || __atomic_load_n(&t->interrupted, __ATOMIC_SEQ_CST) != unique)
		return false;
	return !t->c->threads.signals_wait || t->heeds_signals ||
	       __atomic_load_n(&t->abandoned, __ATOMIC_SEQ_CST) == unique;
}

void cfs_interrupt_again(struct cfs_thread *t)
{
	if (cfs_unlikely(cfs_interrupted(t)))
		cfs_interrupt_tell(t, t->serves);
}

void cfs_interrupt(struct cfs_client *c, uint64_t unique)
{
	struct cfs_list *pos;

	__atomic_store_n(note_of(c, unique), unique, __ATOMIC_SEQ_CST);
	pthread_mutex_lock(&c->threads.lock);
	cfs_list_for_each(pos, &c->threads.all)
		cfs_interrupt_tell(cfs_list_entry(pos, struct cfs_thread, link), unique);
	pthread_mutex_unlock(&c->threads.lock);
}
