// SPDX-License-Identifier: MIT
/*
 * replies.c - see replies.h. A thread has one reply outstanding at most, so slots are indexed by
 * thread. Of a reply that loses its slot to another thread, only the time remains.
 */
#include "client/fuse/entries/replies.h"

#include "base/base.h"
#include "base/hash.h"
#include "client/cache/leasecheck.h"
#include "client/fuse/caller/task.h"
#include "rpc/conn.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#define UNTRACKED 4096u
#define POLL_US 200u
#define RAN_TICKS 3u /* utime and stime are each rounded down, so this is at least one full tick */

struct slot {
	pthread_mutex_t lock;
	struct cfs_reply reply;
};

struct cfs_replies {
	struct slot slots[CFS_REPLIES_MAX];
	uint64_t untracked_ns[UNTRACKED]; /* atomic; by hash of the inode */
};

int cfs_replies_create(struct cfs_replies **ret_replies)
{
	struct cfs_replies *replies = calloc(1, sizeof(*replies));

	if (!replies)
		return -ENOMEM;
	for (unsigned i = 0; i < CFS_REPLIES_MAX; i++)
		pthread_mutex_init(&replies->slots[i].lock, NULL);
	*ret_replies = replies;
	return 0;
}

void cfs_replies_destroy(struct cfs_replies *replies)
{
	for (unsigned i = 0; replies && i < CFS_REPLIES_MAX; i++)
		pthread_mutex_destroy(&replies->slots[i].lock);
	free(replies);
}

static uint64_t *untracked_ns(struct cfs_replies *replies, uint64_t ino)
{
	return &replies->untracked_ns[cfs_hash_u64(ino) % UNTRACKED];
}

void cfs_replies_add(struct cfs_replies *replies, uint32_t tid, uint64_t ino)
{
	const struct cfs_reply reply = { .ino = ino, .sent_ns = cfs_boot_ns(), .tid = tid };
	struct slot *slot = &replies->slots[tid % CFS_REPLIES_MAX];

	if (!tid) {
		cfs_lease_raise(untracked_ns(replies, ino), reply.sent_ns);
		return;
	}
	pthread_mutex_lock(&slot->lock);
	if (slot->reply.tid != tid)
		cfs_lease_raise(untracked_ns(replies, slot->reply.ino), slot->reply.sent_ns);
	slot->reply = reply;
	pthread_mutex_unlock(&slot->lock);
}

static struct cfs_reply read_slot(struct slot *slot)
{
	struct cfs_reply reply;

	pthread_mutex_lock(&slot->lock);
	reply = slot->reply;
	pthread_mutex_unlock(&slot->lock);
	return reply;
}

void cfs_replies_snapshot(struct cfs_replies *replies, struct cfs_replies_snapshot *ret_snapshot)
{
	ret_snapshot->taken_ns = cfs_boot_ns();
	ret_snapshot->n = 0;
	for (unsigned i = 0; i < CFS_REPLIES_MAX; i++) {
		const struct cfs_reply reply = read_slot(&replies->slots[i]);

		if (reply.tid && cfs_lease_kernel_keeps(reply.sent_ns, ret_snapshot->taken_ns))
			ret_snapshot->replies[ret_snapshot->n++] = reply;
	}
}

/* The reply woke its caller, which is past it once it sleeps, asks again or has used the CPU. */
static void wait_for_caller(struct cfs_replies *replies, const struct cfs_reply *reply)
{
	uint64_t first = UINT64_MAX, ticks;

	while (cfs_lease_kernel_keeps(reply->sent_ns, cfs_boot_ns()) &&
	       cfs_task_runnable(reply->tid, &ticks)) {
		struct cfs_reply latest = read_slot(&replies->slots[reply->tid % CFS_REPLIES_MAX]);

		first = cfs_min(first, ticks);
		if (ticks - first >= RAN_TICKS ||
		    (latest.tid == reply->tid && latest.sent_ns != reply->sent_ns))
			return;
		usleep(POLL_US);
	}
}

void cfs_replies_wait(struct cfs_replies *replies, const struct cfs_replies_snapshot *snapshot,
		      uint64_t ino)
{
	uint64_t sent_ns = __atomic_load_n(untracked_ns(replies, ino), __ATOMIC_SEQ_CST);

	for (unsigned i = 0; i < snapshot->n; i++)
		if (snapshot->replies[i].ino == ino)
			wait_for_caller(replies, &snapshot->replies[i]);
	while (cfs_boot_ns() < cfs_min(sent_ns, snapshot->taken_ns) + CFS_REPLY_APPLY_NS)
		usleep(POLL_US);
}
