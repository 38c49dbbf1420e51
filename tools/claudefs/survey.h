/* SPDX-License-Identifier: MIT */
/* survey.h - a recovery's questions to running nodes. Functions return exit codes, after a message. */
#ifndef CFS_TOOLS_SURVEY_H
#define CFS_TOOLS_SURVEY_H

#include "server/offline/offline.h"

/* A node that is down is no error, leaves @node as it is, and costs up to 12 s. */
int cmd_survey_node(const char *verb, const char *addr, const uint8_t cluster[16],
		    struct cfs_node_survey *node);
/* Asks the leader of shard 0, found through @server. @shard starts zeroed. */
int cmd_survey_shard(const char *verb, const char *server, uint32_t id,
		     struct cfs_shard_survey *shard);

#endif
