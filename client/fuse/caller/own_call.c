// SPDX-License-Identifier: MIT
/*
 * own_call.c - see own_call.h.
 *
 * The thread has a descriptor table of its own, because it would otherwise keep /dev/fuse open after
 * the daemon was killed. Sanitizers assume one table, which is why descriptors go through
 * syscall(2) here.
 */
#include "client/fuse/caller/own_call.h"

#include "base/cond.h"
#include "client/cache/numbering.h"
#include "client/core/chan.h"
#include "client/fs/op.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/kernel.h"
#include "client/fuse/caller/mounts.h"
#include "client/fuse/caller/task_wait.h"

#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CALLS_MAX 1024u /* abandoned ones included */
#define FILEID_INO64_GEN 0x81

enum route { ROUTE_HANDLE, ROUTE_DESCRIPTOR };

struct cfs_own_call {
	struct cfs_own_file file;
	uint64_t node;
	cfs_own_fn *fn;
	uint64_t arg;
	uint32_t device;
	enum route route;
	char path[PATH_MAX]; /* of a mount, or of the descriptor */
	int fd;
	unsigned refs; /* atomic */
	pthread_mutex_t lock; /* for the rest */
	pthread_cond_t answered;
	bool done;
	enum cfs_own_result answer;
};

static unsigned n_calls; /* atomic */

static void call_put(struct cfs_own_call *call)
{
	if (__atomic_sub_fetch(&call->refs, 1, __ATOMIC_ACQ_REL))
		return;
	pthread_cond_destroy(&call->answered);
	pthread_mutex_destroy(&call->lock);
	free(call);
	__atomic_sub_fetch(&n_calls, 1, __ATOMIC_RELAXED);
}

static void report(struct cfs_own_call *call, enum cfs_own_result answer, bool done)
{
	CFS_LOCKED(&call->lock);
	if (!call->done) {
		call->answer = answer;
		call->done = done;
	}
	pthread_cond_signal(&call->answered);
}

/* False unless @fd is in this file system. Sends no request. */
static bool cached_attr(const struct cfs_own_call *call, int fd, struct statx *ret)
{
	return !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, ret) &&
	       (ret->stx_dev_major << 20 | ret->stx_dev_minor) == call->device;
}

static int open_by_handle(const struct cfs_own_call *call)
{
	const uint64_t ino = call->node;
	const struct {
		uint32_t bytes, type, ino_high, ino_low, generation;
	} handle = { 3 * sizeof(uint32_t), FILEID_INO64_GEN, (uint32_t)(ino >> 32), (uint32_t)ino,
		     (uint32_t)call->file.generation };
	struct statx root;
	int fd = -1;

	if (unshare(CLONE_FS) || chdir(call->path))
		return -1;
	if (cached_attr(call, AT_FDCWD, &root))
		fd = (int)syscall(SYS_open_by_handle_at, AT_FDCWD, &handle, O_PATH);
	return chdir("/") ? -1 : fd;
}

static void *call_main(void *arg)
{
	enum cfs_own_result answer = CFS_OWN_UNREACHABLE;
	struct cfs_own_call *call = arg;
	struct statx attr;
	sigset_t all;

	sigfillset(&all); /* a handler would miss its descriptors */
	pthread_sigmask(SIG_BLOCK, &all, NULL);
	if (!close_range(STDERR_FILENO + 1, UINT_MAX, CLOSE_RANGE_UNSHARE))
		call->fd = call->route == ROUTE_HANDLE ?
				   open_by_handle(call) :
				   (int)syscall(SYS_openat, AT_FDCWD, call->path, O_PATH);
	if (call->fd >= 0) {
		if (cached_attr(call, call->fd, &attr) &&
		    attr.stx_ino == cfs_reported_ino(call->file.ino)) {
			report(call, CFS_OWN_NOT_DONE, false);
			answer = call->fn(call, call->fd, call->arg);
		}
		syscall(SYS_close, call->fd);
	}
	report(call, answer, true);
	call_put(call);
	return NULL;
}

static bool take_target(void *arg, const char *root, const char *target)
{
	struct cfs_own_call *call = arg;

	(void)root;
	return (size_t)snprintf(call->path, sizeof(call->path), "%s", target) < sizeof(call->path);
}

static bool find_path(const struct cfs_client *c, struct cfs_own_call *call)
{
	int fd;

	if (call->route == ROUTE_HANDLE)
		return !geteuid() && cfs_mounts_walk(c, take_target, call);
	fd = cfs_caller_find_open(call->file.tid, call->device, call->file.ino);
	snprintf(call->path, sizeof(call->path), "/proc/%u/fd/%d", call->file.tid, fd);
	return fd >= 0;
}

/* False after a timeout. */
static bool await_answer(struct cfs_own_call *call, enum cfs_own_result *ret_answer)
{
	const struct timespec until = cfs_cond_after(CFS_OWN_CALL_TIMEOUT_MS);
	bool done;

	CFS_LOCKED(&call->lock);
	while (!call->done && cfs_cond_wait(&call->answered, &call->lock, &until))
		;
	*ret_answer = call->answer;
	done = call->done;
	return done;
}

static enum cfs_own_result call_by(const struct cfs_client *c, const struct cfs_own_file *file,
				   cfs_own_fn *fn, uint64_t arg, enum route route)
{
	enum cfs_own_result answer = CFS_OWN_UNREACHABLE;
	struct cfs_own_call *call = malloc(sizeof(*call));
	pthread_t thread;

	if (!call)
		return answer;
	*call = (struct cfs_own_call){ .file = *file,
				       .node = cfs_node_of_ino(c, file->ino),
				       .fn = fn,
				       .arg = arg,
				       .device = __atomic_load_n(&c->kernel->device,
								 __ATOMIC_RELAXED),
				       .route = route,
				       .fd = -1,
				       .refs = 2,
				       .answer = answer };
	pthread_mutex_init(&call->lock, NULL);
	cfs_cond_init(&call->answered);
	if (__atomic_add_fetch(&n_calls, 1, __ATOMIC_RELAXED) > CALLS_MAX || !find_path(c, call) ||
	    pthread_create(&thread, NULL, call_main, call)) {
		call->refs = 1;
	} else {
		pthread_detach(thread);
		/* The file's user may hold a lock that the call needs. */
		while (!await_answer(call, &answer) && cfs_tasks_were_starved(file->tid))
			;
	}
	call_put(call);
	return answer;
}

enum cfs_own_result cfs_own_call(const struct cfs_op *op, const struct cfs_own_file *file,
				 cfs_own_fn *fn, uint64_t arg)
{
	enum cfs_own_result answer;

	cfs_chan_waiting(op->t->chan, true);
	answer = call_by(op->c, file, fn, arg, ROUTE_HANDLE);
	if (answer == CFS_OWN_UNREACHABLE)
		answer = call_by(op->c, file, fn, arg, ROUTE_DESCRIPTOR);
	cfs_chan_waiting(op->t->chan, false);
	return answer;
}

void cfs_own_call_answer(struct cfs_own_call *call, enum cfs_own_result result)
{
	report(call, result, true);
}
