/* SPDX-License-Identifier: MIT */
/* blob_match.h - compares the blobs of a restored state with the bucket's. Results are as in offline.h. */
#ifndef CFS_SERVER_OFFLINE_BLOB_MATCH_H
#define CFS_SERVER_OFFLINE_BLOB_MATCH_H

#include "server/offline/s3_bucket.h"
#include "server/meta/meta.h"
#include "server/offline/offline.h"

/* The old cluster may elect further leaders before it loses the prefix. */
#define CFS_BLOB_EPOCH_MARGIN 1024u

struct cfs_blob_match {
	const struct cfs_console *console;
	struct cfs_meta *meta;
	struct cfs_s3_bucket *bucket;
	const struct cfs_s3_listing *blobs;
	bool keep_flash; /* as in struct cfs_restore_blob */
};

uint64_t cfs_blob_last_epoch(const struct cfs_s3_listing *listing);
/* Registers a blob that the state does not know. An unusable one is skipped. */
int cfs_blob_adopt(const struct cfs_blob_match *m, const struct cfs_s3_listed *listed);
/* Advances *id to the next blob that is in use, but not listed with its size. 1, 0 or -errno. */
int cfs_blob_next_missing(const struct cfs_blob_match *m, uint64_t *id);
/* Marks all of those as damaged. 0 or -errno. */
int cfs_blob_mark_missing(const struct cfs_blob_match *m);

#endif
