// SPDX-License-Identifier: MIT
/* cmd_layout.c - `claudefs layout`: whether new data is replicated or erasure-coded. */
#include "cmd.h"
#include "mount_file.h"
#include "options.h"

#include "claudefs/ioctl_layout.h"
#include "placement/erasure.h"

#include <errno.h>
#include <string.h>

static const char usage[] =
	"Usage: claudefs layout get [--json] PATH\n"
	"       claudefs layout set [--dry-run] PATH replicated|2+1|4+2|8+3\n"
	"Shows or sets how the new data of a file or directory is stored: replicated, or\n"
	"erasure-coded as DATA+PARITY fragments. A file's existing data is converted\n"
	"in the background if it would survive fewer failures than the layout does.\n"
	"New files and directories inherit the layout of their directory.\n"
	"  --dry-run  show what the layout would survive, and change nothing\n";

static int fail(const char *path, int err)
{
	const char *why = strerror(err);

	if (err == ENOTTY)
		why = "not on a ClaudeFS mount that supports this command";
	else if (err == ENXIO)
		why = "only regular files and directories have a layout";
	else if (err == EPERM)
		why = "only the owner can set the layout, and not while the file is immutable";
	return cmd_fail(CMD_FAIL, "layout", "%s: %s", path, why);
}

static int get(const char *path, bool json)
{
	uint32_t pool = 0;
	const int err = -mount_file_ioctl(path, CFS_IOC_GET_LAYOUT, &pool);

	if (err)
		return fail(path, err);
	if (pool >= CFS_POOLS)
		return cmd_fail(CMD_FAIL, "layout", "%s: unknown layout %u: upgrade claudefs", path,
				pool);
	if (json)
		printf("{\"schema\":1,\"layout\":\"%s\",\"data\":%u,\"parity\":%u}\n",
		       cfs_pool_name(pool), cfs_pool_code(pool).data, cfs_pool_code(pool).parity);
	else
		puts(cfs_pool_name(pool));
	return CMD_OK;
}

static void warn_about_metadata(const char *path, enum cfs_pool_id pool)
{
	const uint32_t parity = cfs_pool_code(pool).parity;
	uint32_t servers = 0;

	if (mount_file_ioctl(path, CFS_IOC_GET_METADATA_SERVERS, &servers) || !servers ||
	    servers > 2 * parity)
		return;
	cmd_fail(
		CMD_OK, "layout",
		"warning: the metadata, which also holds files of up to 4 KiB, tolerates fewer failed "
		"nodes than %s: %u instead of %u. It needs %u servers for that, and has %u",
		cfs_pool_name(pool), (servers - 1) / 2, parity, 2 * parity + 1, servers);
}

static void warn_if_weaker(const struct cfs_ioc_layouts *layouts, enum cfs_pool_id pool,
			   enum cfs_pool_id other)
{
	const struct cfs_ioc_layout *chosen = &layouts->of[pool], *rival = &layouts->of[other];

	if (chosen->nodes < rival->nodes)
		cmd_fail(
			CMD_OK, "layout",
			"warning: %s files survive fewer failed nodes than %s files: %u instead of %u",
			cfs_pool_name(pool), cfs_pool_name(other), chosen->nodes, rival->nodes);
	if (chosen->has_racks && chosen->racks < rival->racks)
		cmd_fail(
			CMD_OK, "layout",
			"warning: %s files survive fewer failed racks than %s files: %u instead of %u. "
			"Add nodes in other racks, or use that layout",
			cfs_pool_name(pool), cfs_pool_name(other), chosen->racks, rival->racks);
}

/* Compares with replicas and with the @previous layout. */
static void warn_about_data(const char *path, enum cfs_pool_id pool, uint32_t previous)
{
	struct cfs_ioc_layouts layouts;

	if (mount_file_ioctl(path, CFS_IOC_GET_LAYOUTS, &layouts))
		return;
	warn_if_weaker(&layouts, pool, CFS_POOL_REPLICATED);
	if (previous != CFS_POOL_REPLICATED && previous < CFS_POOLS)
		warn_if_weaker(&layouts, pool, previous);
}

/* Return: 0 or -errno, as for setting the layout. */
static int preview(const char *path, enum cfs_pool_id pool)
{
	struct cfs_ioc_layouts layouts;
	const struct cfs_ioc_layout *layout = &layouts.of[pool];
	const int rc = mount_file_ioctl(path, CFS_IOC_GET_LAYOUTS, &layouts);

	if (rc || !layout->possible)
		return rc ? rc : -EOPNOTSUPP;
	printf("%s files would survive the loss of %u node%s", cfs_pool_name(pool), layout->nodes,
	       layout->nodes == 1 ? "" : "s");
	if (layout->has_racks)
		printf(" or %u rack%s", layout->racks, layout->racks == 1 ? "" : "s");
	puts(".\nThis was a dry run, and nothing has changed.");
	return 0;
}

static int set(const char *path, const char *name, bool dry_run)
{
	enum cfs_pool_id pool;
	uint32_t value, previous = CFS_POOL_REPLICATED;
	int err;

	if (!cfs_pool_parse(name, &pool))
		return cmd_fail(CMD_USAGE, "layout",
				"'%s' is not a layout: use replicated, 2+1, 4+2 or 8+3", name);
	value = pool;
	err = -mount_file_ioctl(path, CFS_IOC_GET_LAYOUT, &previous);
	if (!err)
		err = dry_run ? -preview(path, pool) :
				-mount_file_ioctl(path, CFS_IOC_SET_LAYOUT, &value);
	if (err == EOPNOTSUPP)
		return cmd_fail(
			CMD_FAIL, "layout",
			"%s: the cluster has no %s pool: run claudefs cluster enable erasure; %s needs %u nodes",
			path, name, name, cfs_pool_code(pool).data + cfs_pool_code(pool).parity);
	if (err)
		return fail(path, err);
	warn_about_metadata(path, pool);
	warn_about_data(path, pool, previous);
	return CMD_OK;
}

int cmd_layout(int argc, char **argv)
{
	enum { GET, SET };
	static const struct cmd_action actions[] = {
		[GET] = { "get", "json", 1, 1 },
		[SET] = { "set", "dry-run", 2, 2 },
		{ 0 },
	};
	bool json = false, dry_run = false;
	const struct cmd_option options[] = {
		{ "json", .flag = &json },
		{ "dry-run", .flag = &dry_run },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "layout", usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);

	if (line.action == GET)
		return get(line.operands[0], json);
	return set(line.operands[0], line.operands[1], dry_run);
}
