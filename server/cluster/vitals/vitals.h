/* SPDX-License-Identifier: MIT */
/*
 * vitals.h - finds the parts of a cluster that half work. Main reactor only.
 *
 *   vitals.c      a node measures its drives and links, and tells the metadata servers
 *   prober.h      the links; server/store/gauge.h and server/target/progress.h the drives
 *   judge.h       a metadata server's verdicts
 *   quarantine.h  the leader takes impaired targets out of service
 *   complaints.h  what clients see; client_reports.h receives it
 */
#ifndef CFS_SERVER_CLUSTER_VITALS_VITALS_H
#define CFS_SERVER_CLUSTER_VITALS_VITALS_H

#include "server/cluster/vitals/client_reports.h"

struct cfs_caller;
struct cfs_cluster_node;
struct cfs_msg;
struct cfs_vitals;
struct json_t;

/* NULL if out of memory. To stop: close, poll until not busy, free; these accept NULL. */
struct cfs_vitals *cfs_vitals_new(struct cfs_cluster_node *n);
void cfs_vitals_start(struct cfs_vitals *v);
void cfs_vitals_close(struct cfs_vitals *v);
bool cfs_vitals_busy(const struct cfs_vitals *v);
/* After the host's peers have been closed. */
void cfs_vitals_free(struct cfs_vitals *v);

/* Both are empty on a storage node. */
const struct cfs_judge *cfs_vitals_judge(const struct cfs_vitals *v);
const struct cfs_complaints *cfs_vitals_complaints(const struct cfs_vitals *v);
/* Whether this node's TLS handshakes with @node fail for a certificate's dates. */
bool cfs_vitals_has_bad_dates(const struct cfs_vitals *v, uint32_t node);

/* The leader that last answered this node's vitals, within seconds; or "". */
const char *cfs_vitals_leader(const struct cfs_vitals *v);

/* On the leader: has every node prove its drives and links. Returns the challenge that they answer. */
uint32_t cfs_vitals_challenge(struct cfs_vitals *v);

/* These answer CFS_OP_VITALS and CFS_OP_CLIENT_VITALS. */
void cfs_vitals_serve(struct cfs_vitals *v, struct cfs_caller *caller, const struct cfs_msg *msg);
void cfs_vitals_serve_client(struct cfs_vitals *v, struct cfs_caller *caller,
			     enum cfs_report_route route, const struct cfs_msg *msg);

/* Adds this node's own measurements to its status: `peers`, and to each of its `targets`. */
void cfs_vitals_describe(const struct cfs_vitals *v, struct json_t *status);

#endif
