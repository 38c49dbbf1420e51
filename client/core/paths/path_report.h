/* SPDX-License-Identifier: MIT */
/*
 * path_report.h - when a client checks its paths (path_check.h), and when it reports them and its clock
 * to the cluster (wire_vitals.h). The thread of shard 0's session calls all of these.
 */
#ifndef CFS_CLIENT_CORE_PATHS_PATH_REPORT_H
#define CFS_CLIENT_CORE_PATHS_PATH_REPORT_H

#include "client/core/paths/path_check.h"

enum cfs_path_phase { CFS_PATHS_IDLE, CFS_PATHS_WAITING, CFS_PATHS_CHECKING, CFS_PATHS_CHECKED };

/* It starts zeroed. */
struct cfs_path_report {
	enum cfs_path_phase phase; /* atomic */
	uint64_t check_ns; /* the next check begins no earlier */
	struct cfs_path_findings next; /* belongs to a job while that is checking */
	struct cfs_path_findings findings;
	bool unsent;
	/* of the callback connection */
	uint64_t due_ns, sent_ns;
	uint64_t epoch_ns; /* the wall clock less the boot clock, as last reported */
};

/* Starts a check if one is due, or takes its result. @crowd: the leader's sessions. */
void cfs_path_report_advance(struct cfs_path_report *r, struct cfs_client *c, uint32_t crowd);
/* True if a report is due on the callback connection, with the report in @ret. */
bool cfs_path_report_due(struct cfs_path_report *r, struct cfs_client *c,
			 struct cfs_client_vitals *ret);
void cfs_path_report_answered(struct cfs_path_report *r, uint32_t status);
void cfs_path_report_disconnected(struct cfs_path_report *r);

#endif
