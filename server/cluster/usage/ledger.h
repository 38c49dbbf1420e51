/* SPDX-License-Identifier: MIT */
/*
 * ledger.h - sums the clients' usage reports by client, user and job. It is kept only in the
 * leader's memory, and does no I/O. Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_USAGE_LEDGER_H
#define CFS_SERVER_CLUSTER_USAGE_LEDGER_H

#include "base/base.h"

#include <claudefs/wire_usage.h>

#define CFS_LEDGER_ENTRIES_MAX 32768u /* of each list; the one that was idle longest makes room */
#define CFS_LEDGER_IDLE_NS (900 * CFS_NSEC_PER_SEC) /* then an entry is no longer shown */
#define CFS_LEDGER_SHOWN 20u /* of each list */

struct cfs_ledger;
struct json_t;

/* Clients report at least once in @period_ns. Return: NULL if out of memory. */
struct cfs_ledger *cfs_ledger_new(uint64_t period_ns);
void cfs_ledger_free(struct cfs_ledger *ledger);

struct cfs_ledger_source {
	uint64_t session;
	const char *name;
	uint64_t now_ns;
};

/* Takes the untrusted body of a report. Return: 0 or CFS_E_PROTO. */
uint32_t cfs_ledger_take(struct cfs_ledger *ledger, const struct cfs_ledger_source *from,
			 const void *body, uint32_t len);
/* The total, and the busiest clients, users and jobs. */
struct json_t *cfs_ledger_json(struct cfs_ledger *ledger, uint64_t now_ns);

#endif
