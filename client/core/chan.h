/* SPDX-License-Identifier: MIT */
/* chan.h - where the answers to requests go that came one way; lives as long as a request that came by it is unanswered */
#ifndef CFS_CLIENT_CHAN_H
#define CFS_CLIENT_CHAN_H

#include <stdbool.h>
#include <sys/types.h>
#include <sys/uio.h>

/* a descriptor (transport.c), or one entry of a ring (transport_ring.c) */
struct cfs_chan {
	unsigned refs;			/* atomic */
	/* iov[0] is the fuse_out_header; may come from another thread than took the request. As writev(2) */
	ssize_t (*reply)(struct cfs_chan *ch, struct iovec *iov, int count);
	/*
	 * The same in place of the thread that serves the request (standin.c), which has no use for
	 * the channel any more. What it is still at takes no room from others, up to a limit. 0 or
	 * -errno: not now
	 */
	int (*forsake)(struct cfs_chan *ch, struct iovec *iov);
	/* this thread begins or ends a wait for another request, and does not count as a worker meanwhile; or NULL */
	void (*waiting)(struct cfs_chan *ch, bool begin);
	void (*destroy)(struct cfs_chan *ch);	/* after the last put */
};

static inline struct cfs_chan *cfs_chan_get(struct cfs_chan *ch)
{
	__atomic_add_fetch(&ch->refs, 1, __ATOMIC_RELAXED);
	return ch;
}

static inline void cfs_chan_waiting(struct cfs_chan *ch, bool begin)
{
	if (ch && ch->waiting)
		ch->waiting(ch, begin);
}

/* NULL is fine */
static inline void cfs_chan_put(struct cfs_chan *ch)
{
	if (ch && !__atomic_sub_fetch(&ch->refs, 1, __ATOMIC_ACQ_REL))
		ch->destroy(ch);
}

#endif
