/* SPDX-License-Identifier: MIT */
/*
 * discover.h - finds the cluster's shards and their ends. Each has a thread, so that a shard that is
 * down delays no other.
 */
#ifndef CFS_MIRROR_DISCOVER_H
#define CFS_MIRROR_DISCOVER_H

#include "tools/mirror-agent/agent.h"

/* Watches the cluster until the agent exits. False if the thread cannot start. */
bool cfs_discover_start(struct cfs_agent *agent);

#endif
