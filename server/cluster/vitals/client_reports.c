// SPDX-License-Identifier: MIT
/* client_reports.c - see client_reports.h. */
#include "server/cluster/vitals/client_reports.h"

#include "tls/creds.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static void relayed(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	(void)err;
	(void)reply;
	cfs_container_of(call, struct cfs_report_relay, call)->calling = false;
}

static void relay(struct cfs_client_reports *r, const struct cfs_host *host,
		  const struct cfs_relayed_vitals *report)
{
	struct cfs_report_relay *idle = r->relays;

	for (uint32_t i = 0; host->map && i < host->map->n_nodes; i++) {
		const struct cfs_map_node *node = &host->map->nodes[i];

		while (idle < r->relays + CFS_RELAYS_MAX && idle->calling)
			idle++;
		if (idle == r->relays + CFS_RELAYS_MAX)
			return;
		if (!node->metadata || !strcmp(node->addr, host->advertise))
			continue;
		idle->body = *report;
		idle->call = (struct cfs_peer_call){ .opcode = CFS_OP_CLIENT_VITALS,
						     .body = &idle->body,
						     .body_len = sizeof(idle->body),
						     .done = relayed };
		idle->calling = !cfs_peer_call(host->peers, node->addr, &idle->call);
	}
}

uint32_t cfs_client_reports_take(struct cfs_client_reports *r, const struct cfs_host *host,
				 int64_t offset_ns, enum cfs_report_route route,
				 const struct cfs_conn *conn, const struct cfs_msg *msg)
{
	const struct cfs_identity *who = conn->who;
	struct cfs_relayed_vitals report = { .confined =
						     cfs_cpu_to_le32(who && who->rights.dir[0]) };
	const size_t len = route == CFS_REPORT_RELAYED ? sizeof(report) : sizeof(report.vitals);

	if (cfs_le32_to_cpu(msg->hdr.body_len) != len)
		return CFS_E_PROTO;
	snprintf(report.name, sizeof(report.name), "%.*s", (int)sizeof(report.name) - 1,
		 who && who->name[0] ? who->name : conn->peer);
	memcpy(&report, msg->body, len);
	report.name[sizeof(report.name) - 1] = 0;
	if (!report.vitals.session)
		return CFS_E_PROTO;
	if (route == CFS_REPORT_TO_RELAY)
		relay(r, host, &report);
	return cfs_complaints_take(&r->complaints, &report, cfs_clock_boot_ns(host->p.clock),
				   cfs_clock_real_ns(host->p.clock) + (uint64_t)offset_ns) ?
		       ERANGE :
		       0;
}
