/* SPDX-License-Identifier: MIT */
/*
 * task.h - the scheduling state of the thread behind a FUSE request. Thread-safe, and too slow for
 * hot paths. A tid of 0 is a caller outside the daemon's pid namespace.
 */
#ifndef CFS_CLIENT_TASK_H
#define CFS_CLIENT_TASK_H

#include <stdbool.h>
#include <stdint.h>

enum cfs_task_activity {
	CFS_TASK_UNKNOWN,
	CFS_TASK_WALKING, /* resolving a path, so it holds no directory lock */
	CFS_TASK_OTHER,
};

/* Why the thread waits: from its kernel stack or, without CAP_SYS_ADMIN, from its system call. */
enum cfs_task_activity cfs_task_activity(uint32_t tid);

enum cfs_task_state {
	CFS_TASK_RUNNABLE,
	CFS_TASK_SLEEPING, /* interruptibly */
	CFS_TASK_BLOCKED, /* uninterruptibly */
	CFS_TASK_INACTIVE, /* stopped, idle or gone */
};

/* Whether /proc numbers threads as the daemon's PID namespace does. */
bool cfs_task_proc_is_own(void);

enum cfs_task_state cfs_task_state(uint32_t tid);
bool cfs_task_is_blocked(uint32_t tid);
/* The kernel's PF_* flags of the thread; 0 if they are unknown. */
uint32_t cfs_task_flags(uint32_t tid);
/* A thread of the daemon: a size probe. It acts for a READ, so it must not wait for pages. */
bool cfs_task_is_own(uint32_t tid);

/* True if its stack shows that it waits for a page, as after read-ahead, and not for a reply. */
bool cfs_task_awaits_page(uint32_t tid);

/* Of a blocked thread: true if its stack shows FUSE waiting for a dentry, an inode or memory. */
bool cfs_task_awaits_cache(uint32_t tid);

/* Of a blocked thread: false if its stack shows that it neither truncates nor invalidates pages. */
bool cfs_task_may_drop_pages(uint32_t tid);

/* The thread's CPU time at its last tick or context switch. 0 if unknown. */
uint64_t cfs_task_cpu_ns(uint32_t tid);

#endif
