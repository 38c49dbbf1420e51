// SPDX-License-Identifier: MIT
/*
 * restore.c - the order of the steps; see restore_i.h.
 *
 * The prefix changes its owner only once the targets are complete. A server that was started on
 * empty targets of the owning cluster would delete every blob as an orphan.
 */
#include "server/offline/restore_i.h"

#include "server/s3/token.h"

#include <string.h>

static int take_prefix(struct cfs_restore *r)
{
	char text[CFS_S3_OWNER_BYTES + 1];
	const struct iovec body = { text, CFS_S3_OWNER_BYTES };
	struct cfs_bucket_req req = { .verb = CFS_BUCKET_PUT,
				      .key = CFS_S3_OWNER_KEY,
				      .put = { .iov = &body, .iovcnt = 1 } };
	const struct cfs_s3_token token = { .writer = cfs_meta_tier(r->meta)->epoch
						      << CFS_TIER_EPOCH_SHIFT,
					    .cluster = cfs_s3_token_cluster(r->cluster) };

	cfs_s3_owner_text(text, r->cluster);
	if (cfs_s3_bucket_call(&r->bucket, &req))
		return restore_fail(r, "%s", r->bucket.why);
	/* With its first_epoch of 0, what was stored after the point counts as orphans. */
	cfs_s3_token_key(req.key, &token);
	return cfs_s3_bucket_call(&r->bucket, &req) ? restore_fail(r, "%s", r->bucket.why) : 0;
}

static int take_over(struct cfs_restore *r)
{
	int rc = cfs_restore_prepare_server(r);

	if (!rc &&
	    (cfs_restore_download(r) || cfs_restore_make_state(r) || cfs_restore_make_shards(r) ||
	     cfs_restore_check_owner(r) || cfs_restore_write_targets(r)))
		rc = CFS_OFFLINE_FAILED;
	for (struct cfs_restore *s = r; s && !rc; s = s->next)
		rc = take_prefix(s);
	for (struct cfs_restore *s = r; s && !rc; s = s->next)
		rc = cfs_restore_recheck_blobs(s);
	return cfs_restore_finish_server(r, rc);
}

static int open_prefix(struct cfs_restore *r)
{
	if (cfs_s3_bucket_open(&r->bucket, r->params->config))
		return restore_fail(r, "%s", r->bucket.why);
	if (cfs_restore_find_points(r))
		return CFS_OFFLINE_FAILED;
	if (!r->points.count)
		return restore_fail(r, "the prefix has no recovery point: check bucket and prefix; "
				       "only mode = cache makes them");
	return 0;
}

static void close_prefix(struct cfs_restore *r)
{
	cfs_s3_bucket_close(&r->bucket);
	cfs_restore_free_shards(r);
	cfs_restore_free_listings(r);
}

int cfs_offline_list_points(const struct cfs_restore_params *params, cfs_restore_point_fn *found,
			    void *arg)
{
	struct cfs_restore r = { .params = params, .root = &r, .state_fd = -1 };
	int rc = open_prefix(&r);

	if (!rc)
		rc = cfs_restore_list_shard(&r, found, arg);
	if (!rc)
		rc = cfs_restore_list_shards(&r, found, arg);
	close_prefix(&r);
	return rc;
}

static void summarize(const struct cfs_restore *r, struct cfs_restore_result *ret)
{
	*ret = (struct cfs_restore_result){ .lost_files = r->lost_files,
					    .lost_bytes = r->lost_bytes };
	memcpy(ret->cluster, r->cluster, sizeof(ret->cluster));
	for (const struct cfs_restore *s = r; s; s = s->next)
		ret->points[ret->n_points++] = cfs_restore_describe(s, s->manifest);
}

int cfs_offline_restore(const struct cfs_restore_params *params,
			struct cfs_restore_result *ret_result)
{
	struct cfs_restore r = { .params = params, .root = &r, .state_fd = -1 };
	int rc = open_prefix(&r);

	if (!rc)
		rc = cfs_restore_choose_point(&r);
	if (!rc && params->take_over)
		rc = take_over(&r);
	if (!rc)
		summarize(&r, ret_result);
	close_prefix(&r);
	return rc;
}
