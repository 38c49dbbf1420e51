// SPDX-License-Identifier: MIT
/* signals.c - see signals.h. */
#include "tools/claudefs/volume/signals.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define N_SIGNALS 4u

static const int signals[N_SIGNALS] = { SIGINT, SIGTERM, SIGHUP, SIGPIPE };
static struct sigaction before[N_SIGNALS];
static volatile sig_atomic_t caught;
static unsigned depth; /* A restore may clone. */
static volatile pid_t child;

static void on_signal(int number)
{
	caught = number;
	if (child > 0)
		kill(child, number);
}

void signals_catch(void)
{
	if (depth++)
		return;
	for (size_t i = 0; i < N_SIGNALS; i++)
		if (!sigaction(signals[i], nullptr, &before[i]) && before[i].sa_handler != SIG_IGN)
			signal(signals[i], on_signal);
}

bool signals_caught(void)
{
	return caught;
}

void signals_release(void)
{
	if (--depth)
		return;
	for (size_t i = 0; i < N_SIGNALS; i++)
		sigaction(signals[i], &before[i], nullptr);
	if (caught)
		raise(caught);
}

/* If this process is killed meanwhile, the kernel continues the child's orphaned group. */
static void on_suspend(int)
{
	kill(child, SIGSTOP);
	raise(SIGSTOP);
	kill(child, SIGCONT);
}

[[noreturn]] static void end_as_child(void)
{
	int status;

	signal(SIGTSTP, on_suspend);
	if (caught)
		kill(child, caught);
	if (waitpid(child, &status, 0) < 0)
		_exit(1);
	if (WIFSIGNALED(status)) {
		signal(WTERMSIG(status), SIG_DFL);
		raise(WTERMSIG(status));
	}
	_exit(WEXITSTATUS(status));
}

int signals_survive_kill(void)
{
	static bool is_child;
	const pid_t parent = getpid();

	if (is_child)
		return 0;
	signal(SIGCHLD, SIG_DFL); /* It may be inherited as ignored, which would lose the status. */
	fflush(nullptr);
	child = fork();
	if (child < 0)
		return errno;
	if (child)
		end_as_child();
	is_child = true;
	signal(SIGTTOU, SIG_IGN);
	if (setpgid(0, 0) || prctl(PR_SET_PDEATHSIG, SIGTERM))
		return errno;
	if (getppid() != parent)
		raise(SIGTERM);
	return 0;
}
