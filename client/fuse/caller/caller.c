// SPDX-License-Identifier: MIT
/* caller.c - see caller.h. */
#include "client/fuse/caller/caller.h"

#include "base/proc.h"
#include "client/cache/numbering.h"
#include "client/core/client.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/caller/task_wait.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define INITIAL_USER_NS_INO 0xeffffffdu /* fixed since Linux 3.8 */
#define DESCRIPTORS_MAX 4096u
#define PF_KTHREAD 0x00200000u /* in the flags of /proc/TID/stat */

enum { TEXT_MAX = 256, GROUPS_TEXT_MAX = 16384, YIELDS = 4, PAUSE_US = 50 };
enum { STARVED_PAUSE_US = 1000 };

int cfs_caller_peek_syscall(uint32_t tid, struct cfs_syscall *ret_call)
{
	struct cfs_syscall call;
	char text[TEXT_MAX], *at;

	if (!cfs_proc_read(tid, "syscall", text, sizeof(text)))
		return -ESRCH;
	if (!strcmp(text, "running\n"))
		return -EAGAIN;
	call.number = strtol(text, &at, 10);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(call.args); i++)
		call.args[i] = strtoul(at, &at, 16);
	/* An io_uring worker shows the registers of its creator, without a stack pointer. */
	if (call.number < 0 || !strtoul(at, NULL, 16))
		return -ESRCH;
	*ret_call = call;
	return 0;
}

bool cfs_caller_syscall(uint32_t tid, uint32_t wait_ms, struct cfs_syscall *ret_call)
{
	const uint64_t deadline_ns = cfs_boot_ns() + wait_ms * CFS_NSEC_PER_MSEC;
	struct cfs_task_watch watch = { .tid = tid };

	for (unsigned tries = 0;; tries++) {
		const int rc = cfs_caller_peek_syscall(tid, ret_call);
		const bool due = cfs_boot_ns() >= deadline_ns;

		if (rc != -EAGAIN || !wait_ms || (due && cfs_task_has_run(&watch)))
			return !rc;
		if (tries < YIELDS)
			sched_yield();
		else
			usleep(due ? STARVED_PAUSE_US : PAUSE_US);
	}
}

bool cfs_syscall_writes(long number)
{
	return number == SYS_write || number == SYS_pwrite64 || number == SYS_writev ||
	       number == SYS_pwritev || number == SYS_pwritev2 || number == SYS_fallocate ||
	       number == SYS_copy_file_range || number == SYS_splice || number == SYS_sendfile ||
	       number == SYS_io_submit;
}

bool cfs_caller_read(uint32_t tid, unsigned long address, void *buf, size_t size)
{
	const struct iovec local = { buf, size }, remote = { (void *)address, size };

	return process_vm_readv((pid_t)tid, &local, 1, &remote, 1, 0) == (ssize_t)size;
}

/* Reads the fdinfo of descriptor @fd. False unless its inode has the number @ino. */
static bool read_fdinfo(uint32_t tid, unsigned fd, uint64_t ino, char text[TEXT_MAX])
{
	char name[32], line[40];

	snprintf(name, sizeof(name), "fdinfo/%u", fd);
	snprintf(line, sizeof(line), "\nino:\t%llu\n", (unsigned long long)cfs_reported_ino(ino));
	return cfs_proc_read(tid, name, text, TEXT_MAX) && strstr(text, line);
}

bool cfs_caller_has_open(uint32_t tid, unsigned fd, uint64_t ino)
{
	char text[TEXT_MAX];

	return read_fdinfo(tid, fd, ino, text);
}

bool cfs_caller_has_open_on(uint32_t tid, unsigned fd, uint32_t device, uint64_t ino)
{
	struct statx attr;
	char path[48];

	snprintf(path, sizeof(path), "/proc/%u/fd/%u", tid, fd);
	return cfs_caller_has_open(tid, fd, ino) &&
	       !statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, 0, &attr) &&
	       (attr.stx_dev_major << 20 | attr.stx_dev_minor) == device;
}

bool cfs_caller_position(uint32_t tid, unsigned fd, uint64_t ino, uint64_t *ret_position,
			 int *ret_flags)
{
	char text[TEXT_MAX];
	const char *flags = read_fdinfo(tid, fd, ino, text) ? strstr(text, "\nflags:") : NULL;

	if (!flags || strncmp(text, "pos:", strlen("pos:")))
		return false;
	*ret_position = strtoull(text + strlen("pos:"), NULL, 10);
	*ret_flags = (int)strtol(flags + strlen("\nflags:"), NULL, 8);
	return true;
}

int cfs_caller_find_open(uint32_t tid, uint32_t device, uint64_t ino)
{
	const struct dirent *entry;
	char path[32];
	int found = -1;
	DIR *dir;

	snprintf(path, sizeof(path), "/proc/%u/fd", tid);
	dir = opendir(path);
	if (!dir)
		return -1;
	for (unsigned i = 0; found < 0 && i < DESCRIPTORS_MAX && (entry = readdir(dir)); i++) {
		const int fd = (int)strtol(entry->d_name, NULL, 10);

		if (entry->d_name[0] != '.' &&
		    cfs_caller_has_open_on(tid, (unsigned)fd, device, ino))
			found = fd;
	}
	closedir(dir);
	return found;
}

long cfs_caller_ioctl_mount(uint32_t tid, uint64_t ino)
{
	static const char key[] = "\nmnt_id:";
	char text[TEXT_MAX];
	struct cfs_syscall call;
	const char *id;

	if (!cfs_caller_syscall(tid, CFS_CALLER_SLEEP_MS, &call) || call.number != SYS_ioctl)
		return -1;
	id = read_fdinfo(tid, (unsigned)call.args[0], ino, text) ? strstr(text, key) : NULL;
	return id ? strtol(id + strlen(key), NULL, 10) : -1;
}

bool cfs_caller_is_kernel(uint32_t tid)
{
	return tid && !getpgid((pid_t)tid) && (cfs_task_flags(tid) & PF_KTHREAD);
}

bool cfs_caller_capable(uint32_t tid, unsigned capability)
{
	char text[64];
	struct stat st;

	if (!cfs_proc_status(tid, "CapEff:", text, sizeof(text)) ||
	    !(strtoull(text, NULL, 16) >> capability & 1))
		return false;
	snprintf(text, sizeof(text), "/proc/%u/ns/user", tid);
	if (stat(text, &st)) /* a kernel without user namespaces has only the initial one */
		return errno == ENOENT && access("/proc/self/ns/user", F_OK);
	return st.st_ino == INITIAL_USER_NS_INO;
}

static bool get_fs_id(uint32_t tid, const char *key, uint32_t *ret_id)
{
	char text[64];

	return cfs_proc_status(tid, key, text, sizeof(text)) &&
	       sscanf(text, "%*u %*u %*u %u", ret_id) == 1;
}

bool cfs_caller_ids(uint32_t tid, uint32_t *ret_uid, uint32_t *ret_gid)
{
	return get_fs_id(tid, "Uid:", ret_uid) && get_fs_id(tid, "Gid:", ret_gid);
}

int cfs_caller_groups(uint32_t tid, uint32_t *ret_groups, unsigned max)
{
	char text[GROUPS_TEXT_MAX], *end;
	unsigned n = 0;

	if (!cfs_proc_status(tid, "Groups:", text, sizeof(text)))
		return -ESRCH;
	for (const char *at = text;; at = end) {
		const unsigned long group = strtoul(at, &end, 10);

		if (end == at)
			return (int)n;
		if (n == max)
			return -E2BIG;
		ret_groups[n++] = (uint32_t)group;
	}
}

bool cfs_caller_is_user(uint32_t tid, uint32_t uid)
{
	uint32_t fs_uid;

	return get_fs_id(tid, "Uid:", &fs_uid) && fs_uid == uid;
}

bool cfs_caller_in_group(uint32_t tid, uint32_t gid)
{
	char text[GROUPS_TEXT_MAX], *end;
	uint32_t fs_gid;

	if (get_fs_id(tid, "Gid:", &fs_gid) && fs_gid == gid)
		return true;
	if (!cfs_proc_status(tid, "Groups:", text, sizeof(text)))
		return false;
	for (const char *at = text;; at = end) {
		const unsigned long group = strtoul(at, &end, 10);

		if (end == at || group == gid)
			return end != at;
	}
}
