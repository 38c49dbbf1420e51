// SPDX-License-Identifier: MIT
/*
 * size_replies.c - see size_replies.h, and fuse_change_attributes() in fs/fuse/inode.c.
 *
 * Of two requests that overlap in time, the kernel applies only one reply. A request therefore
 * waits only for replies that were sent before it arrived.
 */
#include "client/fuse/pages/size_replies.h"

#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/entries/replies.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/caller/task_wait.h"
#include "client/fuse/pages/page_writers.h"

#include <semaphore.h>
#include <unistd.h>

static const struct cfs_size_replies *replies_of(struct cfs_inode *inode)
{
	return &cfs_kcopy_of(inode)->replies;
}

void cfs_size_replies_add(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid,
			  uint64_t size)
{
	bool outdated;

	if (tid)
		cfs_kcopy_reply_given(inode, tid, size);
	pthread_mutex_lock(&inode->lock);
	/* After a truncation, constant voiding would keep a size probe from succeeding. */
	outdated = size < cfs_kcopy_of(inode)->size.raising_to &&
		   size < cfs_data_leased_size(inode->data);
	pthread_mutex_unlock(&inode->lock);
	if (outdated && !cfs_task_is_own(tid))
		cfs_notify_void_replies(c, inode->ino);
}

static unsigned find_smaller(struct cfs_inode *inode, uint64_t size,
			     struct cfs_size_reply ret_found[CFS_SIZE_REPLIES_MAX])
{
	const struct cfs_size_replies *replies = replies_of(inode);
	unsigned n = 0;

	CFS_LOCKED(&inode->lock);
	for (unsigned i = 0; i < replies->count; i++)
		if (replies->sent[i].size < size)
			ret_found[n++] = replies->sent[i];
	return n;
}

/* Updates a copy of a record. False once its thread has been given another reply. */
static bool refresh(struct cfs_inode *inode, struct cfs_size_reply *reply)
{
	const struct cfs_size_replies *replies = replies_of(inode);

	CFS_LOCKED(&inode->lock);
	for (unsigned i = 0; i < replies->count; i++) {
		if (replies->sent[i].serial == reply->serial) {
			*reply = replies->sent[i];
			return true;
		}
	}
	return false;
}

static bool may_be_applying(const struct cfs_size_reply *reply)
{
	enum cfs_task_state state;

	if (reply->reserved)
		return true;
	if (!reply->tid)
		return cfs_boot_ns() - reply->sent_ns < CFS_UNSEEN_REPLY_NS;
	state = cfs_task_state(reply->tid);
	return state == CFS_TASK_RUNNABLE ||
	       (state == CFS_TASK_BLOCKED && cfs_task_may_drop_pages(reply->tid));
}

bool cfs_size_replies_pending(struct cfs_inode *inode, uint32_t tid, uint64_t size)
{
	struct cfs_size_reply found[CFS_SIZE_REPLIES_MAX];
	const unsigned n = find_smaller(inode, size, found);

	if (!n || cfs_task_is_own(tid))
		return false;
	for (unsigned i = 0; i < n; i++)
		if ((!tid || found[i].tid != tid) && may_be_applying(&found[i]))
			return true;
	return false;
}

/* A sleeping thread may not have got its reply yet, so its record stays unless it is @voided. */
static void await_threads(struct cfs_client *c, struct cfs_inode *inode,
			  struct cfs_size_reply *left, unsigned n, bool voided)
{
	struct cfs_task_wait wait = cfs_task_wait_begin(c, cfs_thread_self(c));
	struct cfs_task_watch watches[CFS_SIZE_REPLIES_MAX];

	for (unsigned i = 0; i < n; i++)
		watches[i] = (struct cfs_task_watch){ .tid = left[i].tid };
	do {
		for (unsigned i = n; i-- > 0;) {
			const bool has_run = cfs_task_has_run(&watches[i]);

			if (!has_run && refresh(inode, &left[i]) && may_be_applying(&left[i]))
				continue;
			if (has_run || voided)
				cfs_kcopy_reply_applied(inode, left[i].serial);
			left[i] = left[--n];
			watches[i] = watches[n];
		}
	} while (n && cfs_task_wait_pause(&wait, watches, n));
	for (unsigned i = 0; i < n; i++)
		cfs_kcopy_reply_applied(inode, left[i].serial);
}

void cfs_size_replies_wait(struct cfs_client *c, struct cfs_inode *inode, uint64_t size)
{
	struct cfs_size_reply found[CFS_SIZE_REPLIES_MAX];

	await_threads(c, inode, found, find_smaller(inode, size, found), false);
}

void cfs_size_replies_void(struct cfs_client *c, struct cfs_inode *inode, uint64_t size)
{
	struct cfs_size_reply found[CFS_SIZE_REPLIES_MAX];
	const unsigned n = find_smaller(inode, size, found);

	if (!n)
		return;
	cfs_notify_void_replies(c, inode->ino);
	await_threads(c, inode, found, n, true);
}

void cfs_size_replies_reserve(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid)
{
	struct cfs_size_reply found[CFS_SIZE_REPLIES_MAX];
	unsigned n;

	cfs_kcopy_reply_reserved(inode, tid);
	cfs_notify_void_replies(c, inode->ino);
	n = find_smaller(inode, UINT64_MAX, found);
	/* The caller holds the kernel's inode lock, so earlier forced replies are applied. */
	for (unsigned i = n; i-- > 0;)
		if ((tid && found[i].tid == tid) || found[i].reserved || found[i].forced_size)
			found[i] = found[--n];
	await_threads(c, inode, found, n, false);
}

struct notification {
	struct cfs_client *c;
	struct cfs_inode *inode;
	uint64_t size;
	bool pause;
	uint32_t ticket; /* of that pause */
	uint32_t serial; /* of its record */
	sem_t recorded; /* from then on, the sender does not use this structure */
};

static void *send_notification(void *arg)
{
	struct notification *n = arg;
	struct cfs_client *c = n->c;
	const uint64_t ino = n->inode->ino;
	uint64_t size = n->size;

	n->serial = cfs_kcopy_notifying(n->inode, (uint32_t)gettid(), &size);
	n->size = size;
	if (n->pause) /* the notification may wait for the page of that write */
		cfs_kcopy_writers_resumed(n->inode, n->ticket);
	sem_post(&n->recorded);
	cfs_notify_grown(c, ino, size);
	return NULL;
}

static void await_sender(struct notification *n, pthread_t sender)
{
	while (sem_wait(&n->recorded))
		;
	for (uint64_t waited_s = 0; !cfs_call_interrupted(n->c, waited_s * 1000); waited_s++) {
		struct timespec until;

		clock_gettime(CLOCK_REALTIME, &until);
		until.tv_sec++;
		if (!pthread_timedjoin_np(sender, NULL, &until))
			return;
	}
	pthread_detach(sender);
}

/*
 * The kernel takes the size at once, and then waits for the last page's lock, whatever signal comes.
 * If a request may hold that lock, another thread therefore sends the notification.
 */
uint64_t cfs_size_replies_notify(struct cfs_client *c, struct cfs_inode *inode, uint64_t size,
				 bool pause)
{
	struct notification n = { c, inode, size, .pause = pause };
	pthread_t sender;

	if (!size)
		return 0;
	n.ticket = pause ? cfs_page_writers_pause(c, inode) : 0;
	sem_init(&n.recorded, 0, 0);
	if (inode->data && cfs_data_has_locked_pages(inode->data) &&
	    !pthread_create(&sender, NULL, send_notification, &n))
		await_sender(&n, sender);
	else
		send_notification(&n);
	sem_destroy(&n.recorded);
	cfs_kcopy_reply_applied(inode, n.serial);
	return n.size;
}

/* A thread that waits for a page has set the size already. */
static bool may_set_size(const struct cfs_size_reply *reply)
{
	return !cfs_task_is_blocked(reply->tid) &&
	       (reply->size == UINT64_MAX || may_be_applying(reply));
}

void cfs_size_replies_await_forced(struct cfs_client *c, struct cfs_inode *inode, uint64_t end)
{
	struct cfs_task_wait wait = cfs_task_wait_begin(c, cfs_thread_self(c));
	struct cfs_size_replies copy;

	pthread_mutex_lock(&inode->lock);
	copy = *replies_of(inode);
	pthread_mutex_unlock(&inode->lock);
	for (struct cfs_size_reply *reply = copy.sent; reply < copy.sent + copy.count; reply++) {
		struct cfs_task_watch watch = { .tid = reply->tid };

		if (reply->forced_size <= end)
			continue;
		while (refresh(inode, reply) && may_set_size(reply) && !cfs_task_has_run(&watch))
			if (!cfs_task_wait_pause(&wait, &watch, 1))
				return;
	}
}
