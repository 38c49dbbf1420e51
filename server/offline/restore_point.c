// SPDX-License-Identifier: MIT
/* restore_point.c - see restore_i.h. */
#include "server/offline/restore_i.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int cfs_restore_find_points(struct cfs_restore *r)
{
	if (cfs_s3_bucket_list(&r->bucket, CFS_S3_MANIFEST, &r->points) ||
	    cfs_s3_bucket_list(&r->bucket, CFS_S3_STATE, &r->parts))
		return restore_fail(r, "%s", r->bucket.why);
	return 0;
}

void cfs_restore_free_listings(struct cfs_restore *r)
{
	free(r->manifest);
	free(r->points.keys);
	free(r->parts.keys);
	free(r->blobs.keys);
}

static bool has_all_parts(const struct cfs_restore *r, const struct cfs_manifest *m)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < r->parts.count; i++)
		bytes += r->parts.keys[i].id == cfs_le64_to_cpu(m->id) ? r->parts.keys[i].size : 0;
	return bytes >= cfs_le64_to_cpu(m->image_bytes);
}

/* Return: 0, or -errno with the bucket's `why`. */
static int read_manifest(struct cfs_restore *r, const struct cfs_s3_listed *point,
			 struct cfs_manifest **ret_manifest)
{
	const struct cfs_s3_key_range range = { .kind = CFS_S3_MANIFEST,
						.id = point->id,
						.len = cfs_min(point->size,
							       CFS_MANIFEST_BYTES_MAX) };
	struct cfs_manifest *m = malloc(sizeof(*m) + range.len);
	const char *why = m ? NULL : "cannot be read: out of memory";
	int rc = m ? cfs_s3_bucket_read(&r->bucket, &range, (uint8_t *)m) : -ENOMEM;

	if (!rc) {
		rc = cfs_manifest_check(m, range.len, point->id);
		why = rc == -EBADMSG ? "is corrupt" : "needs a newer ClaudeFS";
	}
	if (!rc && !has_all_parts(r, m)) {
		rc = -EBADMSG;
		why = "names metadata that is missing or truncated";
	}
	if (!rc) {
		*ret_manifest = m;
		return 0;
	}
	if (why)
		snprintf(r->bucket.why, sizeof(r->bucket.why), "its manifest %s", why);
	free(m);
	return rc;
}

struct cfs_restore_point cfs_restore_describe(const struct cfs_restore *r,
					      const struct cfs_manifest *m)
{
	struct cfs_restore_point point = { .shard = r->shard,
					   .id = cfs_le64_to_cpu(m->id),
					   .time_ms = cfs_le64_to_cpu(m->time_ms),
					   .metadata_bytes = cfs_le64_to_cpu(m->image_bytes) };

	memcpy(point.cluster, m->cluster, sizeof(point.cluster));
	return point;
}

static int list_point(struct cfs_restore *r, const struct cfs_s3_listed *listed,
		      cfs_restore_point_fn *found, void *arg)
{
	struct cfs_restore_point point = { .shard = r->shard,
					   .id = listed->id,
					   .error = r->bucket.why };
	struct cfs_manifest *m = NULL;
	const int rc = read_manifest(r, listed, &m);

	if (rc && !cfs_s3_is_damage(rc) && rc != -EPROTONOSUPPORT)
		return restore_fail(r, "%s", r->bucket.why);
	if (!rc)
		point = cfs_restore_describe(r, m);
	found(arg, &point);
	free(m);
	return 0;
}

int cfs_restore_list_shard(struct cfs_restore *r, cfs_restore_point_fn *found, void *arg)
{
	int rc = 0;

	for (size_t i = r->points.count; !rc && i-- > 0;)
		rc = list_point(r, &r->points.keys[i], found, arg);
	return rc;
}

static int fail_point(const struct cfs_restore *r, uint64_t id, int rc)
{
	char advice[64] = "";

	if (cfs_s3_is_damage(rc) && r->older_id)
		snprintf(advice, sizeof(advice), "; try the older one with --point %s" RESTORE_ID,
			 r->label, r->older_id);
	return restore_fail(r, "recovery point %s" RESTORE_ID ": %s%s", r->label, id, r->bucket.why,
			    advice);
}

int cfs_restore_choose_point(struct cfs_restore *r)
{
	const uint64_t id = r->params->point_ids[r->shard];
	const struct cfs_s3_listed *point =
		id ? cfs_s3_listing_find(&r->points, id) : &r->points.keys[r->points.count - 1];
	int rc;

	if (!point)
		return restore_fail(r, "there is no recovery point %s" RESTORE_ID ": see --list",
				    r->label, id);
	r->older_id = point > r->points.keys ? point[-1].id : 0;
	rc = read_manifest(r, point, &r->manifest);
	return rc ? fail_point(r, point->id, rc) : 0;
}

static int download_part(struct cfs_restore *r, uint32_t part, uint8_t *buffer, FILE *image)
{
	const struct cfs_s3_key_range range = { .kind = CFS_S3_STATE,
						.id = cfs_le64_to_cpu(r->manifest->id),
						.part = part,
						.len = cfs_manifest_part_bytes(r->manifest, part) };
	int rc = cfs_s3_bucket_read(&r->bucket, &range, buffer);

	if (!rc && cfs_manifest_hash(buffer, range.len) != r->manifest->hashes[part]) {
		snprintf(r->bucket.why, sizeof(r->bucket.why),
			 "part %" PRIu32 " of its metadata is corrupt", part);
		rc = -EBADMSG;
	}
	if (rc)
		return fail_point(r, range.id, rc);
	if (fwrite(buffer, range.len, 1, image) != 1 || fflush(image))
		return restore_fail(r, "%s: %s", r->work_dir, strerror(errno));
	return 0;
}

int cfs_restore_download(struct cfs_restore *r)
{
	uint64_t left = cfs_le64_to_cpu(r->manifest->image_bytes);
	uint8_t *buffer = malloc(CFS_MANIFEST_PART_BYTES_MAX);
	char path[PATH_MAX + 16];
	FILE *image;
	int rc;

	snprintf(path, sizeof(path), "%s/data.mdb", r->work_dir);
	image = buffer ? fopen(path, "wxe") : NULL;
	rc = image ? 0 : restore_fail(r, "%s: %s", path, strerror(errno));
	for (uint32_t part = 0; image && !rc && part < cfs_manifest_parts(r->manifest); part++) {
		r->params->console->progress(left);
		rc = download_part(r, part, buffer, image);
		left -= cfs_manifest_part_bytes(r->manifest, part);
	}
	r->params->console->progress_end();
	if (image && fclose(image) && !rc)
		rc = restore_fail(r, "%s: %s", path, strerror(errno));
	free(buffer);
	return rc;
}
