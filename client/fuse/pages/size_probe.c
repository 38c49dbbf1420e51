// SPDX-License-Identifier: MIT
/*
 * size_probe.c - see size_probe.h.
 *
 * A refresh that changes the size then waits for the pages of the READ that asked for it, so one
 * thread refreshes while another watches the size.
 */
#include "client/fuse/pages/size_probe.h"

#include "client/fuse/adapter.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define PAUSE_MIN_US 50u
#define PAUSE_MAX_US 10000u
#define REFRESH_LOCKS 64u

/* A refresh holds its file's lock shared. It may outlive the inode, so the locks are static. */
static pthread_rwlock_t *refresh_lock(int fd)
{
	static pthread_rwlock_t locks[] = { [0 ... REFRESH_LOCKS - 1] =
						    PTHREAD_RWLOCK_INITIALIZER };
	struct statx attr = { 0 };

	(void)statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &attr);
	return &locks[attr.stx_ino % REFRESH_LOCKS];
}

static enum cfs_own_result compare(int fd, uint64_t size, uint64_t *ret_cached)
{
	struct statx attr;

	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, &attr))
		return CFS_OWN_UNREACHABLE;
	*ret_cached = attr.stx_size;
	return attr.stx_size <= size ? CFS_OWN_DONE : CFS_OWN_NOT_DONE;
}

/* Returns NULL on failure. */
static void *refresh_main(void *arg)
{
	const int *fd = arg;
	pthread_rwlock_t *lock = refresh_lock(*fd);
	struct statx attr;
	int rc;

	pthread_rwlock_rdlock(lock);
	rc = statx(*fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &attr);
	pthread_rwlock_unlock(lock);
	return rc ? NULL : arg;
}

static enum cfs_own_result lower_to(struct cfs_own_call *call, int fd, uint64_t size)
{
	uint64_t before = 0, now = 0;
	enum cfs_own_result result = compare(fd, size, &before);
	unsigned pause_us = PAUSE_MIN_US;
	void *succeeded = NULL;
	pthread_t thread;

	if (result != CFS_OWN_NOT_DONE || pthread_create(&thread, NULL, refresh_main, &fd))
		return result;
	while (pthread_tryjoin_np(thread, &succeeded)) {
		result = compare(fd, size, &now);
		if (result != CFS_OWN_NOT_DONE || now != before) {
			cfs_own_call_answer(call, result);
			pthread_join(thread, NULL);
			return result;
		}
		usleep(pause_us);
		pause_us = cfs_min(pause_us + pause_us / 8, PAUSE_MAX_US);
	}
	return succeeded ? compare(fd, size, &now) : CFS_OWN_UNREACHABLE;
}

static enum cfs_own_result compare_only(struct cfs_own_call *call, int fd, uint64_t size)
{
	uint64_t cached;

	(void)call;
	return compare(fd, size, &cached);
}

static enum cfs_own_result compare_after_writes(struct cfs_own_call *call, int fd, uint64_t size)
{
	pthread_rwlock_t *lock = refresh_lock(fd);
	char path[40];

	pthread_rwlock_wrlock(lock);
	pthread_rwlock_unlock(lock);
	snprintf(path, sizeof(path), "/proc/thread-self/fd/%d", fd);
	/* This takes the kernel's inode lock, and changes nothing: only directories have that ACL. */
	if (removexattr(path, "system.posix_acl_default") && errno != ENODATA &&
	    errno != EOPNOTSUPP && errno != EPERM)
		return CFS_OWN_UNREACHABLE;
	return compare_only(call, fd, size);
}

static enum cfs_own_result probe(const struct cfs_op *op, struct cfs_inode *inode, cfs_own_fn *fn,
				 uint64_t size)
{
	struct cfs_own_file file = { .ino = inode->ino, .tid = op->tid };

	pthread_mutex_lock(&inode->lock);
	file.generation = cfs_kcopy_of(inode)->generation;
	pthread_mutex_unlock(&inode->lock);
	return cfs_own_call(op, &file, fn, size);
}

enum cfs_own_result cfs_size_probe(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size)
{
	return probe(op, inode, lower_to, size);
}

enum cfs_own_result cfs_size_peek(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size)
{
	return probe(op, inode, compare_only, size);
}

bool cfs_size_is_settled(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size)
{
	return probe(op, inode, compare_after_writes, size) == CFS_OWN_DONE;
}
