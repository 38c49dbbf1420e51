// SPDX-License-Identifier: MIT
/* policy.c - see policy.h. */
#include "server/s3/policy.h"

#include "server/s3/blob.h"

static uint64_t upload_bytes(const struct cfs_s3_policy *policy)
{
	return cfs_blob_bytes_max((uint32_t)policy->blob_bytes);
}

unsigned cfs_s3_uploads(const struct cfs_s3_policy *policy)
{
	const uint64_t share = (policy->buffer_bytes - CFS_S3_FIXED_BYTES) / 10 * 7;

	return (unsigned)cfs_min(cfs_max(share / upload_bytes(policy), (uint64_t)1),
				 (uint64_t)(policy->uploads_max ? policy->uploads_max :
								  CFS_S3_UPLOADS_MAX));
}

uint64_t cfs_s3_cache_bytes(const struct cfs_s3_policy *policy)
{
	return policy->buffer_bytes - CFS_S3_FIXED_BYTES -
	       cfs_s3_uploads(policy) * upload_bytes(policy);
}
