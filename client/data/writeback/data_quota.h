/* SPDX-License-Identifier: MIT */
/*
 * data_quota.h - the allowance of a file under a quota (wire_volume.h).
 *
 * The exclusive lease says whether a quota applies. If so, the blocks that dirty data adds must stay
 * below a ceiling that the leader has granted, and write-back then cannot be refused.
 */
#ifndef CFS_CLIENT_DATA_QUOTA_H
#define CFS_CLIENT_DATA_QUOTA_H

#include "client/data/data_i.h"

#include <claudefs/wire_volume.h>

/* All of these need d->lock. */

static inline bool cfs_data_is_limited(const struct cfs_data *d)
{
	return d->wb.quota.policy & CFS_V_LIMITED;
}

/* Whether the kernel has accepted data for which no allowance exists. */
static inline bool cfs_data_over_ceiling(const struct cfs_data *d)
{
	return cfs_data_is_limited(d) && d->wb.space.fresh.bytes &&
	       d->extents.alloc + d->wb.space.fresh.bytes > d->wb.quota.ceiling;
}

/**
 * cfs_data_quota_admit() - secure an allowance for @bytes of new blocks, under the exclusive lease.
 * Return: 0; -EAGAIN: the lock was dropped, start again; -EDQUOT; or -errno.
 */
int cfs_data_quota_admit(struct cfs_data *d, uint64_t bytes, struct cfs_admission *a);

/* Gives up the part of the ceiling that dirty data does not need. Returns the rest, or 0. */
uint64_t cfs_data_quota_trim(struct cfs_data *d);

#endif
