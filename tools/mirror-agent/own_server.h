/* SPDX-License-Identifier: MIT */
/* own_server.h - the agent's defaults on a machine that runs a server. */
#ifndef CFS_MIRROR_OWN_SERVER_H
#define CFS_MIRROR_OWN_SERVER_H

#include "tools/mirror-agent/agent.h"

#define CFS_AGENT_SERVER_CONFIG "/etc/claudefs/claudefsd.conf"

/*
 * Takes the servers from that file, and with @credentials also the TLS directory. Without the file
 * it changes nothing. Once in a process, before any thread starts.
 */
void cfs_agent_use_own_server(struct cfs_agent *agent, bool credentials);

#endif
