/* SPDX-License-Identifier: MIT */
/*
 * mailbox.h - a lock-free queue of struct cfs_mail (base/clock.h), for implementers of a clock.
 *
 * Any thread may put; one thread delivers. The queue is intrusive, so the senders' own bounds limit
 * its length. A zero-initialised mailbox is empty.
 */
#ifndef CFS_RING_MAILBOX_H
#define CFS_RING_MAILBOX_H

#include "base/clock.h"

struct cfs_mailbox {
	struct cfs_mail *newest; /* atomic */
};

/* Sequentially consistent with cfs_mailbox_empty(), so that a sleep flag can be paired with it. */
void cfs_mailbox_put(struct cfs_mailbox *box, struct cfs_mail *mail);
bool cfs_mailbox_empty(const struct cfs_mailbox *box);
/* Runs the queued mail, oldest first. Mail put meanwhile waits for the next call. */
void cfs_mailbox_deliver(struct cfs_mailbox *box);

#endif
