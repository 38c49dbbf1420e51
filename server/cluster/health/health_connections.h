/* SPDX-License-Identifier: MIT */
/* health_connections.h - a node's note for the health report when it runs short of connections. */
#ifndef CFS_SERVER_CLUSTER_HEALTH_CONNECTIONS_H
#define CFS_SERVER_CLUSTER_HEALTH_CONNECTIONS_H

#include "server/member/notes.h"

void cfs_connection_notes(struct cfs_notes *notes);

#endif
