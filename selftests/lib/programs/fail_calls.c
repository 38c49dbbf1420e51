// SPDX-License-Identifier: MIT
/*
 * fail_calls STEP FIRST LAST LOG COMMAND...: becomes COMMAND, whose system calls of one kind fail
 * from the FIRST to the LAST, counted over all threads. Calls count only while the file LOG exists,
 * and each failure appends a line to it.
 */
#include "base/base.h"
#include "bpf/kmod/claudefs_gate.h"
#include "uapi/fuse_new.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ANY (-1)

static const struct step {
	const char *name;
	uint32_t call;
	int argument; /* the one that must have the value, or ANY */
	uint32_t value;
} steps[] = {
	{ "thread", SYS_clone3, ANY, 0 },
	{ "eventfd", SYS_eventfd2, ANY, 0 },
	{ "ring", SYS_io_uring_setup, ANY, 0 },
	{ "ring_mmap", SYS_mmap, 3, MAP_SHARED | MAP_POPULATE },
	{ "ring_submit", SYS_io_uring_enter, ANY, 0 },
	{ "buffer", SYS_mmap, 3, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE },
	{ "backing", SYS_ioctl, 1, FUSE_DEV_IOC_BACKING_OPEN },
	{ "fallocate", SYS_fallocate, ANY, 0 },
	{ "gate", SYS_ioctl, 1, CFS_GATE_NEW },
	{ "btf", SYS_bpf, 0, BPF_BTF_LOAD },
	{ "map", SYS_bpf, 0, BPF_MAP_CREATE },
	{ "map_mmap", SYS_mmap, 3, MAP_SHARED },
	{ "map_update", SYS_bpf, 0, BPF_MAP_UPDATE_ELEM },
	{ "map_delete", SYS_bpf, 0, BPF_MAP_DELETE_ELEM },
	{ "program", SYS_bpf, 0, BPF_PROG_LOAD },
	{ "link", SYS_bpf, 0, BPF_LINK_CREATE },
	{ "pin", SYS_bpf, 0, BPF_OBJ_PIN },
};

static const struct step *find_step(const char *name)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(steps); i++)
		if (!strcmp(steps[i].name, name))
			return &steps[i];
	errx(2, "no step is called '%s'", name);
}

static int intercept(const struct step *step)
{
	const bool any = step->argument == ANY;
	const uint32_t argument = (uint32_t)offsetof(struct seccomp_data, args) +
				  (any ? 0 : 8 * (uint32_t)step->argument);
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, step->call, 0, 3),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, argument),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, step->value, 0, !any),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	const struct sock_fprog program = { CFS_ARRAY_SIZE(code), code };

	return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER,
			    &program);
}

static _Noreturn void supervise(int listener, long first, long last, const char *path)
{
	for (long count = 0;;) {
		struct seccomp_notif_resp reply = { .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE };
		struct seccomp_notif call = { 0 };
		int log;

		if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call))
			continue;
		log = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
		if (log >= 0) {
			count++;
			if (count >= first && count <= last) {
				reply = (struct seccomp_notif_resp){ .error = -ENOMEM };
				dprintf(log, "%ld\n", count);
			}
			close(log);
		}
		reply.id = call.id;
		ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
	}
}

int main(int argc, char **argv)
{
	const pid_t command = getpid();
	pid_t child;
	int listener;

	if (argc < 6)
		errx(2, "usage: fail_calls STEP FIRST LAST LOG COMMAND...");
	listener = intercept(find_step(argv[1]));
	if (listener < 0)
		err(2, "seccomp");
	child = fork();
	if (child < 0)
		err(2, "fork");
	if (child) {
		execvp(argv[5], argv + 5);
		err(2, "%s", argv[5]);
	}
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != command)
		_exit(2);
	supervise(listener, strtol(argv[2], NULL, 10), strtol(argv[3], NULL, 10), argv[4]);
}
