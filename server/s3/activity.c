// SPDX-License-Identifier: MIT
/* activity.c - what this server has asked of the bucket since it started. */
#include "server/s3/tier_i.h"

#include "s3/traffic.h"

#include <jansson.h>

static void put(json_t *object, const char *key, uint64_t value)
{
	json_object_set_new(object, key, json_integer((json_int_t)value));
}

json_t *cfs_tier_activity_json(const struct cfs_s3_tier *t)
{
	struct cfs_bucket_stat stat;
	json_t *activity;

	t->p.bucket->ops->stat(t->p.bucket, &stat);
	activity = cfs_s3_totals_json(&stat);
	put(activity, "uploaded_blobs", t->counters.uploaded_blobs);
	put(activity, "uploaded_bytes", t->counters.uploaded_bytes);
	put(activity, "repacked_bytes", t->counters.repacked_bytes);
	put(activity, "promoted_bytes", t->counters.promoted_bytes);
	put(activity, "deleted_blobs", t->counters.deleted_blobs);
	put(activity, "deleted_orphans", t->counters.deleted_orphans);
	put(activity, "unreadable_objects", t->counters.unreadable_objects);
	put(activity, "recovery_points", t->counters.recovery_points);
	return activity;
}
