/* SPDX-License-Identifier: MIT */
/*
 * sched.h - the server's sched_ext scheduler, which runs the metadata threads before all other
 * threads of the machine. No thread's scheduling policy is changed.
 *
 * A supervisor thread reloads the scheduler after a CPU hotplug, and looks for CPU limits. Between
 * cfs_sched_start() and cfs_sched_stop(), any thread may call the functions, and none of them waits
 * for a reload.
 */
#ifndef CFS_SCHED_SCHED_H
#define CFS_SCHED_SCHED_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define CFS_SCHED_TEXT_MAX 320
#define CFS_SCHED_THREADS_MAX 128

struct cfs_sched;

enum cfs_sched_mode {
	CFS_SCHED_AUTO, /* off: only the administrator knows whether the machine is dedicated */
	CFS_SCHED_EXT,
	CFS_SCHED_OFF,
};

struct cfs_sched_status {
	char state[CFS_SCHED_TEXT_MAX]; /* "ext", or "off: " and the reason */
	char warning[CFS_SCHED_TEXT_MAX]; /* empty, or about a CPU limit that is not enforced */
};

/* "auto", "ext", "off"; false for anything else */
bool cfs_sched_mode_parse(const char *word, enum cfs_sched_mode *ret_mode);

/**
 * cfs_sched_possible() - whether this process could start the scheduler now
 * @why: otherwise gets the cause; if a scheduler is running, that includes its name
 *
 * Loads the programs into the kernel without attaching them, so nothing is scheduled differently.
 */
bool cfs_sched_possible(char *why, size_t size);

/**
 * cfs_sched_start() - with CFS_SCHED_EXT, start the scheduler; the caller is a metadata thread
 * @ret_s: also set in the other modes, for cfs_sched_status()
 *
 * Returns 0, or a negative errno and one line in @why.
 */
int cfs_sched_start(enum cfs_sched_mode mode, char *why, size_t why_size, struct cfs_sched **ret_s);

/*
 * Makes thread @tid (0: the caller) and its io_uring workers metadata threads. Returns 0, also
 * without a scheduler, or a negative errno: -ENOSPC after CFS_SCHED_THREADS_MAX threads.
 */
int cfs_sched_add_meta_thread(struct cfs_sched *s, pid_t tid);

/* NULL is "off". */
void cfs_sched_status(struct cfs_sched *s, struct cfs_sched_status *ret_status);

/* Ends the scheduler and frees @s, which may be NULL. */
void cfs_sched_stop(struct cfs_sched *s);

#endif
