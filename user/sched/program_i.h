/* SPDX-License-Identifier: MIT */
/*
 * program_i.h - one instance of bpf/meta_sched.bpf.c in the kernel, and the reasons for which a
 * machine may refuse it. Its link is not pinned, so the scheduler ends with the process.
 * Functions that take @why fill it with one line when they fail.
 */
#ifndef CFS_SCHED_PROGRAM_I_H
#define CFS_SCHED_PROGRAM_I_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_sched_program;

enum cfs_sched_program_state {
	CFS_SCHED_RUNNING,
	CFS_SCHED_INTERRUPTED, /* the kernel asks for a reload, after a CPU hotplug */
	CFS_SCHED_ENDED, /* by an error, the watchdog or the administrator */
};

/* The checks that need no load: the build, the kernel, and other schedulers. 0 or -errno. */
int cfs_sched_check_machine(char *why, size_t size);
/* Changes with each CPU hotplug. */
uint64_t cfs_sched_hotplug_count(void);

int cfs_sched_program_load(char *why, size_t size, struct cfs_sched_program **ret_program);
/* Marks a metadata thread. Returns 0 or -errno. */
int cfs_sched_program_mark(struct cfs_sched_program *program, int thread_pidfd);
/* Takes over the machine. */
int cfs_sched_program_attach(struct cfs_sched_program *program, char *why, size_t size);
/* Unless it is running, @why gets the kernel's reason. */
enum cfs_sched_program_state cfs_sched_program_state(const struct cfs_sched_program *program,
						     char *why, size_t size);
void cfs_sched_program_destroy(struct cfs_sched_program *program);

#endif
