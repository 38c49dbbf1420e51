// SPDX-License-Identifier: MIT
/* activity.c - what this server has asked of the bucket since it started. */
#include "server/s3/tier_i.h"

#include <jansson.h>

static void put(json_t *object, const char *key, uint64_t value)
{
	json_object_set_new(object, key, json_integer((json_int_t)value));
}

json_t *cfs_tier_activity_json(const struct cfs_s3_tier *t)
{
	static const char *const verbs[CFS_BUCKET_VERBS] = { "put", "get", "delete", "list" };
	json_t *activity = json_object(), *requests = json_object();
	struct cfs_bucket_stat stat;

	t->p.bucket->ops->stat(t->p.bucket, &stat);
	for (enum cfs_bucket_verb verb = 0; verb < CFS_BUCKET_VERBS; verb++)
		put(requests, verbs[verb], stat.requests[verb]);
	json_object_set_new(activity, "requests", requests);
	put(activity, "failed_requests", stat.failures);
	put(activity, "sent_bytes", stat.bytes_sent);
	put(activity, "received_bytes", stat.bytes_received);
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
