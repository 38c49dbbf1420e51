/* SPDX-License-Identifier: MIT */
/* shard_residence.h - tells a client which extents are in S3; see claudefs/wire_residence.h. */
#ifndef CFS_SERVER_LEADER_SHARD_RESIDENCE_H
#define CFS_SERVER_LEADER_SHARD_RESIDENCE_H

struct cfs_meta;

/* Marks the extents in the reply to a successful EXTENTS request, if the request asks for that. */
void cfs_shard_mark_residence(struct cfs_meta *meta, const void *request, void *reply);

#endif
