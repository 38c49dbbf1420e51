// SPDX-License-Identifier: MIT
/* host.c - replaces what the client would learn from the real machine, so that a seed replays. */
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "selftests/sim/clients/linux/linux.h"
#include "selftests/sim/clients/mount.h"
#include "selftests/sim/clients/task.h"

#define DISK_BLOCKS (16u << 20)

WRAP(int, clock_gettime, clockid_t id, struct timespec *ret_time)
{
	uint64_t ns;

	if (!world.sim)
		return __real_clock_gettime(id, ret_time);
	if (!current)
		ns = now();
	else if (id == CLOCK_REALTIME)
		ns = cfs_clock_real_ns(current->mount->clock);
	else
		ns = task_clock();
	*ret_time = (struct timespec){ (time_t)(ns / SECOND), (long)(ns % SECOND) };
	return 0;
}

/* It names the entries of the recovery directory. */
WRAP(time_t, time, time_t *ret_time)
{
	struct timespec now;

	__wrap_clock_gettime(CLOCK_REALTIME, &now);
	if (ret_time)
		*ret_time = now.tv_sec;
	return now.tv_sec;
}

WRAP(ssize_t, getrandom, uint8_t *bytes, size_t size, unsigned flags)
{
	(void)flags;
	for (size_t i = 0; i < size; i++)
		bytes[i] = (uint8_t)pick(256);
	return (ssize_t)size;
}

/* ---- resources ---- */

WRAP(unsigned, cfs_machine_cores, void)
{
	return 8;
}

WRAP(uint64_t, cfs_machine_memory, void)
{
	return 4 * CFS_GIB;
}

WRAP(int, getrlimit64, int resource, struct rlimit *ret_limit)
{
	if (resource != RLIMIT_NOFILE)
		return __real_getrlimit64(resource, ret_limit);
	*ret_limit = (struct rlimit){ 65536, 65536 };
	return 0;
}

/* Returns the time until the next call. */
WRAP(uint64_t, cfs_heap_trim, void)
{
	return 60 * SECOND;
}

/* No BPF table needs a refresh. */
WRAP(int, cfs_observe_refresh, const struct cfs_client *client)
{
	(void)client;
	return -1;
}

/* ---- processes: each program has one thread ---- */

WRAP(int, tgkill, pid_t pid, pid_t tid, int signal)
{
	CFS_ASSERT(!signal);
	errno = ESRCH;
	return pid == tid ? 0 : -1;
}

WRAP(pid_t, getsid, pid_t pid)
{
	const struct task *task = task_find((uint32_t)pid & ~TASK_CHILD);

	errno = ESRCH;
	return task ? (pid_t)(task->login ? task->login : task->id) : -1;
}

/* The client asks only whether the caller has an address space. */
WRAP(bool, cfs_proc_status, uint32_t tid, const char *key, char *value, size_t size)
{
	if (uses(USE_KERNEL))
		return lx_proc_status(tid, key, value, size);
	CFS_ASSERT(!strcmp(key, "VmSize:"));
	snprintf(value, size, "4 kB");
	return task_find(tid & ~TASK_CHILD);
}

WRAP(ssize_t, readlink, const char *path, char *target, size_t size)
{
	if (!current || strcmp(path, "/proc/thread-self"))
		return __real_readlink(path, target, size);
	return snprintf(target, size, "1/task/%u", current->id);
}

/* ---- the cache's disk: real files, which no simulated crash reads again ---- */

static bool is_memfd(int fd)
{
	struct stat stat;

	return !fstat(fd, &stat) && !stat.st_nlink;
}

WRAP(ssize_t, pwrite64, int fd, const void *bytes, size_t size, off_t off)
{
	if (current)
		task_preempt();
	if (current && (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY) {
		reach(SAW_ADMISSION);
		task_sleep(between(1, 10 * MS));
	}
	if (!current || now() >= current->mount->cache_full_until_ns || is_memfd(fd))
		return __real_pwrite64(fd, bytes, size, off);
	reach(SAW_FULL_CACHE);
	errno = ENOSPC;
	return -1;
}

WRAP(int, fstatvfs64, int fd, struct statvfs *ret_stat)
{
	const bool full = current && now() < current->mount->cache_full_until_ns;

	(void)fd;
	*ret_stat = (struct statvfs){ .f_bsize = 4096, .f_frsize = 4096, .f_blocks = DISK_BLOCKS };
	ret_stat->f_bfree = ret_stat->f_bavail = full ? 0 : DISK_BLOCKS;
	return 0;
}

/* A server's reservation for its metadata would take a tenth of a seed's time. */
WRAP(int, fallocate64, int fd, int mode, off_t off, off_t size)
{
	return current ? __real_fallocate64(fd, mode, off, size) : 0;
}

/* This seals a cache file. The next mount verifies an unsealed one, as after a reboot. */
WRAP(int, futimens, int fd, const struct timespec *times)
{
	return current && one_in(2) ? 0 : __real_futimens(fd, times);
}

WRAP(int, fsync, int fd)
{
	(void)fd;
	return 0;
}

WRAP(int, fdatasync, int fd)
{
	return __wrap_fsync(fd);
}
