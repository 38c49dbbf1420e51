// SPDX-License-Identifier: MIT
/* proc.c - what the client can learn about the threads of the model, mostly from /proc. */
#include <dirent.h>
#include <unistd.h>

#include "selftests/sim/clients/linux/linux_i.h"

constexpr unsigned long STACK_POINTER = 0x7ffc0000;

/* An open directory of /proc whose entries are numbers. */
struct lx_numbers {
	struct cfs_list link;
	const struct task *owner; /* of the descriptors; nullptr: the daemon's threads */
	uint32_t next;
	struct dirent entry;
};

static struct cfs_list open_directories = { &open_directories, &open_directories };

/* nullptr if the daemon cannot see it. */
static struct task *find_visible(uint32_t tid)
{
	struct task *task = task_find(tid);

	if (!task || task->ended || task->mount != current->mount || lx_thread_of(task)->is_hidden)
		return nullptr;
	return task;
}

static char state_of(struct task *task)
{
	if (!task->is_asleep)
		return 'R';
	return lx_thread_of(task)->is_blocked ? 'D' : 'S';
}

/* ---- files ---- */

static int show_syscall(struct task *task, char *text, size_t size)
{
	const struct lx_syscall *call = &lx_thread_of(task)->call;
	const unsigned long *args = call->args;

	if (!task->is_asleep)
		return snprintf(text, size, "running\n");
	return snprintf(text, size, "%ld %#lx %#lx %#lx %#lx %#lx %#lx %#lx 0x1\n",
			call->number ?: SYS_futex, args[0], args[1], args[2], args[3], args[4],
			args[5], STACK_POINTER);
}

/* A thread that has only lost its CPU shows its stack too. */
static int show_stack(struct task *task, char *text, size_t size)
{
	const struct lx_thread *thread = lx_thread_of(task);
	int n = 0;

	if (!lx_kernel()->daemon_is_root)
		return 0;
	for (unsigned i = thread->n_frames; i-- > 0;)
		n += snprintf(text + n, size - (size_t)n, "[<0>] %s+0x1\n", thread->frames[i]);
	return n + snprintf(text + n, size - (size_t)n, "[<0>] do_syscall_64+0x1\n");
}

static int show_descriptor(const struct task *task, long fd, char *text, size_t size)
{
	const struct lx_file *file = lx_file_at(fd);

	if (!file || file->owner != task)
		return 0;
	return snprintf(text, size, "pos:\t0\nflags:\t0%o\nmnt_id:\t1\nino:\t%" PRIu64 "\n",
			(unsigned)file->flags, (uint64_t)file->inode->attr.ino);
}

WRAP(bool, cfs_proc_read, uint32_t tid, const char *name, char *text, size_t size)
{
	static const char fdinfo[] = "fdinfo/";
	struct task *task;

	if (!lx_is_current())
		return __real_cfs_proc_read(tid, name, text, size);
	task_preempt();
	task = find_visible(tid);
	if (!task)
		return false;
	if (!strcmp(name, "status"))
		return snprintf(text, size, "Name:\tsim\nState:\t%c\n", state_of(task)) > 0;
	if (!strcmp(name, "schedstat"))
		return snprintf(text, size, "%" PRIu64 " 0 0\n", lx_thread_of(task)->cpu_ns) > 0;
	if (!strcmp(name, "syscall"))
		return show_syscall(task, text, size) > 0;
	if (!strcmp(name, "stack"))
		return show_stack(task, text, size) > 0;
	if (!strncmp(name, fdinfo, strlen(fdinfo)))
		return show_descriptor(task, strtol(name + strlen(fdinfo), nullptr, 10), text,
				       size) > 0;
	fail("the model lacks /proc/TID/%s", name);
}

bool lx_proc_status(uint32_t tid, const char *key, char *value, size_t size)
{
	if (!find_visible(tid))
		return false;
	if (!strcmp(key, "Uid:") || !strcmp(key, "Gid:"))
		snprintf(value, size, "\t%u\t%u\t%u\t%u\n", LX_USER, LX_USER, LX_USER, LX_USER);
	else if (!strcmp(key, "CapEff:") || !strcmp(key, "Groups:") || !strcmp(key, "VmSize:"))
		snprintf(value, size, "\t0\n");
	else
		fail("the model lacks %s in /proc/TID/status", key);
	return true;
}

/* Statistics would name a real process's cgroup. */
WRAP(void, cfs_job_name_of, uint32_t, char *ret_name)
{
	ret_name[0] = '\0';
}

/* ---- directories ---- */

WRAP(DIR *, opendir, const char *path)
{
	static const char proc[] = "/proc/";
	struct lx_numbers *numbers;
	const struct task *owner = nullptr;

	if (!lx_is_current() || strncmp(path, proc, strlen(proc)) != 0)
		return __real_opendir(path);
	if (strcmp(path, "/proc/self/task") != 0) {
		owner = find_visible((uint32_t)strtoul(path + strlen(proc), nullptr, 10));
		if (!owner)
			return nullptr;
	}
	numbers = zeroed(sizeof(*numbers));
	numbers->owner = owner;
	numbers->next = owner ? LX_FIRST_FD : 1;
	cfs_list_add_tail(&open_directories, &numbers->link);
	return (DIR *)numbers;
}

static struct lx_numbers *numbers_of(const DIR *dir)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &open_directories)
		if ((const void *)pos == dir)
			return cfs_list_entry(pos, struct lx_numbers, link);
	return nullptr;
}

static bool is_own(uint32_t tid)
{
	struct task *task = find_visible(tid);

	return task && !lx_thread_of(task)->is_program;
}

WRAP(struct dirent *, readdir64, DIR *dir)
{
	struct lx_numbers *numbers = numbers_of(dir);

	if (!numbers)
		return __real_readdir64(dir);
	while (numbers->owner ? numbers->next < LX_FIRST_FD + LX_FILES_MAX :
				task_find(numbers->next) != nullptr) {
		const uint32_t number = numbers->next++;
		const struct lx_file *file = lx_file_at(number);

		if (numbers->owner ? file && file->owner == numbers->owner : is_own(number)) {
			snprintf(numbers->entry.d_name, sizeof(numbers->entry.d_name), "%u",
				 number);
			return &numbers->entry;
		}
	}
	return nullptr;
}

WRAP(int, closedir, DIR *dir)
{
	struct lx_numbers *numbers = numbers_of(dir);

	if (!numbers)
		return __real_closedir(dir);
	cfs_list_del(&numbers->link);
	free(numbers);
	return 0;
}

/* The machine has no NFS server. */
WRAP(int, access, const char *path, int mode)
{
	if (!lx_is_current() || strncmp(path, "/proc/", strlen("/proc/")) != 0)
		return __real_access(path, mode);
	errno = ENOENT;
	return -1;
}

/* ---- system calls ---- */

WRAP(bool, cfs_task_is_own, uint32_t tid)
{
	return is_own(tid);
}

WRAP(bool, cfs_task_proc_is_own, void)
{
	return true;
}

WRAP(pid_t, gettid, void)
{
	return lx_is_current() ? (pid_t)current->id : __real_gettid();
}

WRAP(pid_t, getpgid, pid_t pid)
{
	return lx_is_current() ? pid : __real_getpgid(pid);
}

WRAP(uid_t, geteuid, void)
{
	if (!lx_is_current())
		return __real_geteuid();
	return lx_kernel()->daemon_is_root ? 0 : LX_USER;
}

/* All tasks share one address space. */
WRAP(ssize_t, process_vm_readv, pid_t tid, const struct iovec *local, unsigned long n_local,
     const struct iovec *remote, unsigned long n_remote, unsigned long flags)
{
	CFS_ASSERT(n_local == 1 && n_remote == 1 && !flags && find_visible((uint32_t)tid));
	memcpy(local->iov_base, remote->iov_base, local->iov_len);
	return (ssize_t)local->iov_len;
}
