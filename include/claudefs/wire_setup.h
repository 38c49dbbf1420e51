/* SPDX-License-Identifier: MIT */
/*
 * wire_setup.h - what a node's configuration asks of the cluster map, as flags of struct
 * cfs_node_report.
 */
#ifndef CLAUDEFS_WIRE_SETUP_H
#define CLAUDEFS_WIRE_SETUP_H

/* The target with the node's journal is to hold no file data. */
#define CFS_REPORT_DEDICATED_JOURNAL 0x100u

/* The replica count with which the node would found a cluster; 0: it is no founder. */
#define CFS_REPORT_COPIES_SHIFT 12
#define CFS_REPORT_COPIES_MASK 0xfu

/* The node has `encryption = required`, and so uses no drive without LUKS2. */
#define CFS_REPORT_LUKS_REQUIRED 0x40u

/* A flag of struct cfs_targets_msg: the cluster requires that setting of every node. */
#define CFS_TARGETS_ENCRYPTED 4u

/* A MEMBER action without operands, after which it does. Format level 5. */
enum cfs_setup_action { CFS_MEMBER_ENABLE_ENCRYPTION = 49 };

#endif
