// SPDX-License-Identifier: MIT
/* write_repair.c - see write_repair.h. */
#include "client/fuse/pages/write_repair.h"

#include "base/log.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/pages/size_probe.h"
#include "client/fuse/pages/size_replies.h"
#include "client/fuse/caller/write_call.h"

#include <inttypes.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { COMPARE_BYTES = 4096 };

static struct cfs_cuts copy_cuts(struct cfs_inode *inode)
{
	CFS_LOCKED(&inode->lock);
	return cfs_kcopy_of(inode)->cuts;
}

static uint64_t expected_size(struct cfs_inode *inode)
{
	CFS_LOCKED(&inode->lock);
	return cfs_kcopy_of(inode)->size.expected;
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

void cfs_cuts_await(const struct cfs_op *op, struct cfs_inode *inode)
{
	const uint64_t since_ns = cfs_boot_ns();
	const struct cfs_cuts cuts = copy_cuts(inode);
	const uint64_t size = expected_size(inode);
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
	probed = cfs_size_probe(op, inode, size);
	if (!op->tid && probed != CFS_OWN_UNREACHABLE) { /* cfs_cuts_settle() needs no such guess */
		cfs_size_replies_wait(op->c, inode, UINT64_MAX);
		return;
	}
	if (!known) /* gives that WRITE the time to arrive */
		cfs_kcopy_reply_given(inode, 0, size);
	cfs_size_replies_wait(op->c, inode, UINT64_MAX);
	cfs_kcopy_cuts_applied(inode, since_ns, probed == CFS_OWN_DONE);
}

bool cfs_cuts_need_settling(struct cfs_inode *inode, uint64_t size)
{
	const struct cfs_kcopy *copy = cfs_kcopy_of(inode);
	bool any_changed = false;

	CFS_LOCKED(&inode->lock);
	if (!copy->writers.any_unknown)
		return false;
	for (unsigned i = 0; i < CFS_CUTS_MAX; i++)
		any_changed |= copy->cuts.recent[i].changed_ns != 0;
	return any_changed || size < copy->size.expected;
}

void cfs_cuts_settle(const struct cfs_op *op, struct cfs_inode *inode)
{
	const uint64_t since_ns = cfs_boot_ns();
	const uint64_t size = expected_size(inode);

	if (!cfs_cuts_need_settling(inode, size) || cfs_size_probe(op, inode, size) != CFS_OWN_DONE)
		return;
	cfs_size_replies_wait(op->c, inode, UINT64_MAX);
	if (cfs_size_is_settled(op, inode, size))
		cfs_kcopy_cuts_applied(inode, since_ns, true);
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

	if (!cfs_kcopy_write_arrives(op->c, inode, op->tid))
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
	cfs_kcopy_cuts_applied(inode, since_ns, false);
	return -EINTR;
}
