// SPDX-License-Identifier: MIT
/* cmd_node.c - `claudefs node ok-to-stop`: whether the cluster can do without a server. */
#include "cmd.h"

#include "claudefs/wire.h"

#include <errno.h>
#include <getopt.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static void usage(FILE *f)
{
	fputs("Usage: claudefs node ok-to-stop [--tls DIR] TARGET [HOST:PORT]\n"
	      "Whether all data stays available if a server stops. TARGET is the ID of its first\n"
	      "target; HOST:PORT is any member (default 127.0.0.1:9510).\n"
	      "  --tls  credentials directory (default: $CLAUDEFS_TLS)\n"
	      "Exits 0 if so, and otherwise 1 with the reason.\n",
	      f);
}

static bool has_text(const json_t *object, const char *key, const char *text)
{
	const char *value = json_string_value(json_object_get(object, key));

	return value && !strcmp(value, text);
}

/* NULL: there is no objection. In a healthy cluster every member is up and has its replicas. */
static const char *objection(const json_t *status, json_int_t target)
{
	const json_t *members = json_object_get(status, "members");
	const json_t *replicas = json_object_get(json_object_get(status, "map"), "replicas");
	const json_t *found = NULL;
	size_t voters = 0;

	if (!json_array_size(members))
		return "the cluster has only one server";
	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *member = json_array_get(members, i);

		voters += has_text(member, "part", "voter");
		if (json_integer_value(json_object_get(member, "target")) == target)
			found = member;
	}
	if (!found)
		return "it is not a member; see claudefs member ls";
	if (!has_text(json_object_get(status, "health"), "state", "healthy"))
		return "the cluster is not healthy; see claudefs health";
	if (has_text(found, "part", "voter") && voters - 1 <= voters / 2)
		return "the others would have no quorum";
	if (json_integer_value(replicas) < 2)
		return "objects have only one replica; see claudefs member copies";
	return NULL;
}

static int ok_to_stop(const char *server, json_int_t target)
{
	char *buf = malloc(CFS_BODY_MAX);
	uint32_t len = 0;
	const int rc = buf ? cmd_ask_server(server, buf, CFS_BODY_MAX, &len) : -ENOMEM;
	json_t *status = rc ? NULL : json_loadb(buf, len, 0, NULL);
	const char *why;

	free(buf);
	if (!status)
		return cmd_fail_server("node", server, rc ? rc : -EPROTO);
	why = objection(status, target);
	json_decref(status);
	if (why)
		return cmd_fail(CMD_FAIL, "node", "do not stop server %lld: %s", target, why);
	printf("server %lld can be stopped\n", target);
	return CMD_OK;
}

static bool parse_target(const char *text, json_int_t *ret_target)
{
	char *end;

	*ret_target = strtoll(text, &end, 10);
	return *text >= '0' && *text <= '9' && !*end && *ret_target <= UINT32_MAX;
}

int cmd_node(int argc, char **argv)
{
	static const struct option options[] = {
		{ "tls", required_argument, NULL, 't' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	const char *tls = NULL;
	json_int_t target;
	int c;

	while ((c = getopt_long(argc, argv, "h", options, NULL)) == 't')
		tls = optarg;
	if (c == 'h') {
		usage(stdout);
		return CMD_OK;
	}
	argc -= optind;
	argv += optind;
	if (c != -1 || argc < 2 || argc > 3 || strcmp(argv[0], "ok-to-stop") ||
	    !parse_target(argv[1], &target)) {
		usage(stderr);
		return CMD_USAGE;
	}
	if (cmd_use_tls("node", tls))
		return CMD_FAIL;
	return ok_to_stop(argc == 3 ? argv[2] : "127.0.0.1:9510", target);
}
