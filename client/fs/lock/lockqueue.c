// SPDX-License-Identifier: MIT
/* lockqueue.c - see lockqueue.h. */
#include "client/fs/lock/lockqueue.h"

#include "base/limit.h"
#include "client/core/client.h"
#include "client/fs/lock/lockstate.h"

CFS_LIMIT(WINDOW_MAX, CFS_LOCK_WINDOW_MAX,
	  4); /* Three quarters of it bound a detectable deadlock. */

static bool holds_locks(struct cfs_client *c, const struct cfs_lock_waiter *w)
{
	return cfs_lockstate_may_hold(c, cfs_le64_to_cpu(w->body.owner));
}

static bool same_request(const struct cfs_lock_req *a, const struct cfs_lock_req *b)
{
	return a->ino == b->ino && a->start == b->start && a->end == b->end &&
	       a->space == b->space && a->kind == b->kind;
}

/*
 * An owner with locks asks for itself: it may be what blocks the identical request, or be part of
 * a deadlock. A waiter that inherited a slot is at the server already.
 */
static bool needs_turn(struct cfs_client *c, const struct cfs_lock_window *window,
		       const struct cfs_lock_waiter *w)
{
	if (w->slot.slot != CFS_SLOT_NONE || w->may_hold || holds_locks(c, w))
		return true;
	for (unsigned i = 0; i < window->n; i++)
		if (same_request(&window->v[i]->body, &w->body))
			return false;
	return true;
}

/* The server finds a deadlock only if all its waiters are there, so likely members stay. */
static void end_turns(struct cfs_client *c, const struct cfs_lock_window *window, unsigned n_wanted,
		      uint64_t now_ns)
{
	unsigned n_staying = 0;

	for (unsigned i = 0; i < window->n && n_wanted; i++) {
		struct cfs_lock_waiter *w = window->v[i];

		if (w->turn == CFS_TURN_ADMITTED && w->body.space == CFS_LOCK_POSIX &&
		    n_staying < window->n * 3 / 4 && holds_locks(c, w)) {
			n_staying++;
		} else if (now_ns - w->admitted_ns >= CFS_LOCK_TURN_MS * CFS_NSEC_PER_MSEC) {
			w->turn = CFS_TURN_OVER;
			n_wanted--;
		}
	}
}

void cfs_lockqueue_schedule(struct cfs_client *c, struct cfs_list *waiters, unsigned credits,
			    struct cfs_lock_window *ret_window)
{
	unsigned size = cfs_min(cfs_max(credits / 8 * 7, 1u), WINDOW_MAX), n_starved = 0;
	uint64_t now_ns = cfs_boot_ns();
	struct cfs_list *pos;

	ret_window->n = 0;
	cfs_list_for_each(pos, waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		if (w->turn == CFS_TURN_QUEUED)
			continue;
		CFS_ASSERT(ret_window->n < CFS_LOCK_WINDOW_MAX);
		ret_window->v[ret_window->n++] = w;
	}
	cfs_list_for_each(pos, waiters) {
		struct cfs_lock_waiter *w = cfs_list_entry(pos, struct cfs_lock_waiter, link);

		if (w->turn != CFS_TURN_QUEUED || !needs_turn(c, ret_window, w))
			continue;
		if (ret_window->n < size) {
			w->turn = CFS_TURN_ADMITTED;
			w->admitted_ns = now_ns;
			ret_window->v[ret_window->n++] = w;
		} else if (++n_starved == size) {
			break;
		}
	}
	end_turns(c, ret_window, n_starved, now_ns);
}
