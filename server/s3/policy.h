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
	unsigned uploads_max; /* 0: as many as buffer_bytes allows */
	bool warn_of_versions; /* versioned = off */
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
				 .warn_of_versions = true,     \
				 .blob_bytes = 64 * CFS_MIB,   \
				 .buffer_bytes = 512 * CFS_MIB })

static inline const char *cfs_s3_mode_name(enum cfs_s3_mode mode)
{
	return mode == CFS_S3_CACHE ? "cache" : "tiered";
}

/*
 * buffer_bytes holds the blobs that are being uploaded, the cache of reads, and a fixed part:
 * objects on their way to or from flash, one part of a recovery point, and libcurl's buffers.
 */
#define CFS_S3_FIXED_BYTES (128 * CFS_MIB)
#define CFS_S3_UPLOADS_MAX 16u
#define CFS_S3_SPARE_BYTES_MIN (CFS_S3_FIXED_BYTES + 32 * CFS_MIB) /* beyond one blob */

unsigned cfs_s3_uploads(const struct cfs_s3_policy *policy);
uint64_t cfs_s3_cache_bytes(const struct cfs_s3_policy *policy);

#endif
