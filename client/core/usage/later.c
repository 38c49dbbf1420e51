// SPDX-License-Identifier: MIT
/* later.c - see later.h. */
#include "client/core/usage/later.h"

#include "client/core/client.h"
#include "client/core/jobs.h"

#include <stdlib.h>

static void identify(struct cfs_client *c, void *caller)
{
	cfs_accounts_identify(c->accounts, *(struct cfs_usage_caller *)caller);
	free(caller);
}

struct cfs_payer cfs_accounts_identify_later(struct cfs_client *c, struct cfs_usage_caller caller)
{
	bool is_new;
	const struct cfs_payer payer = cfs_accounts_recall(c->accounts, caller, &is_new);
	struct cfs_usage_caller *copy = is_new && caller.tid ? malloc(sizeof(*copy)) : NULL;

	if (copy) {
		*copy = caller;
		if (cfs_jobs_submit(c->mds[0].jobs, identify, copy))
			free(copy);
	}
	return payer;
}
