// SPDX-License-Identifier: MIT
/* usage.c - see usage.h. */
#include "server/node/usage.h"

#include "obs/prom.h"
#include "server/cluster/usage/ledger.h"
#include "server/node/node_i.h"
#include "tls/creds.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>

#define REPORTS_PER_LEASE 4u
#define PERIOD_MIN_MS 1000u

/* Each leadership starts from zero, since other leaders have had the reports in between. */
static struct cfs_ledger *ledger_of(struct cfs_node *n)
{
	const uint32_t period_ms = cfs_max(n->host.p.lease_ms / REPORTS_PER_LEASE, PERIOD_MIN_MS);

	if (!cfs_node_is_leader(n) || !n->root->shard)
		return NULL;
	if (!n->ledger || n->ledger_epoch != cfs_shard_leader_epoch(n->root->shard)) {
		cfs_ledger_free(n->ledger);
		n->ledger = cfs_ledger_new(period_ms * CFS_NSEC_PER_MSEC);
		n->ledger_epoch = cfs_shard_leader_epoch(n->root->shard);
	}
	return n->ledger;
}

static uint32_t take(const struct cfs_port *port, const struct cfs_msg *msg)
{
	struct cfs_node *n = port->replica->arg;
	struct cfs_ledger *ledger = ledger_of(n);
	struct cfs_ledger_source from = { port->session, NULL, cfs_clock_boot_ns(n->host.p.clock) };
	const uint64_t principal = cfs_port_rights(port)->principal;

	if (!ledger)
		return CFS_E_NOTLEADER;
	from.name = cfs_shard_session_name(n->root->shard, port->session);
	/* A connection can name any session in its HELLO. */
	if (!from.name ||
	    (principal && cfs_meta_session_principal(n->root->meta, port->session) != principal))
		return CFS_E_BADSESSION;
	return cfs_ledger_take(ledger, &from, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
}

void cfs_node_take_usage(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_caller_reply(port->caller, &msg->hdr, take(port, msg), NULL, 0);
}

json_t *cfs_node_usage_json(struct cfs_node *n)
{
	struct cfs_ledger *ledger = ledger_of(n);

	return ledger ? cfs_ledger_json(ledger, cfs_clock_boot_ns(n->host.p.clock)) : NULL;
}

json_t *cfs_usage_publish(json_t *usage, bool with_jobs)
{
	if (!with_jobs) {
		json_object_del(usage, "users");
		json_object_del(usage, "jobs");
	}
	return usage;
}

/* ---- metrics ---- */

static void put_row(struct cfs_prom *p, const char *metric, const json_t *row, const char *key)
{
	/* Prometheus sets the label "job" itself. */
	static const char *const names[][2] = {
		{ "id", "session" }, { "name", "client" }, { "job", "job_name" }, { "uid", "uid" }
	};
	char labels[1024] = "", number[24];

	for (size_t i = 0; i < CFS_ARRAY_SIZE(names); i++) {
		const json_t *value = json_object_get(row, names[i][0]);

		snprintf(number, sizeof(number), "%lld", json_integer_value(value));
		if (value && !json_is_null(value))
			cfs_prom_label(labels, sizeof(labels), names[i][1],
				       json_string_value(value) ?: number);
	}
	cfs_prom_line(p, metric, labels, json_number_value(json_object_get(row, key)));
}

/* Rows come and go with their rank, so they are rates and not counters. */
static void put_list(struct cfs_prom *p, const char *subject, const json_t *rows,
		     const struct cfs_prom_row *total)
{
	char metric[96], key[32];

	if (!json_array_size(rows))
		return;
	snprintf(metric, sizeof(metric), "claudefs_load_%s_%s_per_second", subject, total->path);
	snprintf(key, sizeof(key), "%s_per_s", total->path);
	cfs_prom_head(p, metric, "gauge", total->help);
	for (size_t i = 0; i < json_array_size(rows); i++)
		put_row(p, metric, json_array_get(rows, i), key);
}

void cfs_usage_put_metrics(struct cfs_prom *p, json_t *usage)
{
	static const struct cfs_prom_row totals[CFS_USAGE_KINDS] = {
		CFS_PROM_COUNTS("requests", "load_requests_total", "Metadata requests of clients."),
		CFS_PROM_COUNTS("creates", "load_creates_total", "Files and directories created."),
		CFS_PROM_COUNTS("read_bytes", "load_read_bytes_total",
				"Data that clients fetched."),
		CFS_PROM_COUNTS("written_bytes", "load_written_bytes_total",
				"Data that clients stored."),
	};

	if (!usage)
		return;
	cfs_prom_rows(p, json_object_get(usage, "total"), totals, CFS_USAGE_KINDS, "");
	for (enum cfs_usage_kind kind = 0; kind < CFS_USAGE_KINDS; kind++) {
		put_list(p, "client", json_object_get(usage, "clients"), &totals[kind]);
		put_list(p, "user", json_object_get(usage, "users"), &totals[kind]);
		put_list(p, "job", json_object_get(usage, "jobs"), &totals[kind]);
	}
}
