/* SPDX-License-Identifier: MIT */
/* traffic.h - a server's requests to the bucket by purpose, as JSON, and the sum for a cluster. */
#ifndef CFS_S3_TRAFFIC_H
#define CFS_S3_TRAFFIC_H

#include "s3/bucket.h"

struct json_t;

/* With the members `requests`, `failed_requests`, `sent_bytes` and `received_bytes`. */
struct json_t *cfs_s3_totals_json(const struct cfs_bucket_stat *stat);
/* The same, and `throttled_requests` and `purposes`. */
struct json_t *cfs_s3_traffic_json(const struct cfs_bucket_stat *stat);
/* Adds each number of @part to the one in the same place of @sum, if there is one. */
void cfs_s3_traffic_add(struct json_t *sum, const struct json_t *part);

#endif
