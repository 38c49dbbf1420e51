// SPDX-License-Identifier: MIT
/*
 * deny io_uring|mount|fsopen ERRNO COMMAND...: runs the command under a seccomp filter that fails
 * the call with that number, as a sysctl, a container or a security module would.
 */
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static int deny(unsigned call, unsigned error)
{
	struct sock_filter filter[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	const struct sock_fprog program = { sizeof(filter) / sizeof(*filter), filter };

	return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
}

/* Returns 0 for an unknown name. */
static unsigned call_named(const char *name)
{
	if (!strcmp(name, "io_uring"))
		return SYS_io_uring_setup;
	if (!strcmp(name, "mount"))
		return SYS_mount;
	return strcmp(name, "fsopen") ? 0 : SYS_fsopen;
}

int main(int argc, char **argv)
{
	if (argc < 4 || !call_named(argv[1])) {
		fputs("usage: deny io_uring|mount|fsopen ERRNO COMMAND...\n", stderr);
		return 125;
	}
	if (!deny(call_named(argv[1]), (unsigned)strtoul(argv[2], NULL, 10)))
		execvp(argv[3], argv + 3);
	perror("deny");
	return 125;
}
