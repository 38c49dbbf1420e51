// SPDX-License-Identifier: MIT
/*
 * process.c - see process.h. The shared client code assumes a daemon of its own. The linker
 * redirects the calls for which that matters to the __wrap_ functions here (mk/lib.mk).
 */
#include "client/lib/process.h"

#include "base/log.h"
#include "client/core/conns.h"
#include "net/send_buffer.h"

#include <claudefs/claudefs.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>

typedef int create_thread_fn(pthread_t *thread, const pthread_attr_t *attr, void *(*start)(void *),
			     void *arg);
typedef void assert_fail_fn(const char *expr, const char *file, int line, const char *func);

create_thread_fn __real_pthread_create, __wrap_pthread_create;
assert_fail_fn __real_cfs_assert_fail, __wrap_cfs_assert_fail;

static pthread_mutex_t log_lock = PTHREAD_MUTEX_INITIALIZER;
static unsigned n_connections, fork_depth;
static bool has_connected;

/* The threads that may have held the process-wide locks do not exist in the child. */
static void reset_in_child(void)
{
	pthread_mutex_init(&log_lock, NULL);
	cfs_log_reset_in_child();
	cfs_send_buffer_reset_in_child();
	cfs_conns_reset_in_child();
	n_connections = 0;
	fork_depth += has_connected;
}

unsigned cfs_process_fork_depth(void)
{
	return fork_depth;
}

__attribute__((constructor)) static void init_process(void)
{
	pthread_atfork(NULL, NULL, reset_in_child);
	claudefs_set_log(CLAUDEFS_LOG_NONE, NULL);
}

int claudefs_set_log(enum claudefs_log_level level, const char *path)
{
	int rc = 0;

	if ((unsigned)level > CLAUDEFS_LOG_DEBUG)
		return -EINVAL;
	pthread_mutex_lock(&log_lock);
	if (!path)
		cfs_log_set_level((enum cfs_log_level)level);
	else
		rc = n_connections ? -EBUSY :
				     cfs_log_init("claudefs", path, (enum cfs_log_level)level);
	pthread_mutex_unlock(&log_lock);
	return rc;
}

void cfs_process_add_connection(void)
{
	pthread_mutex_lock(&log_lock);
	n_connections++;
	has_connected = true;
	pthread_mutex_unlock(&log_lock);
}

void cfs_process_remove_connection(void)
{
	pthread_mutex_lock(&log_lock);
	n_connections--;
	pthread_mutex_unlock(&log_lock);
}

/* The application's signals must not be delivered to the library's threads. */
int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*start)(void *),
			  void *arg)
{
	sigset_t blocked, saved;
	int rc;

	sigfillset(&blocked);
	sigdelset(&blocked, SIGSEGV);
	sigdelset(&blocked, SIGBUS);
	pthread_sigmask(SIG_SETMASK, &blocked, &saved);
	rc = __real_pthread_create(thread, attr, start, arg);
	pthread_sigmask(SIG_SETMASK, &saved, NULL);
	return rc;
}

/* A failed assertion aborts the process, and says why even if logging is off. */
void __wrap_cfs_assert_fail(const char *expr, const char *file, int line, const char *func)
{
	cfs_log_set_level(CFS_LOG_ERR);
	__real_cfs_assert_fail(expr, file, line, func);
}
