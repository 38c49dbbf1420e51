// SPDX-License-Identifier: MIT
/* cancel.c - see cancel.h. A token's lock is taken before those of the client. */
#include "client/lib/cancel.h"

#include "client/core/interrupt.h"
#include "client/lib/call.h"

#include <stdlib.h>

struct claudefs_cancel {
	pthread_mutex_t lock;
	struct cfs_list calls;
	bool requested;
};

int claudefs_cancel_create(struct claudefs_cancel **ret_cancel)
{
	struct claudefs_cancel *cancel = calloc(1, sizeof(*cancel));

	if (!cancel)
		return -ENOMEM;
	pthread_mutex_init(&cancel->lock, NULL);
	cfs_list_init(&cancel->calls);
	*ret_cancel = cancel;
	return 0;
}

void claudefs_cancel_request(struct claudefs_cancel *cancel)
{
	struct cfs_list *pos;

	pthread_mutex_lock(&cancel->lock);
	cancel->requested = true;
	cfs_list_for_each(pos, &cancel->calls) {
		const struct cfs_lib_call *call =
			cfs_list_entry(pos, struct cfs_lib_call, cancel_link);

		cfs_interrupt(call->fs->c, call->id);
	}
	pthread_mutex_unlock(&cancel->lock);
}

void claudefs_cancel_destroy(struct claudefs_cancel *cancel)
{
	if (cancel)
		pthread_mutex_destroy(&cancel->lock);
	free(cancel);
}

int cfs_cancel_register(struct cfs_lib_call *call)
{
	struct claudefs_cancel *cancel = call->caller.cancel;
	bool requested;

	if (!cancel)
		return 0;
	pthread_mutex_lock(&cancel->lock);
	cfs_list_add_tail(&cancel->calls, &call->cancel_link);
	requested = cancel->requested;
	pthread_mutex_unlock(&cancel->lock);
	return requested ? -EINTR : 0;
}

void cfs_cancel_unregister(struct cfs_lib_call *call)
{
	struct claudefs_cancel *cancel = call->caller.cancel;

	if (!cancel)
		return;
	pthread_mutex_lock(&cancel->lock);
	cfs_list_del(&call->cancel_link);
	pthread_mutex_unlock(&cancel->lock);
}

static bool is_cancellable(struct cfs_client *c)
{
	const struct cfs_thread *t = cfs_thread_self(c);

	return t->req && t->cancellable;
}

static int submit_detached(struct cfs_client *c, void (*fn)(struct cfs_client *c, void *arg),
			   void *arg)
{
	return cfs_jobs_submit(cfs_lib_of_client(c)->detached, fn, arg);
}

const struct cfs_detach_ops cfs_cancel_detach_ops = { is_cancellable, submit_detached };
