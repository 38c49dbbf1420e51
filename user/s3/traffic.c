// SPDX-License-Identifier: MIT
/* traffic.c - see traffic.h. */
#include "s3/traffic.h"

#include <jansson.h>
#include <stdckdint.h>

static json_t *usage_json(const uint64_t requests[CFS_BUCKET_VERBS], uint64_t sent_bytes,
			  uint64_t received_bytes)
{
	return json_pack("{s:{s:I, s:I, s:I, s:I}, s:I, s:I}", "requests", "put",
			 (json_int_t)requests[CFS_BUCKET_PUT], "get",
			 (json_int_t)requests[CFS_BUCKET_GET], "delete",
			 (json_int_t)requests[CFS_BUCKET_DELETE], "list",
			 (json_int_t)requests[CFS_BUCKET_LIST], "sent_bytes",
			 (json_int_t)sent_bytes, "received_bytes", (json_int_t)received_bytes);
}

json_t *cfs_s3_totals_json(const struct cfs_bucket_stat *stat)
{
	json_t *totals = usage_json(stat->requests, stat->bytes_sent, stat->bytes_received);

	json_object_set_new(totals, "failed_requests", json_integer((json_int_t)stat->failures));
	return totals;
}

json_t *cfs_s3_traffic_json(const struct cfs_bucket_stat *stat)
{
	static const char *const names[CFS_BUCKET_PURPOSES] = {
		[CFS_BUCKET_FOR_CONTROL] = "control",	   [CFS_BUCKET_FOR_READ] = "read",
		[CFS_BUCKET_FOR_PROMOTION] = "promotion",  [CFS_BUCKET_FOR_UPLOAD] = "upload",
		[CFS_BUCKET_FOR_REPACK] = "repack",	   [CFS_BUCKET_FOR_VERIFY] = "verify",
		[CFS_BUCKET_FOR_POINT] = "recovery_point", [CFS_BUCKET_FOR_AUDIT] = "audit",
		[CFS_BUCKET_FOR_DELETION] = "deletion",
	};
	json_t *traffic = cfs_s3_totals_json(stat), *purposes = json_object();

	for (enum cfs_bucket_purpose purpose = 0; purpose < CFS_BUCKET_PURPOSES; purpose++) {
		const struct cfs_bucket_usage *u = &stat->purposes[purpose];

		json_object_set_new(purposes, names[purpose],
				    usage_json(u->requests, u->bytes_sent, u->bytes_received));
	}
	json_object_set_new(traffic, "throttled_requests",
			    json_integer((json_int_t)stat->throttled));
	json_object_set_new(traffic, "purposes", purposes);
	return traffic;
}

/* It recurses as deeply as @sum is nested. */
void cfs_s3_traffic_add(json_t *sum, const json_t *part)
{
	const char *key;
	json_t *value;

	json_object_foreach(sum, key, value)
	{
		const json_t *other = json_object_get(part, key);
		json_int_t total;

		if (json_is_object(value))
			cfs_s3_traffic_add(value, other);
		else if (!ckd_add(&total, json_integer_value(value), json_integer_value(other)))
			json_integer_set(value, total);
	}
}
