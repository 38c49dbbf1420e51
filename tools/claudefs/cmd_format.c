/* SPDX-License-Identifier: MIT */
/*
 * cmd_format.c - `claudefs format PATH`: make a regular file, block device or NVMe namespace a target.
 * Refuses what is in use, and what holds anything unless --force says that it may be lost. The name it
 * prints for the configuration is one that stays: the kernel's numbers change from start to start.
 */
#include "cmd.h"

#include "base/size.h"
#include "cmd_offline.h"

#include <errno.h>
#include <getopt.h>

static void usage(FILE *f)
{
	fputs("Usage: claudefs format [--size SIZE] [--force] [--cluster UUID] [--target-id N] [--json] PATH\n"
	      "Makes PATH, a regular file, a block device or an NVMe namespace (nvme:NAME as `claudefs\n"
	      "device ls` prints it, or /dev/ngXnY), an empty ClaudeFS target.\n"
	      "  --size SIZE      create PATH as a sparse file of this size (8G, 1.5TiB) if absent\n"
	      "  --force          overwrite what PATH holds\n"
	      "  --yes            accepted for scripts: there is no question to answer\n"
	      "  --cluster UUID   join this cluster (default: a new one)\n"
	      "  --target-id N    number of the target in its cluster (default 0)\n"
	      "  --json           print the result as JSON\n", f);
}

int cmd_format(int argc, char **argv)
{
	static const struct option opts[] = {
		{ "size", required_argument, NULL, 's' }, { "force", no_argument, NULL, 'f' },
		{ "yes", no_argument, NULL, 'y' }, { "cluster", required_argument, NULL, 'c' },
		{ "target-id", required_argument, NULL, 't' }, { "json", no_argument, NULL, 'j' },
		{ "help", no_argument, NULL, 'h' }, { 0 },
	};
	struct cfs_new_target t = { .console = cmd_console("format") };
	bool force = false, json = false, have_uuid = false;
	uint64_t size = 0, target = 0;
	uint8_t cluster[16];
	char uuid[37];
	int c, rc;

	while ((c = getopt_long(argc, argv, "h", opts, NULL)) != -1) {
		switch (c) {
		case 's':
			rc = cfs_size_parse(optarg, &size);
			if (rc == -ERANGE || size > INT64_MAX)
				return cmd_fail(CMD_USAGE, "format", "--size '%s' is too large", optarg);
			if (rc)
				return cmd_fail(CMD_USAGE, "format", "--size '%s' is not a size (such as 8G)", optarg);
			break;
		case 'f': force = true; break;
		case 'y': break;
		case 'j': json = true; break;
		case 'c':
			if (cmd_parse_uuid(optarg, cluster))
				return cmd_fail(CMD_USAGE, "format", "--cluster '%s' is not a uuid", optarg);
			have_uuid = true;
			break;
		case 't':
			if (cfs_size_parse(optarg, &target) || target > UINT32_MAX)
				return cmd_fail(CMD_USAGE, "format", "--target-id '%s' is not a number", optarg);
			break;
		case 'h': usage(stdout); return CMD_OK;
		default: usage(stderr); return CMD_USAGE;
		}
	}
	if (optind + 1 != argc) {
		usage(stderr);
		return CMD_USAGE;
	}
	t.path = argv[optind];
	if (!have_uuid && cfs_offline_new_uuid(cmd_console("format"), cluster))
		return CMD_FAIL;
	rc = cmd_exit_code(cfs_new_target_open(&t, size, force));
	if (!rc)
		rc = cmd_exit_code(cfs_new_target_format(&t, cluster, (uint32_t)target));
	if (!rc && json) {
		cmd_print_uuid(uuid, cluster);
		printf("{\"schema\":1,\"path\":\"%s\",\"name\":\"%s\",\"cluster\":\"%s\",\"target\":%u,\"bytes\":%llu}\n",
		       t.path, t.name, uuid, (unsigned)target, (unsigned long long)t.dev->info.size_bytes);
	} else if (!rc) {
		cmd_target_print(&t, cluster, (uint32_t)target);
	}
	cfs_new_target_close(&t, rc != CMD_OK);
	return rc;
}
