/* SPDX-License-Identifier: MIT */
/* backup.h - answers the requests of wire_recover.h. */
#ifndef CFS_SERVER_NODE_BACKUP_H
#define CFS_SERVER_NODE_BACKUP_H

#include "server/member/backup.h"

#include <claudefs/wire_recover.h>

struct cfs_caller;
struct cfs_node;

/* The caller is an administrator. False if the request is of another kind. */
bool cfs_node_recover_request(struct cfs_node *n, struct cfs_caller *caller,
			      const struct cfs_msg *msg, const struct cfs_member_req *req);

#endif
