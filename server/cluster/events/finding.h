/* SPDX-License-Identifier: MIT */
/* finding.h - the identity of a line of the health report, which its measurements do not change. */
#ifndef CFS_SERVER_CLUSTER_EVENTS_FINDING_H
#define CFS_SERVER_CLUSTER_EVENTS_FINDING_H

#define CFS_FINDING_KEY_BYTES 256u

/* @line without its numbers, units, dates and examples. IDs and addresses stay. */
void cfs_finding_key(const char *line, char ret_key[CFS_FINDING_KEY_BYTES]);

#endif
