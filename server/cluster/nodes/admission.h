/* SPDX-License-Identifier: MIT */
/*
 * admission.h - the leader's verdict on each node that reports, and on each target that has been
 * opened again. A refused node counts as down, so nothing is written to it or deleted on it.
 *
 * A target's incarnation changes at every start, and the map then marks its groups dirty: an old
 * image cannot be told from the current disk without counting. The exception is a target that holds
 * exactly what it held when the leader last found it complete, if the *inventory* is still the same:
 * a hash of which objects exist and where they belong.
 */
#ifndef CFS_SERVER_CLUSTER_ADMISSION_H
#define CFS_SERVER_CLUSTER_ADMISSION_H

#include "server/cluster/nodes/roster.h"

struct cfs_membership;

/* All are for Raft's leader. */
void cfs_admission_judge(struct cfs_membership *ms, struct cfs_roster_entry *entry);
/* Judges all nodes. False if this one must not lead, which may make it fail. Four times a second. */
bool cfs_admission_tick(struct cfs_membership *ms);
/* Fills in all of @reply but the leader's address. */
void cfs_admission_reply(struct cfs_membership *ms, const struct cfs_roster_entry *entry,
			 struct cfs_report_reply *reply);
/*
 * Whether @target, which is one of @report's, is proven to be complete. @cache, which starts as 0,
 * saves a pass over all groups for each further target of one update.
 */
bool cfs_admission_is_complete(const struct cfs_membership *ms, const struct cfs_report *report,
			       const struct cfs_target_report *target, uint64_t *cache);
/* With each report, on a server that does not lead. */
void cfs_admission_follow(struct cfs_membership *ms, const struct cfs_report *report,
			  struct cfs_report_reply *reply);

#endif
