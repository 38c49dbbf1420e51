/* SPDX-License-Identifier: MIT */
/*
 * wire_preview.h - MEMBER requests that work out the result of a change, and do not make it.
 *
 * A preview is refused as the change would be. Otherwise its reply is JSON text:
 *   {"before": FORECAST, "after": FORECAST, "warnings": [TEXT]}
 * A FORECAST has `capacity_bytes`, `full_percent`, and `tolerance` as in the health report.
 */
#ifndef CLAUDEFS_WIRE_PREVIEW_H
#define CLAUDEFS_WIRE_PREVIEW_H

#include <claudefs/wire_shard.h>
#include <stdbool.h>

#define CFS_MEMBER_PREVIEW (1u << 16) /* added to an action */

/* These exist only as previews. Their value is the size of the new disk in MiB. */
enum cfs_preview_action {
	CFS_MEMBER_NEW_DISK = 64, /* member: its node */
	CFS_MEMBER_SWAP_DISK, /* member: the target that it replaces */
	CFS_MEMBER_MOVE_DISK, /* the same, but the disk is added first, and that target drained */
};

static inline bool cfs_member_has_preview(uint32_t action)
{
	switch (action) {
	case CFS_MEMBER_ADD:
	case CFS_MEMBER_REMOVE:
	case CFS_MEMBER_COPIES:
	case CFS_MEMBER_DRAIN:
	case CFS_MEMBER_TARGET_ADD:
	case CFS_MEMBER_TARGET_REMOVE:
	case CFS_MEMBER_TARGET_DRAIN:
	case CFS_MEMBER_TARGET_WEIGHT:
	case CFS_MEMBER_SHARD_ADD:
	case CFS_MEMBER_SHARD_DRAIN:
	case CFS_MEMBER_SHARD_RESUME:
	case CFS_MEMBER_SHARD_REMOVE:
	case CFS_MEMBER_NEW_DISK:
	case CFS_MEMBER_SWAP_DISK:
	case CFS_MEMBER_MOVE_DISK:
		return true;
	default:
		return false;
	}
}

#endif
