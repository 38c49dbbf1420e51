/* SPDX-License-Identifier: MIT */
/*
 * sched_shared.h - the map values that the scheduler, bpf/meta_sched.bpf.c, shares with its loader
 * in user/sched. Compiled by both compilers; no pointers.
 */
#ifndef CLAUDEFS_SCHED_SHARED_H
#define CLAUDEFS_SCHED_SHARED_H

#include <linux/types.h>

#define CFS_SCHED_EXIT_TEXT 160

/* The only value of the map cfs_scx_exit. */
struct cfs_sched_exit {
	__u64 code; /* enum scx_exit_code */
	__u32 kind; /* enum scx_exit_kind; 0 until the kernel ends the scheduler */
	__u32 pad;
	char text[CFS_SCHED_EXIT_TEXT];
};

_Static_assert(sizeof(struct cfs_sched_exit) == 176, "shared with BPF");

#endif
