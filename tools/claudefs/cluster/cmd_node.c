// SPDX-License-Identifier: MIT
/* cmd_node.c - `claudefs node`: list and change the nodes of a cluster. */
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cluster/preview.h"
#include "tools/claudefs/cluster/upgrade_check.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/node_operand.h"

#include <claudefs/wire_map.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define VERB "node"
#define MAINTENANCE_DEFAULT_S 3600u

static const struct cmd_column columns[] = {
	{ "id", "id", CMD_COLUMN_NUMBER, 6 },
	{ "name", "label", CMD_COLUMN_TEXT, 8 },
	{ "role", "role", CMD_COLUMN_TEXT, 8 },
	{ "rack", "rack", CMD_COLUMN_TEXT | CMD_COLUMN_OPTIONAL, 8 },
	{ "state", "up", CMD_COLUMN_UP, 6 },
	{ "placement", "placement", CMD_COLUMN_TEXT, 10 },
	{ "groups", "groups", CMD_COLUMN_NUMBER | CMD_COLUMN_OPTIONAL, 7 },
	{ "size", "total_bytes", CMD_COLUMN_BYTES | CMD_COLUMN_OPTIONAL, 10 },
	{ "free", "free_bytes", CMD_COLUMN_BYTES, 10 },
	{ "version", "version", CMD_COLUMN_TEXT | CMD_COLUMN_OPTIONAL, 8 },
	{ "address", "address", CMD_COLUMN_TEXT | CMD_COLUMN_OPTIONAL, 8 },
	{ "maintenance", "maintenance_until", CMD_COLUMN_TEXT, 0 },
	{ 0 },
};

static const char usage[] =
	"Usage: claudefs node ls [--json] [SERVER]\n"
	"       claudefs node add HOST:PORT|NODE [SERVER]\n"
	"       claudefs node drain NODE [SERVER]\n"
	"       claudefs node remove [--force] NODE [SERVER]\n"
	"       claudefs node ok-to-stop NODE [SERVER]\n"
	"       claudefs node maintenance [--for TIME] NODE on|off [SERVER]\n"
	"The nodes of the cluster that SERVER belongs to. NODE is a name, address or ID.\n"
	"  add         admit a node that was started with \"join\"; or end a node's drain\n"
	"  drain       move its data to other nodes\n"
	"  remove      drain it and remove it; keep it running until ls omits it\n"
	"              or shows it as waiting\n"
	"  ok-to-stop  exit 0 if all data stays available without it, else 1 with the\n"
	"              reason\n"
	"  maintenance do not rebuild its targets while they are down, until off or TIME\n"
	"              is over\n"
	"  --dry-run   show the result of add, drain or remove, and change nothing\n"
	"  --for TIME  such as 90s, 30m, 4h or 2d (default 1h, at most 7d)\n"
	"  --force     abandon the data that only this node has, if it is down or\n"
	"              cannot read it\n" CMD_ACCESS_HELP;

/* @duration is the value of --for, or NULL. Returns an exit code. */
static int parse_maintenance(const char *state, const char *duration, struct cfs_member_req *req)
{
	uint64_t seconds = MAINTENANCE_DEFAULT_S;

	if (!strcmp(state, "off") && !duration)
		return CMD_OK;
	if (strcmp(state, "on") != 0)
		return cmd_fail(CMD_USAGE, VERB, "maintenance takes 'on [--for TIME]' or 'off'");
	if (duration &&
	    (!cmd_parse_duration(duration, CFS_MAINTENANCE_MAX_S, &seconds) || !seconds))
		return cmd_fail(CMD_USAGE, VERB,
				"--for takes a time from 1s to 7d, such as 30m or 4h");
	req->value = cfs_cpu_to_le32((uint32_t)seconds);
	return CMD_OK;
}

/* A listed node is admitted if it waits, and otherwise its drain ends. Any other text is an address. */
static int add(const char *server, const char *text, struct cfs_member_req *req, bool dry_run)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	const char *placement = "", *address = text;
	json_auto_t *rows = NULL;
	const json_t *row = NULL;

	if (cmd_admin_parse_id(text, req))
		return cmd_change(VERB, server, req, dry_run);
	if (cmd_admin_call(VERB, server, &list, "", &rows))
		return CMD_FAIL;
	if (cmd_match_node(rows, text, &row) == 1) {
		placement = json_string_value(json_object_get(row, "placement")) ?: "";
		address = json_string_value(json_object_get(row, "address")) ?: text;
	}
	if (!strncmp(placement, "drain", strlen("drain")))
		req->member = cfs_cpu_to_le64(
			(uint64_t)json_integer_value(json_object_get(row, "id")) + 1);
	else if (!cmd_admin_parse_server(address, req))
		return cmd_fail(CMD_USAGE, VERB, "'%.80s' is neither a node nor HOST:PORT", text);
	return cmd_change(VERB, server, req, dry_run);
}

static int ok_to_stop(const char *server, const char *name, const struct cfs_member_req *req)
{
	char refusal[128];

	snprintf(refusal, sizeof(refusal), "do not stop server %.100s: ", name);
	if (cmd_check_upgrade(VERB, server, refusal) ||
	    cmd_admin_call(VERB, server, req, refusal, NULL))
		return CMD_FAIL;
	printf("server %s can be stopped\n", name);
	return CMD_OK;
}

static bool has_id(const json_t *rows, const char *key, json_int_t id)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *value = json_object_get(json_array_get(rows, i), key);

		if (json_is_integer(value) && json_integer_value(value) == id)
			return true;
	}
	return false;
}

/* A metadata server that is being added is not in the map yet. */
static bool is_member(const char *server, json_int_t id)
{
	char *buf = malloc(CFS_BODY_MAX);
	uint32_t len = 0;
	json_t *status = buf && !cmd_ask_server(server, buf, CFS_BODY_MAX, &len) ?
				 json_loadb(buf, len, 0, NULL) :
				 NULL;
	const bool found = has_id(json_object_get(status, "members"), "target", id);

	json_decref(status);
	free(buf);
	return found;
}

/* The leader takes a request for an unknown node as the repetition of one that has ended. */
static int check_exists(const char *server, const struct cfs_member_req *req)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	const json_int_t id = (json_int_t)cfs_le64_to_cpu(req->member) - 1;
	json_t *rows = NULL;
	bool listed;

	if (cmd_admin_call(VERB, server, &list, "", &rows))
		return CMD_FAIL;
	listed = has_id(rows, "id", id);
	json_decref(rows);
	if (listed || is_member(server, id))
		return CMD_OK;
	return cmd_fail(CMD_FAIL, VERB, "there is no node %lld; see claudefs node ls", id);
}

int cmd_node(int argc, char **argv)
{
	enum { LS, ADD, DRAIN, REMOVE, OK_TO_STOP, MAINTENANCE };
	static const struct cmd_action actions[] = {
		[LS] = { "ls", "json", 0, 1 },
		[ADD] = { "add", "dry-run", 1, 2 },
		[DRAIN] = { "drain", "dry-run", 1, 2 },
		[REMOVE] = { "remove", "force dry-run", 1, 2 },
		[OK_TO_STOP] = { "ok-to-stop", "", 1, 2 },
		[MAINTENANCE] = { "maintenance", "for", 2, 3 },
		{ 0 },
	};
	static const enum cfs_member_action requests[] = {
		[LS] = CFS_MEMBER_LIST,
		[ADD] = CFS_MEMBER_ADD,
		[DRAIN] = CFS_MEMBER_DRAIN,
		[REMOVE] = CFS_MEMBER_REMOVE,
		[OK_TO_STOP] = CFS_MEMBER_OK_TO_STOP,
		[MAINTENANCE] = CFS_MEMBER_MAINTENANCE,
	};
	const char *duration = NULL, *server;
	struct cmd_access access = { 0 };
	bool json = false, force = false, dry_run = false;
	const struct cmd_option options[] = {
		{ "json", .flag = &json },   { "dry-run", .flag = &dry_run },
		{ "force", .flag = &force }, { "for", .text = &duration },
		CMD_ACCESS_OPTIONS(&access), { 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	struct cfs_member_req req = { .action = cfs_cpu_to_le32(requests[line.action]),
				      .value = cfs_cpu_to_le32(force) };

	if (line.action == MAINTENANCE && parse_maintenance(line.operands[1], duration, &req))
		return CMD_USAGE;
	server = cmd_find_cluster(VERB, &access, line.optional);
	if (!server)
		return CMD_FAIL;
	if (line.action == LS)
		return cmd_admin_list(VERB, server, CFS_MEMBER_LIST, columns, json);
	if (line.action == ADD)
		return add(server, line.operands[0], &req, dry_run);
	if (cmd_resolve_node(VERB, server, line.operands[0], &req))
		return CMD_FAIL;
	if (line.action == OK_TO_STOP)
		return ok_to_stop(server, line.operands[0], &req);
	if (line.action == REMOVE && check_exists(server, &req))
		return CMD_FAIL;
	return cmd_change(VERB, server, &req, dry_run);
}
