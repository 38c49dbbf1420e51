// SPDX-License-Identifier: MIT
/* remote.c - calls from another thread; see remote.h. */
#include "server/store/remote.h"

#include "base/base.h"

#include <semaphore.h>

struct call {
	struct cfs_mail mail;
	void (*fn)(void *arg);
	void *arg;
	sem_t done;
};

static void run_call(struct cfs_mail *mail)
{
	struct call *call = cfs_container_of(mail, struct call, mail);

	call->fn(call->arg);
	sem_post(&call->done);
}

void cfs_remote_run(const struct cfs_remote *remote, void (*fn)(void *arg), void *arg)
{
	struct call call = { .mail.fn = run_call, .fn = fn, .arg = arg };

	if (remote->own == remote->home) {
		fn(arg);
		return;
	}
	sem_init(&call.done, 0, 0);
	cfs_clock_post(remote->home, &call.mail);
	while (sem_wait(&call.done))
		;
	sem_destroy(&call.done);
}
