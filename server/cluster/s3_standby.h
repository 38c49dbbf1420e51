/* SPDX-License-Identifier: MIT */
/*
 * s3_standby.h - only a shard's leader uploads, so a node that cannot use the bucket hands the lead
 * to one that can. Every node that may lead checks its access, and reports the result.
 */
#ifndef CFS_SERVER_CLUSTER_S3_STANDBY_H
#define CFS_SERVER_CLUSTER_S3_STANDBY_H

#include "server/cluster/nodes/roster.h"
#include "server/s3/probe.h"

struct cfs_cluster_node;

/* Two further flags of a node's report hold its enum cfs_bucket_use. Released servers send 0. */
#define CFS_REPORT_USE_SHIFT 9

#define CFS_TEXT_NO_S3_SECTION "there is data in S3, but its configuration has no [s3] section"

struct cfs_s3_standby {
	struct cfs_probe *probe; /* NULL: no bucket is configured */
	enum cfs_bucket_use use;
	uint64_t pause_ns, retry_ns; /* between attempts to hand over; the next one */
	unsigned turn; /* among the members */
};

/* Accepts NULL. */
static inline enum cfs_bucket_use cfs_reported_use(const struct cfs_roster_entry *entry)
{
	const uint32_t flags = entry ? cfs_le32_to_cpu(entry->report.head.flags) : 0;

	return (enum cfs_bucket_use)(flags >> CFS_REPORT_USE_SHIFT & CFS_USE_UNUSABLE);
}

/* Before each report: drives the checks, and adds their notes. @has_shards: members of added ones. */
void cfs_s3_standby_update(struct cfs_cluster_node *n, bool has_shards, struct cfs_notes *notes);
/* On a metadata server: hands shard 0 over if that is due. The coordinator moves the others. */
void cfs_s3_standby_tick(struct cfs_cluster_node *n);

#endif
