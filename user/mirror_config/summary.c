// SPDX-License-Identifier: MIT
/* summary.c - see summary.h. */
#include "mirror_config/summary.h"

#include "base/base.h"

enum { LAG_INTERVALS = 3, LAG_MARGIN_SECONDS = 300 };

const char *cfs_mirror_role_name(const struct cfs_mirror *mirror)
{
	if (mirror->role == CFS_MIRROR_REPLICA)
		return "replica";
	return mirror->role == CFS_MIRROR_FROZEN ? "frozen" : "primary";
}

uint64_t cfs_mirror_lag_seconds(const struct cfs_mirror *mirror, uint64_t now_ns)
{
	const uint64_t since_ns = mirror->base.serial ? mirror->base.serial : mirror->added_ns;

	return now_ns > since_ns ? (now_ns - since_ns) / CFS_NSEC_PER_SEC : 0;
}

uint64_t cfs_mirror_lag_limit_seconds(const struct cfs_mirror *mirror)
{
	return LAG_INTERVALS * mirror->seconds + LAG_MARGIN_SECONDS;
}
