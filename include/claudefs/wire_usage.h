/* SPDX-License-Identifier: MIT */
/*
 * wire_usage.h - the load that clients, users and jobs cause (docs/guide/monitoring.md). Nothing is
 * stored, so it needs no format level. Earlier servers answer both requests with CFS_E_PROTO.
 */
#ifndef CLAUDEFS_WIRE_USAGE_H
#define CLAUDEFS_WIRE_USAGE_H

#include <claudefs/wire.h>

#define CFS_OP_USAGE_REPORT 152 /* after a heartbeat to shard 0; body: struct cfs_usage_report */
#define CFS_OP_USAGE_LIST 153 /* to the leader, from an admin or a server; reply: JSON text */

#define CFS_USAGE_ROWS_MAX 16u
#define CFS_USAGE_JOB_BYTES 92u
#define CFS_USAGE_NO_USER UINT32_MAX
#define CFS_USAGE_REQUEST_WEIGHT 65536.0 /* in a ranking, a request counts as so many bytes */

enum cfs_usage_kind {
	CFS_USAGE_REQUESTS, /* to metadata servers */
	CFS_USAGE_CREATES,
	CFS_USAGE_READ_BYTES,
	CFS_USAGE_WRITTEN_BYTES,
	CFS_USAGE_KINDS,
};

static inline double cfs_usage_weight(enum cfs_usage_kind kind, double count)
{
	return kind < CFS_USAGE_READ_BYTES ? count * CFS_USAGE_REQUEST_WEIGHT : count;
}

/* The counts are those since the row was last sent. */
struct cfs_usage_row {
	cfs_le64 counts[CFS_USAGE_KINDS];
	cfs_le32 uid;
	char job[CFS_USAGE_JOB_BYTES]; /* padded with zeros; empty if it is not known */
};
_Static_assert(sizeof(struct cfs_usage_row) == 128, "cfs_usage_row");

/* It ends after @n_rows rows. Smaller rows wait for a later report, but are part of @counts. */
struct cfs_usage_report {
	cfs_le64 counts[CFS_USAGE_KINDS];
	cfs_le32 interval_ms;
	cfs_le32 n_rows;
	struct cfs_usage_row rows[CFS_USAGE_ROWS_MAX];
};
#define CFS_USAGE_REPORT_BYTES(n_rows) \
	(offsetof(struct cfs_usage_report, rows) + (n_rows) * sizeof(struct cfs_usage_row))

#endif
