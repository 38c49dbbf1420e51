/* SPDX-License-Identifier: MIT */
/* spawn.h - threads that start on demand, possibly from a thread of a library user. */
#ifndef CFS_CLIENT_CORE_SPAWN_H
#define CFS_CLIENT_CORE_SPAWN_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <time.h>

/* The new thread receives no asynchronous signals. Returns 0 or -errno. */
static inline int cfs_spawn(void *(*fn)(void *arg), void *arg, pthread_t *ret_thread)
{
	sigset_t blocked, old;
	int rc;

	sigfillset(&blocked);
	sigdelset(&blocked, SIGBUS);
	sigdelset(&blocked, SIGSEGV);
	pthread_sigmask(SIG_BLOCK, &blocked, &old);
	rc = -pthread_create(ret_thread, NULL, fn, arg);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	return rc;
}

/* Joins @thread if it ends within @seconds, and returns whether it did. */
static inline bool cfs_join_within(pthread_t thread, unsigned seconds)
{
	struct timespec until;

#ifdef __SANITIZE_THREAD__ /* it misses pthread_clockjoin_np(), and exits when the ID is reused */
	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += seconds;
	return !pthread_timedjoin_np(thread, NULL, &until);
#else
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += seconds;
	return !pthread_clockjoin_np(thread, NULL, CLOCK_MONOTONIC, &until);
#endif
}

#endif
