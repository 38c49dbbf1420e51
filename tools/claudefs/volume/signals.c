// SPDX-License-Identifier: MIT
/* signals.c - see signals.h. */
#include "tools/claudefs/volume/signals.h"

#include <signal.h>
#include <stddef.h>

#define N_SIGNALS 3u

static const int signals[N_SIGNALS] = { SIGINT, SIGTERM, SIGHUP };
static struct sigaction before[N_SIGNALS];
static volatile sig_atomic_t caught;
static unsigned depth; /* A restore may clone. */

static void on_signal(int number)
{
	caught = number;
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
