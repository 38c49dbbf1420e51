/* SPDX-License-Identifier: MIT */
/*
 * cmd_member.c - `claudefs member`: the servers of a cluster. What is asked for is asked of the leader, wherever that is, until it is so: a
 * leader that dies in the middle leaves it to the next one.
 */
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/node_operand.h"

#include <getopt.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static void usage(FILE *f)
{
	fputs("Usage: claudefs member ls [--json] [SERVER]\n"
	      "       claudefs member add TARGET@HOST:PORT [SERVER]\n"
	      "       claudefs member remove NODE [SERVER]\n"
	      "       claudefs member copies N [SERVER]\n"
	      "The servers of a cluster, each by the number of its first target; SERVER is any of them.\n"
	      "  ls      list the servers, their roles, and whether their backfill is complete\n"
	      "  add     add a server that was started with \"join\" in its configuration\n"
	      "  remove  remove a server; keep it running until its data has moved and ls omits it\n"
	      "  copies  raise the number of replicas of each object to N\n" CMD_ACCESS_HELP,
	      f);
}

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
	printf("%-8s %-24s %-8s %-6s %-12s %s\n", "target", "address", "part", "there", "copies",
	       "name");
	json_array_foreach(members, i, m)
	{
		const char *addr = "?", *part = "?";
		int here = 0, filled = 0;
		json_int_t target = 0;

		json_unpack(m, "{s?I, s?s, s?s, s?b, s?b}", "target", &target, "address", &addr,
			    "part", &part, "here", &here, "filled", &filled);
		printf("%-8lld %-24s %-8s %-6s %-12s %s\n", (long long)target, addr, part,
		       here ? "yes" : "no",
		       strcmp(part, "voter") && strcmp(part, "learner") ? "-" :
		       filled						? "all" :
									  "not yet all",
		       json_string_value(json_object_get(m, "name")) ?: "-");
	}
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

/* false: neither this nor anything else that there is */
static bool parse(const char *what, const char *arg, struct cfs_member_req *req)
{
	*req = (struct cfs_member_req){ 0 };
	if (!strcmp(what, "add")) {
		req->action = cfs_cpu_to_le32(CFS_MEMBER_ADD);
		return cmd_admin_parse_server(arg, req) && req->member;
	}
	if (!strcmp(what, "remove")) {
		req->action = cfs_cpu_to_le32(CFS_MEMBER_REMOVE);
		return true;
	}
	if (!cmd_admin_parse_id(arg, req))
		return false;
	req->action = cfs_cpu_to_le32(CFS_MEMBER_COPIES);
	req->value = cfs_cpu_to_le32((uint32_t)(cfs_le64_to_cpu(req->member) - 1));
	return !strcmp(what, "copies");
}

int cmd_member(int argc, char **argv)
{
	static const struct option opts[] = {
		{ "json", no_argument, NULL, 'j' },
		{ "tls", required_argument, NULL, 't' },
		{ "config", required_argument, NULL, 'c' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	struct cmd_access access = { 0 };
	const char *server;
	struct cfs_member_req req;
	bool json = false, ls;
	int c, args;

	while ((c = getopt_long(argc, argv, "h", opts, NULL)) != -1) {
		switch (c) {
		case 'j':
			json = true;
			break;
		case 't':
		case 'c':
			cmd_access_option(&access, c);
			break;
		case 'h':
			usage(stdout);
			return CMD_OK;
		default:
			usage(stderr);
			return CMD_USAGE;
		}
	}
	args = argc - optind;
	ls = args > 0 && !strcmp(argv[optind], "ls");
	if (args < (ls ? 1 : 2) || args > (ls ? 2 : 3) ||
	    (!ls && (json || !parse(argv[optind], argv[optind + 1], &req)))) {
		usage(stderr);
		return CMD_USAGE;
	}
	server = cmd_find_cluster("member", &access, args == (ls ? 2 : 3) ? argv[argc - 1] : NULL);
	if (!server)
		return CMD_FAIL;
	if (!ls && cfs_le32_to_cpu(req.action) == CFS_MEMBER_REMOVE &&
	    cmd_resolve_node("member", server, argv[optind + 1], &req))
		return CMD_FAIL;
	return ls ? list(server, json) : cmd_admin_call("member", server, &req, "", NULL);
}
