/* SPDX-License-Identifier: MIT */
/*
 * rounds.h - measures the length of a race by its interleavings, so that a slow machine tests as
 * much as a fast one. A round ends when every process has taken a step in it. Nobody waits for that.
 */
#pragma once

#include <limits.h>
#include <stdatomic.h>
#include <sys/wait.h>

enum { ROUNDS_PROCS_MAX = 16 };

/* In shared memory, and zeroed at the start. */
struct rounds {
	atomic_uint reached[ROUNDS_PROCS_MAX];
};

/* Notes a step of process @id, and returns the number of rounds that have ended. */
static inline unsigned rounds_step(struct rounds *rounds, unsigned id, unsigned n_procs)
{
	unsigned ended = UINT_MAX;

	for (unsigned i = 0; i < n_procs; i++) {
		const unsigned reached = rounds->reached[i];

		if (reached < ended)
			ended = reached;
	}
	rounds->reached[id] = ended + 1;
	return ended;
}

/* Returns the next child that ends, unreaped. After one has failed, the others never finish. */
static inline pid_t rounds_next_exit(void)
{
	siginfo_t info;

	return waitid(P_ALL, 0, &info, WEXITED | WNOWAIT) ? -1 : info.si_pid;
}
