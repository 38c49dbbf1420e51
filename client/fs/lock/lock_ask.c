// SPDX-License-Identifier: MIT
/*
 * lock_ask.c - LOCK requests that do not wait, and what becomes of those that are given up: by a signal, or -o softerr, while no
 * server answers.
 *
 * Such a request may yet be carried out, and nobody asks for an unlocking a second time. So its owner is remembered until its outcome is
 * known: meanwhile nothing else is asked for him; and if he has closed the file, all his locks are given up then. The list is under
 * its lock, a leaf.
 */
#include "client/core/interrupt.h"
#include "client/fs/op.h"
#include "client/fs/lock/locallocks.h"
#include "client/fs/lock/lockstate.h"

#include "base/log.h"
#include "client/fs/lock/locks.h"

#include <stdlib.h>

#define LOOK_MS 10u
#define LEASED_TRIES 10u	/* the server says that we have a lease, and we do not know of it: returned, and asked again */

struct owed {
	struct cfs_list link;
	struct cfs_lock_req unlock;	/* all of the owner's locks on the inode */
	unsigned n;			/* requests without an outcome: a job for each */
	bool closed;			/* he has closed the file since: the last of those jobs unlocks */
};

struct cfs_owed_locks {
	pthread_mutex_t lock;
	struct cfs_list list;
};

int cfs_owed_locks_create(struct cfs_owed_locks **ret_owed)
{
	struct cfs_owed_locks *owed = calloc(1, sizeof(*owed));

	if (!owed)
		return -ENOMEM;
	pthread_mutex_init(&owed->lock, NULL);
	cfs_list_init(&owed->list);
	*ret_owed = owed;
	return 0;
}

void cfs_owed_locks_destroy(struct cfs_owed_locks *owed)
{
	if (owed)
		pthread_mutex_destroy(&owed->lock);
	free(owed);
}

static struct cfs_lock_req unlock_of(const struct cfs_lock_req *body)
{
	return (struct cfs_lock_req){ .ino = body->ino, .owner = body->owner, .end = cfs_cpu_to_le64(INT64_MAX), .space = body->space,
				      .kind = CFS_LOCK_UNLOCK };
}

/* the lock is held */
static struct owed *find(struct cfs_client *c, const struct cfs_lock_req *body)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &c->fs->owed->list) {
		struct owed *o = cfs_list_entry(pos, struct owed, link);

		if (o->unlock.ino == body->ino && o->unlock.owner == body->owner && o->unlock.space == body->space)
			return o;
	}
	return NULL;
}

struct cfs_lock_debt {
	struct owed *owed;
	struct cfs_lock_req request;
};

struct cfs_lock_debt *cfs_lock_debt_new(struct cfs_client *c, const struct cfs_lock_req *request,
					bool closing)
{
	struct cfs_lock_debt *debt = malloc(sizeof(*debt));
	struct owed *o;

	CFS_ASSERT(debt != NULL);
	pthread_mutex_lock(&c->fs->owed->lock);
	o = find(c, request);
	if (!o) {
		o = calloc(1, sizeof(*o));
		CFS_ASSERT(o != NULL);
		o->unlock = unlock_of(request);
		cfs_list_add_tail(&c->fs->owed->list, &o->link);
	}
	o->n++;
	o->closed |= closing;
	pthread_mutex_unlock(&c->fs->owed->lock);
	*debt = (struct cfs_lock_debt){ .owed = o, .request = *request };
	return debt;
}

/* as cfs_call(); what is given up is looked after */
static int ask(struct cfs_client *c, const struct cfs_lock_req *lock, bool closing)
{
	struct cfs_lock_req req = *lock, *body = &req;
	struct iovec iov = { &req, sizeof(req) };
	struct cfs_call call = {
		.opcode = CFS_OP_LOCK, .mutating = true, .body = &iov, .n_body = 1, .rep = cfs_thread_buf(cfs_thread_self(c)),
		.rep_max = CFS_BODY_MAX, .settles = true,
	};
	struct cfs_lockfile *f;
	int rc;

	if (req.kind == CFS_LOCK_UNLOCK && __atomic_load_n(&c->fs->leaves_locks, __ATOMIC_SEQ_CST))
		return 0;
	for (unsigned tries = 0; !cfs_locallocks_begin(c, body, &f, &rc); tries++) {
		rc = cfs_call_again(c, &call);
		cfs_locallocks_end(c, f, body, &call, rc);
		if (rc != CFS_E_LEASED || tries >= LEASED_TRIES)
			break;
		cfs_locallocks_disown(c, cfs_le64_to_cpu(body->ino));
	}
	if (cfs_call_gave_up(rc))
		cfs_call_settle(c, &call, cfs_lock_debt_settle, cfs_lock_debt_new(c, body, closing));
	return rc;
}

static void unlock_all(struct cfs_client *c, const struct cfs_lock_req *body)
{
	int rc = ask(c, body, true);

	if (rc && !cfs_call_gave_up(rc) && rc != CFS_E_BADSESSION && rc != ENOENT)
		cfs_warn("inode %llu: locks were not given up at close: %s", (unsigned long long)cfs_le64_to_cpu(body->ino),
			 strerror(cfs_op_errno(rc)));
}

static void settled(struct cfs_client *c, struct owed *o)
{
	bool last;

	pthread_mutex_lock(&c->fs->owed->lock);
	while (o->n == 1 && o->closed) {
		o->closed = false;
		pthread_mutex_unlock(&c->fs->owed->lock);
		unlock_all(c, &o->unlock);	/* given up again: then n is 2, and there is another job */
		pthread_mutex_lock(&c->fs->owed->lock);
	}
	last = !--o->n;
	if (last)
		cfs_list_del(&o->link);
	pthread_mutex_unlock(&c->fs->owed->lock);
	if (last)
		free(o);
}

void cfs_lock_debt_settle(struct cfs_client *c, void *arg)
{
	struct cfs_lock_debt *debt = arg;
	struct cfs_lock_req undo = debt->request;

	if (undo.flags & CFS_LF_LEASE)
		cfs_locallocks_settled(c, cfs_le64_to_cpu(undo.ino));
	undo.kind = CFS_LOCK_UNLOCK;
	undo.wait = 0;
	if (!cfs_lockstate_overlaps(c, 0, &undo))
		ask(c, &undo, false);
	settled(c, debt->owed);
	free(debt);
}

/* until nothing is owed for this owner: 0, or as a call that is given up */
static int await_settled(struct cfs_op *op, const struct cfs_lock_req *body)
{
	uint64_t start = cfs_boot_ns();
	struct cfs_client *c = op->c;
	int rc = 0;

	for (;;) {
		bool owed;

		pthread_mutex_lock(&c->fs->owed->lock);
		owed = find(c, body);
		pthread_mutex_unlock(&c->fs->owed->lock);
		if (!owed || rc)
			break;
		if (cfs_pause_ms(op->t, LOOK_MS))
			rc = -EINTR;
		else if (c->o.softerr && cfs_boot_ns() - start >= c->o.timeo_ms * CFS_NSEC_PER_MSEC)
			rc = -ETIMEDOUT;
	}
	cfs_interrupt_again(op->t);
	return rc;
}

int cfs_op_lock(struct cfs_op *op, const struct cfs_lock_req *body)
{
	int rc = await_settled(op, body);

	return rc ? rc : ask(op->c, body, false);
}

void cfs_op_unlock_all(struct cfs_op *op, uint64_t ino, uint64_t owner, uint8_t space)
{
	struct cfs_lock_req key = { .ino = cfs_cpu_to_le64(ino), .owner = cfs_cpu_to_le64(owner), .space = space };
	struct cfs_lock_req body = unlock_of(&key);
	struct cfs_client *c = op->c;
	struct owed *o;

	cfs_lockstate_unlocked(c, 0, &body);
	pthread_mutex_lock(&c->fs->owed->lock);
	o = find(c, &body);
	if (o)
		o->closed = true;
	pthread_mutex_unlock(&c->fs->owed->lock);
	if (!o)
		unlock_all(c, &body);
}
