// SPDX-License-Identifier: MIT
/* s3_bucket.c - see s3_bucket.h. */
#include "server/offline/s3_bucket.h"

#include "base/base.h"
#include "s3/blocking.h"
#include "server/s3/crypt/bucket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RETRY_MS 10000u

int cfs_s3_bucket_open(struct cfs_s3_bucket *b, const struct cfs_config *config)
{
	b->client = NULL;
	return cfs_crypt_bucket_open(&config->s3.store, config->key_file, false, b->why,
				     sizeof(b->why), &b->client);
}

void cfs_s3_bucket_close(struct cfs_s3_bucket *b)
{
	cfs_crypt_bucket_close(b->client);
	b->client = NULL;
}

static int fail(struct cfs_s3_bucket *b, int rc, const char *key, const char *why)
{
	snprintf(b->why, sizeof(b->why), "%s: %s", key, why);
	return rc;
}

int cfs_s3_bucket_call(struct cfs_s3_bucket *b, struct cfs_bucket_req *req)
{
	req->retry_ms = RETRY_MS;
	return cfs_bucket_call(b->client, req) ? fail(b, req->rc, req->key, req->why) : 0;
}

int cfs_s3_bucket_list(struct cfs_s3_bucket *b, enum cfs_s3_kind kind,
		       struct cfs_s3_listing *listing)
{
	struct cfs_bucket_entry page[CFS_BUCKET_LIST_MAX];
	struct cfs_bucket_req req = { .verb = CFS_BUCKET_LIST,
				      .list = { .entries = page, .max = CFS_BUCKET_LIST_MAX } };

	snprintf(req.key, sizeof(req.key), "%s", cfs_s3_prefix(kind));
	listing->count = 0;
	for (;;) {
		const int rc = cfs_s3_bucket_call(b, &req);
		struct cfs_s3_listed *keys;

		if (rc || !req.list.count)
			return rc;
		keys = reallocarray(listing->keys, listing->count + req.list.count, sizeof(*keys));
		if (!keys)
			return fail(b, -ENOMEM, req.key, "out of memory");
		listing->keys = keys;
		for (unsigned i = 0; i < req.list.count; i++) {
			const uint64_t id = cfs_s3_key_id(page[i].key, kind);

			if (id)
				keys[listing->count++] = (struct cfs_s3_listed){
					.id = id,
					.size = page[i].size,
					.part = kind == CFS_S3_STATE ?
							cfs_s3_key_part(page[i].key) :
							0,
				};
		}
		if (!req.list.more)
			return 0;
		memcpy(req.list.after, page[req.list.count - 1].key, sizeof(req.list.after));
	}
}

static int compare_id(const void *wanted, const void *listed)
{
	const uint64_t a = *(const uint64_t *)wanted,
		       b = ((const struct cfs_s3_listed *)listed)->id;

	return (a > b) - (a < b);
}

const struct cfs_s3_listed *cfs_s3_listing_find(const struct cfs_s3_listing *listing, uint64_t id)
{
	if (!listing->count)
		return NULL;
	return bsearch(&id, listing->keys, listing->count, sizeof(*listing->keys), compare_id);
}

int cfs_s3_bucket_read(struct cfs_s3_bucket *b, const struct cfs_s3_key_range *range, uint8_t *buf)
{
	struct cfs_bucket_req req = { .verb = CFS_BUCKET_GET,
				      .get = { .offset = range->offset, .len = range->len } };
	int rc;

	req.get.buf = buf;
	cfs_s3_key(req.key, range->kind, range->id, range->part);
	rc = range->len ? cfs_s3_bucket_call(b, &req) : -ERANGE;
	if (rc == -ERANGE || (!rc && req.get.got < range->len))
		return fail(b, -EBADMSG, req.key, "it is truncated");
	return rc == -ENOENT ? fail(b, rc, req.key, "it is missing") : rc;
}

int cfs_s3_bucket_read_index(struct cfs_s3_bucket *b, const struct cfs_s3_listed *blob,
			     struct cfs_s3_blob_index *ret_index)
{
	const struct cfs_s3_key_range range = { .kind = CFS_S3_BLOB,
						.id = blob->id,
						.len = cfs_min(blob->size,
							       sizeof(ret_index->bytes)) };
	char key[CFS_BUCKET_KEY_MAX];
	int rc = cfs_s3_bucket_read(b, &range, ret_index->bytes);

	if (rc)
		return rc;
	rc = cfs_blob_check_index(ret_index->bytes, range.len, blob->id, blob->size);
	if (rc >= 0) {
		ret_index->count = (uint32_t)rc;
		return 0;
	}
	cfs_s3_key(key, CFS_S3_BLOB, blob->id, 0);
	return fail(b, rc, key,
		    rc == -EBADMSG ? "its index is corrupt" : "it needs a newer ClaudeFS");
}
