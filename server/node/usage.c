// SPDX-License-Identifier: MIT
/* usage.c - see usage.h. */
#include "server/node/usage.h"

#include "obs/prom.h"
#include "server/meta/scrub.h"
#include "server/cluster/health/health.h"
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
		return cfs_meta_is_damaged(n->root->meta) ? CFS_E_GRACE : CFS_E_BADSESSION;
	return cfs_ledger_take(ledger, &from, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
}

void cfs_node_take_usage(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_caller_reply(port->caller, &msg->hdr, take(port, msg), NULL, 0);
}

/* The mean number of its requests that wait. */
static double backlog_of(const json_t *row)
{
	return json_number_value(json_object_get(row, "requests_per_s")) *
	       json_number_value(json_object_get(row, "wait_s"));
}

/* The rows of all shards with the largest backlogs. */
static json_t *held_json(struct cfs_node *n)
{
	json_auto_t *all = cfs_shard_held_json(n->root->shard);
	json_t *rows = json_array();

	cfs_health_merge_held(n->cluster.health, all);
	for (size_t i = 0; i < json_array_size(all); i++) {
		json_t *row = json_array_get(all, i);
		size_t at = json_array_size(rows);

		while (at && backlog_of(json_array_get(rows, at - 1)) < backlog_of(row))
			at--;
		json_array_insert(rows, at, row);
		json_array_remove(rows, CFS_LEDGER_SHOWN);
	}
	return rows;
}

json_t *cfs_node_usage_json(struct cfs_node *n)
{
	struct cfs_ledger *ledger = ledger_of(n);
	json_t *usage = ledger ? cfs_ledger_json(ledger, cfs_clock_boot_ns(n->host.p.clock)) : NULL;

	if (usage)
		json_object_set_new(usage, "held_back", held_json(n));
	return usage;
}

static json_t *without_users(const json_t *rows)
{
	json_t *rest = json_array();

	for (size_t i = 0; i < json_array_size(rows); i++)
		if (!json_object_get(json_array_get(rows, i), "uid"))
			json_array_append(rest, json_array_get(rows, i));
	return rest;
}

json_t *cfs_usage_publish(json_t *usage, bool with_jobs)
{
	if (!with_jobs) {
		json_object_del(usage, "users");
		json_object_del(usage, "jobs");
		json_object_set_new(usage, "held_back",
				    without_users(json_object_get(usage, "held_back")));
	}
	return usage;
}

/* ---- metrics ---- */

static void put_row(struct cfs_prom *p, const char *metric, const json_t *row, const char *key)
{
	/* Prometheus sets the label "job" itself. */
	static const char *const names[][2] = {
		{ "id", "session" },
		{ "name", "client" },
		{ "job", "job_name" },
		{ "uid", "uid" },
		{ "certificate", "certificate" },
		{ "shard", "shard" },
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

static void put_held(struct cfs_prom *p, const json_t *rows)
{
	static const struct cfs_prom_row columns[] = {
		CFS_PROM_GAUGES("requests_per_s", "load_held_back_requests_per_second",
				"Requests that have waited for their user's fair share."),
		CFS_PROM_GAUGES("wait_s", "load_held_back_wait_seconds", "Their mean wait."),
		CFS_PROM_GAUGES("waiting", "load_held_back_waiting", "Requests that wait now."),
	};

	for (size_t c = 0; json_array_size(rows) && c < CFS_ARRAY_SIZE(columns); c++) {
		cfs_prom_head(p, columns[c].name, "gauge", columns[c].help);
		for (size_t i = 0; i < json_array_size(rows); i++)
			put_row(p, columns[c].name, json_array_get(rows, i), columns[c].path);
	}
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
	put_held(p, json_object_get(usage, "held_back"));
}
