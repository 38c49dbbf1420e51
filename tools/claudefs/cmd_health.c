/* SPDX-License-Identifier: MIT */
/* cmd_health.c - `claudefs health`: prints the health report of a server's STATUS document. */
#include "access.h"
#include "base/obstacle.h"
#include "cmd.h"
#include "terminal.h"
#include "options.h"
#include "health_print.h"
#include "public_status.h"
#include "rpc/connect_error.h"
#include "tls/creds.h"

#include "claudefs/wire.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum health_exit { EXIT_HEALTHY, EXIT_DEGRADED, EXIT_UNAVAILABLE };

static const char usage[] =
	"Usage: claudefs health [--json] [--tls DIR] [HOST:PORT | MOUNTPOINT]\n"
	"The health of the cluster that a server or a mount belongs to. An ordinary user\n"
	"gets a summary from the mount.\n"
	"  --json  print the report as JSON\n" CMD_ACCESS_HELP
	"Exits 0 if healthy, 1 if degraded or not yet known, and 2 if the cluster or some\n"
	"data is unavailable, data is lost, or the server cannot be asked.\n";

static json_t *bare_report(const char *state, const char *addr, const char *problem)
{
	return json_pack("{s:s, s:[o*]}", "state", state, "problems",
			 json_sprintf("%s: %s", addr, problem));
}

/* Such a failure says nothing about the cluster's state. */
static bool is_local_failure(int rc)
{
	switch (-rc) {
	case CFS_CONNECT_E_ADDRESS:
	case CFS_CONNECT_E_UNKNOWN_HOST:
	case CFS_CONNECT_E_RESOLVER:
	case CFS_CONNECT_E_DENIED:
	case CFS_CONNECT_E_PROTOCOL:
	case CFS_CONNECT_E_VERSION:
	case CMD_E_CONFINED:
	case EACCES:
	case EADDRNOTAVAIL:
	case EMFILE:
	case ENETUNREACH:
	case ENFILE:
	case ENOMEM:
		return true;
	default:
		return cfs_tls_is_error(rc);
	}
}

static json_t *fetch_status(const char *addr, int *ret_rc)
{
	char *buf = malloc(CFS_BODY_MAX);
	uint32_t len = 0;
	int rc = buf ? cmd_ask_server(addr, buf, CFS_BODY_MAX, &len) : -ENOMEM;
	json_t *status = rc ? NULL : json_loadb(buf, len, 0, NULL);

	free(buf);
	*ret_rc = rc ? rc : -EPROTO;
	return status;
}

/* A storage node has no report, and names the leader. */
static json_t *fetch_report(const char *addr)
{
	int rc;
	json_t *status = fetch_status(addr, &rc), *report;
	const char *leader = json_string_value(
		json_object_get(json_object_get(status, "node"), "leader_address"));

	if (leader) {
		json_t *own = status;

		status = *leader ? fetch_status(leader, &rc) : NULL;
		json_decref(own);
		if (!status)
			return bare_report("unavailable", addr,
					   "this storage node has no contact with a leader");
	}
	report = json_incref(json_object_get(status, "health"));
	if (!status) {
		char why[512];

		snprintf(why, sizeof(why), "%s%s", cmd_server_strerror(rc),
			 rc == -ECONNREFUSED ? "" : cfs_connect_hint(addr, rc));
		report = bare_report(is_local_failure(rc) ? "unknown" : "unavailable", addr, why);
		json_object_set_new(report, "asked", json_false());
	} else if (!report) {
		report = bare_report("unknown", addr, "the server is too old to report its health");
	}
	json_decref(status);
	return report;
}

static bool lacks_quorum(const json_t *report)
{
	const char *state = json_string_value(json_object_get(report, "state"));

	return state && !strcmp(state, "unavailable") && !json_object_get(report, "servers");
}

/* The first server that answers may be the one that is cut off from the others. */
static json_t *fetch_best_report(const char *addrs)
{
	json_t *report = fetch_report(addrs);
	char *list = lacks_quorum(report) && strchr(addrs, ',') ? strdup(addrs) : NULL;

	for (char *rest = list; rest && lacks_quorum(report);) {
		json_t *other = fetch_report(strsep(&rest, ","));

		if (lacks_quorum(other)) {
			json_decref(other);
		} else {
			json_decref(report);
			report = other;
		}
	}
	free(list);
	return report;
}

static enum health_exit exit_status(const json_t *report)
{
	const char *state = json_string_value(json_object_get(report, "state"));

	if (json_is_false(json_object_get(report, "asked")))
		return EXIT_UNAVAILABLE;
	if (state && !strcmp(state, "healthy"))
		return EXIT_HEALTHY;
	if (state && (!strcmp(state, "degraded") || !strcmp(state, "unknown")))
		return EXIT_DEGRADED;
	return EXIT_UNAVAILABLE;
}

static bool may_ask_mount(const struct cmd_access *access, const char *operand)
{
	return !access->tls && !access->config && !getenv("CLAUDEFS_TLS") && operand &&
	       cmd_names_mount(operand);
}

static bool has_failed_locally(const json_t *report)
{
	const char *state = json_string_value(json_object_get(report, "state"));

	return json_is_false(json_object_get(report, "asked")) && state &&
	       !strcmp(state, "unknown");
}

/* A mount of another cluster has its own credentials. Consumes @failure. */
static json_t *ask_mount_instead(const char *path, json_t *failure)
{
	json_t *summary = public_health(path);

	if (!summary || json_is_false(json_object_get(summary, "asked"))) {
		json_decref(summary);
		return failure;
	}
	cmd_fail(CMD_OK, "health", "this is the mount's summary; the full report needs --tls DIR");
	json_decref(failure);
	return summary;
}

int cmd_health(int argc, char **argv)
{
	enum health_exit status;
	struct cmd_access access = { 0 };
	const char *server;
	bool json = false;
	json_t *report;
	const struct cmd_option options[] = {
		{ "json", .flag = &json },
		CMD_ACCESS_OPTIONS(&access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { "health", usage, options, .operands_max = 1 };
	const char *operand = cmd_parse(argc, argv, &syntax).optional;

	if (!operand)
		operand = cmd_find_public_mount("health", &access);
	report = geteuid() && may_ask_mount(&access, operand) ? public_health(operand) : NULL;
	if (!report) {
		server = cmd_find_cluster("health", &access, operand);
		if (!server)
			return EXIT_UNAVAILABLE;
		report = fetch_best_report(server);
		if (has_failed_locally(report) && may_ask_mount(&access, operand))
			report = ask_mount_instead(operand, report);
	}
	if (json) {
		json_dumpf(report, stdout, JSON_INDENT(1));
		putchar('\n');
	} else {
		terminal_wrap();
		health_print(report);
	}
	status = exit_status(report);
	json_decref(report);
	return (int)status;
}
