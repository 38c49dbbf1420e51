/* SPDX-License-Identifier: MIT */
/* later.h - finds the payer of a request that must not wait for /proc. Thread-safe. */
#ifndef CFS_CLIENT_CORE_USAGE_LATER_H
#define CFS_CLIENT_CORE_USAGE_LATER_H

#include "client/core/usage/accounts.h"

struct cfs_client;

/* A new caller has no job until a background thread has looked it up. */
struct cfs_payer cfs_accounts_identify_later(struct cfs_client *c, struct cfs_usage_caller caller);

#endif
