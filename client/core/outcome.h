/* SPDX-License-Identifier: MIT */
/* outcome.h - mutations that were unanswered when their session was evicted. */
#ifndef CFS_CLIENT_CORE_OUTCOME_H
#define CFS_CLIENT_CORE_OUTCOME_H

#include "client/core/client.h"

/**
 * cfs_call_outcome() - waits for the next session, and asks what became of @call.
 * @session, @slot: under which it was sent
 * @unanswered: false if every attempt was told to try again. An unknown outcome then counts as unapplied
 * Return: its result, with the reply in @call, if it was applied; CFS_E_UNAPPLIED if it may be
 * repeated; EIO if it must not be; or -errno as cfs_call().
 */
int cfs_call_outcome(struct cfs_client *c, struct cfs_call *call, uint64_t session,
		     const struct cfs_slot *slot, bool unanswered);

#endif
