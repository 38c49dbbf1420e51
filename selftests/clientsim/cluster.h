/* SPDX-License-Identifier: MIT */
/* cluster.h - one or three real servers and perhaps storage nodes, with the default lease time. */
#ifndef CFS_CLIENTSIM_CLUSTER_H
#define CFS_CLIENTSIM_CLUSTER_H

#include "selftests/clientsim/mount.h"

#define SERVERS_MAX 3u
#define STORAGE_NODES 2u /* with USE_STORAGE */
#define DISK_BYTES (256 * CFS_MIB)

extern const char *const server_addresses[SERVERS_MAX];
extern const char *const storage_addresses[STORAGE_NODES];
extern unsigned n_servers;

void cluster_start(void);
/* The Raft term of shard 0. */
uint64_t cluster_term(void);
/* Kills a server, mostly the leader, cuts its power or parts it from its peers for a while. */
void cluster_disturb(uint64_t duration_ns);
/* Stops or isolates one storage node or all, or parts them from @mount. False if one is out already. */
bool cluster_disturb_storage(struct mount *mount, uint64_t duration_ns);
/* All servers lose power, and the storage nodes start last. False as above. */
bool cluster_cut_power(uint64_t servers_off_ns, uint64_t storage_off_ns);

#endif
