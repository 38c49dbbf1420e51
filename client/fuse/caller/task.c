// SPDX-License-Identifier: MIT
/* task.c - see task.h and proc(5). */
#include "client/fuse/caller/task.h"

#include "base/base.h"
#include "base/proc.h"
#include "client/fuse/caller/caller.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STAT_FIELD_NAME 2
#define STAT_FIELD_FLAGS 9
#define STAT_FIELD_UTIME 14 /* followed by stime */

static bool in_read_only_call(uint32_t tid)
{
	struct cfs_syscall call;

	if (!cfs_caller_syscall(tid, 0, &call))
		return false;
	switch (call.number) {
	case SYS_openat:
		return !(call.args[2] & (O_ACCMODE | O_CREAT | O_TRUNC));
#ifdef SYS_stat
	case SYS_stat:
	case SYS_lstat:
	case SYS_access:
	case SYS_readlink:
#endif
	case SYS_newfstatat:
	case SYS_statx:
	case SYS_faccessat:
	case SYS_faccessat2:
	case SYS_readlinkat:
	case SYS_chdir:
	case SYS_execve:
		return true;
	default:
		return false;
	}
}

enum cfs_task_activity cfs_task_activity(uint32_t tid)
{
	char stack[4096];

	if (!cfs_proc_read(tid, "stack", stack, sizeof(stack)))
		return in_read_only_call(tid) ? CFS_TASK_WALKING : CFS_TASK_UNKNOWN;
	/* The stack of a thread that has not gone to sleep yet is empty or incomplete. */
	if (!strstr(stack, " fuse_"))
		return CFS_TASK_UNKNOWN;
	if (strstr(stack, " link_path_walk"))
		return CFS_TASK_WALKING;
	/* nfsd and overlayfs call lookup_one*() both with and without the directory lock. */
	return strstr(stack, " lookup_one") ? CFS_TASK_UNKNOWN : CFS_TASK_OTHER;
}

/* The sum of @n consecutive fields of the thread's stat file, or 0. */
static uint64_t sum_fields(uint32_t tid, int first, int n)
{
	char stat[512];
	char *at = cfs_proc_read(tid, "stat", stat, sizeof(stat)) ? strrchr(stat, ')') : NULL;
	uint64_t sum = 0;

	for (int field = STAT_FIELD_NAME; at && field < first; field++)
		at = strchr(at + 1, ' ');
	while (at && n--)
		sum += strtoull(at, &at, 10);
	return sum;
}

uint32_t cfs_task_flags(uint32_t tid)
{
	return (uint32_t)sum_fields(tid, STAT_FIELD_FLAGS, 1);
}

/* The stat file would wait for a lock that execve(2) holds during its requests. */
enum cfs_task_state cfs_task_state(uint32_t tid)
{
	static const char key[] = "\nState:\t";
	char status[256];
	const char *line =
		cfs_proc_read(tid, "status", status, sizeof(status)) ? strstr(status, key) : NULL;

	switch (line ? line[strlen(key)] : '\0') {
	case 'R':
		return CFS_TASK_RUNNABLE;
	case 'D':
		return CFS_TASK_BLOCKED;
	case 'S':
		return CFS_TASK_SLEEPING;
	default:
		return CFS_TASK_INACTIVE;
	}
}

bool cfs_task_proc_is_own(void)
{
	char pid[16] = "";

	return readlink("/proc/self", pid, sizeof(pid) - 1) > 0 &&
	       strtol(pid, NULL, 10) == getpid();
}

bool cfs_task_is_own(uint32_t tid)
{
	return !tgkill(getpid(), (pid_t)tid, 0);
}

bool cfs_task_is_blocked(uint32_t tid)
{
	return cfs_task_state(tid) == CFS_TASK_BLOCKED;
}

bool cfs_task_awaits_page(uint32_t tid)
{
	char stack[4096];

	return cfs_proc_read(tid, "stack", stack, sizeof(stack)) && strstr(stack, "_bit_common") &&
	       !strstr(stack, " filemap_read_folio");
}

bool cfs_task_awaits_cache(uint32_t tid)
{
	char stack[4096];

	return cfs_proc_read(tid, "stack", stack, sizeof(stack)) && strstr(stack, " fuse_") &&
	       (strstr(stack, " d_alloc_parallel") || strstr(stack, " iget5_locked") ||
		strstr(stack, " try_to_free_"));
}

bool cfs_task_may_drop_pages(uint32_t tid)
{
	char stack[4096];

	/* The stack of a thread that has woken up is empty or incomplete. */
	return !cfs_proc_read(tid, "stack", stack, sizeof(stack)) || strstr(stack, " truncate_") ||
	       strstr(stack, " invalidate_inode_pages2") ||
	       cfs_task_state(tid) == CFS_TASK_RUNNABLE;
}

uint64_t cfs_task_cpu_ns(uint32_t tid)
{
	char text[96];

	if (cfs_proc_read(tid, "schedstat", text, sizeof(text)) && text[0] != '0')
		return strtoull(text, NULL, 10);
	return sum_fields(tid, STAT_FIELD_UTIME, 2) *
	       (CFS_NSEC_PER_SEC / (uint64_t)sysconf(_SC_CLK_TCK));
}
