/* SPDX-License-Identifier: MIT */
/*
 * s3_bucket.h - a cluster's bucket for commands that read it without a server. Calls block, and
 * return 0 or -errno with one line in `why`.
 */
#ifndef CFS_SERVER_OFFLINE_S3_BUCKET_H
#define CFS_SERVER_OFFLINE_S3_BUCKET_H

#include "server/config/config.h"
#include "server/s3/blob.h"
#include "server/s3/names.h"

#include <errno.h>

struct cfs_s3_bucket {
	struct cfs_bucket *client;
	char why[CFS_BUCKET_KEY_MAX + CFS_BUCKET_WHY_MAX + 8];
};

int cfs_s3_bucket_open(struct cfs_s3_bucket *b, const struct cfs_config *config);
/* Also after a failure to open it. */
void cfs_s3_bucket_close(struct cfs_s3_bucket *b);
/* Retries for up to 10 s. */
int cfs_s3_bucket_call(struct cfs_s3_bucket *b, struct cfs_bucket_req *req);

struct cfs_s3_listed {
	uint64_t id, size;
	uint32_t part; /* of CFS_S3_STATE */
};

/* Ordered by id and part. It takes 24 bytes for each key. The caller frees `keys`. */
struct cfs_s3_listing {
	struct cfs_s3_listed *keys;
	size_t count;
};
/* Replaces the content of @listing, which starts zeroed. */
int cfs_s3_bucket_list(struct cfs_s3_bucket *b, enum cfs_s3_kind kind,
		       struct cfs_s3_listing *listing);
/* NULL if it is not listed. */
const struct cfs_s3_listed *cfs_s3_listing_find(const struct cfs_s3_listing *listing, uint64_t id);

struct cfs_s3_key_range {
	enum cfs_s3_kind kind;
	uint64_t id;
	uint32_t part;
	uint64_t offset;
	size_t len;
};
/* -ENOENT: the key is missing. -EBADMSG: it ends too early. */
int cfs_s3_bucket_read(struct cfs_s3_bucket *b, const struct cfs_s3_key_range *range, uint8_t *buf);

struct cfs_s3_blob_index {
	uint32_t count;
	uint8_t bytes[sizeof(struct cfs_blob_head) +
		      CFS_BLOB_OBJECTS_MAX * sizeof(struct cfs_blob_entry)];
};
/* As cfs_s3_bucket_read(); -EBADMSG also if the index is corrupt. */
int cfs_s3_bucket_read_index(struct cfs_s3_bucket *b, const struct cfs_s3_listed *blob,
			     struct cfs_s3_blob_index *ret_index);

/* Whether a result says that the key is unusable, and not that the request failed. */
static inline bool cfs_s3_is_damage(int rc)
{
	return rc == -ENOENT || rc == -EBADMSG;
}

#endif
