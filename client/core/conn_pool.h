/* SPDX-License-Identifier: MIT */
/*
 * conn_pool.h - the connections that a client's threads share (mux.h).
 *
 * A request takes an idle connection of its kind. If there is none, the pool opens a spare one, up to
 * three, or cfs_sizing.data_conns, for each node, and after that shares the least loaded.
 * Only when all their credits are in use does it go beyond, by one connection for each 64 requests, so
 * that requests which wait at the server never hold up others.
 *
 * A thread closes idle connections: spare ones after 2 s, and the last of a kind after 10 s, unless
 * that leads to a shard's leader. With TLS, where a connection costs a handshake, the times are 1 and
 * 5 minutes. A server that is short of connections closes idle ones earlier (net/budget.h).
 */
#ifndef CFS_CLIENT_CORE_CONN_POOL_H
#define CFS_CLIENT_CORE_CONN_POOL_H

#include <pthread.h>

#include "client/core/conns.h"

struct cfs_mux;

/* Of one node. */
struct cfs_conn_pool {
	pthread_mutex_t lock;
	pthread_cond_t opened;
	struct cfs_list conns; /* oldest first */
	struct cfs_list opening;
	uint64_t no_spare_until_ns;
};

struct cfs_conn_reaper {
	pthread_mutex_t lock;
	pthread_cond_t cond;
	pthread_t thread;
	bool running, stop;
};

void cfs_conn_pool_init(struct cfs_conn_pool *pool);
void cfs_conn_reaper_init(struct cfs_conn_reaper *reaper);
/* Stops the thread and closes all connections. No call is in progress. */
void cfs_conn_pools_close(struct cfs_client *c);

/**
 * cfs_conn_pool_get() - reserve a credit of a connection for one request.
 * @by_ns: limits connecting, as does CFS_CONN_OPEN_MS
 * Return: 0, the status of a refused HELLO, or -errno.
 */
int cfs_conn_pool_get(struct cfs_client *c, const struct cfs_conn_key *key, uint64_t by_ns,
		      struct cfs_mux **ret_mux);
/* Reserves another credit of a connection that the caller has one of. False if it will not do. */
bool cfs_conn_pool_get_more(struct cfs_mux *m, const struct cfs_conn_key *key);
/* The request has ended. */
void cfs_conn_pool_put(struct cfs_mux *m);

#endif
