/* SPDX-License-Identifier: MIT */
/*
 * dialogue.h - the protocol on one connection. After a hello, both agents repeatedly send their
 * state, read the other's, and take the step that follows from the pair.
 */
#ifndef CFS_MIRROR_DIALOGUE_H
#define CFS_MIRROR_DIALOGUE_H

#include "tools/mirror-agent/agent.h"
#include "tools/mirror-agent/end.h"

/*
 * Takes @socket, and serves the end until the connection ends. @backoff is NULL on side 1.
 * Returns whether side 0 should reconnect without a delay.
 */
bool cfs_dialogue_run(struct cfs_agent *agent, const struct cfs_site *site,
		      struct cfs_agent_socket *socket, struct cfs_backoff *backoff);

#endif
