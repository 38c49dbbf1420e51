// SPDX-License-Identifier: MIT
/* write_repair.c - see write_repair.h. */
#include "client/fuse/write_repair.h"

#include "client/data/data_append.h"
#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/write_call.h"

#include <string.h>
#include <unistd.h>

#define DOUBT_NS (5 * CFS_NSEC_PER_SEC) /* from a changed size to the arrival of a WRITE */

enum { COMPARE_BYTES = 4096 };

static struct cfs_cuts *lock_cuts(struct cfs_inode *inode)
{
	pthread_mutex_lock(&inode->lock);
	return &cfs_fuse_inode(inode)->cuts;
}

void cfs_cuts_set(struct cfs_inode *inode, uint64_t size)
{
	lock_cuts(inode)->size = size;
	pthread_mutex_unlock(&inode->lock);
}

void cfs_cuts_raise(struct cfs_inode *inode, uint64_t size)
{
	struct cfs_cuts *cuts = lock_cuts(inode);

	cuts->size = cfs_max(cuts->size, size);
	pthread_mutex_unlock(&inode->lock);
}

static struct cfs_cut *cut_at(struct cfs_cuts *cuts, uint64_t size)
{
	struct cfs_cut *cut;

	for (cut = cuts->recent; cut < cuts->recent + CFS_CUTS_MAX; cut++)
		if (cut->size == size)
			return cut;
	cut = &cuts->recent[cuts->next++ % CFS_CUTS_MAX];
	*cut = (struct cfs_cut){ .size = size };
	return cut;
}

bool cfs_cuts_add(struct cfs_client *c, struct cfs_inode *inode, uint64_t size, bool grows)
{
	struct cfs_cuts *cuts = lock_cuts(inode);
	/* A different size then stems from a local call in progress, and the kernel discards it. */
	const bool local =
		cuts->in_step && cuts->in_step_seq == cfs_data_exclusive_seq(c, inode->ino);
	const bool changes = !local && (grows || size < cuts->size);

	if (changes)
		cuts->size = size;
	cuts->resized |= changes;
	if (cuts->resized && size % (uint64_t)getpagesize()) {
		struct cfs_cut *cut = cut_at(cuts, size);

		cut->awaited = false;
		if (changes)
			cut->changed_ns = cfs_boot_ns();
	}
	pthread_mutex_unlock(&inode->lock);
	return changes;
}

void cfs_cuts_awaited(struct cfs_inode *inode)
{
	struct cfs_cuts *cuts = lock_cuts(inode);

	for (unsigned i = 0; i < CFS_CUTS_MAX; i++)
		cuts->recent[i].awaited = true;
	pthread_mutex_unlock(&inode->lock);
}

static bool is_endangered(struct cfs_client *c, struct cfs_inode *inode)
{
	const uint32_t seq = cfs_data_exclusive_seq(c, inode->ino);
	struct cfs_cuts *cuts = lock_cuts(inode);
	uint64_t size;
	const bool endangered =
		cuts->resized || !cfs_data_exclusive_size(inode->data, &size) || size != cuts->size;

	cuts->in_step = !endangered;
	cuts->in_step_seq = seq;
	pthread_mutex_unlock(&inode->lock);
	return endangered;
}

/* False unless the caller's bytes at @off can be read, and differ from @bytes only in zeros. */
static bool restore(uint32_t tid, uint64_t ino, char *bytes, uint64_t off, size_t len)
{
	char original[COMPARE_BYTES];

	for (size_t done = 0; done < len; done += sizeof(original)) {
		const size_t n = cfs_min(len - done, sizeof(original));

		if (!cfs_write_call_read(tid, ino, off + done, original, n))
			return false;
		for (size_t i = 0; i < n; i++)
			if (bytes[done + i] && bytes[done + i] != original[i])
				return false;
		memcpy(bytes + done, original, n);
	}
	return true;
}

/* False if the bytes cannot be trusted. */
static bool check_cut(uint32_t tid, uint64_t ino, const struct cfs_io *io,
		      const struct cfs_cut *cut)
{
	const uint64_t off = cfs_max(io->off, cut->size);
	const uint64_t end =
		cfs_min(io->off + io->size, cfs_align_up(cut->size, (uint64_t)getpagesize()));
	char *bytes;

	if (off >= end)
		return true;
	bytes = (char *)(uintptr_t)io->payload->bytes +
		(off - io->off); /* the worker's own buffer */
	if (!memchr(bytes, 0, end - off) || restore(tid, ino, bytes, off, end - off))
		return true;
	return bytes[0] || memcmp(bytes, bytes + 1, end - off - 1) || cut->awaited ||
	       !cut->changed_ns || cfs_boot_ns() - cut->changed_ns > DOUBT_NS;
}

int cfs_write_repair(struct cfs_op *op, struct cfs_inode *inode, const struct cfs_io *io)
{
	struct cfs_cuts cuts;
	bool trusted = true;
	int rc;

	if (!is_endangered(op->c, inode))
		return 0;
	rc = cfs_payload_load(io->payload); /* until then, it may refer to the kernel's pages */
	if (rc)
		return rc;
	cuts = *lock_cuts(inode);
	pthread_mutex_unlock(&inode->lock);
	for (unsigned i = 0; i < CFS_CUTS_MAX && trusted; i++)
		trusted = check_cut(op->tid, inode->ino, io, &cuts.recent[i]);
	if (trusted)
		return 0;
	cfs_size_replies_wait(op->c, inode, UINT64_MAX);
	cfs_cuts_awaited(inode);
	return -EINTR;
}
