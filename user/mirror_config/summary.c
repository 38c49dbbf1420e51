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

uint64_t cfs_mirror_lag_origin_ns(const struct cfs_mirror *mirror)
{
	return mirror->base.serial ? mirror->base.serial : mirror->added_ns;
}

uint64_t cfs_mirror_lag_seconds(const struct cfs_mirror *mirror, uint64_t now_ns)
{
	const uint64_t since_ns = cfs_mirror_lag_origin_ns(mirror);

	return now_ns > since_ns ? (now_ns - since_ns) / CFS_NSEC_PER_SEC : 0;
}

const char *cfs_mirror_restored_text(bool local)
{
	if (local)
		return "it was restored from a backup taken during its move: repeat the move, or if that "
		       "has ended, restore a later backup or keep this copy with claudefs mirror remove --force";
	return "it was restored from a backup, so it does not contact its peer: if the original is gone "
	       "for good, run claudefs mirror resume --force";
}

uint64_t cfs_mirror_lag_limit_seconds(const struct cfs_mirror *mirror)
{
	return LAG_INTERVALS * mirror->seconds + LAG_MARGIN_SECONDS;
}
