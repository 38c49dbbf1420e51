// SPDX-License-Identifier: MIT
/* claim.c - see node.h. */
#include "tools/csi/node/node.h"

#include <pthread.h>
#include <string.h>

#define WAIT_S 30

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t released = PTHREAD_COND_INITIALIZER;
static struct csi_claim *claims;

static struct csi_claim **find(const char *key)
{
	struct csi_claim **link = &claims;

	while (*link && strcmp((*link)->key, key))
		link = &(*link)->next;
	return link;
}

enum grpc_code csi_claim(struct grpc_call *call, const char *key, struct csi_claim *claim)
{
	const struct csi_claim *other;
	enum grpc_code code = GRPC_OK;
	struct timespec end;
	int err = 0;

	clock_gettime(CLOCK_MONOTONIC, &end);
	end.tv_sec += WAIT_S;
	pthread_mutex_lock(&mutex);
	while ((other = *find(key)) && !err)
		err = pthread_cond_clockwait(&released, &mutex, CLOCK_MONOTONIC, &end);
	if (other) {
		code = grpc_fail(call, GRPC_ABORTED, "an earlier call is using %.300s: %s", key,
				 grpc_activity(other->holder));
	} else {
		*claim = (struct csi_claim){ key, call, claims };
		claims = claim;
	}
	pthread_mutex_unlock(&mutex);
	return code;
}

void csi_unclaim(struct csi_claim *claim)
{
	if (!claim->key)
		return;
	pthread_mutex_lock(&mutex);
	*find(claim->key) = claim->next;
	pthread_cond_broadcast(&released);
	pthread_mutex_unlock(&mutex);
}
