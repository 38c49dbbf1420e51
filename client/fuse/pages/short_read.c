// SPDX-License-Identifier: MIT
/* short_read.c - see short_read.h. */
#include "client/fuse/pages/short_read.h"

#include "base/hash.h"
#include "base/log.h"
#include "client/fuse/adapter.h"
#include "client/fuse/pages/size_probe.h"
#include "client/fuse/pages/size_replies.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/caller/task_wait.h"

#include <inttypes.h>
#include <unistd.h>

#define GIVE_UP_MS 5000u
/* The kernel repeats failed read-ahead, so that can yield its pages to a writer much sooner. */
#define READ_AHEAD_GIVE_UP_MS 50u
#define PAUSE_MAX_US 2000u

static struct cfs_size_events *events_of(struct cfs_client *c, uint64_t ino)
{
	return &c->kernel->size_events[cfs_hash_u64(ino) % CFS_SIZE_EVENT_SLOTS];
}

uint32_t cfs_size_event_count(struct cfs_client *c, uint64_t ino)
{
	return __atomic_load_n(&events_of(c, ino)->count, __ATOMIC_SEQ_CST);
}

void cfs_size_invalidating(struct cfs_client *c, uint64_t ino)
{
	__atomic_add_fetch(&events_of(c, ino)->count, 1, __ATOMIC_SEQ_CST);
}

void cfs_size_truncate_begin(struct cfs_client *c, uint64_t ino)
{
	__atomic_add_fetch(&events_of(c, ino)->truncating, 1, __ATOMIC_SEQ_CST);
}

void cfs_size_truncate_end(struct cfs_client *c, uint64_t ino)
{
	cfs_size_invalidating(c, ino);
	__atomic_sub_fetch(&events_of(c, ino)->truncating, 1, __ATOMIC_SEQ_CST);
}

struct short_read {
	uint64_t end;
	size_t missing;
	bool at_eof; /* otherwise the file may end earlier */
	uint32_t events; /* before the read */
};

static enum cfs_own_result check_size(struct cfs_op *op, struct cfs_inode *inode,
				      const struct short_read *read)
{
	const struct cfs_kcopy_size *size = &cfs_kcopy_of(inode)->size;
	enum cfs_own_result answer;
	bool doubtful;

	cfs_size_replies_await_forced(op->c, inode, read->end);
	pthread_mutex_lock(&inode->lock);
	/* The kernel asks for no page beyond its size. */
	doubtful = read->missing >= (size_t)getpagesize() || read->end < size->verified ||
		   __atomic_load_n(&events_of(op->c, inode->ino)->truncating, __ATOMIC_SEQ_CST) ||
		   cfs_size_event_count(op->c, inode->ino) != size->verified_events;
	pthread_mutex_unlock(&inode->lock);
	if (!doubtful)
		return CFS_OWN_DONE;
	answer = cfs_size_probe(op, inode, read->end);
	if (answer == CFS_OWN_DONE && read->at_eof)
		cfs_kcopy_size_verified(inode, read->end, read->events);
	return answer;
}

int64_t cfs_read_pages(struct cfs_op *op, struct cfs_fh *fh, void *buf, size_t size, uint64_t off)
{
	bool read_ahead = size > (size_t)getpagesize();
	uint64_t since_ns = 0;

	for (unsigned pause_us = 1;; pause_us = cfs_min(4 * pause_us, PAUSE_MAX_US)) {
		const uint32_t events = cfs_size_event_count(op->c, fh->i->ino);
		const int64_t n = cfs_fs_read(op, fh, buf, size, off, false);
		const struct short_read read = { off + (uint64_t)n, size - (size_t)n, n || !off,
						 events };

		if (n < 0 || !read.missing || check_size(op, fh->i, &read) != CFS_OWN_NOT_DONE)
			return n;
		since_ns = since_ns ? since_ns : cfs_boot_ns();
		read_ahead = read_ahead || cfs_task_awaits_page(op->tid);
		if (cfs_boot_ns() - since_ns >
		    (read_ahead ? READ_AHEAD_GIVE_UP_MS : GIVE_UP_MS) * CFS_NSEC_PER_MSEC) {
			if (read_ahead || !cfs_tasks_were_starved(0))
				break;
			since_ns = 0;
		}
		usleep(pause_us);
	}
	if (!read_ahead)
		cfs_warn("inode %" PRIu64
			 ": a read fails because the kernel keeps an outdated size",
			 fh->i->ino);
	return -EIO;
}
