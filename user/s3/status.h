/* SPDX-License-Identifier: MIT */
/* status.h - the JSON status of an S3 tier, which both the servers and the command aggregate. */
#ifndef CFS_S3_STATUS_H
#define CFS_S3_STATUS_H

struct json_t;

/*
 * Adds another shard's status to the members that @all has, except for `activity`. @part is NULL
 * if that shard has not answered.
 */
void cfs_tier_json_merge(struct json_t *all, const struct json_t *part);

#endif
