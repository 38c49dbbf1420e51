// SPDX-License-Identifier: MIT
/* blob_match.c - see blob_match.h. */
#include "server/offline/blob_match.h"

#include "server/meta/restore.h"
#include "server/offline/console.h"

#include <string.h>

uint64_t cfs_blob_last_epoch(const struct cfs_s3_listing *listing)
{
	return listing->count ? listing->keys[listing->count - 1].id >> CFS_TIER_EPOCH_SHIFT : 0;
}

static int result(const struct cfs_blob_match *m, int rc)
{
	return rc ? cfs_console_fail(m->console, "cannot convert the metadata: %s", strerror(-rc)) :
		    0;
}

int cfs_blob_adopt(const struct cfs_blob_match *m, const struct cfs_s3_listed *listed)
{
	struct cfs_tier_placed objects[CFS_BLOB_OBJECTS_MAX];
	struct cfs_restore_blob blob = { .id = listed->id,
					 .size = (uint32_t)listed->size,
					 .objects = objects,
					 .keep_flash = m->keep_flash };
	struct cfs_s3_blob_index index;
	struct cfs_blob known;
	int rc = cfs_meta_blob(m->meta, listed->id, &known);

	if (rc != -ENOENT || listed->size > UINT32_MAX)
		return result(m, rc == -ENOENT ? 0 : rc);
	rc = cfs_s3_bucket_read_index(m->bucket, listed, &index);
	if (rc)
		return cfs_s3_is_damage(rc) ? 0 :
					      cfs_console_fail(m->console, "%s", m->bucket->why);
	for (uint32_t i = 0; i < index.count; i++) {
		const struct cfs_blob_entry entry = cfs_blob_get_entry(index.bytes, i);

		if (entry.len)
			objects[blob.count++] = (struct cfs_tier_placed){ .oid = entry.oid,
									  .offset = entry.offset };
	}
	return result(m, cfs_meta_restore_blob(m->meta, &blob));
}

int cfs_blob_next_missing(const struct cfs_blob_match *m, uint64_t *id)
{
	struct cfs_blob blob;
	int got;

	while ((got = cfs_meta_blobs(m->meta, *id + 1, &blob, 1)) == 1) {
		const struct cfs_s3_listed *listed = cfs_s3_listing_find(m->blobs, blob.id);

		*id = blob.id;
		if (blob.list < CFS_BLOBS_DAMAGED && (!listed || listed->size != blob.size))
			break;
	}
	return got;
}

int cfs_blob_mark_missing(const struct cfs_blob_match *m)
{
	uint64_t id = 0;
	int rc = 0;

	while (!rc && (rc = cfs_blob_next_missing(m, &id)) == 1)
		rc = cfs_meta_restore_damaged(m->meta, id);
	return rc;
}
