/* SPDX-License-Identifier: MIT */
/*
 * caller.h - facts about the thread behind a request that FUSE does not send, from proc(5).
 *
 * Each function costs several system calls, so hot paths avoid them. Nothing is known of a thread
 * outside the client's PID namespace (@tid 0). Its system call also needs ptrace access.
 */
#ifndef CFS_CLIENT_CALLER_H
#define CFS_CLIENT_CALLER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A thread that has sent a request goes to sleep within this time, unless it is starved. */
#define CFS_CALLER_SLEEP_MS 500u

struct cfs_syscall {
	long number;
	unsigned long args[6];
};

/*
 * The system call in which @tid sleeps. False if unknown. While the thread is runnable, this waits
 * for @wait_ms and, unless that is 0, until the thread has run.
 */
bool cfs_caller_syscall(uint32_t tid, uint32_t wait_ms, struct cfs_syscall *ret_call);
/* The same without waiting. Returns 0, -EAGAIN while it runs, or -ESRCH if unknown. */
int cfs_caller_peek_syscall(uint32_t tid, struct cfs_syscall *ret_call);

/* Whether this system call changes the content of a file, other than by truncation. */
bool cfs_syscall_writes(long number);

/* Copies a system call's argument from @address. False unless all @size bytes were read. */
bool cfs_caller_read(uint32_t tid, unsigned long address, void *buf, size_t size);

/* Whether descriptor @fd of @tid refers to an inode with the number @ino. */
bool cfs_caller_has_open(uint32_t tid, unsigned fd, uint64_t ino);

/* The same on @device (major << 20 | minor): other mounts use the same inode numbers. */
bool cfs_caller_has_open_on(uint32_t tid, unsigned fd, uint32_t device, uint64_t ino);

/* The position and open(2) flags of descriptor @fd of @tid. False unless it refers to @ino. */
bool cfs_caller_position(uint32_t tid, unsigned fd, uint64_t ino, uint64_t *ret_position,
			 int *ret_flags);

/* A descriptor of @tid for @ino on @device, among its first 4,096, or -1. */
int cfs_caller_find_open(uint32_t tid, uint32_t device, uint64_t ino);

/* The id of the mount through which @tid calls ioctl(2) on the inode @ino. -1 if unknown. */
long cfs_caller_ioctl_mount(uint32_t tid, uint64_t ino);

/*
 * Whether @tid is a kernel thread. One system call decides it for most other threads. proc(5) does
 * not show the credentials with which a kernel thread acts for a user.
 */
bool cfs_caller_is_kernel(uint32_t tid);

/* Whether @tid has @capability (CAP_*) in the initial user namespace. False if unknown. */
bool cfs_caller_capable(uint32_t tid, unsigned capability);

/* Whether the file system user id of @tid is @uid. False if unknown. */
bool cfs_caller_is_user(uint32_t tid, uint32_t uid);

/* Whether @gid is the file system group or a supplementary group of @tid. False if unknown. */
bool cfs_caller_in_group(uint32_t tid, uint32_t gid);

/* The file system user and group ids of @tid. False if unknown. */
bool cfs_caller_ids(uint32_t tid, uint32_t *ret_uid, uint32_t *ret_gid);

/* Its supplementary groups. Returns their number, -ESRCH, or -E2BIG for more than @max (1024). */
int cfs_caller_groups(uint32_t tid, uint32_t *ret_groups, unsigned max);

#endif
