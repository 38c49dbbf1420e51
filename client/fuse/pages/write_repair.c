// SPDX-License-Identifier: MIT
/* write_repair.c - see write_repair.h. */
#include "client/fuse/pages/write_repair.h"

#include "base/log.h"
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/pages/size_probe.h"
#include "client/fuse/caller/write_call.h"

#include <inttypes.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { COMPARE_BYTES = 4096 };

static struct cfs_cuts *lock_cuts(struct cfs_inode *inode)
{
	pthread_mutex_lock(&inode->lock);
	return &cfs_fuse_inode(inode)->cuts;
}

void cfs_cuts_set(struct cfs_inode *inode, uint64_t size)
{
	CFS_LOCKED(&inode->lock);
	cfs_fuse_inode(inode)->cuts.size = size;
	cfs_fuse_inode(inode)->cuts.inherited = false;
}

void cfs_cuts_raise(struct cfs_inode *inode, uint64_t size)
{
	CFS_LOCKED(&inode->lock);
	cfs_fuse_inode(inode)->cuts.size = cfs_max(cfs_fuse_inode(inode)->cuts.size, size);
}

void cfs_cuts_verify(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size)
{
	struct cfs_cuts *cuts = &cfs_fuse_inode(inode)->cuts;

	if (!cfs_size_is_at_most(op, inode, size))
		return;
	CFS_LOCKED(&inode->lock);
	cuts->size = cfs_max(cuts->size, size);
	cuts->inherited = false;
}

static struct cfs_page_cut *cut_at(struct cfs_cuts *cuts, uint64_t size)
{
	struct cfs_page_cut *cut;

	for (cut = cuts->recent; cut < cuts->recent + CFS_CUTS_MAX; cut++)
		if (cut->size == size)
			return cut;
	cut = &cuts->recent[cuts->next++ % CFS_CUTS_MAX];
	*cut = (struct cfs_page_cut){ .size = size };
	return cut;
}

bool cfs_cuts_add(struct cfs_client *c, struct cfs_inode *inode, uint64_t size, bool grows)
{
	struct cfs_cuts *cuts = lock_cuts(inode);
	/* A different size then stems from a local call in progress, and the kernel discards it. */
	const bool local =
		cuts->in_step && cuts->in_step_seq == cfs_data_exclusive_seq(c, inode->ino);
	const bool changes = !local && (grows || cuts->inherited || size < cuts->size);

	if (changes)
		cuts->size = size;
	cuts->inherited = false;
	cuts->resized |= changes;
	if (cuts->resized && size % (uint64_t)getpagesize()) {
		struct cfs_page_cut *cut = cut_at(cuts, size);

		cut->awaited = false;
		cut->sent_ns = cfs_boot_ns();
		if (changes)
			cut->changed_ns = cut->sent_ns;
	}
	pthread_mutex_unlock(&inode->lock);
	return changes;
}

static struct cfs_cuts copy_cuts(struct cfs_inode *inode)
{
	CFS_LOCKED(&inode->lock);
	return cfs_fuse_inode(inode)->cuts;
}

static bool is_doubtful(const struct cfs_page_cut *cut)
{
	return !cut->awaited && cut->changed_ns;
}

static bool any_doubtful(const struct cfs_cuts *cuts)
{
	for (unsigned i = 0; i < CFS_CUTS_MAX; i++)
		if (is_doubtful(&cuts->recent[i]))
			return true;
	return false;
}

/* @taken: the kernel had the newest size at @since_ns, so further replies with it zero nothing. */
static void mark_awaited(struct cfs_inode *inode, uint64_t since_ns, bool taken)
{
	struct cfs_cuts *cuts = &cfs_fuse_inode(inode)->cuts;

	CFS_LOCKED(&inode->lock);
	for (struct cfs_page_cut *cut = cuts->recent; cut < cuts->recent + CFS_CUTS_MAX; cut++) {
		cut->awaited |= cut->sent_ns <= since_ns;
		if (taken && cut->changed_ns <= since_ns)
			cut->changed_ns = 0;
	}
}

void cfs_cuts_await(const struct cfs_op *op, struct cfs_inode *inode)
{
	const uint64_t since_ns = cfs_boot_ns();
	const struct cfs_cuts cuts = copy_cuts(inode);
	enum cfs_own_result probed;
	struct cfs_syscall call;
	bool known;

	if (!any_doubtful(&cuts)) {
		if (cfs_size_replies_pending(inode, op->tid, UINT64_MAX))
			cfs_size_replies_wait(op->c, inode, UINT64_MAX);
		return;
	}
	/* ls(1) asks the same question without the inode lock, perhaps beside a damaged WRITE. */
	known = cfs_caller_syscall(op->tid, CFS_CALLER_SLEEP_MS, &call);
	if (known && (call.number == SYS_getxattr || call.number == SYS_lgetxattr ||
		      call.number == SYS_fgetxattr))
		return;
	probed = cfs_size_probe(op, inode, cuts.size);
	if (!op->tid && probed != CFS_OWN_UNREACHABLE) { /* cfs_cuts_settle() needs no such guess */
		cfs_size_replies_wait(op->c, inode, UINT64_MAX);
		return;
	}
	if (!known) /* gives that WRITE the time to arrive */
		cfs_size_replies_add_unobserved(inode, cuts.size);
	cfs_size_replies_wait(op->c, inode, UINT64_MAX);
	mark_awaited(inode, since_ns, probed == CFS_OWN_DONE);
}

bool cfs_cuts_need_settling(struct cfs_inode *inode, uint64_t size)
{
	const struct cfs_cuts *cuts = &cfs_fuse_inode(inode)->cuts;
	bool any_changed = false;

	CFS_LOCKED(&inode->lock);
	if (!cuts->has_unknown_writer)
		return false;
	for (unsigned i = 0; i < CFS_CUTS_MAX; i++)
		any_changed |= cuts->recent[i].changed_ns != 0;
	return any_changed || size < cuts->size;
}

void cfs_cuts_settle(const struct cfs_op *op, struct cfs_inode *inode)
{
	const uint64_t since_ns = cfs_boot_ns();
	const uint64_t size = copy_cuts(inode).size;

	if (!cfs_cuts_need_settling(inode, size) || cfs_size_probe(op, inode, size) != CFS_OWN_DONE)
		return;
	cfs_size_replies_wait(op->c, inode, UINT64_MAX);
	if (cfs_size_is_settled(op, inode, size))
		mark_awaited(inode, since_ns, true);
}

static bool is_endangered(const struct cfs_op *op, struct cfs_inode *inode)
{
	const uint32_t seq = cfs_data_exclusive_seq(op->c, inode->ino);
	struct cfs_cuts *cuts = lock_cuts(inode);
	uint64_t size;
	const bool endangered =
		cuts->resized || !cfs_data_exclusive_size(inode->data, &size) || size != cuts->size;

	cuts->has_unknown_writer |= !op->tid;
	cuts->in_step = !endangered;
	cuts->in_step_seq = seq;
	pthread_mutex_unlock(&inode->lock);
	return endangered;
}

/* False unless the caller's bytes at @off can be read, and differ from @bytes only in zeros. */
static bool restore(const struct cfs_op *op, uint64_t ino, char *bytes, uint64_t off, size_t len)
{
	char original[COMPARE_BYTES];

	for (size_t done = 0; done < len; done += sizeof(original)) {
		const size_t n = cfs_min(len - done, sizeof(original));

		if (!cfs_write_call_read(op->tid, ino, off + done, original, n))
			return false;
		for (size_t i = 0; i < n; i++)
			if (bytes[done + i] && bytes[done + i] != original[i])
				return false;
		if (memcmp(bytes + done, original, n) != 0)
			cfs_count(op->c, writes_repaired);
		memcpy(bytes + done, original, n);
	}
	return true;
}

/* False if the bytes cannot be trusted. */
static bool check_cut(const struct cfs_op *op, uint64_t ino, const struct cfs_io *io,
		      const struct cfs_page_cut *cut)
{
	const uint64_t off = cfs_max(io->off, cut->size);
	const uint64_t end =
		cfs_min(io->off + io->size, cfs_align_up(cut->size, (uint64_t)getpagesize()));
	char *bytes;

	if (off >= end)
		return true;
	bytes = (char *)(uintptr_t)io->payload->bytes +
		(off - io->off); /* the worker's own buffer */
	return !memchr(bytes, 0, end - off) || restore(op, ino, bytes, off, end - off) ||
	       !is_doubtful(cut);
}

int cfs_write_repair(struct cfs_op *op, struct cfs_inode *inode, const struct cfs_io *io)
{
	struct cfs_cuts cuts;
	bool trusted = true;
	uint64_t since_ns;

	if (!is_endangered(op, inode))
		return 0;
	cuts = copy_cuts(inode);
	for (unsigned i = 0; i < CFS_CUTS_MAX && trusted; i++)
		trusted = check_cut(op, inode->ino, io, &cuts.recent[i]);
	if (trusted)
		return 0;
	cfs_count(op->c, writes_refused);
	cfs_warn("inode %" PRIu64
		 ": a write gets EINTR because it raced with another mount's size change",
		 inode->ino);
	since_ns = cfs_boot_ns();
	cfs_size_replies_wait(op->c, inode, UINT64_MAX);
	mark_awaited(inode, since_ns, false);
	return -EINTR;
}
