/* SPDX-License-Identifier: MIT */
/*
 * wire_setup.h - what a node's configuration asks of the cluster map, as flags of struct
 * cfs_node_report. A server of an earlier release neither sets nor reads them.
 */
#ifndef CLAUDEFS_WIRE_SETUP_H
#define CLAUDEFS_WIRE_SETUP_H

/* The target with the node's journal is to hold no file data. */
#define CFS_REPORT_DEDICATED_JOURNAL 0x100u

/* The replica count with which the node would found a cluster; 0: it is no founder. */
#define CFS_REPORT_COPIES_SHIFT 12
#define CFS_REPORT_COPIES_MASK 0xfu

#endif
