/* SPDX-License-Identifier: MIT */
/*
 * setup_founders.h - the members and the replica count of a new cluster, which a further founder
 * takes from a server that is already running. Functions return an exit code, after a message.
 */
#ifndef CFS_TOOLS_SETUP_FOUNDERS_H
#define CFS_TOOLS_SETUP_FOUNDERS_H

#include "server_setup.h"

/*
 * For `cluster join`. If @server still waits for its founders, and this machine is one of them,
 * sets the cluster, the members, the replica count and a missing `listen`.
 */
int cmd_founders_learn(struct cmd_setup *s, const char *server);

/*
 * For `cluster init` on a further founder. Takes the order of the members and the replica count
 * from the first that answers, and refuses other members or another count. None has to answer.
 */
int cmd_founders_agree(struct cmd_setup *s);

/* For the first server. Warns if another member is running: the user probably meant to join. */
int cmd_founders_expect_none(const struct cmd_setup *s);

#endif
