/* SPDX-License-Identifier: MIT */
/*
 * wire_targets.h - NODE_REPORT of a node with more than CFS_MEMBER_TARGETS_MAX targets.
 *
 * The report itself lists the first CFS_MEMBER_TARGETS_MAX, which is all that earlier releases
 * accept. One record for each further target follows the last device name of struct cfs_node_facts,
 * and counts in its `bytes`. Earlier releases skip those records, and take their targets as down.
 */
#ifndef CLAUDEFS_WIRE_TARGETS_H
#define CLAUDEFS_WIRE_TARGETS_H

#include <claudefs/wire_map.h>

#define CFS_EXTRA_TARGETS_MAX 48u

struct cfs_extra_target {
	struct cfs_target_report report;
	cfs_le64 inventory; /* these two as in struct cfs_node_facts */
	char device[CFS_DEVICE_NAME_BYTES];
};
_Static_assert(sizeof(struct cfs_extra_target) == 216, "cfs_extra_target");

#endif
