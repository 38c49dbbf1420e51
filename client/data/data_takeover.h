/* SPDX-License-Identifier: MIT */
/*
 * data_takeover.h - what the data path of a persistent mount resumes from its predecessor
 * (docs/internals/persist.md).
 */
#ifndef CFS_CLIENT_DATA_TAKEOVER_H
#define CFS_CLIENT_DATA_TAKEOVER_H

#include "client/core/persist_ops.h"

struct cfs_data;

/* The predecessor was in a split append, and so held the exclusive lease. Sends no request. */
void cfs_data_inherit_append(struct cfs_data *d);

/* No further piece of an append will come, so recalls need not wait. Sends no request. */
void cfs_data_end_append(struct cfs_data *d);

#endif
