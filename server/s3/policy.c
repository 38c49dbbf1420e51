// SPDX-License-Identifier: MIT
/* policy.c - see policy.h. */
#include "server/s3/policy.h"

#include "server/s3/blob.h"
#include "server/s3/pack.h"

#define CONNECTION_BYTES (32 * CFS_MIB) /* libcurl's buffers */
#define SHARE_MIN_BYTES CFS_PACK_FETCH_BYTES /* so that one repack always fits */

static uint64_t share_bytes(const struct cfs_s3_policy *policy)
{
	return cfs_max(policy->buffer_bytes / 32, (uint64_t)SHARE_MIN_BYTES);
}

/* For uploads and the cache. */
static uint64_t rest_bytes(const struct cfs_s3_policy *policy)
{
	const uint64_t taken = CONNECTION_BYTES + 4 * share_bytes(policy);

	return policy->buffer_bytes - cfs_min(policy->buffer_bytes, taken);
}

uint64_t cfs_s3_upload_bytes(const struct cfs_s3_policy *policy)
{
	return cfs_blob_bytes_max((uint32_t)policy->blob_bytes) + CFS_S3_PLAN_BYTES +
	       cfs_min(policy->blob_bytes, (uint64_t)CFS_PACK_FLASH_BYTES);
}

static uint64_t uploads(const struct cfs_s3_policy *policy)
{
	const uint64_t fitting = rest_bytes(policy) / 4 * 3 / cfs_s3_upload_bytes(policy);

	return cfs_min(cfs_max(fitting, (uint64_t)1), (uint64_t)policy->uploads_max);
}

uint64_t cfs_s3_budget_bytes(const struct cfs_s3_policy *policy, enum cfs_s3_budget_class kind)
{
	switch (kind) {
	case CFS_S3_BUDGET_UPLOAD:
		return uploads(policy) * cfs_s3_upload_bytes(policy);
	case CFS_S3_BUDGET_REPACK: /* each repack also takes one of the uploads */
		return cfs_min(share_bytes(policy),
			       (uploads(policy) + 3) / 4 * CFS_PACK_FETCH_BYTES);
	case CFS_S3_BUDGET_POINT:
		return 2 * share_bytes(policy);
	default:
		return share_bytes(policy);
	}
}

uint64_t cfs_s3_cache_bytes(const struct cfs_s3_policy *policy)
{
	return rest_bytes(policy) - cfs_s3_budget_bytes(policy, CFS_S3_BUDGET_UPLOAD);
}
