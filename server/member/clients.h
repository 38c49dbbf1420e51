/* SPDX-License-Identifier: MIT */
/* clients.h - lists and evicts the sessions of a shard. */
#ifndef CFS_SERVER_REPLICA_CLIENTS_H
#define CFS_SERVER_REPLICA_CLIENTS_H

#include "server/member/replica.h"

/* The shard's status with its sessions from @first_id on; NULL if out of memory. */
struct json_t *cfs_replica_clients_json(const struct cfs_replica *r, uint64_t first_id);
/* A leader answers CLIENT_LIST or CLIENT_EVICT. */
void cfs_replica_clients_request(const struct cfs_replica *r, struct cfs_caller *caller,
				 const struct cfs_msg_hdr *hdr, const struct cfs_member_req *req);

#endif
