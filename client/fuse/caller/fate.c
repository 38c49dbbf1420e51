// SPDX-License-Identifier: MIT
/* fate.c - see fate.h, proc(5) and signal(7). */
#include "client/fuse/caller/fate.h"

#include "client/core/client.h"
#include "client/fuse/caller/task.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SIGNAL_BIT(signal) (1ULL << ((signal) - 1))
/* By default these are ignored, or only stop the process. */
#define HARMLESS_SIGNALS                                                                         \
	(SIGNAL_BIT(SIGCHLD) | SIGNAL_BIT(SIGCONT) | SIGNAL_BIT(SIGURG) | SIGNAL_BIT(SIGWINCH) | \
	 SIGNAL_BIT(SIGSTOP) | SIGNAL_BIT(SIGTSTP) | SIGNAL_BIT(SIGTTIN) | SIGNAL_BIT(SIGTTOU))

enum { PF_EXITING = 0x4, PF_SIGNALED = 0x400 }; /* of include/linux/sched.h */

/* The hexadecimal value of @line if it starts with @key, and otherwise 0. */
static uint64_t field(const char *line, const char *key)
{
	return strncmp(line, key, strlen(key)) != 0 ? 0 : strtoull(line + strlen(key), NULL, 16);
}

static bool has_fatal_signal(FILE *status)
{
	uint64_t pending = 0, survived = HARMLESS_SIGNALS;
	char *line = NULL;
	size_t size = 0;

	while (getline(&line, &size, status) > 0) {
		pending |= field(line, "SigPnd:") | field(line, "ShdPnd:");
		survived |=
			field(line, "SigBlk:") | field(line, "SigIgn:") | field(line, "SigCgt:");
		if (field(line, "TracerPid:")) /* a debugger can suppress any other signal */
			survived |= ~SIGNAL_BIT(SIGKILL);
	}
	free(line);
	return pending & ~survived;
}

/* A killed thread closes its files after it has taken the signal, so none is pending then. */
static bool is_exiting(uint32_t tid, bool interrupted)
{
	const uint32_t flags = cfs_task_flags(tid);

	return flags & PF_EXITING && (interrupted || flags & PF_SIGNALED);
}

bool cfs_caller_gives_up(uint32_t tid, uint64_t interrupted_ns)
{
	char path[32];
	FILE *status;
	bool dying;

	snprintf(path, sizeof(path), "/proc/%u/status", tid);
	status = fopen(path, "re");
	if (!status)
		return interrupted_ns && errno != EMFILE && errno != ENFILE && errno != ENOMEM &&
		       cfs_boot_ns() >=
			       interrupted_ns + CFS_UNSEEN_CALLER_WAIT_S * CFS_NSEC_PER_SEC;
	dying = has_fatal_signal(status);
	fclose(status);
	return dying || is_exiting(tid, interrupted_ns);
}

bool cfs_caller_is_gone(uint32_t tid)
{
	return tid && kill((pid_t)tid, 0) && errno == ESRCH;
}
