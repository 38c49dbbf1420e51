/* SPDX-License-Identifier: MIT */
/*
 * locks.h - blocking file locks: who waits for one occupies neither a FUSE worker nor a connection of its own.
 *
 * One thread per shard sends the LOCK requests of all waiters over one connection and answers the kernel as they are granted. An
 * interrupt sends a cancelling LOCK. Only a window of them is at the server at a time (lockqueue.h). Beyond CFS_LOCK_WAITS_MAX,
 * waiters for locks that this mount grants itself (locallocks.h) included, a request fails with ENOLCK.
 */
#ifndef CFS_CLIENT_LOCKS_H
#define CFS_CLIENT_LOCKS_H

#include "base/list.h"
#include "client/core/slots.h"

#define CFS_LOCK_WAITS_MAX 32768u
/* Over io_uring a waiter occupies a thread and two descriptors. It is also limited to a quarter of RLIMIT_NOFILE. */
#define CFS_LOCK_RING_WAITS_MAX 4096u

struct cfs_chan;
struct cfs_client;
struct cfs_lock_debt;
struct cfs_lockfile;
struct cfs_locks;
struct cfs_request;

int cfs_locks_create(struct cfs_client *c, struct cfs_locks **ret_l);
/* waiters get EINTR */
void cfs_locks_destroy(struct cfs_locks *locks);

enum cfs_lock_turn {
	CFS_TURN_QUEUED, /* waits in the client only */
	CFS_TURN_ADMITTED, /* at the server, or about to be sent */
	CFS_TURN_OVER, /* being cancelled at the server, to be queued again */
};

/* who waits: made by the worker that serves the request, and owned by the list that it is in */
struct cfs_lock_waiter {
	struct cfs_list link;
	struct cfs_request *req;
	uint64_t unique; /* its number */
	uint64_t fh_id;
	uint32_t pid; /* who waits */
	struct cfs_chan *chan;
	struct cfs_lock_req body;
	struct cfs_lockfile *file; /* locallocks.c's */
	/* the lock thread's */
	struct cfs_slot slot;
	uint64_t session_gen;
	uint32_t lock_losses; /* of its shard, before it was sent or granted */
	bool may_hold; /* it asks again for a grant that may have been revoked */
	uint64_t tag,
		cancel_tag; /* of the LOCK, and of what cancels it, on the present connection; 0: to be sent */
	enum cfs_lock_turn turn;
	uint64_t admitted_ns;
	uint64_t retry_ns; /* nothing is sent for it before this time */
	bool cancel;
	uint64_t cancel_ns; /* these two are under the lane's lock */
	bool dying;
	struct cfs_lock_debt *debt; /* its caller has been answered already; or NULL */
};
/* for the request that this thread serves; NULL: too many wait, or no memory. `body` with wait 1 */
struct cfs_lock_waiter *cfs_lock_waiter_new(struct cfs_client *c, struct cfs_request *req,
					    uint64_t fh_id, const struct cfs_lock_req *body);
void cfs_lock_waiter_drop(struct cfs_client *c, struct cfs_lock_waiter *w);
/* the same, after the kernel was told how it ended; from any thread */
void cfs_lock_waiter_end(struct cfs_client *c, struct cfs_lock_waiter *w, int err);
/* a lock was granted: updates the file's backing file and the kernel's size. 0 or errno; may block */
int cfs_locks_refresh(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *body);
/* it waits at the server from now on */
void cfs_locks_add(struct cfs_locks *locks, struct cfs_lock_waiter *w);

/* somebody who waits got a signal: the request with this number, if it is here */
void cfs_locks_interrupt(struct cfs_locks *locks, uint64_t unique);

/* The same for the waiters whose callers are dying. @interrupted_ns is 0 without an interrupt. */
typedef bool cfs_gives_up_fn(uint32_t pid, uint64_t interrupted_ns);
void cfs_locks_look(struct cfs_locks *locks, cfs_gives_up_fn *gives_up);

/*
 * lock_ask.c: a LOCK whose caller gets an error before its outcome is known. The owner's further
 * requests for the file wait until the job cfs_lock_debt_settle() has undone it and freed the debt.
 */
struct cfs_lock_debt *cfs_lock_debt_new(struct cfs_client *c, const struct cfs_lock_req *request,
					bool closing);
void cfs_lock_debt_settle(struct cfs_client *c, void *debt);

/* wait at the server: answers `req` in any case, perhaps later; called by the worker that serves it. body->wait is 1; f: of cfs_locallocks_wait() */
void cfs_locks_wait(struct cfs_client *c, struct cfs_request *req, uint64_t fh_id,
		    const struct cfs_lock_req *body, struct cfs_lockfile *f);

#endif
