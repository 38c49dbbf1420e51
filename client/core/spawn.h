/* SPDX-License-Identifier: MIT */
/* spawn.h - threads that start on demand, possibly from a thread of a library user. */
#ifndef CFS_CLIENT_CORE_SPAWN_H
#define CFS_CLIENT_CORE_SPAWN_H

#include <pthread.h>
#include <signal.h>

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

#endif
