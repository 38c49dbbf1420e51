// SPDX-License-Identifier: MIT
/* kmod.c - see kmod.h. */
#include "client/bpf/kmod.h"

#include "base/base.h"
#include "base/load_error.h"
#include "bpf/kmod/claudefs_gate.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define MESSAGE_BYTES 512

/* Return: modprobe's wait status, with the start of its messages in @said, or -errno. */
static int run_modprobe(const char *name, char said[MESSAGE_BYTES])
{
	char *const argv[] = { (char *)"modprobe", (char *)(uintptr_t)name, NULL };
	char *const env[] = { (char *)"PATH=/usr/sbin:/usr/bin:/sbin:/bin", (char *)"LC_ALL=C", NULL };
	posix_spawn_file_actions_t fa;
	int fds[2], status = -ECHILD, error;
	size_t n = 0;
	ssize_t r;
	pid_t pid;

	if (pipe2(fds, O_CLOEXEC))
		return -errno;
	posix_spawn_file_actions_init(&fa);
	posix_spawn_file_actions_adddup2(&fa, fds[1], 2);
	error = posix_spawnp(&pid, "modprobe", &fa, NULL, argv, env);
	if (error == ENOENT)	/* $PATH may lack sbin */
		error = posix_spawn(&pid, "/sbin/modprobe", &fa, NULL, argv, env);
	close(fds[1]);
	if (!error) {
		while (n < MESSAGE_BYTES - 1 && (r = read(fds[0], said + n, MESSAGE_BYTES - 1 - n)) > 0)
			n += (size_t)r;
		waitpid(pid, &status, 0);
	}
	said[n] = 0;
	posix_spawn_file_actions_destroy(&fa);
	close(fds[0]);
	return error ? -error : status;
}

/* modprobe reports the kernel's error only as text. Return: -errno, or -EIO if it is not known. */
static int modprobe_error(const char *said)
{
	static const struct {
		const char *text;
		int error;
	} errors[] = {
		{ "not found in directory", ENOPKG },	 { "Key was rejected", EKEYREJECTED },
		{ "Required key not available", ENOKEY }, { "Operation not permitted", EPERM },
		{ "Permission denied", EPERM },		 { "Exec format error", ENOEXEC },
		{ "Invalid argument", EINVAL },		 { "Unknown symbol", ENOENT },
		{ "No data available", ENODATA },
	};

	for (size_t i = 0; i < CFS_ARRAY_SIZE(errors); i++)
		if (strstr(said, errors[i].text))
			return -errors[i].error;
	return -EIO;
}

int cfs_kmod_load(const char *name, char *why, size_t len)
{
	char said[MESSAGE_BYTES] = "";
	const int status = run_modprobe(name, said);

	if (!status)
		return 0;
	if (cfs_explain_module(name, modprobe_error(said), why, len))
		return -ENOENT;
	if (said[0])
		snprintf(why, len, "%.*s", (int)strcspn(said, "\n"), said);
	else
		snprintf(why, len, "kernel module %s is not loaded%s", name,
			 status == -ENOENT ? ", and modprobe is missing" : "");
	return -ENOENT;
}

int cfs_kmod_open_gate(char *why, size_t len)
{
	int rc = access(CFS_GATE_DEVICE, F_OK) ? cfs_kmod_load("claudefs_gate", why, len) : 0;
	uint32_t abi = 0;
	int fd;

	if (rc)
		return rc;
	fd = open(CFS_GATE_DEVICE, O_RDWR | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0 || ioctl(fd, CFS_GATE_ABI, &abi)) {
		rc = -errno;
		if (!cfs_explain_privileges(why, len))
			snprintf(why, len, "%s: %s", CFS_GATE_DEVICE, strerror(-rc));
	} else if (abi != CFS_GATE_ABI_NOW) {
		rc = -EPROTONOSUPPORT;
		snprintf(why, len, "the module claudefs_gate has version %u of its interface, not %u", abi,
			 CFS_GATE_ABI_NOW);
	}
	if (rc && fd >= 0)
		close(fd);
	return rc ? rc : fd;
}

bool cfs_kmod_other_clock(void)
{
	FILE *f = fopen("/proc/self/timens_offsets", "re");
	long long sec = 0, nsec = 0;
	char name[16];
	bool other = false;

	while (f && !other && fscanf(f, "%15s %lld %lld", name, &sec, &nsec) == 3)
		other = !strcmp(name, "boottime") && (sec || nsec);
	if (f)
		fclose(f);
	return other;
}
