/* SPDX-License-Identifier: MIT */
/* forward.h - passes an administrator's request to the leader of an added shard. */
#ifndef CFS_SERVER_REPLICA_FORWARD_H
#define CFS_SERVER_REPLICA_FORWARD_H

#include "server/member/host.h"

/* The caller has been authorised. It gets that leader's reply, EAGAIN, or a refusal with a line. */
void cfs_forward(const struct cfs_host *host, uint32_t shard, struct cfs_caller *caller,
		 const struct cfs_msg *msg);
/* The same for this node's member of the shard, whether or not it leads. */
void cfs_forward_locally(const struct cfs_host *host, uint32_t shard, struct cfs_caller *caller,
			 const struct cfs_msg *msg);

#endif
