/* SPDX-License-Identifier: MIT */
/*
 * s3_bucket.h - a cluster's bucket for commands that read it without a server. Calls block, and
 * return 0 or -errno with one line in `why`.
 */
#ifndef CFS_TOOLS_S3_BUCKET_H
#define CFS_TOOLS_S3_BUCKET_H

#include "s3/options.h"
#include "server/s3/blob.h"
#include "server/s3/names.h"

#include <errno.h>

struct s3_bucket {
	struct cfs_bucket *client;
	char why[CFS_BUCKET_KEY_MAX + CFS_BUCKET_WHY_MAX + 8];
};

int s3_bucket_open(struct s3_bucket *b, const struct cfs_s3_options *options);
/* Also after a failure to open it. */
void s3_bucket_close(struct s3_bucket *b);
/* Retries for up to 10 s. */
int s3_bucket_call(struct s3_bucket *b, struct cfs_bucket_req *req);

struct s3_listed {
	uint64_t id, size;
};

/* Ordered by id. It takes 16 bytes for each key. The caller frees `keys`. */
struct s3_listing {
	struct s3_listed *keys;
	size_t count;
};
/* Replaces the content of @listing, which starts zeroed. */
int s3_bucket_list(struct s3_bucket *b, enum cfs_s3_kind kind, struct s3_listing *listing);
/* NULL if it is not listed. */
const struct s3_listed *s3_listing_find(const struct s3_listing *listing, uint64_t id);

struct s3_range {
	enum cfs_s3_kind kind;
	uint64_t id;
	uint32_t part;
	uint64_t offset;
	size_t len;
};
/* -ENOENT: the key is missing. -EBADMSG: it ends too early. */
int s3_bucket_read(struct s3_bucket *b, const struct s3_range *range, uint8_t *buf);

struct s3_blob_index {
	uint32_t count;
	uint8_t bytes[sizeof(struct cfs_blob_head) +
		      CFS_BLOB_OBJECTS_MAX * sizeof(struct cfs_blob_entry)];
};
/* As s3_bucket_read(); -EBADMSG also if the index is corrupt. */
int s3_bucket_read_index(struct s3_bucket *b, const struct s3_listed *blob,
			 struct s3_blob_index *ret_index);

/* Whether a result says that the key is unusable, and not that the request failed. */
static inline bool s3_is_damage(int rc)
{
	return rc == -ENOENT || rc == -EBADMSG;
}

#endif
