/* SPDX-License-Identifier: MIT */
/* cluster.h - one or three real servers and perhaps storage nodes, with the default lease time. */
#ifndef CFS_CLIENTSIM_CLUSTER_H
#define CFS_CLIENTSIM_CLUSTER_H

#include "selftests/sim/clients/mount.h"

#define SERVERS_MAX 3u
#define STORAGE_NODES 2u /* with USE_STORAGE */
#define DISK_BYTES (256 * CFS_MIB)

extern const char *const server_addresses[SERVERS_MAX];
extern const char *const storage_addresses[STORAGE_NODES];
extern unsigned n_servers;

void cluster_start(void);
/* How many replicas an object has. */
uint32_t cluster_copies(void);
/* Whether the server that has @disk has finished its start. */
bool cluster_serves_from(const struct cfs_sim_disk *disk);
/* Whether all servers that have the metadata are running. */
bool cluster_is_whole(void);
/* The Raft term of shard 0. */
uint64_t cluster_term(void);
void cluster_finalize(void *arg);
/* Kills a server, mostly the leader, cuts its power or parts it from its peers for a while. */
void cluster_disturb(uint64_t duration_ns);
/* The same for the leader of shard 0, which mostly stays alive to refuse its pending requests. */
void cluster_depose(uint64_t duration_ns);
/* Resets the connections between @mount and the servers that have the metadata. */
void cluster_reset_connections(const struct mount *mount);
/* Stops or isolates one storage node or all, or parts them from @mount. False if one is out already. */
bool cluster_disturb_storage(struct mount *mount, uint64_t duration_ns);
/* All servers lose power, and the storage nodes start last. False as above. */
bool cluster_cut_power(uint64_t servers_off_ns, uint64_t storage_off_ns);

/* A leader that reaches no storage node may suspect its own network, and hand over too. */
static inline bool loses_servers(void)
{
	return uses(USE_FAILOVERS) || uses(USE_DOUBTS) || uses(USE_STORAGE) ||
	       uses(USE_WRONG_STATES);
}

#endif
