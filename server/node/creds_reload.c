// SPDX-License-Identifier: MIT
/* creds_reload.c - see creds_reload.h. */
#include "server/node/creds_reload.h"

#include "base/log.h"
#include "tls/creds.h"

#include <signal.h>
#include <string.h>

#define END_TIMEOUT_S 1

static void *read_files(void *arg)
{
	struct cfs_creds_reload *reload = arg;
	unsigned served;

	do {
		char why[CFS_CREDS_WHY_MAX];
		int rc;

		served = atomic_load(&reload->requests);
		rc = cfs_creds_reload(reload->creds, why);
		if (rc < 0)
			cfs_err("going on with the old credentials: %s", why);
		else if (rc)
			cfs_info("credentials read anew from %s", reload->dir);
	} while (atomic_fetch_sub(&reload->requests, served) != served);
	return NULL;
}

void cfs_creds_reload_request(struct cfs_creds_reload *reload)
{
	sigset_t all, previous;
	int rc;

	if (atomic_fetch_add(&reload->requests, 1)) {
		cfs_warn("the previous reading of %s has not ended: the next one waits for it",
			 reload->dir);
		return;
	}
	if (reload->has_thread)
		pthread_join(reload->thread, NULL);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &previous);
	rc = pthread_create(&reload->thread, NULL, read_files, reload);
	pthread_sigmask(SIG_SETMASK, &previous, NULL);
	reload->has_thread = !rc;
	if (rc) {
		atomic_store(&reload->requests, 0);
		cfs_err("going on with the old credentials: cannot start a thread: %s",
			strerror(rc));
	}
}

bool cfs_creds_reload_end(struct cfs_creds_reload *reload)
{
	struct timespec end;

	clock_gettime(CLOCK_REALTIME, &end);
	end.tv_sec += END_TIMEOUT_S;
	return !reload->has_thread || !pthread_timedjoin_np(reload->thread, NULL, &end);
}
