// SPDX-License-Identifier: MIT
/* command.c - see command.h. */
#include "s3/auth/command.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/boottime.h"

#define KILL_WAIT_MS 2000 /* a process in uninterruptible sleep is then abandoned */

/* Standard error may hold secrets. The session lets a timeout end the command's children too. */
static int spawn(const char *command, int output, pid_t *ret_pid)
{
	const char *const argv[] = { "sh", "-c", command, NULL };
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	sigset_t none, all;
	int error;

	sigemptyset(&none);
	sigfillset(&all);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setsigdefault(&attr, &all);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK |
						POSIX_SPAWN_SETSIGDEF);
	posix_spawn_file_actions_init(&files);
	if (posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO) ||
	    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0) ||
	    posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0) ||
	    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1))
		error = ENOMEM;
	else
		error = posix_spawn(ret_pid, "/bin/sh", &files, &attr, (char *const *)argv,
				    environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attr);
	return -error;
}

/* Reads what is available. The caller holds the pipe's other end, so there is no end of file. */
static int read_output(struct cfs_aws_fetch *f, int fd, int wait_ms)
{
	struct pollfd readable = { .fd = fd, .events = POLLIN };
	ssize_t len = 0;

	if (poll(&readable, 1, wait_ms) > 0)
		len = read(fd, f->reply + f->reply_len, sizeof(f->reply) - f->reply_len);
	if (len > 0)
		f->reply_len += (size_t)len;
	if (f->reply_len > CFS_AWS_REPLY_MAX)
		return cfs_aws_fail(f->why, -EFBIG, "the output exceeds 64 KiB");
	return 0;
}

static void kill_command(pid_t pid)
{
	kill(-pid, SIGKILL);
	for (int ms = 0; ms < KILL_WAIT_MS && !waitpid(pid, NULL, WNOHANG); ms += CFS_AWS_POLL_MS)
		poll(NULL, 0, CFS_AWS_POLL_MS);
}

/* Waits for the exit, because the command may leave an agent behind that holds the pipe open. */
static int collect(struct cfs_aws_fetch *f, pid_t pid, int fd)
{
	const unsigned timeout_s = f->source->timeout_s;
	const uint64_t deadline_ns = cfs_boot_ns() + timeout_s * CFS_NSEC_PER_SEC;
	int status = 0; /* stays if SIGCHLD is ignored: the output then decides */

	while (!waitpid(pid, &status, WNOHANG)) {
		int rc = read_output(f, fd, CFS_AWS_POLL_MS);

		if (*f->cancelled || cfs_boot_ns() >= deadline_ns)
			rc = cfs_aws_fail(f->why, -ETIMEDOUT, "no result within %u s", timeout_s);
		if (rc) {
			kill_command(pid);
			return rc;
		}
	}
	if (WIFSIGNALED(status))
		return cfs_aws_fail(f->why, -EIO, "killed by signal %d", WTERMSIG(status));
	if (status)
		return cfs_aws_fail(f->why, -EIO, "exit status %d%s", WEXITSTATUS(status),
				    WEXITSTATUS(status) == 127 ? " (command not found)" : "");
	return read_output(f, fd, 0);
}

int cfs_aws_run_command(struct cfs_aws_fetch *f)
{
	int ends[2], rc;
	pid_t pid = 0;

	if (pipe2(ends, O_CLOEXEC))
		return cfs_aws_fail(f->why, -errno, "cannot create a pipe: %s", strerror(errno));
	f->reply_len = 0;
	rc = spawn(f->source->command, ends[1], &pid);
	if (rc)
		cfs_aws_fail(f->why, rc, "cannot run /bin/sh: %s", strerror(-rc));
	else
		rc = collect(f, pid, ends[0]);
	close(ends[0]);
	close(ends[1]);
	return rc;
}
