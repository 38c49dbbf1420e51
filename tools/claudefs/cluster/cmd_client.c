// SPDX-License-Identifier: MIT
/* cmd_client.c - `claudefs client`: list the sessions of a cluster, and evict one. */
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/options.h"

#include "base/boottime.h"

#include <claudefs/wire_shard.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VERB "client"
/* A shard serves clients before its first report has reached shard 0 and the other shards. */
#define REPORT_WAIT_NS (3 * CFS_NSEC_PER_SEC)
#define RETRY_US 100000u

static const struct cmd_column columns[] = {
	{ "id", "id", CMD_COLUMN_NUMBER, 8 },
	{ "state", "state", CMD_COLUMN_TEXT, 9 },
	{ "address", "address", CMD_COLUMN_TEXT, 22 },
	{ "leases", "leases", CMD_COLUMN_NUMBER | CMD_COLUMN_OPTIONAL, 8 },
	{ "recalls", "recalls", CMD_COLUMN_NUMBER | CMD_COLUMN_OPTIONAL, 8 },
	{ "version", "version", CMD_COLUMN_TEXT | CMD_COLUMN_OPTIONAL, 8 },
	{ "atime", "atime", CMD_COLUMN_TEXT | CMD_COLUMN_TERMINAL, 5 },
	{ "certificate", "certificate", CMD_COLUMN_TEXT, 12 },
	{ "name", "name", CMD_COLUMN_TEXT, 0 },
	{ 0 },
};

static const char usage[] =
	"Usage: claudefs client ls [--json] [SERVER]\n"
	"       claudefs client evict ID [SERVER]\n"
	"The clients of the cluster that SERVER belongs to.\n"
	"  evict      close its sessions, which releases its locks and leases; takes up\n"
	"             to one lease time. A running client opens a new session\n" CMD_ACCESS_HELP;

/* Appends the sessions of the shards that are up to @rows, and the other shards to @skipped. */
static int fetch_once(const char *server, json_t *rows, json_t *skipped)
{
	struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_CLIENT_LIST) };
	json_t *page = NULL;
	bool more = true;
	int rc = CMD_OK;

	while (more && !(rc = cmd_admin_call(VERB, server, &req, "", &page))) {
		json_t *sessions = json_object_get(page, "sessions");
		const json_t *last = json_array_get(sessions, json_array_size(sessions) - 1);
		const uint64_t next_shard =
			(uint64_t)json_integer_value(json_object_get(page, "next_shard"));
		const bool last_page =
			!last || !json_integer_value(json_object_get(page, "sessions_left_out"));

		more = !last_page;
		req.member = cfs_cpu_to_le64(
			(uint64_t)json_integer_value(json_object_get(last, "id")) + 1);
		if (!more && next_shard) {
			more = true;
			req.member = cfs_cpu_to_le64(next_shard << CFS_INO_SHARD_SHIFT);
		}
		json_array_extend(rows, sessions);
		if (last_page)
			json_array_extend(skipped, json_object_get(page, "skipped_shards"));
		json_decref(page);
	}
	return rc;
}

/* Fills @rows with the sessions of all shards, and names each shard that stays down. */
static int fetch(const char *server, json_t *rows)
{
	const uint64_t end_ns = cfs_boot_ns() + REPORT_WAIT_NS;
	json_t *skipped = json_array();
	int rc;

	while (!(rc = fetch_once(server, rows, skipped)) && json_array_size(skipped) &&
	       cfs_boot_ns() < end_ns) {
		json_array_clear(rows);
		json_array_clear(skipped);
		usleep(RETRY_US);
	}
	for (size_t i = 0; !rc && i < json_array_size(skipped); i++)
		cmd_fail(CMD_OK, VERB, "shard %lld is down: its sessions are left out",
			 json_integer_value(json_array_get(skipped, i)));
	json_decref(skipped);
	return rc;
}

static int list(const char *server, bool json)
{
	json_t *rows = json_array();
	const int rc = fetch(server, rows);

	if (!rc)
		cmd_print_rows(columns, rows, json);
	json_decref(rows);
	return rc;
}

static uint64_t id_of(const json_t *row)
{
	return (uint64_t)json_integer_value(json_object_get(row, "id"));
}

/* Whether it is that client's session on another shard. */
static bool is_sibling(const json_t *row, const json_t *of)
{
	return cfs_shard_of(id_of(row)) != cfs_shard_of(id_of(of)) &&
	       json_equal(json_object_get(row, "client"), json_object_get(of, "client")) &&
	       json_equal(json_object_get(row, "name"), json_object_get(of, "name"));
}

static int close_session(const char *server, uint64_t id, bool wait)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_CLIENT_EVICT),
					    .member = cfs_cpu_to_le64(id),
					    .value = cfs_cpu_to_le32(wait) };

	return cmd_admin_call(VERB, server, &req, "", NULL);
}

static int evict(const char *server, const char *text)
{
	const uint64_t id = strtoull(text, NULL, 10);
	const json_t *named = NULL;
	json_t *rows;
	int rc;

	if (!*text || text[strspn(text, "0123456789")])
		return cmd_fail(CMD_USAGE, VERB, "an ID is a number from claudefs client ls");
	rows = json_array();
	rc = fetch(server, rows);
	for (size_t i = 0; i < json_array_size(rows); i++)
		if (id_of(json_array_get(rows, i)) == id)
			named = json_array_get(rows, i);
	for (int wait = 0; wait < 2 && !rc; wait++) {
		rc = close_session(server, id, wait);
		for (size_t i = 0; i < json_array_size(rows) && !rc; i++)
			if (is_sibling(json_array_get(rows, i), named))
				rc = close_session(server, id_of(json_array_get(rows, i)), wait);
	}
	json_decref(rows);
	return rc;
}

int cmd_client(int argc, char **argv)
{
	enum { LS, EVICT };
	static const struct cmd_action actions[] = {
		[LS] = { "ls", "json", 0, 1 },
		[EVICT] = { "evict", "", 1, 2 },
		{ 0 },
	};
	struct cmd_access access = { 0 };
	bool json = false;
	const struct cmd_option options[] = {
		{ "json", .flag = &json },
		CMD_ACCESS_OPTIONS(&access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	const char *server = cmd_find_cluster(VERB, &access, line.optional);

	if (!server)
		return CMD_FAIL;
	return line.action == EVICT ? evict(server, line.operands[0]) : list(server, json);
}
