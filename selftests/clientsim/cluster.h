/* SPDX-License-Identifier: MIT */
/* cluster.h - one or three real servers, with the default lease time. */
#ifndef CFS_CLIENTSIM_CLUSTER_H
#define CFS_CLIENTSIM_CLUSTER_H

#include "selftests/clientsim/world.h"

#define SERVERS_MAX 3u
#define DISK_BYTES (256 * CFS_MIB)

extern const char *const server_addresses[SERVERS_MAX];
extern unsigned n_servers;

void cluster_start(void);
/* The Raft term of shard 0. */
uint64_t cluster_term(void);
/* Kills a server, mostly the leader, cuts its power or parts it from its peers for a while. */
void cluster_disturb(uint64_t duration_ns);

#endif
