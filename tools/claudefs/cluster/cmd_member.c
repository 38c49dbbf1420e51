/* SPDX-License-Identifier: MIT */
/*
 * cmd_member.c - `claudefs member`: the servers of a cluster. What is asked for is asked of the leader, wherever that is, until it is so: a
 * leader that dies in the middle leaves it to the next one.
 */
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cluster/preview.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/table.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/node_operand.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static const char usage[] =
	"Usage: claudefs member ls [--json] [SERVER]\n"
	"       claudefs member add TARGET@HOST:PORT [SERVER]\n"
	"       claudefs member remove NODE [SERVER]\n"
	"       claudefs member copies N [SERVER]\n"
	"The servers of a cluster, each by the number of its first target; SERVER is any\n"
	"of them.\n"
	"  ls      list the servers, their roles, and whether their backfill is complete\n"
	"  add     add a server that was started with \"join\" in its configuration\n"
	"  remove  remove a server; keep it running until its data has moved and ls omits\n"
	"          it\n"
	"  copies  raise the number of replicas of each object to N\n"
	"  --dry-run  show the resulting capacity and tolerance, and change nothing\n" CMD_ACCESS_HELP;

static const struct table_column columns[] = {
	{ "target", 8, TABLE_LEFT },
	{ "address", 24, TABLE_ELIDE },
	{ "role", 8, TABLE_LEFT },
	{ "up", 6, TABLE_LEFT },
	{ "backfilled", 12, TABLE_LEFT },
	{ "name", 0, TABLE_ELIDE },
	{ 0 },
};

static int print_list(const char *server, json_t *root, bool json)
{
	json_t *members = json_object_get(root, "members"), *m;
	size_t i;

	if (json) {
		json_dumpf(members, stdout, JSON_INDENT(1));
		putchar('\n');
		return CMD_OK;
	}
	if (!json_array_size(members)) {
		printf("%s is alone\n", server);
		return CMD_OK;
	}
	cmd_sort_rows(members, "name");
	table_begin(columns);
	json_array_foreach(members, i, m)
	{
		const char *addr = "?", *part = "?", *copies = "-";
		int here = 0, filled = 0;
		json_int_t target = 0;

		json_unpack(m, "{s?I, s?s, s?s, s?b, s?b}", "target", &target, "address", &addr,
			    "part", &part, "here", &here, "filled", &filled);
		if (!strcmp(part, "voter") || !strcmp(part, "learner"))
			copies = filled ? "all" : "not yet all";
		TABLE_ROW(cell_format("%lld", target).text, addr, part, here ? "yes" : "no", copies,
			  json_string_value(json_object_get(m, "name")));
	}
	table_end();
	return CMD_OK;
}

static int list(const char *server, bool json)
{
	char *buf = malloc(CFS_BODY_MAX);
	uint32_t len = 0;
	json_t *root;
	int rc;

	if (!buf)
		return cmd_fail(CMD_FAIL, "member", "out of memory");
	rc = cmd_ask_server(server, buf, CFS_BODY_MAX, &len);
	root = rc ? NULL : json_loadb(buf, len, 0, NULL);
	free(buf);
	if (!root)
		return rc ? cmd_fail_server("member", server, rc) :
			    cmd_fail(CMD_FAIL, "member", "%s: the answer is not JSON", server);
	rc = print_list(server, root, json);
	json_decref(root);
	return rc;
}

int cmd_member(int argc, char **argv)
{
	enum { LS, ADD, REMOVE, COPIES };
	static const struct cmd_action actions[] = {
		[LS] = { "ls", "json", 0, 1 },
		[ADD] = { "add", "dry-run", 1, 2 },
		[REMOVE] = { "remove", "dry-run", 1, 2 },
		[COPIES] = { "copies", "dry-run", 1, 2 },
		{ 0 },
	};
	struct cmd_access access = { 0 };
	bool json = false, dry_run = false;
	const struct cmd_option options[] = {
		{ "json", .flag = &json },
		{ "dry-run", .flag = &dry_run },
		CMD_ACCESS_OPTIONS(&access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { "member", usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_REMOVE) };
	const char *operand = line.operands[0], *server;

	if (line.action == ADD) {
		if (!cmd_admin_parse_server(operand, &req) || !req.member)
			return cmd_misuse(&syntax, "'%.80s' is not TARGET@HOST:PORT", operand);
		req.action = cfs_cpu_to_le32(CFS_MEMBER_ADD);
	} else if (line.action == COPIES) {
		if (!cmd_admin_parse_id(operand, &req))
			return cmd_misuse(&syntax, "'%.80s' is not a number", operand);
		req.action = cfs_cpu_to_le32(CFS_MEMBER_COPIES);
		req.value = cfs_cpu_to_le32((uint32_t)(cfs_le64_to_cpu(req.member) - 1));
	}
	server = cmd_find_cluster("member", &access, line.optional);
	if (!server || (line.action == REMOVE && cmd_resolve_node("member", server, operand, &req)))
		return CMD_FAIL;
	if (line.action == LS)
		return list(server, json);
	return cmd_change("member", server, &req, dry_run);
}
