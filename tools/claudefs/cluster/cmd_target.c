// SPDX-License-Identifier: MIT
/* cmd_target.c - `claudefs target`: list and change the targets of a cluster. */
#include "tools/claudefs/admin_call.h"
#include "base/size.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/node_operand.h"
#include "target_change.h"

#include <getopt.h>
#include <string.h>

#define VERB "target"

static const struct cmd_column columns[] = {
	{ "id", "id", CMD_COLUMN_NUMBER, 6 },
	{ "node", "label", CMD_COLUMN_TEXT, 6 },
	{ "state", "up", CMD_COLUMN_UP, 6 },
	{ "placement", "placement", CMD_COLUMN_TEXT, 10 },
	{ "weight", "weight_bytes", CMD_COLUMN_BYTES | CMD_COLUMN_OPTIONAL, 10 },
	{ "groups", "groups", CMD_COLUMN_NUMBER | CMD_COLUMN_OPTIONAL, 7 },
	{ "size", "total_bytes", CMD_COLUMN_BYTES, 10 },
	{ "free", "free_bytes", CMD_COLUMN_BYTES, 10 },
	{ "device", "device", CMD_COLUMN_TEXT, 0 },
	{ 0 },
};

static const struct action {
	const char *name;
	enum cfs_member_action action;
	int operands; /* its own name included, without SERVER */
} actions[] = {
	{ "ls", CFS_MEMBER_TARGET_LIST, 1 },	   { "add", CFS_MEMBER_TARGET_ADD, 2 },
	{ "drain", CFS_MEMBER_TARGET_DRAIN, 2 },   { "remove", CFS_MEMBER_TARGET_REMOVE, 2 },
	{ "weight", CFS_MEMBER_TARGET_WEIGHT, 3 },
};

static int usage(int code)
{
	fputs("Usage: claudefs target ls [--json] [SERVER]\n"
	      "       claudefs target add [--size SIZE] [--force] DEVICE [SERVER]\n"
	      "       claudefs target replace [--size SIZE] [--force] [--abandon] ID DEVICE [SERVER]\n"
	      "       claudefs target add|drain ID [SERVER]\n"
	      "       claudefs target remove [--force] ID [SERVER]\n"
	      "       claudefs target weight ID SIZE|auto [SERVER]\n"
	      "The targets of the cluster that SERVER belongs to. An ID can also be NODE:DEVICE, or\n"
	      "a NODE that has one target.\n"
	      "  add        on a server: format DEVICE and use it; with an ID: use a drained or\n"
	      "             removed target again\n"
	      "  replace    on a server: use DEVICE instead; a disk that works is drained first\n"
	      "  drain      move its data to other targets\n"
	      "  remove     the same, and forget it when its server no longer has it\n"
	      "  weight     give it the share of data of a target of this size\n"
	      "  --size     create DEVICE as a sparse file of this size\n"
	      "  --force    overwrite what DEVICE holds; remove: give up the data that only this\n"
	      "             target has, if it is down\n"
	      "  --abandon  do not drain the old disk, and give up the data that only it has\n" CMD_ACCESS_HELP,
	      code == CMD_OK ? stdout : stderr);
	return code;
}

static int parse_weight(const char *text, struct cfs_member_req *req)
{
	uint64_t bytes = 0;

	if (strcmp(text, "auto") != 0 &&
	    (cfs_size_parse(text, &bytes) || bytes < CFS_MIB || bytes / CFS_MIB > UINT32_MAX))
		return cmd_fail(CMD_USAGE, VERB, "a weight is auto, or a size from 1M to 4095T");
	req->value = cfs_cpu_to_le32((uint32_t)(bytes / CFS_MIB));
	return CMD_OK;
}

static bool is_node_and_device(const char *text)
{
	const char *slash = strchr(text, '/');

	return slash && slash > text && slash[-1] == ':';
}

/* A number is an ID, so a file of such a name needs a "./". */
static bool names_device(int argc, char **argv)
{
	return argc > 1 && (!strcmp(argv[0], "replace") ||
			    (!strcmp(argv[0], "add") && argv[1][strspn(argv[1], "0123456789")] &&
			     !is_node_and_device(argv[1])));
}

static int change_disk(struct cmd_target_change *change, int argc, char **argv)
{
	int operands;

	change->replaces = !strcmp(argv[0], "replace");
	operands = change->replaces ? 3 : 2;
	if (argc < operands || argc > operands + 1 || (!change->replaces && change->abandon))
		return usage(CMD_USAGE);
	change->old = argv[1];
	change->device = argv[operands - 1];
	change->server = argc > operands ? argv[operands] : NULL;
	return cmd_target_change(change);
}

int cmd_target(int argc, char **argv)
{
	static const struct option options[] = {
		{ "json", no_argument, NULL, 'j' },
		{ "force", no_argument, NULL, 'f' },
		{ "tls", required_argument, NULL, 't' },
		{ "config", required_argument, NULL, 'c' },
		{ "size", required_argument, NULL, 's' },
		{ "abandon", no_argument, NULL, 'a' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	const struct action *a = NULL;
	struct cfs_member_req req = { 0 };
	struct cmd_target_change change = { .device = NULL };
	const char *server, *size = NULL;
	bool json = false;
	int option;

	while ((option = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		if (option == 'j')
			json = true;
		else if (option == 'f')
			change.force = true;
		else if (option == 'a')
			change.abandon = true;
		else if (option == 's')
			size = optarg;
		else if (!cmd_access_option(&change.access, option))
			return usage(option == 'h' ? CMD_OK : CMD_USAGE);
	}
	argc -= optind;
	argv += optind;
	if (size && (cfs_size_parse(size, &change.size_bytes) || change.size_bytes > INT64_MAX))
		return cmd_fail(CMD_USAGE, VERB, "--size '%s' is not a size (such as 8G)", size);
	if (!json && names_device(argc, argv))
		return change_disk(&change, argc, argv);
	req.value = cfs_cpu_to_le32(change.force);
	for (size_t i = 0; argc && i < CFS_ARRAY_SIZE(actions); i++)
		a = strcmp(argv[0], actions[i].name) != 0 ? a : &actions[i];
	if (!a || size || change.abandon || argc < a->operands || argc > a->operands + 1 ||
	    (json && a->action != CFS_MEMBER_TARGET_LIST) ||
	    (req.value && a->action != CFS_MEMBER_TARGET_REMOVE))
		return usage(CMD_USAGE);
	if (a->action == CFS_MEMBER_TARGET_WEIGHT && parse_weight(argv[2], &req))
		return CMD_USAGE;
	server = cmd_find_cluster(VERB, &change.access,
				  argc > a->operands ? argv[a->operands] : NULL);
	if (!server)
		return CMD_FAIL;
	if (a->action == CFS_MEMBER_TARGET_LIST)
		return cmd_admin_list(VERB, server, a->action, columns, json);
	if (cmd_resolve_target(VERB, server, argv[1], &req))
		return CMD_FAIL;
	req.action = cfs_cpu_to_le32(a->action);
	return cmd_admin_call(VERB, server, &req, "", NULL);
}
