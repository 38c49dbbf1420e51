// SPDX-License-Identifier: GPL-2.0
/*
 * gate_core.c - backing files that can be taken back. claudefs_gate.h is the contract.
 *
 * FUSE passthrough leaves reads, writes and mappings to a backing file that nobody can take back. So the client gives FUSE
 * a gate: an inode of a file system of ours, whose operations go through to the real file while the gate is open.
 *
 * Inside. Every operation is inside while it holds gate->sem for reading; it has looked at the mode and the deadline after it took
 * it. Shutting takes it for writing, so it waits for who is inside, and nobody is kept inside by user space: user memory is
 * touched with page faults disabled (as gfs2 does), and faulted in outside. Otherwise who is inside A may fault in a
 * mapping of B, another host may wait the other way round, and neither gate could be shut. Who finds the gate shut
 * holds nothing of ours, nor an mmap lock if the fault may be retried; it tells the client, and waits killably.
 *
 * Mappings (gate_mmap.c) get their page table entries inside, so shutting can remove them all. Stores are learned from the first one
 * into each page. Taking what was written zaps the entries of these pages with nobody inside: a store before the zap is part of what
 * is taken, one after it faults, and is recorded anew.
 * What is still pinned (I/O to or from a mapped page, under way) is not waited for, as nowhere in the kernel.
 *
 * The window. The real file may hold only a part of the content. Being in the window is one more condition for getting inside; it
 * changes with nobody inside.
 *
 * The deadline. It is compared inside; a reader compares it once more when it has read, which is the comparison that counts (see
 * may_try()). A timer zaps what is mapped.
 *
 * Depth: file systems count how deep they are stacked, so that the kernel's stack suffices. A gate is a few small frames, and its real
 * file is on no stacked file system: it counts as nothing, which leaves room for an overlay above FUSE.
 *
 * Life: a mapping holds the gate's file, a file its inode, and that the module and the device's set.
 */
#include <linux/capability.h>
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/fs_context.h>
#include <linux/hrtimer.h>
#include <linux/miscdevice.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/mount.h>
#include <linux/pagemap.h>
#include <linux/poll.h>
#include <linux/rcupdate.h>
#include <linux/splice.h>
#include <linux/uio.h>
#include <linux/wait.h>

#include "check_kernel.h"
#include "gate_i.h"

#define GATE_MAGIC	0x63667367
#define SERVE_MS	10	/* who waited while it was shut is let in before it is shut again, if this is enough; */
#define SERVE_MORE	7	/* twice as long whenever it was not, so often */
#define FAIL_JIFFIES	(HZ / 10)
#define HELD_MS		30000	/* a fault that cannot be retried holds the mmap lock: it waits this long */
#define FULL_TRIES	8	/* a write finds the real file's disk full: the client is asked to make space so often */

struct waiter {
	struct list_head link;		/* gate->waiters */
	unsigned int mode;
	struct cfs_gate_range span;
	int err;			/* from the client, which has then taken it off the list */
};

/* an open device */
struct gate_set {
	refcount_t refs;
	struct mutex lock;		/* gates: members come and go */
	struct list_head gates;
	unsigned int n_gates;
	bool dead;
	u64 deadline;			/* boot-time clock, ns */
	struct hrtimer timer;
	struct work_struct expire;
	spinlock_t ev_lock;		/* events, gate->ev, gate->ev_link */
	struct list_head events;
	wait_queue_head_t ev_wait;
};

static struct vfsmount *mnt;
static struct kmem_cache *gate_cache;
static const struct file_operations gate_fops;

static void set_put(struct gate_set *set)
{
	if (refcount_dec_and_test(&set->refs))
		kfree(set);
}

static struct file *real_open(const struct gate *g, unsigned int flags)
{
	return dentry_open(&g->real_path, (flags & O_ACCMODE) | O_LARGEFILE | O_NOATIME, g->cred);
}

/* ---- what the client is told ----------------------------------------------------------------------------- */
void cfs_gate_tell(struct gate *g, u32 what)
{
	struct gate_set *set = g->set;

	spin_lock(&set->ev_lock);
	if ((g->ev | what) != g->ev && !set->dead) {
		g->ev |= what;
		if (list_empty(&g->ev_link))
			list_add_tail(&g->ev_link, &set->events);
		wake_up(&set->ev_wait);
	}
	spin_unlock(&set->ev_lock);
}

/* ---- in and out --------------------------------------------------------------------------------------------- */
static bool set_alive(const struct gate_set *set)
{
	return ktime_get_boottime_ns() < READ_ONCE(set->deadline);
}

static bool budget_left(const struct gate *g)
{
	return READ_ONCE(g->ranges.n_recent) < CFS_GATE_WRITTEN_MAX &&
	       (!READ_ONCE(g->budget) || READ_ONCE(g->written) < READ_ONCE(g->budget));
}

static bool may_enter(struct gate *g, unsigned int mode)
{
	return READ_ONCE(g->mode) >= mode && set_alive(g->set) && (mode != CFS_GATE_WRITE || budget_left(g));
}

/*
 * For read(2): by the clock of the last tick, which is there to be loaded; reading the exact one twice is a good part of a small read
 * from the page cache. That clock is behind the exact one, never ahead of it. So this refuses nobody too early, and lets in some who come
 * too late. They find that out when they have read, by the exact clock: if the deadline lies ahead then, it did so all the while, or it was
 * renewed, and then others had been given nothing. Else what they read, be it the end of the file, counts for nothing, and they
 * come again by may_enter(). Writes and faults leave something behind, which no later look undoes: not for them.
 */
static bool may_try(const struct gate *g)
{
	return READ_ONCE(g->mode) >= CFS_GATE_READ && ktime_get_coarse_boottime_ns() < READ_ONCE(g->set->deadline);
}

/* inside, or with g->lock: where the window ends that off is in; off if it is in none */
static u64 window_end(const struct gate *g, u64 off)
{
	u32 lo = 0, hi = g->window.n;

	while (lo < hi) {
		const struct cfs_gate_range *r = &g->window.range[(lo + hi) / 2];

		if (off < r->off)
			hi = (lo + hi) / 2;
		else if (off >= r->end)
			lo = (lo + hi) / 2 + 1;
		else
			return r->end;
	}
	return off;
}

static bool in_window(const struct gate *g, struct cfs_gate_range span)
{
	return window_end(g, span.off) >= span.end;
}

static bool may_pass(struct gate *g, unsigned int mode, struct cfs_gate_range span)
{
	bool in;

	spin_lock(&g->lock);
	in = in_window(g, span);
	spin_unlock(&g->lock);
	return in && may_enter(g, mode);
}

/* how many of those who wait for this mode are outside of the window */
static int outside(struct gate *g, unsigned int mode)
{
	const struct waiter *w;
	int n = 0;

	spin_lock(&g->lock);
	list_for_each_entry(w, &g->waiters, link)
		n += w->mode == mode && !in_window(g, w->span);
	spin_unlock(&g->lock);
	return n;
}

static struct cfs_gate_range io_span(u64 pos, size_t len)
{
	return (struct cfs_gate_range){ pos, pos + min_t(size_t, len, CFS_GATE_SPAN) };
}

static struct cfs_gate_range block_span(pgoff_t index, unsigned long pages)
{
	return io_span((u64)round_down(index, pages) << PAGE_SHIFT, pages << PAGE_SHIFT);
}

/* About what the fault would read on the plain path. */
static struct cfs_gate_range fault_span(const struct vm_fault *vmf)
{
	return block_span(vmf->pgoff, vmf->vma->vm_flags & VM_RAND_READ ? 1 : AROUND_PAGES);
}

bool cfs_gate_may_map_around(const struct gate *g, pgoff_t index)
{
	return in_window(g, block_span(index, AROUND_PAGES));
}

void cfs_gate_leave(struct gate *g)
{
	up_read(&g->sem);
}

static void want(struct gate *g, unsigned int mode)
{
	cfs_gate_tell(g, mode == CFS_GATE_WRITE ? CFS_GATE_WANT_WRITE : CFS_GATE_WANT_READ);
}

/* who had waited is in, or will not come in */
static void waited(struct gate *g, unsigned int mode)
{
	if (atomic_dec_and_test(&g->waiting[mode]))
		wake_up_all(&g->wait);
}

/*
 * 0: it is worth another try, and waited() is to be called when that was made. Else waited() was called: -EINTR, killed; -EIO: nobody
 * is left who could open it; -ETIME: held_ms (0: no limit) are over; or what the client said.
 */
static int wait_open(struct gate *g, unsigned int mode, struct cfs_gate_range span, unsigned int held_ms)
{
	struct waiter w = { .mode = mode, .span = span };
	long left;
	int err = 0;

	spin_lock(&g->lock);
	list_add_tail(&w.link, &g->waiters);
	spin_unlock(&g->lock);
	atomic_inc(&g->waiting[mode]);
	smp_mb__after_atomic();	/* with all that test `waiting` after a change */
	want(g, mode);
	left = wait_event_killable_timeout(g->wait, may_pass(g, mode, span) || READ_ONCE(g->set->dead) ||
					   READ_ONCE(w.err),
					   held_ms ? msecs_to_jiffies(held_ms) : MAX_SCHEDULE_TIMEOUT);
	spin_lock(&g->lock);
	list_del(&w.link);
	spin_unlock(&g->lock);
	if (left <= 0)
		err = left ? -EINTR : -ETIME;
	else if (READ_ONCE(g->set->dead))
		err = -EIO;
	else
		err = w.err;
	if (err)
		waited(g, mode);
	return err;
}

static bool includes(struct cfs_gate_range span, struct cfs_gate_range part)
{
	return part.off >= part.end || (span.off <= part.off && part.end <= span.end);
}

static int fail_waiters(struct gate *g, struct cfs_gate_failure failure)
{
	struct waiter *w, *next;

	if (failure.err >= 0 || failure.err < -MAX_ERRNO)
		return -EINVAL;
	spin_lock(&g->lock);
	g->failure = failure;
	g->fail_jiffies = jiffies;
	list_for_each_entry_safe(w, next, &g->waiters, link) {
		if (includes(w->span, failure.range)) {
			list_del_init(&w->link);
			WRITE_ONCE(w->err, failure.err);
		} else {
			want(g, w->mode);
		}
	}
	spin_unlock(&g->lock);
	wake_up_all(&g->wait);
	return 0;
}

static bool has_just_failed(struct gate *g, struct cfs_gate_range span)
{
	guard(spinlock)(&g->lock);
	return g->failure.err && includes(span, g->failure.range) && time_before(jiffies, g->fail_jiffies + FAIL_JIFFIES);
}

/* try: it is a read that looks at the clock again, see may_try() */
static int enter(struct gate *g, unsigned int mode, struct cfs_gate_range span, bool nowait, bool try)
{
	if (try && down_read_trylock(&g->sem)) {	/* as a rule it is open */
		if (may_try(g) && in_window(g, span))
			return 0;
		up_read(&g->sem);
	}
	for (bool queued = false, inside = false;; queued = true) {
		int err = 0;

		if (READ_ONCE(g->set->dead)) {
			err = -EIO;
		} else if (try ? may_try(g) : may_enter(g, mode)) {
			if (nowait ? !down_read_trylock(&g->sem) : down_read_killable(&g->sem))
				err = nowait ? -EAGAIN : -EINTR;
			else if (!(try ? may_try(g) : may_enter(g, mode)) || !in_window(g, span))
				up_read(&g->sem);
			else
				inside = true;
		}
		if (queued)
			waited(g, mode);
		if (inside)
			return 0;
		if (!err && nowait) {
			want(g, mode);
			err = -EAGAIN;
		}
		if (!err)
			err = wait_open(g, mode, span, 0);
		if (err)
			return err;
	}
}

/* ---- what was written ----------------------------------------------------------------------------------------- */
void cfs_gate_record(struct gate *g, u64 off, u64 end, u64 charge)
{
	const struct cred *cred = current_real_cred();
	/* as capable(): the root of a user namespace has no such privilege */
	bool kill = cred->user_ns != &init_user_ns || !cap_raised(cred->cap_effective, CAP_FSETID);
	bool first = cfs_gate_ranges_add(&g->ranges, off, end);

	spin_lock(&g->lock);
	WRITE_ONCE(g->written, g->written + charge);
	g->mtime = ktime_get_real_ns();
	g->kill |= kill;
	spin_unlock(&g->lock);
	if (first)
		cfs_gate_tell(g, CFS_GATE_WRITTEN);
}

/* ---- read and write ----------------------------------------------------------------------------------------------- */
static void kiocb_for(struct kiocb *k, struct file *real, const struct kiocb *iocb)
{
	init_sync_kiocb(k, real);
	k->ki_pos = iocb->ki_pos;
	/* not O_DIRECT, which asks for the real file's alignment; not O_SYNC, which means the cluster, not this disk */
	k->ki_flags &= ~(IOCB_DIRECT | IOCB_DSYNC | IOCB_SYNC | IOCB_APPEND);
	k->ki_flags |= iocb->ki_flags & (IOCB_NOWAIT | IOCB_APPEND);
}

static ssize_t gate_read_iter(struct kiocb *iocb, struct iov_iter *to)
{
	struct gate *g = gate_of(file_inode(iocb->ki_filp));
	struct file *real = iocb->ki_filp->private_data;
	bool nowait = iocb->ki_flags & IOCB_NOWAIT;
	bool late = false;
	ssize_t done = 0, n = 0;
	struct kiocb k;

	while (iov_iter_count(to)) {
		size_t want = iov_iter_count(to), piece;
		loff_t left;

		n = enter(g, CFS_GATE_READ, io_span(iocb->ki_pos, want), nowait, !late);
		if (n)
			break;
		piece = min_t(u64, want, window_end(g, iocb->ki_pos) - iocb->ki_pos);
		iov_iter_truncate(to, piece);
		kiocb_for(&k, real, iocb);
		if (user_backed_iter(to))
			pagefault_disable();
		n = real->f_op->read_iter(&k, to);	/* FUSE has asked about the range, and all else, for the gate */
		if (user_backed_iter(to))
			pagefault_enable();
		iov_iter_reexpand(to, iov_iter_count(to) + (want - piece));
		late = n >= 0 && !set_alive(g->set);
		if (late) {
			iov_iter_revert(to, n);
			cfs_gate_leave(g);
			if (!nowait)
				continue;
			n = -EAGAIN;
			break;
		}
		cfs_gate_leave(g);
		if (n > 0) {
			iocb->ki_pos = k.ki_pos;
			done += n;
		}
		if (n == piece)		/* all, or up to the end of the window */
			continue;
		if (!n || (n < 0 && n != -EFAULT) || !user_backed_iter(to) || nowait)
			break;
		/* the end of the file, or a page of the buffer that is not there */
		left = i_size_read(g->mapping->host) - iocb->ki_pos;
		if (left <= 0)
			break;
		/* no more than will be filled: the buffer may be a mapping, which this makes dirty */
		want = min_t(u64, iov_iter_count(to), min_t(u64, left, SZ_1M));
		if (fault_in_iov_iter_writeable(to, want) == want) {
			n = -EFAULT;
			break;
		}
	}
	return done ?: n;
}

/* a write that is to be durable when it returns: the client makes it so */
int cfs_gate_wait_synced(struct gate *g)
{
	u64 mine;
	int err;

	spin_lock(&g->lock);
	mine = ++g->sync;
	spin_unlock(&g->lock);
	cfs_gate_tell(g, CFS_GATE_SYNC);
	err = wait_event_killable(g->wait, READ_ONCE(g->synced) >= mine || READ_ONCE(g->set->dead));
	if (err)
		return -EINTR;
	if (READ_ONCE(g->synced) < mine)
		return -EIO;
	smp_rmb();		/* with CFS_GATE_SYNCED */
	return READ_ONCE(g->sync_err);
}

/* as iocb_is_dsync(), but for the file that the user has open: a mount with -o sync says so there, and nowhere in the flags */
static bool is_dsync(const struct kiocb *iocb)
{
	return iocb->ki_flags & IOCB_DSYNC || IS_SYNC(file_user_inode(iocb->ki_filp));
}

/* the next writer waits for the client, as if it had used up the budget. False: there is none */
static bool spend_budget(struct gate *g)
{
	spin_lock(&g->lock);
	WRITE_ONCE(g->written, max(g->written, g->budget));
	spin_unlock(&g->lock);
	return g->budget;
}

static ssize_t gate_write_iter(struct kiocb *iocb, struct iov_iter *from)
{
	struct gate *g = gate_of(file_inode(iocb->ki_filp));
	struct file *real = iocb->ki_filp->private_data;
	bool nowait = iocb->ki_flags & IOCB_NOWAIT;
	ssize_t done = 0, n = 0;
	unsigned int full = 0;
	struct kiocb k;

	if (nowait && is_dsync(iocb))
		return -EAGAIN;
	while (iov_iter_count(from)) {
		size_t want = iov_iter_count(from), there = min_t(size_t, want, SZ_1M), piece;
		bool append = iocb->ki_flags & IOCB_APPEND, again;	/* the end of the file is always in the window */

		if (user_backed_iter(from) && !nowait && fault_in_iov_iter_readable(from, there) == there) {
			n = -EFAULT;
			break;
		}
		n = enter(g, CFS_GATE_WRITE, io_span(iocb->ki_pos, append ? 0 : want), nowait, false);
		if (n)
			break;
		piece = append ? want : min_t(u64, want, window_end(g, iocb->ki_pos) - iocb->ki_pos);
		if (g->budget)
			piece = min_t(u64, piece, max_t(u64, g->budget, CFS_GATE_SPAN));
		iov_iter_truncate(from, piece);
		kiocb_for(&k, real, iocb);
		if (user_backed_iter(from))
			pagefault_disable();
		n = vfs_iocb_iter_write(real, &k, from);
		if (user_backed_iter(from))
			pagefault_enable();
		iov_iter_reexpand(from, iov_iter_count(from) + (want - piece));
		if (n > 0)
			cfs_gate_record(g, k.ki_pos - n, k.ki_pos, n);
		full = n == -ENOSPC ? full + 1 : 0;
		again = n == piece || (full && full <= FULL_TRIES && spend_budget(g));
		cfs_gate_leave(g);
		if (n > 0) {
			iocb->ki_pos = k.ki_pos;
			done += n;
		}
		if (!again && ((n <= 0 && n != -EFAULT) || !user_backed_iter(from) || nowait))
			break;
	}
	if (done > 0 && is_dsync(iocb)) {
		int err = cfs_gate_wait_synced(g);

		if (err)
			return err;
	}
	return done ?: n;
}

/* ---- faults ---------------------------------------------------------------------------------------------------------- */
/* a fault finds the gate shut; 0: look again, else what the fault returns. VM_FAULT_RETRY: the vma may be gone */
static vm_fault_t fault_wait(struct gate *g, struct vm_fault *vmf, unsigned int mode)
{
	struct cfs_gate_range span = fault_span(vmf);

	/* what it could not be told when it had dropped its lock, it is told when it comes again */
	if (READ_ONCE(g->set->dead) || has_just_failed(g, span))
		return VM_FAULT_SIGBUS;
	if (!(vmf->flags & FAULT_FLAG_ALLOW_RETRY)) {
		int err = wait_open(g, mode, span, HELD_MS);

		if (!err)
			waited(g, mode);
		return err ? VM_FAULT_SIGBUS : 0;
	}
	atomic_set(&g->retrying[mode], 1);
	if (vmf->flags & FAULT_FLAG_RETRY_NOWAIT) {
		want(g, mode);
		return VM_FAULT_RETRY;
	}
	release_fault_lock(vmf);
	if (!wait_open(g, mode, span, HELD_MS))
		waited(g, mode);
	return VM_FAULT_RETRY;
}

static void retried(struct gate *g, enum cfs_gate_mode mode)
{
	if (atomic_read(&g->retrying[mode]) && atomic_xchg(&g->retrying[mode], 0))
		wake_up_all(&g->wait);
}

/*
 * An instruction that loads before it stores, such as a string move or an atomic operation, restarts with a load fault. If that only
 * mapped the page again, nobody would ever wait for the gate to be opened for writing.
 */
static bool retries_store(struct gate *g)
{
	return READ_ONCE(g->storer) == current && cmpxchg(&g->storer, current, NULL) == current;
}

vm_fault_t cfs_gate_enter_fault(struct gate *g, struct vm_fault *vmf)
{
	const bool stores = retries_store(g) || vmf->flags & FAULT_FLAG_WRITE;
	const bool shared = (vmf->vma->vm_flags & (VM_SHARED | VM_WRITE)) == (VM_SHARED | VM_WRITE);
	const enum cfs_gate_mode mode = stores && shared ? CFS_GATE_WRITE : CFS_GATE_READ;

	for (;;) {
		vm_fault_t ret;

		if (may_enter(g, mode)) {
			down_read(&g->sem);	/* who has it for writing waits for nobody who waits for us */
			if (may_enter(g, mode) && in_window(g, fault_span(vmf))) {
				if (mode == CFS_GATE_READ)	/* a store is served by its second fault */
					retried(g, mode);
				return 0;
			}
			up_read(&g->sem);
		}
		ret = fault_wait(g, vmf, mode);
		if (ret)
			return ret;
	}
}

bool cfs_gate_try_load(struct gate *g, struct cfs_gate_range span)
{
	if (READ_ONCE(g->storer) == current || !down_read_trylock(&g->sem))
		return false;
	if (!may_enter(g, CFS_GATE_READ) || !in_window(g, span)) {
		up_read(&g->sem);
		return false;
	}
	retried(g, CFS_GATE_READ);
	return true;
}

bool cfs_gate_enter_store(struct gate *g)
{
	if (may_enter(g, CFS_GATE_WRITE)) {
		down_read(&g->sem);	/* who has it for writing waits for nobody who waits for us */
		if (may_enter(g, CFS_GATE_WRITE)) {
			retried(g, CFS_GATE_WRITE);
			return true;
		}
		up_read(&g->sem);
	}
	WRITE_ONCE(g->storer, current);
	return false;
}

/* ---- taking back ---------------------------------------------------------------------------------------------------------- */
/* nobody is inside: see at the top. Private copies stay */
static void zap_stored(struct gate *g)
{
	if (g->store_from < g->store_to)
		unmap_mapping_range(g->mapping, (loff_t)g->store_from << PAGE_SHIFT,
				    (loff_t)(g->store_to - g->store_from) << PAGE_SHIFT, 0);
	g->store_from = ULONG_MAX;
	g->store_to = 0;
}

static void zap_all(struct gate *g)
{
	zap_stored(g);
	unmap_mapping_range(g->mapping, 0, 0, 0);
}

static bool comes(struct gate *g, unsigned int mode)
{
	return atomic_read(&g->waiting[mode]) > outside(g, mode) || atomic_read(&g->retrying[mode]);
}

/* all that can get in have been in */
static bool served(struct gate *g, unsigned int mode)
{
	return !comes(g, CFS_GATE_READ) && (mode < CFS_GATE_WRITE || !comes(g, CFS_GATE_WRITE) || !budget_left(g));
}

/*
 * Let who has waited for the gate be served once, if they are quick; else two hosts may take it from each other for ever. On a
 * machine so busy that they do not get a processor in this time, they have more the next time.
 */
static void serve(struct gate *g)
{
	unsigned int mode = READ_ONCE(g->mode), unserved = READ_ONCE(g->unserved);
	unsigned long limit = msecs_to_jiffies(SERVE_MS << min(unserved, SERVE_MORE)) + 1;

	if (!mode || !set_alive(g->set))
		return;
	if (wait_event_timeout(g->wait, served(g, mode), limit))
		unserved = 0;
	else if (atomic_read(&g->waiting[mode]) > outside(g, mode))
		unserved++;
	WRITE_ONCE(g->unserved, unserved);
	atomic_set(&g->retrying[CFS_GATE_READ], 0);	/* some never come */
	atomic_set(&g->retrying[CFS_GATE_WRITE], 0);
}

static void want_again(struct gate *g)
{
	smp_mb();	/* with wait_open() */
	if (atomic_read(&g->waiting[CFS_GATE_READ]) && (!may_enter(g, CFS_GATE_READ) || outside(g, CFS_GATE_READ)))
		want(g, CFS_GATE_READ);
	if (atomic_read(&g->waiting[CFS_GATE_WRITE]) && (!may_enter(g, CFS_GATE_WRITE) || outside(g, CFS_GATE_WRITE)))
		want(g, CFS_GATE_WRITE);
}

static void shut(struct gate *g)
{
	down_write(&g->sem);
	WRITE_ONCE(g->mode, CFS_GATE_SHUT);
	zap_all(g);
	up_write(&g->sem);
	want_again(g);
}

/* ends the current collection: fills in all of @t but its ranges */
static void collect(struct gate *g, bool close, struct cfs_gate_taken *t)
{
	if (close)
		serve(g);
	down_write(&g->sem);
	if (close) {
		WRITE_ONCE(g->mode, CFS_GATE_SHUT);
		zap_all(g);
	} else {
		zap_stored(g);
	}
	cfs_gate_ranges_collect(&g->ranges);
	spin_lock(&g->lock);
	t->size = i_size_read(g->mapping->host);
	t->sync = g->sync;
	swap(t->mtime, g->mtime);
	t->kill = g->kill;
	g->kill = false;
	g->written = 0;
	spin_unlock(&g->lock);
	up_write(&g->sem);
	wake_up_all(&g->wait);
	want_again(g);
}

static int take(struct gate *g, unsigned int cmd, struct cfs_gate_taken __user *to)
{
	/* the client cannot go on without the answer */
	struct cfs_gate_taken *t = kzalloc(sizeof(*t), GFP_KERNEL | __GFP_NOFAIL);
	int err;

	if (cmd != CFS_GATE_MORE)
		collect(g, cmd == CFS_GATE_CLOSE, t);
	err = cfs_gate_ranges_read(&g->ranges, t, to);
	if (err) {	/* not lost */
		spin_lock(&g->lock);
		g->kill |= t->kill;
		g->mtime = max(g->mtime, t->mtime);
		spin_unlock(&g->lock);
	}
	kfree(t);
	return err;
}

static int set_window(struct gate *g, const struct cfs_gate_ranges __user *from)
{
	struct cfs_gate_ranges *w = memdup_user(from, sizeof(*w));
	int err;

	if (IS_ERR(w))
		return PTR_ERR(w);
	err = w->n > CFS_GATE_RANGES_MAX ? -EINVAL : 0;
	for (u32 i = 0; !err && i < w->n; i++)
		if (w->range[i].off >= w->range[i].end || (i && w->range[i].off <= w->range[i - 1].end))
			err = -EINVAL;
	if (!err) {
		down_write(&g->sem);
		spin_lock(&g->lock);
		g->window = *w;
		spin_unlock(&g->lock);
		up_write(&g->sem);
		wake_up_all(&g->wait);
	}
	kfree(w);
	return err;
}

static int get_wanted(struct gate *g, struct cfs_gate_ranges __user *to)
{
	struct cfs_gate_ranges *spans = kzalloc(sizeof(*spans), GFP_KERNEL);
	const struct waiter *w;
	int err;

	if (!spans)
		return -ENOMEM;
	spin_lock(&g->lock);
	list_for_each_entry(w, &g->waiters, link)
		if (spans->n < CFS_GATE_RANGES_MAX && w->span.off < w->span.end)
			spans->range[spans->n++] = w->span;
	spin_unlock(&g->lock);
	err = copy_to_user(to, spans, sizeof(*spans)) ? -EFAULT : 0;
	kfree(spans);
	return err;
}

/* ---- a gate's descriptor ------------------------------------------------------------------------------------------------------ */
static long gate_ioctl(struct file *file, unsigned int cmd, unsigned long arg)
{
	struct gate *g = gate_of(file_inode(file));
	struct cfs_gate_synced synced;
	struct cfs_gate_open o;
	void __user *p = (void __user *)arg;
	struct cfs_gate_failure failure = {};

	if (file->f_mode & FMODE_BACKING)
		return -ENOTTY;
	switch (cmd) {
	case CFS_GATE_OPEN:
		if (copy_from_user(&o, p, sizeof(o)))
			return -EFAULT;
		if (!o.mode || o.mode > CFS_GATE_WRITE)
			return -EINVAL;
		down_write(&g->sem);
		if (o.mode < g->mode)	/* what was stored to must not be stored to again */
			zap_all(g);
		WRITE_ONCE(g->budget, o.budget);
		WRITE_ONCE(g->mode, o.mode);
		up_write(&g->sem);
		wake_up_all(&g->wait);
		want_again(g);
		return 0;
	case CFS_GATE_CLOSE:
	case CFS_GATE_TAKE:
	case CFS_GATE_MORE:
		return take(g, cmd, p);
	case CFS_GATE_SYNCED:
		if (copy_from_user(&synced, p, sizeof(synced)))
			return -EFAULT;
		WRITE_ONCE(g->sync_err, synced.err);
		smp_wmb();	/* before who waits sees that it is meant */
		WRITE_ONCE(g->synced, synced.sync);
		wake_up_all(&g->wait);
		return 0;
	case CFS_GATE_FAIL:
		return copy_from_user(&failure.err, p, sizeof(failure.err)) ? -EFAULT : fail_waiters(g, failure);
	case CFS_GATE_FAIL_RANGE:
		return copy_from_user(&failure, p, sizeof(failure)) ? -EFAULT : fail_waiters(g, failure);
	case CFS_GATE_WINDOW:
		return set_window(g, p);
	case CFS_GATE_WANTED:
		return get_wanted(g, p);
	case CFS_GATE_MAPPINGS:
		return put_user((u32)atomic_read(&g->detached_maps), (u32 __user *)p);
	}
	return -ENOTTY;
}

/* by FUSE, once for each open file */
static int gate_open(struct inode *inode, struct file *file)
{
	struct file *real = real_open(gate_of(inode), file->f_flags);

	if (IS_ERR(real))
		return PTR_ERR(real);
	file->private_data = real;
	file->f_mode |= FMODE_CAN_ODIRECT | FMODE_NOWAIT;
	return 0;
}

static int gate_release(struct inode *inode, struct file *file)
{
	fput(file->private_data);
	return 0;
}

/* FUSE sends fsync to the client; this one says that the cache file is on its disk */
static int gate_fsync(struct file *file, loff_t start, loff_t end, int datasync)
{
	return vfs_fsync_range(file->private_data, start, end, datasync);
}

static const struct file_operations gate_fops = {
	.owner = THIS_MODULE,
	.open = gate_open,
	.release = gate_release,
	.read_iter = gate_read_iter,
	.write_iter = gate_write_iter,
	.splice_read = copy_splice_read,	/* no page of the real file leaves the gate */
	.splice_write = iter_file_splice_write,
	.mmap = cfs_gate_mmap,
	.fsync = gate_fsync,
	.llseek = noop_llseek,
	.unlocked_ioctl = gate_ioctl,
};

/* ---- the device --------------------------------------------------------------------------------------------------------------- */
static void set_expire(struct work_struct *work)
{
	struct gate_set *set = container_of(work, struct gate_set, expire);
	struct gate *g;

	mutex_lock(&set->lock);
	list_for_each_entry(g, &set->gates, link) {
		if (set_alive(set))	/* what is mapped from now on is right again; what was before we come to later */
			break;
		down_write(&g->sem);
		zap_all(g);
		up_write(&g->sem);
	}
	mutex_unlock(&set->lock);
}

static enum hrtimer_restart set_timer(struct hrtimer *timer)
{
	queue_work(system_highpri_wq, &container_of(timer, struct gate_set, timer)->expire);
	return HRTIMER_NORESTART;
}

static void set_deadline(struct gate_set *set, u64 ns)
{
	struct gate *g;

	mutex_lock(&set->lock);
	WRITE_ONCE(set->deadline, ns);
	if (ns)
		hrtimer_start(&set->timer, ns_to_ktime(ns), HRTIMER_MODE_ABS);
	smp_mb();	/* with wait_open(): the waiter sees the deadline, or is seen */
	list_for_each_entry(g, &set->gates, link)
		if (atomic_read(&g->waiting[CFS_GATE_READ]) || atomic_read(&g->waiting[CFS_GATE_WRITE]))
			wake_up_all(&g->wait);
	mutex_unlock(&set->lock);
	if (!ns) {
		hrtimer_cancel(&set->timer);
		set_expire(&set->expire);
	}
}

static long gate_new(struct gate_set *set, const struct cfs_gate_new *n)
{
	CLASS(fd, real)(n->fd);
	struct inode *inode;
	struct file *file;
	struct gate *g;
	int fd;

	if (fd_empty(real))
		return -EBADF;
	file = fd_file(real);
	if (!S_ISREG(file_inode(file)->i_mode) || (file->f_mode & (FMODE_READ | FMODE_WRITE)) != (FMODE_READ | FMODE_WRITE) ||
	    !file->f_op->read_iter || !file->f_op->write_iter || IS_DAX(file_inode(file)))	/* DAX has no pages to map */
		return -EINVAL;
	if (file_inode(file)->i_sb->s_stack_depth || file_inode(file)->i_sb == mnt->mnt_sb)
		return -ELOOP;
	inode = new_inode(mnt->mnt_sb);
	if (!inode)
		return -ENOMEM;
	g = gate_of(inode);
	mutex_lock(&set->lock);
	if (set->n_gates == CFS_GATE_GATES_MAX) {
		mutex_unlock(&set->lock);
		iput(inode);
		return -ENOSPC;
	}
	set->n_gates++;
	list_add_tail(&g->link, &set->gates);
	mutex_unlock(&set->lock);
	refcount_inc(&set->refs);
	g->set = set;
	__module_get(THIS_MODULE);
	g->cookie = n->cookie;
	g->real_path = file->f_path;
	path_get(&g->real_path);
	g->mapping = file->f_mapping;
	cfs_gate_limit_folios(g->mapping);
	g->cred = get_current_cred();
	inode->i_ino = get_next_ino();
	inode->i_mode = S_IFREG | 0600;
	inode->i_fop = &gate_fops;
	fd = get_unused_fd_flags(O_CLOEXEC);
	if (fd < 0) {
		iput(inode);
		return fd;
	}
	file = alloc_file_pseudo(inode, mnt, "gate", O_RDWR | O_LARGEFILE, &gate_fops);
	if (IS_ERR(file)) {
		put_unused_fd(fd);
		iput(inode);
		return PTR_ERR(file);
	}
	__module_get(THIS_MODULE);	/* for f_op: fput() will let go of it */
	file->f_mode |= FMODE_LSEEK | FMODE_PREAD | FMODE_PWRITE;
	file->private_data = get_file(fd_file(real));
	fd_install(fd, file);
	return fd;
}

static long dev_ioctl(struct file *file, unsigned int cmd, unsigned long arg)
{
	struct gate_set *set = file->private_data;
	void __user *p = (void __user *)arg;
	struct cfs_gate_new n;
	u64 ns;

	switch (cmd) {
	case CFS_GATE_ABI:
		return put_user(CFS_GATE_ABI_NOW, (u32 __user *)p);
	case CFS_GATE_NEW:
		return copy_from_user(&n, p, sizeof(n)) ? -EFAULT : gate_new(set, &n);
	case CFS_GATE_DEADLINE:
		if (copy_from_user(&ns, p, sizeof(ns)))
			return -EFAULT;
		set_deadline(set, ns);
		return 0;
	}
	return -ENOTTY;
}

static ssize_t dev_read(struct file *file, char __user *buf, size_t len, loff_t *pos)
{
	struct gate_set *set = file->private_data;
	size_t done = 0;

	while (len - done >= sizeof(struct cfs_gate_event)) {
		struct cfs_gate_event ev = { 0 };
		struct gate *g;

		spin_lock(&set->ev_lock);
		g = list_first_entry_or_null(&set->events, struct gate, ev_link);
		if (g) {
			list_del_init(&g->ev_link);
			ev.cookie = g->cookie;
			ev.what = g->ev;
			g->ev = 0;
		}
		spin_unlock(&set->ev_lock);
		if (g) {
			if (copy_to_user(buf + done, &ev, sizeof(ev)))
				return -EFAULT;
			done += sizeof(ev);
			continue;
		}
		if (done)
			break;
		if (file->f_flags & O_NONBLOCK)
			return -EAGAIN;
		if (wait_event_interruptible(set->ev_wait, !list_empty(&set->events)))
			return -ERESTARTSYS;
	}
	return done;
}

static __poll_t dev_poll(struct file *file, poll_table *wait)
{
	struct gate_set *set = file->private_data;

	poll_wait(file, &set->ev_wait, wait);
	return list_empty(&set->events) ? 0 : EPOLLIN | EPOLLRDNORM;
}

static int dev_open(struct inode *inode, struct file *file)
{
	struct gate_set *set;

	if (!capable(CAP_SYS_ADMIN))	/* as FUSE passthrough itself */
		return -EPERM;
	set = kzalloc(sizeof(*set), GFP_KERNEL);
	if (!set)
		return -ENOMEM;
	refcount_set(&set->refs, 1);
	mutex_init(&set->lock);
	INIT_LIST_HEAD(&set->gates);
#ifdef HAVE_HRTIMER_SETUP
	hrtimer_setup(&set->timer, set_timer, CLOCK_BOOTTIME, HRTIMER_MODE_ABS);
#else
	hrtimer_init(&set->timer, CLOCK_BOOTTIME, HRTIMER_MODE_ABS);
	set->timer.function = set_timer;
#endif
	INIT_WORK(&set->expire, set_expire);
	spin_lock_init(&set->ev_lock);
	INIT_LIST_HEAD(&set->events);
	init_waitqueue_head(&set->ev_wait);
	file->private_data = set;
	return 0;
}

static int dev_release(struct inode *inode, struct file *file)
{
	struct gate_set *set = file->private_data;
	struct gate *g;

	hrtimer_cancel(&set->timer);
	cancel_work_sync(&set->expire);
	mutex_lock(&set->lock);
	spin_lock(&set->ev_lock);
	WRITE_ONCE(set->dead, true);
	spin_unlock(&set->ev_lock);
	WRITE_ONCE(set->deadline, 0);
	list_for_each_entry(g, &set->gates, link) {
		shut(g);
		wake_up_all(&g->wait);
	}
	mutex_unlock(&set->lock);
	set_put(set);
	return 0;
}

static const struct file_operations dev_fops = {
	.owner = THIS_MODULE,
	.open = dev_open,
	.release = dev_release,
	.read = dev_read,
	.poll = dev_poll,
	.unlocked_ioctl = dev_ioctl,
	.llseek = noop_llseek,
};

static struct miscdevice dev = {
	.minor = MISC_DYNAMIC_MINOR,
	.name = "claudefs_gate",
	.fops = &dev_fops,
	.mode = 0600,
};

/* ---- the file system ------------------------------------------------------------------------------------------------------------ */
static struct inode *gate_alloc_inode(struct super_block *sb)
{
	struct gate *g = alloc_inode_sb(sb, gate_cache, GFP_KERNEL);

	if (!g)
		return NULL;
	memset((char *)g + sizeof(g->inode), 0, sizeof(*g) - sizeof(g->inode));
	INIT_LIST_HEAD(&g->link);
	INIT_LIST_HEAD(&g->ev_link);
	INIT_LIST_HEAD(&g->waiters);
	g->window.n = 1;
	g->window.range[0].end = U64_MAX;
	init_rwsem(&g->sem);
	init_waitqueue_head(&g->wait);
	spin_lock_init(&g->lock);
	cfs_gate_ranges_init(&g->ranges);
	g->store_from = ULONG_MAX;
	return &g->inode;
}

/* after a grace period: see rcu_barrier() below */
static void gate_free_inode(struct inode *inode)
{
	bool counted = gate_of(inode)->set;	/* all but the root's */

	kmem_cache_free(gate_cache, gate_of(inode));
	if (counted)
		module_put(THIS_MODULE);
}

/* no file, no mapping and no operation is left */
static void gate_evict_inode(struct inode *inode)
{
	struct gate *g = gate_of(inode);
	struct gate_set *set = g->set;

	truncate_inode_pages_final(&inode->i_data);
	clear_inode(inode);
	if (!set)
		return;
	mutex_lock(&set->lock);
	list_del(&g->link);
	set->n_gates--;
	mutex_unlock(&set->lock);
	spin_lock(&set->ev_lock);
	list_del_init(&g->ev_link);
	spin_unlock(&set->ev_lock);
	cfs_gate_ranges_free(&g->ranges);
	path_put(&g->real_path);
	put_cred(g->cred);
	set_put(set);
}

static const struct super_operations gate_sops = {
	.alloc_inode = gate_alloc_inode,
	.free_inode = gate_free_inode,
	.evict_inode = gate_evict_inode,
	.statfs = simple_statfs,
};

static int gate_fill_super(struct super_block *sb, struct fs_context *fc)
{
	struct inode *root;

	sb->s_maxbytes = MAX_LFS_FILESIZE;
	sb->s_blocksize = PAGE_SIZE;
	sb->s_blocksize_bits = PAGE_SHIFT;
	sb->s_magic = GATE_MAGIC;
	sb->s_op = &gate_sops;
	sb->s_time_gran = 1;
	root = new_inode(sb);
	if (!root)
		return -ENOMEM;
	root->i_ino = 1;
	root->i_mode = S_IFDIR | 0500;
	sb->s_root = d_make_root(root);
	return sb->s_root ? 0 : -ENOMEM;
}

static int gate_get_tree(struct fs_context *fc)
{
	return get_tree_single(fc, gate_fill_super);
}

static int gate_init_context(struct fs_context *fc)
{
	static const struct fs_context_operations ops = { .get_tree = gate_get_tree };

	fc->ops = &ops;
	return 0;
}

/* without an owner: our own mount would hold the module for ever */
static struct file_system_type gate_fs = {
	.name = "claudefs_gate",
	.init_fs_context = gate_init_context,
	.kill_sb = kill_anon_super,
};

/*
 * FUSE takes no backing file from a superblock that the kernel has made for its own files. So this is
 * an ordinary one, and only its mount is internal, which makes the last unmount synchronous.
 */
static struct vfsmount *gate_mount(void)
{
	struct fs_context *fc = fs_context_for_mount(&gate_fs, 0);
	struct vfsmount *mounted;
	int err;

	if (IS_ERR(fc))
		return ERR_CAST(fc);
	err = vfs_get_tree(fc);
	if (!err)
		up_write(&fc->root->d_sb->s_umount);
	mounted = err ? ERR_PTR(err) : kern_mount(&gate_fs);
	put_fs_context(fc);
	return mounted;
}

static void gate_once(void *g)
{
	inode_init_once(&((struct gate *)g)->inode);
}

static int __init claudefs_gate_init(void)
{
	int err = cfs_check_kernel();

	if (err)
		return err;
	gate_cache = kmem_cache_create("claudefs_gate", sizeof(struct gate), 0, SLAB_ACCOUNT, gate_once);
	if (!gate_cache)
		return -ENOMEM;
	mnt = gate_mount();
	if (IS_ERR(mnt)) {
		err = PTR_ERR(mnt);
		goto fail_cache;
	}
	err = misc_register(&dev);
	if (err)
		goto fail_mnt;
	return 0;
fail_mnt:
	kern_unmount(mnt);
fail_cache:
	kmem_cache_destroy(gate_cache);
	return err;
}

static void __exit claudefs_gate_exit(void)
{
	misc_deregister(&dev);
	kern_unmount(mnt);
	synchronize_rcu_tasks();	/* the ends of functions that have let go of what held us */
	rcu_barrier();		/* inodes are freed after a grace period, and the last one has let us go */
	kmem_cache_destroy(gate_cache);
}

module_init(claudefs_gate_init);
module_exit(claudefs_gate_exit);
MODULE_LICENSE("GPL");
MODULE_AUTHOR("The ClaudeFS authors");
MODULE_DESCRIPTION("Backing files for FUSE passthrough that can be taken back");
MODULE_VERSION(CFS_MODULE_VERSION);
