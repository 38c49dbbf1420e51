/* SPDX-License-Identifier: MIT */
/* answer.h - side 1: admits and authenticates connections, and serves each in its own thread. */
#ifndef CFS_MIRROR_ANSWER_H
#define CFS_MIRROR_ANSWER_H

#include "tools/mirror-agent/agent.h"
#include "tools/mirror-agent/handshake.h"

/* Accepts connections in a new thread, until the agent exits. 0 or -errno. */
int cfs_answer_listen(struct cfs_agent *agent, const char *address);
/* Connects to side 1 of the local mirror. 0 or -errno. */
int cfs_answer_locally(struct cfs_agent *agent, struct cfs_agent_socket *ret_socket);

#endif
