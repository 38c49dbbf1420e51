/* SPDX-License-Identifier: MIT */
/*
 * cmd_member.c - `claudefs member`: the servers of a cluster. What is asked for is asked of the leader, wherever that is, until it is so: a
 * leader that dies in the middle leaves it to the next one.
 */
#include "cmd.h"

#include "rpc/codec.h"
#include "rpc/conn.h"

#include <errno.h>
#include <getopt.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_NS (30 * CFS_NSEC_PER_SEC)
#define PAUSE_US 200000u
#define TEXT_MAX 1024u

static void usage(FILE *f)
{
	fputs("Usage: claudefs member ls [--json] [SERVER]\n"
	      "       claudefs member add TARGET@HOST:PORT [SERVER]\n"
	      "       claudefs member remove TARGET [SERVER]\n"
	      "       claudefs member copies N [SERVER]\n"
	      "The servers of a cluster, each by the number of its first target; SERVER is any of them (default 127.0.0.1:9510).\n"
	      "  ls      who they are, who has a vote, who has all the copies that it should have\n"
	      "  add     one that has been started with \"join\" in its configuration\n"
	      "  remove  one; it has to run until others have copies of what it holds, and \"ls\" does not show it any more\n"
	      "  copies  keep each object on so many servers, more than before\n"
	      "  --tls DIR  credentials, for servers that want them (default: $CLAUDEFS_TLS); an admin's, but for ls\n",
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
	printf("%-8s %-24s %-8s %-6s %s\n", "target", "address", "part", "there", "copies");
	json_array_foreach(members, i, m)
	{
		const char *addr = "?", *part = "?";
		int here = 0, filled = 0;
		json_int_t target = 0;

		json_unpack(m, "{s?I, s?s, s?s, s?b, s?b}", "target", &target, "address", &addr,
			    "part", &part, "here", &here, "filled", &filled);
		printf("%-8lld %-24s %-8s %-6s %s\n", (long long)target, addr, part,
		       here ? "yes" : "no",
		       strcmp(part, "voter") && strcmp(part, "learner") ? "-" :
		       filled						? "all" :
									  "not yet all");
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

static int change(const char *server, const struct cfs_member_req *req)
{
	uint64_t end = cfs_boot_ns() + PATIENCE_NS;
	char at[TEXT_MAX], text[TEXT_MAX];
	uint32_t len;
	int rc;

	snprintf(at, sizeof(at), "%s", server);
	for (;;) {
		len = 0;
		rc = cmd_call_server(at, CFS_OP_MEMBER, req, sizeof(*req), text, sizeof(text) - 1,
				     &len);
		text[rc < 0 ? 0 : len] = 0;
		if (!rc)
			return CMD_OK;
		if (rc > 0 && rc != EAGAIN && rc != CFS_E_NOTLEADER)
			return cmd_fail(CMD_FAIL, "member", "%s",
					*text ? text : "the server refuses it");
		if (rc < 0 && !strcmp(at, server))
			return cmd_fail_server("member", at, rc);
		if (cfs_boot_ns() > end)
			return cmd_fail(
				CMD_FAIL, "member",
				"%s: not done within 30 s: is a majority of the servers there? The same command goes on with it",
				at);
		if (rc != EAGAIN) /* it is not the leader, or is no more */
			snprintf(at, sizeof(at), "%s", rc > 0 && *text ? text : server);
		usleep(PAUSE_US);
	}
}

/* the number before `end_char`; false: there is none */
static bool number(const char *text, char end_char, uint32_t *ret_value, const char **ret_rest)
{
	unsigned long v;
	char *end;

	errno = 0;
	v = strtoul(text, &end, 10);
	if (*text < '0' || *text > '9' || errno || v > UINT32_MAX || *end != end_char)
		return false;
	*ret_value = (uint32_t)v;
	*ret_rest = end + (end_char != 0);
	return true;
}

/* false: neither this nor anything else that there is */
static bool parse(const char *what, const char *arg, struct cfs_member_req *req)
{
	const char *rest = "";
	uint32_t v = 0;

	*req = (struct cfs_member_req){ 0 };
	if (!strcmp(what, "add")) {
		if (!number(arg, '@', &v, &rest) || !strchr(rest, ':') ||
		    strlen(rest) >= sizeof(req->addr))
			return false;
		snprintf(req->addr, sizeof(req->addr), "%s", rest);
		req->action = cfs_cpu_to_le32(CFS_MEMBER_ADD);
	} else if (!strcmp(what, "remove")) {
		if (!number(arg, 0, &v, &rest))
			return false;
		req->action = cfs_cpu_to_le32(CFS_MEMBER_REMOVE);
	} else {
		if (strcmp(what, "copies") || !number(arg, 0, &v, &rest))
			return false;
		req->action = cfs_cpu_to_le32(CFS_MEMBER_COPIES);
		req->copies = cfs_cpu_to_le32(v);
		return true;
	}
	req->member = cfs_cpu_to_le64((uint64_t)v + 1);
	return true;
}

int cmd_member(int argc, char **argv)
{
	static const struct option opts[] = {
		{ "json", no_argument, NULL, 'j' },
		{ "tls", required_argument, NULL, 't' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	const char *server = "127.0.0.1:9510", *tls = NULL;
	struct cfs_member_req req;
	bool json = false, ls;
	int c, args;

	while ((c = getopt_long(argc, argv, "h", opts, NULL)) != -1) {
		switch (c) {
		case 'j':
			json = true;
			break;
		case 't':
			tls = optarg;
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
	if (args == (ls ? 2 : 3))
		server = argv[argc - 1];
	if (cmd_use_tls("member", tls))
		return CMD_FAIL;
	return ls ? list(server, json) : change(server, &req);
}
