/* SPDX-License-Identifier: MIT */
/* roll_call.h - finds the drives that hang, before a start blocks on one of them. */
#ifndef CFS_SERVER_NODE_ROLL_CALL_H
#define CFS_SERVER_NODE_ROLL_CALL_H

#include "server/config/config.h"

#include <signal.h>

/**
 * cfs_roll_call() - read the label of each configured target, on threads of their own.
 * @stop: ends the wait when it is set
 * @ret_hung: by the index of the target in @config
 *
 * It waits 10 s for a drive that the server can do without. For one that may have the journal, or
 * that is the only one, it waits until that answers, and says so in the log.
 */
void cfs_roll_call(const struct cfs_config *config, const volatile sig_atomic_t *stop,
		   bool ret_hung[CFS_NODE_TARGETS_MAX]);

#endif
