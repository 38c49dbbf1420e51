// SPDX-License-Identifier: MIT
/* offered.c - see offered.h */
#include "client/fuse/ops/offered.h"

#include "base/log.h"
#include "client/core/client.h"
#include "client/core/persist.h"
#include "client/fuse/kernel.h"

#include <errno.h>
#include <stdlib.h>

#define OFFERED_MAX	4096u	/* as many as requests were being served */

struct offered {
	uint64_t id, unique;
};

struct cfs_offered {
	pthread_mutex_t lock;
	struct offered v[OFFERED_MAX];
	unsigned n;
};

int cfs_offered_create(struct cfs_offered **ret_o)
{
	struct cfs_offered *o = calloc(1, sizeof(*o));

	if (!o)
		return -ENOMEM;
	pthread_mutex_init(&o->lock, NULL);
	*ret_o = o;
	return 0;
}

void cfs_offered_destroy(struct cfs_offered *o)
{
	if (o)
		pthread_mutex_destroy(&o->lock);
	free(o);
}

void cfs_offered_add(struct cfs_offered *o, uint64_t id, uint64_t unique)
{
	pthread_mutex_lock(&o->lock);
	if (o->n < OFFERED_MAX)
		o->v[o->n++] = (struct offered){ id, unique };
	else
		cfs_warn("open file %llx may stay open until the end of the mount", (unsigned long long)id);
	pthread_mutex_unlock(&o->lock);
}

uint64_t cfs_offered_refused(struct cfs_offered *o, uint64_t unique)
{
	uint64_t id = 0;

	pthread_mutex_lock(&o->lock);
	for (unsigned i = 0; i < o->n && !id; i++) {
		if (o->v[i].unique != unique)
			continue;
		id = o->v[i].id;
		o->v[i] = o->v[--o->n];
	}
	pthread_mutex_unlock(&o->lock);
	return id;
}

void cfs_offered_accept(struct cfs_client *c)
{
	struct cfs_offered *o = c->kernel->offered;

	pthread_mutex_lock(&o->lock);
	while (o->n)
		cfs_persist_fh_opened(c->persist, o->v[--o->n].id);
	pthread_mutex_unlock(&o->lock);
}
