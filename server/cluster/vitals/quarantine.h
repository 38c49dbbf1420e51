/* SPDX-License-Identifier: MIT */
/*
 * quarantine.h - the leader marks an impaired target as down in the map, so that all clients and jobs
 * avoid it, unless some data or new writes may need it. It returns as soon as they do.
 */
#ifndef CFS_SERVER_CLUSTER_VITALS_QUARANTINE_H
#define CFS_SERVER_CLUSTER_VITALS_QUARANTINE_H

struct cfs_membership;

/* Before each update of the map: sets `withheld` in the roster's entries. */
void cfs_quarantine_update(struct cfs_membership *ms);

#endif
