// SPDX-License-Identifier: MIT
/* restore_state.c - see restore_i.h. */
#include "server/offline/restore_i.h"

#include "base/escape.h"
#include "base/size.h"
#include "server/offline/blob_match.h"
#include "server/meta/ops/encryption.h"
#include "server/meta/restore.h"

#include <stdlib.h>
#include <string.h>

#define FILES_NAMED_MAX 100u

static int fail_state(const struct cfs_restore *r, int rc)
{
	return restore_fail(r, "%s: cannot convert the metadata: %s", r->work_dir,
			    rc == -EEXIST ? "two objects would get the same name" : strerror(-rc));
}

static struct cfs_blob_match match_of(struct cfs_restore *r)
{
	return (struct cfs_blob_match){ .console = r->params->console,
					.meta = r->meta,
					.bucket = &r->bucket,
					.blobs = &r->blobs };
}

/* The new cluster requires encryption if its founder has the setting. */
static int check_requirement(const struct cfs_restore *r)
{
	if (r->params->config->luks_required || !cfs_meta_requires_encryption(r->meta))
		return 0;
	if (!r->params->force)
		return restore_fail(r,
				    "the cluster forbids plain data: put this server's targets and "
				    "state directory on LUKS2, and set encryption = required; "
				    "--force ends that requirement");
	cfs_console_warn(r->params->console,
			 "the old cluster required encryption, but the restored one does not");
	return 0;
}

static int begin(struct cfs_restore *r)
{
	struct cfs_meta_params params = { .path = r->work_dir,
					  .map_bytes = CFS_GIB,
					  .shard = r->shard };
	struct cfs_s3_listing parts = { 0 };
	uint64_t epoch;
	char why[512];
	int rc = cfs_s3_bucket_list(&r->bucket, CFS_S3_STATE, &parts);

	if (!rc)
		rc = cfs_s3_bucket_list(&r->bucket, CFS_S3_BLOB, &r->blobs);
	epoch = cfs_max(cfs_blob_last_epoch(&parts), cfs_blob_last_epoch(&r->blobs)) +
		CFS_BLOB_EPOCH_MARGIN;
	epoch = cfs_max(epoch, cfs_blob_last_epoch(&r->points) + CFS_BLOB_EPOCH_MARGIN);
	free(parts.keys);
	if (rc)
		return restore_fail(r, "%s", r->bucket.why);
	if (epoch > UINT32_MAX / 2)
		return restore_fail(r, "the prefix has a key whose id no cluster can have given");
	if (cfs_get_le64(r->manifest->cluster) != cfs_get_le64(r->cluster))
		return restore_fail(r, "the point of shard %" PRIu32 " is of another file system",
				    r->shard);
	memcpy(params.cluster, r->manifest->cluster, sizeof(params.cluster));
	if (cfs_meta_open(&params, &r->meta, why, sizeof(why)))
		return restore_fail(r, "%s", why);
	if (cfs_meta_applied(r->meta) != cfs_le64_to_cpu(r->manifest->index))
		return restore_fail(r,
				    "the metadata of the recovery point contradicts its manifest");
	if (check_requirement(r))
		return CFS_OFFLINE_FAILED;
	if (r->shard)
		rc = cfs_meta_restore_groups(r->meta, cfs_meta_tier(r->root->meta)->min_groups);
	if (!rc)
		rc = cfs_meta_restore_begin(r->meta, epoch);
	return rc ? fail_state(r, rc) : 0;
}

/* Newest first: if an object was uploaded twice, the first upload is the uncommitted one. */
static int adopt_blobs(struct cfs_restore *r)
{
	const struct cfs_tier_usage *local = &cfs_meta_tier(r->meta)->residences[CFS_LOCAL];
	const struct cfs_blob_match match = match_of(r);
	int rc = 0;

	for (size_t i = r->blobs.count; !rc && local->objects && i-- > 0;) {
		const struct cfs_s3_listed *listed = &r->blobs.keys[i];

		if (listed->id < cfs_le64_to_cpu(r->manifest->first_blob) ||
		    listed->id > cfs_le64_to_cpu(r->manifest->last_blob))
			continue;
		r->params->console->progress(local->bytes);
		rc = cfs_blob_adopt(&match, listed);
	}
	r->params->console->progress_end();
	return rc;
}

static int finish(struct cfs_restore *r)
{
	const struct cfs_recovery_point point = { cfs_le64_to_cpu(r->manifest->id),
						  cfs_le64_to_cpu(r->manifest->index),
						  cfs_le64_to_cpu(r->manifest->time_ms) };
	const struct cfs_blob_match match = match_of(r);
	int rc = cfs_blob_mark_missing(&match);

	if (!rc)
		rc = cfs_meta_restore_finish(r->meta, &point, r->cluster);
	return rc ? fail_state(r, rc) : 0;
}

static void keep_first_finding(void *arg, const char *finding)
{
	char *first = arg;

	if (!first[0])
		snprintf(first, NAME_MAX, "%s", finding);
}

static int check(const struct cfs_restore *r)
{
	char first[NAME_MAX] = "";
	const int rc = cfs_meta_check(r->meta, false, keep_first_finding, first);

	if (rc <= 0)
		return rc ? fail_state(r, rc) : 0;
	cfs_make_printable(first);
	cfs_console_warn(
		r->params->console, "the metadata has %d faults, such as: %s; %s", rc, first,
		r->params->force ? "run claudefs fsck --repair" : "--force restores it anyway");
	return r->params->force ? 0 : CFS_OFFLINE_FAILED;
}

struct loss_search {
	struct cfs_restore *restore;
	uint64_t last_ino;
};

static int note_if_lost(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	struct loss_search *search = arg;
	struct cfs_restore *r = search->restore;
	char path[PATH_MAX];

	if (!cfs_meta_extent_is_lost(r->meta, extent))
		return 0;
	r->lost_bytes += cfs_le32_to_cpu(extent->len);
	if (search->last_ino == ino)
		return 0;
	search->last_ino = ino;
	if (++r->lost_files > FILES_NAMED_MAX)
		return 0;
	if (cfs_meta_path(r->meta, ino, path, sizeof(path)))
		snprintf(path, sizeof(path), "inode %" PRIu64, ino);
	cfs_make_printable(path);
	cfs_console_print(r->params->console, CFS_CONSOLE_DETAIL, "damaged: %s", path);
	return 0;
}

static int report_losses(struct cfs_restore *r)
{
	struct loss_search search = { .restore = r };
	char size[32];
	int rc;

	if (!cfs_meta_tier(r->meta)->blobs[CFS_BLOBS_DAMAGED])
		return 0;
	rc = cfs_meta_walk_extents(r->meta, note_if_lost, &search);
	if (rc)
		return fail_state(r, rc);
	cfs_console_warn(r->params->console,
			 "%s of %" PRIu64 " files are in missing or damaged blobs; %s",
			 cfs_size_text(r->lost_bytes, size, sizeof(size)), r->lost_files,
			 r->params->force ? "reading them fails" : "--force restores the rest");
	return r->params->force ? 0 : CFS_OFFLINE_FAILED;
}

int cfs_restore_make_state(struct cfs_restore *r)
{
	return begin(r) || adopt_blobs(r) || finish(r) || check(r) ? CFS_OFFLINE_FAILED :
								     report_losses(r);
}

int cfs_restore_recheck_blobs(struct cfs_restore *r)
{
	const struct cfs_blob_match match = match_of(r);
	uint64_t id = 0;
	int rc;

	if (cfs_s3_bucket_list(&r->bucket, CFS_S3_BLOB, &r->blobs))
		return restore_fail(r, "%s", r->bucket.why);
	rc = cfs_blob_next_missing(&match, &id);
	if (rc <= 0)
		return rc ? fail_state(r, rc) : 0;
	return restore_fail(r,
			    "the old cluster has deleted blob " RESTORE_ID
			    " meanwhile: stop it, and repeat the restore",
			    id);
}
