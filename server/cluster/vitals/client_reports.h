/* SPDX-License-Identifier: MIT */
/*
 * client_reports.h - receives CFS_OP_CLIENT_VITALS, and passes on those that did not come by way of the
 * leader. Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_VITALS_CLIENT_REPORTS_H
#define CFS_SERVER_CLUSTER_VITALS_CLIENT_REPORTS_H

#include "server/cluster/vitals/complaints.h"
#include "server/member/host.h"

#define CFS_RELAYS_MAX 32u /* calls at once; clients repeat a report that finds no room */

enum cfs_report_route { CFS_REPORT_DIRECT, CFS_REPORT_TO_RELAY, CFS_REPORT_RELAYED };

/* It starts zeroed, and must outlive the host's peers. */
struct cfs_client_reports {
	struct cfs_complaints complaints;
	struct cfs_report_relay {
		bool calling;
		struct cfs_peer_call call;
		struct cfs_relayed_vitals body;
	} relays[CFS_RELAYS_MAX];
};

/* @offset_ns: the clock of most servers, less this one's. Return: the status of the reply. */
uint32_t cfs_client_reports_take(struct cfs_client_reports *r, const struct cfs_host *host,
				 int64_t offset_ns, enum cfs_report_route route,
				 const struct cfs_conn *conn, const struct cfs_msg *msg);

#endif
