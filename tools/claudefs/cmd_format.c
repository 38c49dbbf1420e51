/* SPDX-License-Identifier: MIT */
/*
 * cmd_format.c - `claudefs format PATH`: make a regular file, block device or NVMe namespace a target.
 * Refuses what is in use, and what holds anything unless --force says that it may be lost. The name it
 * prints for the configuration is one that stays: the kernel's numbers change from start to start.
 */
#include "cmd.h"
#include "table.h"
#include "tools/claudefs/volume/report.h"
#include "options.h"

#include "base/size.h"
#include "cmd_offline.h"

#include <jansson.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

static const char usage[] =
	"Usage: claudefs format [--size SIZE] [--force] [--cluster UUID] [--target-id N]\n"
	"           [--json] PATH\n"
	"Makes PATH, a regular file, a block device or an NVMe namespace (nvme:NAME as\n"
	"`claudefs device ls` prints it, or /dev/ngXnY), an empty ClaudeFS target.\n"
	"  --size SIZE      create PATH as a sparse file of this size (8G, 1.5TiB) if\n"
	"                   absent\n"
	"  --force          overwrite what PATH holds\n"
	"  --yes            accepted for scripts: there is no question to answer\n"
	"  --cluster UUID   join this cluster (default: a new one)\n"
	"  --target-id N    number of the target in its cluster (default 0)\n"
	"  --json           print the result as JSON\n";

static void print_json(const struct cfs_new_target *t, const uint8_t cluster[16], uint32_t id)
{
	json_auto_t *result = json_pack("{s:i}", "schema", 1);
	char uuid[37];

	cmd_print_uuid(uuid, cluster);
	report_set_name(result, "path", t->path);
	report_set_name(result, "name", t->name);
	json_object_set_new(result, "cluster", json_string(uuid));
	json_object_set_new(result, "target", json_integer(id));
	json_object_set_new(result, "bytes", json_integer((json_int_t)t->dev->info.size_bytes));
	json_dumpf(result, stdout, JSON_COMPACT);
	putchar('\n');
}

/* An existing device keeps its size, and a sparse file may promise more than its disk has. */
static void warn_about_size(const struct cfs_new_target *t, uint64_t wanted_bytes)
{
	const uint64_t bytes = t->dev->info.size_bytes;
	struct statvfs disk;
	uint64_t possible;
	struct stat st;

	if (wanted_bytes >= bytes + CFS_MIB)
		cmd_fail(CMD_OK, "format", "warning: %s has only %s; --size applies to new files",
			 t->path, cell_bytes(bytes).text);
	if (stat(t->path, &st) || !S_ISREG(st.st_mode) || statvfs(t->path, &disk) || !disk.f_blocks)
		return;
	possible = (uint64_t)disk.f_bavail * disk.f_frsize + (uint64_t)st.st_blocks * S_BLKSIZE;
	if (possible < bytes)
		cmd_fail(CMD_OK, "format", "warning: the disk of %s has space for only %s of %s",
			 t->path, cell_bytes(possible).text, cell_bytes(bytes).text);
}

int cmd_format(int argc, char **argv)
{
	struct cfs_new_target t = { .console = cmd_console("format") };
	bool force = false, json = false, yes = false;
	const char *uuid = NULL, *id = "0";
	uint64_t size = 0, target = 0;
	const struct cmd_option options[] = {
		{ "size", .size = &size },
		{ "force", .flag = &force },
		{ "yes", .flag = &yes },
		{ "cluster", .text = &uuid },
		{ "target-id", .text = &id },
		{ "json", .flag = &json },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "format", usage, options, .operands_min = 1,
					   .operands_max = 1 };
	uint8_t cluster[16];
	int rc;

	t.path = cmd_parse(argc, argv, &syntax).operands[0];
	if (cfs_size_parse(id, &target) || target > UINT32_MAX)
		return cmd_fail(CMD_USAGE, "format", "--target-id '%s' is not a number", id);
	if (uuid && cmd_parse_uuid(uuid, cluster))
		return cmd_fail(CMD_USAGE, "format", "--cluster '%s' is not a uuid", uuid);
	if (!uuid && cfs_offline_new_uuid(cmd_console("format"), cluster))
		return CMD_FAIL;
	rc = cmd_exit_code(cfs_new_target_open(&t, size, force));
	if (!rc)
		rc = cmd_exit_code(cfs_new_target_format(&t, cluster, (uint32_t)target));
	if (!rc && json)
		print_json(&t, cluster, (uint32_t)target);
	else if (!rc)
		cmd_target_print(&t, cluster, (uint32_t)target);
	if (!rc)
		warn_about_size(&t, size);
	cfs_new_target_close(&t, rc != CMD_OK);
	return rc;
}
