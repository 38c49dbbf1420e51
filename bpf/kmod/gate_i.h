/* SPDX-License-Identifier: GPL-2.0 */
/* gate_i.h - what the files of the module claudefs_gate share. gate_core.c explains the design. */
#ifndef CLAUDEFS_GATE_I_H
#define CLAUDEFS_GATE_I_H

#include <linux/fs.h>
#include <linux/mm.h>
#include <linux/mutex.h>
#include <linux/rbtree.h>
#include <linux/wait.h>

#include "claudefs_gate.h"
#include "have.h"

/* The bytes that were written through a gate, exactly: gate_ranges.c. */
struct gate_ranges {
	struct mutex lock;
	struct rb_root recent; /* since the last collection; ordered, and apart */
	unsigned int n_recent;
	struct list_head collected; /* not yet read by the client */
};

struct gate {
	struct inode inode;
	struct gate_set *set;
	struct list_head link; /* set->lock */
	u64 cookie;
	struct path real_path;
	struct address_space *mapping; /* the real file's */
	const struct cred *cred; /* the creator's: the real file is opened with it */
	struct rw_semaphore sem; /* held for reading: inside */
	enum cfs_gate_mode mode; /* written under sem */
	u64 budget;
	wait_queue_head_t wait; /* for mode, deadline, budget, synced */
	atomic_t waiting[CFS_GATE_WRITE + 1];
	atomic_t retrying[CFS_GATE_WRITE + 1]; /* 1: a fault that had waited is about to retry */
	unsigned int unserved; /* consecutive shuts that came before the waiters got in */
	struct cfs_gate_failure failure; /* the latest one; this and its time are under the lock */
	unsigned long fail_jiffies;
	const struct task_struct *storer; /* whose store was last refused; only compared */
	atomic_t detached_maps; /* mappings that do not hold the user's open file */
	u32 ev; /* pending events */
	struct list_head ev_link;
	struct gate_ranges ranges;
	spinlock_t lock; /* all below */
	struct cfs_gate_ranges window; /* written under sem, too */
	struct list_head waiters;
	u64 written; /* bytes charged to the budget since the last collection */
	u64 mtime; /* these three are reported in struct cfs_gate_taken */
	u64 sync;
	bool kill;
	pgoff_t store_from, store_to; /* all writable page table entries are in [from, to) */
	u64 synced;
	int sync_err;
};

static inline struct gate *gate_of(const struct inode *inode)
{
	return container_of(inode, struct gate, inode);
}

/* ---- gate_core.c ---- */
/* Queues events for the client. */
void cfs_gate_tell(struct gate *g, u32 what);
/*
 * Enters for a page fault, waiting if necessary. 0: inside, and the aligned CFS_GATE_SPAN bytes
 * around the page are in the window. Otherwise the fault's result; after VM_FAULT_RETRY the
 * mapping may be gone.
 */
vm_fault_t cfs_gate_enter_fault(struct gate *g, struct vm_fault *vmf);
/* A fault also maps the cached pages of an aligned block of this size, if that is in the window. */
#define AROUND_PAGES ((unsigned long)DIV_ROUND_UP(SZ_128K, PAGE_SIZE))
bool cfs_gate_may_map_around(const struct gate *g, pgoff_t index); /* inside */
/* Enters for loads from @span if that needs no sleep. */
bool cfs_gate_try_load(struct gate *g, struct cfs_gate_range span);
/* Enters for a store into a mapped page. False: unmap it, and the caller's next fault waits. */
bool cfs_gate_enter_store(struct gate *g);
void cfs_gate_leave(struct gate *g);
/* Inside: [off, end) was written, which costs @charge bytes of the budget. */
void cfs_gate_record(struct gate *g, u64 off, u64 end, u64 charge);
/* Waits until the client has made all writes durable. 0 or -errno. */
int cfs_gate_wait_synced(struct gate *g);

/* ---- gate_mmap.c ---- */
/* Prepares the real file of a new gate. */
void cfs_gate_limit_folios(struct address_space *mapping);
int cfs_gate_mmap(struct file *file, struct vm_area_struct *vma);

/* ---- gate_ranges.c: all of these may sleep ---- */
void cfs_gate_ranges_init(struct gate_ranges *ranges);
void cfs_gate_ranges_free(struct gate_ranges *ranges);
/* Cannot fail. True: it is the first range since the last collection. */
bool cfs_gate_ranges_add(struct gate_ranges *ranges, u64 off, u64 end);
/* Ends the current set of ranges, and queues them for cfs_gate_ranges_read(). */
void cfs_gate_ranges_collect(struct gate_ranges *ranges);
/* Completes @taken with the next collected ranges, and copies it out. -EFAULT loses no range. */
int cfs_gate_ranges_read(struct gate_ranges *ranges, struct cfs_gate_taken *taken,
			 struct cfs_gate_taken __user *to);

#endif
