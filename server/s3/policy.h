/* SPDX-License-Identifier: MIT */
/* policy.h - what the [s3] section says about moving data, and the memory that follows from it. */
#ifndef CFS_SERVER_S3_POLICY_H
#define CFS_SERVER_S3_POLICY_H

#include "base/base.h"

enum cfs_s3_mode { CFS_S3_CACHE, CFS_S3_TIERED };

struct cfs_s3_policy {
	enum cfs_s3_mode mode;
	uint64_t upload_seconds; /* that data waits for a blob to fill */
	uint64_t cold_seconds; /* tiered: unused for so long, data leaves flash */
	uint64_t checkpoint_seconds; /* cache: between recovery points */
	uint64_t high_percent, low_percent; /* of flash in use: eviction starts, and stops */
	uint64_t blob_bytes, buffer_bytes;
	unsigned uploads_max; /* of the server, if buffer_bytes has room for them */
	bool warn_of_versions; /* versioned = off */
	struct cfs_s3_budget *budget; /* budget.h; the node makes it, for all its shards */
};

#define CFS_S3_TEXT_VERSIONED                                                                      \
	"the bucket keeps versions, so deleted data still takes space: add a lifecycle rule that " \
	"expires noncurrent versions and delete markers, then set versioned = on in [s3]"

#define CFS_S3_POLICY_DEFAULTS                                 \
	((struct cfs_s3_policy){ .mode = CFS_S3_CACHE,         \
				 .upload_seconds = 30,         \
				 .cold_seconds = 7ULL * 86400, \
				 .checkpoint_seconds = 300,    \
				 .high_percent = 80,           \
				 .low_percent = 70,            \
				 .uploads_max = 16,            \
				 .warn_of_versions = true,     \
				 .blob_bytes = 64 * CFS_MIB,   \
				 .buffer_bytes = 512 * CFS_MIB })

static inline const char *cfs_s3_mode_name(enum cfs_s3_mode mode)
{
	return mode == CFS_S3_CACHE ? "cache" : "tiered";
}

/*
 * buffer_bytes holds libcurl's buffers, these classes, and the cache of reads. The sizes are those of
 * the default, and grow with it.
 */
enum cfs_s3_budget_class {
	CFS_S3_BUDGET_UPLOAD, /* four blobs */
	CFS_S3_BUDGET_REPACK, /* 16 MiB: ranges of the blobs that are being repacked */
	CFS_S3_BUDGET_POINT, /* at least 32 MiB: parts of recovery points */
	CFS_S3_BUDGET_PROMOTE, /* at least 16 MiB: objects on their way to flash */
	CFS_S3_BUDGET_CLASSES,
};

#define CFS_S3_SPARE_BYTES_MIN (160 * CFS_MIB) /* beyond one blob */
#define CFS_S3_PLAN_BYTES CFS_MIB /* the list of a blob's objects */

uint64_t cfs_s3_budget_bytes(const struct cfs_s3_policy *policy, enum cfs_s3_budget_class kind);
/* Of one blob on its way: itself, its plan, and its reads from flash. */
uint64_t cfs_s3_upload_bytes(const struct cfs_s3_policy *policy);
uint64_t cfs_s3_cache_bytes(const struct cfs_s3_policy *policy);

#endif
