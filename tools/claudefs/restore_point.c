// SPDX-License-Identifier: MIT
/* restore_point.c - see restore_i.h. */
#include "restore_i.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int restore_find_points(struct restore *r)
{
	if (s3_bucket_list(&r->bucket, CFS_S3_MANIFEST, &r->points) ||
	    s3_bucket_list(&r->bucket, CFS_S3_STATE, &r->parts))
		return restore_fail("%s", r->bucket.why);
	return CMD_OK;
}

void restore_free_listings(struct restore *r)
{
	free(r->manifest);
	free(r->points.keys);
	free(r->parts.keys);
	free(r->blobs.keys);
}

static bool has_all_parts(const struct restore *r, const struct cfs_manifest *m)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < r->parts.count; i++)
		bytes += r->parts.keys[i].id == cfs_le64_to_cpu(m->id) ? r->parts.keys[i].size : 0;
	return bytes >= cfs_le64_to_cpu(m->image_bytes);
}

/* Return: 0, or -errno with the bucket's `why`. */
static int read_manifest(struct restore *r, const struct s3_listed *point,
			 struct cfs_manifest **ret_manifest)
{
	const struct s3_range range = { .kind = CFS_S3_MANIFEST,
					.id = point->id,
					.len = cfs_min(point->size, CFS_MANIFEST_BYTES_MAX) };
	struct cfs_manifest *m = malloc(sizeof(*m) + range.len);
	const char *why = m ? NULL : "cannot be read: out of memory";
	int rc = m ? s3_bucket_read(&r->bucket, &range, (uint8_t *)m) : -ENOMEM;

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

const char *restore_point_time(const struct cfs_manifest *m, char text[32])
{
	const time_t seconds = (time_t)(cfs_le64_to_cpu(m->time_ms) / 1000);
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(text, 32, "%F %T UTC", &tm))
		return "an unknown time";
	return text;
}

json_t *restore_point_json(const struct restore *r, const struct cfs_manifest *m)
{
	char uuid[37];

	cmd_print_uuid(uuid, m->cluster);
	return json_pack("{s:o, s:I, s:I, s:s}", "id",
			 json_sprintf("%s" RESTORE_ID, r->label, cfs_le64_to_cpu(m->id)), "time_ms",
			 (json_int_t)cfs_le64_to_cpu(m->time_ms), "metadata_bytes",
			 (json_int_t)cfs_le64_to_cpu(m->image_bytes), "cluster", uuid);
}

static int list_point(struct restore *r, const struct s3_listed *point, json_t *list)
{
	struct cfs_manifest *m = NULL;
	char when[32], size[32];
	const int rc = read_manifest(r, point, &m);

	if (rc && !s3_is_damage(rc) && rc != -EPROTONOSUPPORT)
		return restore_fail("%s", r->bucket.why);
	if (r->json)
		json_array_append_new(
			list, rc ? json_pack("{s:o, s:s}", "id",
					     json_sprintf("%s" RESTORE_ID, r->label, point->id),
					     "error", r->bucket.why) :
				   restore_point_json(r, m));
	else if (rc)
		printf("%s" RESTORE_ID "  %s\n", r->label, point->id, r->bucket.why);
	else
		printf("%s" RESTORE_ID "  %s  %s of metadata\n", r->label, point->id,
		       restore_point_time(m, when),
		       cmd_human(cfs_le64_to_cpu(m->image_bytes), size, sizeof(size)));
	free(m);
	return CMD_OK;
}

int restore_list_shard(struct restore *r, json_t *list)
{
	int rc = CMD_OK;

	for (size_t i = r->points.count; !rc && i-- > 0;)
		rc = list_point(r, &r->points.keys[i], list);
	return rc;
}

int restore_list_points(struct restore *r)
{
	json_t *list = json_array();
	json_t *root = json_pack("{s:i, s:o}", "schema", 1, "points", list);
	int rc = root ? CMD_OK : restore_fail("out of memory");

	if (!rc)
		rc = restore_list_shard(r, list);
	if (!rc)
		rc = restore_list_shards(r, list);
	if (!rc && r->json) {
		json_dumpf(root, stdout, JSON_INDENT(1));
		putchar('\n');
	}
	json_decref(root);
	return rc;
}

static int fail_point(const struct restore *r, uint64_t id, int rc)
{
	char advice[64] = "";

	if (s3_is_damage(rc) && r->older_id)
		snprintf(advice, sizeof(advice), "; try the older one with --point %s" RESTORE_ID,
			 r->label, r->older_id);
	return restore_fail("recovery point %s" RESTORE_ID ": %s%s", r->label, id, r->bucket.why,
			    advice);
}

int restore_choose_point(struct restore *r)
{
	const uint64_t id = r->root->point_ids[r->shard];
	const struct s3_listed *point =
		id ? s3_listing_find(&r->points, id) : &r->points.keys[r->points.count - 1];
	int rc;

	if (!point)
		return restore_fail("there is no recovery point %s" RESTORE_ID ": see --list",
				    r->label, id);
	r->older_id = point > r->points.keys ? point[-1].id : 0;
	rc = read_manifest(r, point, &r->manifest);
	return rc ? fail_point(r, point->id, rc) : CMD_OK;
}

static int download_part(struct restore *r, uint32_t part, uint8_t *buffer, FILE *image)
{
	const struct s3_range range = { .kind = CFS_S3_STATE,
					.id = cfs_le64_to_cpu(r->manifest->id),
					.part = part,
					.len = cfs_manifest_part_bytes(r->manifest, part) };
	int rc = s3_bucket_read(&r->bucket, &range, buffer);

	if (!rc && cfs_manifest_hash(buffer, range.len) != r->manifest->hashes[part]) {
		snprintf(r->bucket.why, sizeof(r->bucket.why),
			 "part %" PRIu32 " of its metadata is corrupt", part);
		rc = -EBADMSG;
	}
	if (rc)
		return fail_point(r, range.id, rc);
	if (fwrite(buffer, range.len, 1, image) != 1 || fflush(image))
		return restore_fail("%s: %s", r->work_dir, strerror(errno));
	return CMD_OK;
}

int restore_download(struct restore *r)
{
	uint64_t left = cfs_le64_to_cpu(r->manifest->image_bytes);
	uint8_t *buffer = malloc(CFS_MANIFEST_PART_BYTES_MAX);
	struct s3_progress progress = { 0 };
	char path[PATH_MAX + 16];
	FILE *image;
	int rc;

	snprintf(path, sizeof(path), "%s/data.mdb", r->work_dir);
	image = buffer ? fopen(path, "wxe") : NULL;
	rc = image ? CMD_OK : restore_fail("%s: %s", path, strerror(errno));
	for (uint32_t part = 0; image && !rc && part < cfs_manifest_parts(r->manifest); part++) {
		s3_progress(&progress, left);
		rc = download_part(r, part, buffer, image);
		left -= cfs_manifest_part_bytes(r->manifest, part);
	}
	s3_progress_end(&progress);
	if (image && fclose(image) && !rc)
		rc = restore_fail("%s: %s", path, strerror(errno));
	free(buffer);
	return rc;
}
