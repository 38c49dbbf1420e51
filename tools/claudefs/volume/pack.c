// SPDX-License-Identifier: MIT
/* pack.c - see pack.h. A shard's setting ends at its junctions, so each part of a tree gets one. */
#include "tools/claudefs/volume/pack.h"

#include "tools/claudefs/volume/parts.h"
#include "tools/claudefs/volume/report.h"

#include <fcntl.h>

struct change {
	struct parts parts;
	struct volume_request request;
	bool progressed,
		blocked; /* in this round: a setting has changed; one above has kept another */
};

static int change_dir(void *arg, const struct volume_row *row)
{
	struct change *change = arg;
	REPORT_TEXT *shown = report_join(change->parts.path, row->path, "");
	VOLUME_FD dir = openat(change->parts.top, *row->path ? row->path : ".",
			       O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	const int err = dir < 0 ? errno : volume_control(dir, &change->request, NULL);

	change->progressed |= !err;
	change->blocked |= err == EALREADY;
	if (err && err != ENOENT && err != EALREADY)
		change->parts.incomplete = args_admin_status(shown, err);
	return 0;
}

/* A setting can end only after those above it, and the list has no such order. */
static int end_nested(struct change *change)
{
	int err;

	do {
		change->progressed = change->blocked = false;
		err = parts_list(&change->parts, CFS_QUERY_PACKED, change_dir, change);
	} while (!err && change->blocked && change->progressed);
	return err;
}

static int refuse(const char *path, int err)
{
	if (err == EALREADY)
		return args_fail(path, "a directory above it is packed: use --off on that one");
	return args_admin_status(path, err);
}

int volume_pack(const struct args *args)
{
	struct change change = { .request = { .action = CFS_CONTROL_PACK,
					      .args.pack.enable = !args->off } };
	VOLUME_FD dir = -1;
	int err = volume_open(args->path, &dir);

	if (err)
		return args_status(args->path, err);
	err = volume_control(dir, &change.request, NULL);
	if (err)
		return refuse(args->path, err);
	if (!args->off)
		(void)args_fail(
			args->path,
			"warning: metadata backups will no longer contain its files of up to 4 KiB, once they are packed");
	change.parts = (struct parts){ .top = dir, .path = args->path };
	err = args->off ? end_nested(&change) :
			  parts_list(&change.parts, CFS_QUERY_JUNCTIONS, change_dir, &change);
	if (err || change.parts.incomplete)
		return err ? args_status(args->path, err) : CMD_FAIL;
	return report_result(args, json_pack("{s:b}", "pack", !args->off), args->path);
}
