// SPDX-License-Identifier: MIT
/*
 * size_probe.c - see size_probe.h.
 *
 * A refresh that lowers the size then waits for the pages of the READ that asked for it, so one
 * thread refreshes while another watches the size. Both can be abandoned. They have a descriptor
 * table of their own, because they would otherwise keep /dev/fuse open after the daemon was killed.
 * Sanitizers assume one table, which is why descriptors go through syscall(2) here.
 */
#include "client/fuse/size_probe.h"

#include "base/cond.h"
#include "client/core/client.h"
#include "client/fuse/caller.h"
#include "client/fuse/kernel.h"
#include "client/fuse/mounts.h"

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

#define TIMEOUT_MS 2000u
#define POLL_US 50u
#define PROBES_MAX 1024u /* abandoned ones included */
#define FILEID_INO64_GEN 0x81

enum route { ROUTE_HANDLE, ROUTE_DESCRIPTOR };

struct probe {
	struct cfs_size_query query;
	uint32_t device;
	enum route route;
	char path[PATH_MAX]; /* of a mount, or of the descriptor */
	int fd;
	unsigned refs; /* atomic */
	pthread_mutex_t lock; /* for the rest */
	pthread_cond_t answered;
	bool done;
	enum cfs_size_answer answer;
};

static unsigned n_probes; /* atomic */

static void probe_put(struct probe *p)
{
	if (__atomic_sub_fetch(&p->refs, 1, __ATOMIC_ACQ_REL))
		return;
	pthread_cond_destroy(&p->answered);
	pthread_mutex_destroy(&p->lock);
	free(p);
	__atomic_sub_fetch(&n_probes, 1, __ATOMIC_RELAXED);
}

static void report(struct probe *p, enum cfs_size_answer answer, bool done)
{
	pthread_mutex_lock(&p->lock);
	if (!p->done) {
		p->answer = answer;
		p->done = done;
	}
	pthread_cond_signal(&p->answered);
	pthread_mutex_unlock(&p->lock);
}

/* False unless @fd is in this file system. Sends no request. */
static bool cached_attr(const struct probe *p, int fd, struct statx *ret)
{
	return !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE | STATX_INO, ret) &&
	       (ret->stx_dev_major << 20 | ret->stx_dev_minor) == p->device;
}

static enum cfs_size_answer compare(const struct probe *p)
{
	struct statx attr;

	if (!cached_attr(p, p->fd, &attr) || attr.stx_ino != p->query.ino)
		return CFS_SIZE_UNKNOWN;
	return attr.stx_size <= p->query.size ? CFS_SIZE_WITHIN : CFS_SIZE_LARGER;
}

static int open_by_handle(const struct probe *p)
{
	const uint64_t ino = p->query.ino;
	const struct {
		uint32_t bytes, type, ino_high, ino_low, generation;
	} handle = { 3 * sizeof(uint32_t), FILEID_INO64_GEN, (uint32_t)(ino >> 32), (uint32_t)ino,
		     (uint32_t)p->query.generation };
	struct statx root;
	int fd = -1;

	if (unshare(CLONE_FS) || chdir(p->path))
		return -1;
	if (cached_attr(p, AT_FDCWD, &root))
		fd = (int)syscall(SYS_open_by_handle_at, AT_FDCWD, &handle, O_PATH);
	return chdir("/") ? -1 : fd;
}

/* Returns NULL on failure. */
static void *refresh_main(void *arg)
{
	struct probe *p = arg;
	struct statx attr;

	return statx(p->fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &attr) ? NULL : p;
}

static enum cfs_size_answer refresh(struct probe *p)
{
	const uint64_t deadline_ns = cfs_boot_ns() + TIMEOUT_MS * CFS_NSEC_PER_MSEC;
	void *succeeded = NULL;
	pthread_t thread;

	report(p, CFS_SIZE_LARGER, false);
	if (pthread_create(&thread, NULL, refresh_main, p))
		return CFS_SIZE_LARGER;
	while (pthread_tryjoin_np(thread, &succeeded)) {
		const enum cfs_size_answer answer = compare(p);

		if (answer != CFS_SIZE_LARGER || cfs_boot_ns() >= deadline_ns) {
			report(p, answer, true);
			pthread_join(thread, NULL);
			return answer;
		}
		usleep(POLL_US);
	}
	return succeeded ? compare(p) : CFS_SIZE_UNKNOWN;
}

static void *watch_main(void *arg)
{
	enum cfs_size_answer answer = CFS_SIZE_UNKNOWN;
	struct probe *p = arg;
	sigset_t all;

	sigfillset(&all); /* a handler would miss its descriptors */
	pthread_sigmask(SIG_BLOCK, &all, NULL);
	if (!close_range(STDERR_FILENO + 1, UINT_MAX, CLOSE_RANGE_UNSHARE))
		p->fd = p->route == ROUTE_HANDLE ?
				open_by_handle(p) :
				(int)syscall(SYS_openat, AT_FDCWD, p->path, O_PATH);
	if (p->fd >= 0) {
		answer = compare(p);
		if (answer == CFS_SIZE_LARGER)
			answer = refresh(p);
		syscall(SYS_close, p->fd);
	}
	report(p, answer, true);
	probe_put(p);
	return NULL;
}

static bool take_target(void *arg, const char *root, const char *target)
{
	struct probe *p = arg;

	(void)root;
	return (size_t)snprintf(p->path, sizeof(p->path), "%s", target) < sizeof(p->path);
}

static bool find_path(const struct cfs_client *c, struct probe *p)
{
	int fd;

	if (p->route == ROUTE_HANDLE)
		return !geteuid() && cfs_mounts_walk(c, take_target, p);
	fd = cfs_caller_find_open(p->query.tid, p->device, p->query.ino);
	snprintf(p->path, sizeof(p->path), "/proc/%u/fd/%d", p->query.tid, fd);
	return fd >= 0;
}

static enum cfs_size_answer probe_by(const struct cfs_client *c, const struct cfs_size_query *query,
				     enum route route)
{
	const struct timespec until = cfs_cond_after(TIMEOUT_MS);
	enum cfs_size_answer answer = CFS_SIZE_UNKNOWN;
	struct probe *p = malloc(sizeof(*p));
	pthread_t thread;

	if (!p)
		return answer;
	*p = (struct probe){ .query = *query,
			     .device = __atomic_load_n(&c->kernel->device, __ATOMIC_RELAXED),
			     .route = route,
			     .fd = -1,
			     .refs = 2,
			     .answer = answer };
	pthread_mutex_init(&p->lock, NULL);
	cfs_cond_init(&p->answered);
	if (__atomic_add_fetch(&n_probes, 1, __ATOMIC_RELAXED) > PROBES_MAX || !find_path(c, p) ||
	    pthread_create(&thread, NULL, watch_main, p)) {
		p->refs = 1;
	} else {
		pthread_detach(thread);
		pthread_mutex_lock(&p->lock);
		while (!p->done && cfs_cond_wait(&p->answered, &p->lock, &until))
			;
		answer = p->answer;
		pthread_mutex_unlock(&p->lock);
	}
	probe_put(p);
	return answer;
}

enum cfs_size_answer cfs_size_probe(const struct cfs_client *c, const struct cfs_size_query *query)
{
	const enum cfs_size_answer answer = probe_by(c, query, ROUTE_HANDLE);

	return answer == CFS_SIZE_UNKNOWN ? probe_by(c, query, ROUTE_DESCRIPTOR) : answer;
}
