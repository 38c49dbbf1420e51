/* SPDX-License-Identifier: MIT */
/* promote.h - what reads tell the leader's promotion job. */
#ifndef CFS_SERVER_S3_PROMOTE_H
#define CFS_SERVER_S3_PROMOTE_H

#include "server/s3/tier.h"

/* The object is being read again. Up to 8,192 such findings wait for the log; others are dropped. */
void cfs_promote_want(struct cfs_s3_tier *t, const struct cfs_tier_object *object);
/* The use of flash at which promotion pauses. */
uint64_t cfs_promote_limit(const struct cfs_s3_tier *t);
/* An object returns to its own placement group, which may be unwritable while a node is down. */
bool cfs_promote_can_write(const struct cfs_s3_tier *t, const struct cfs_oid *oid);

#endif
