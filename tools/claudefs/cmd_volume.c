// SPDX-License-Identifier: MIT
/* cmd_volume.c - `claudefs volume`: creates, lists and removes volumes. */
#include "base/boottime.h"
#include "tools/claudefs/inode_number.h"
#include "tools/claudefs/mirror/move.h"
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/claim.h"
#include "tools/claudefs/volume/create.h"
#include "tools/claudefs/volume/heirs.h"
#include "tools/claudefs/volume/parts.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"

#include <claudefs/wire_pack.h>
#include <claudefs/wire_shard.h>
#include <unistd.h>

static const char usage[] =
	"Usage: claudefs volume create [--json] [--shard N] DIR\n"
	"       claudefs volume auto [--json] [--depth N | --off] DIR\n"
	"       claudefs volume nowsync [--json] [--off] DIR\n"
	"       claudefs volume pack [--json] [--off] DIR\n"
	"       claudefs volume ls [--json] [DIR]\n"
	"       claudefs volume move [--json] [--yes] [--force] --shard N DIR\n"
	"       claudefs volume rm [--json] DIR\n"
	"A volume is a directory tree with its own snapshots, trash, and user and group\n"
	"quotas.\n"
	"  create   makes DIR on shard N or the least loaded one, or converts it if it\n"
	"           exists\n"
	"  auto     makes each new directory in DIR a volume, down to N levels (default\n"
	"           1); --off ends that\n"
	"  nowsync  lets directory operations in the volume and those below it return\n"
	"           before they are durable; --off ends that\n"
	"  pack     moves cold files of up to 4 KiB below DIR out of the metadata, and\n"
	"           so out of its backups; --off ends that\n"
	"  ls       lists the volumes at and below DIR\n"
	"  move     copies DIR to shard N, and switches; --force gives up its snapshots\n"
	"           and trash\n"
	"  rm       removes an empty volume\n";

static int refuse_create(const char *path, int err)
{
	switch (err) {
	case EEXIST:
		return args_fail(path, "it is a volume already");
	case EBUSY:
		return args_fail(
			path,
			"a conversion is running, or a clone or removal below it: try again later");
	case ETXTBSY:
		return args_fail(
			path,
			"the enclosing volume has snapshots: delete them, or create a new volume and move the files");
	case EMLINK:
		return args_fail(path, "the limit of %u volumes is reached: remove some",
				 CFS_VOLUMES_MAX);
	case EXDEV:
		return args_fail(
			path,
			"a file has hard links inside and outside: replace it by a copy (see find -links +1)");
	default:
		return args_admin_status(path, err);
	}
}

/* EXDEV: the server has undone the conversion. */
static int await_conversion(int dir)
{
	struct progress progress = { 0 };
	struct volume_totals totals;
	int err;

	while (!(err = volume_totals(dir, false, &totals)) &&
	       totals.flags & CFS_TOTALS_CONVERTING) {
		progress_count(&progress, totals.converted, totals.files + totals.dirs);
		usleep(VOLUME_POLL_US);
	}
	progress_hide(&progress);
	return err ? err : totals.flags & CFS_TOTALS_VOLUME ? 0 : EXDEV;
}

static int convert(const char *path)
{
	const struct volume_request request = { .action = CFS_CONTROL_VOLUME };
	uint32_t waited_us = 0;
	VOLUME_FD dir = -1;
	int err = volume_open(path, &dir);

	if (err)
		return err;
	do
		err = volume_control(dir, &request, NULL);
	while (err == EBUSY && volume_retry(&waited_us));
	return err ? err : await_conversion(dir);
}

/* A shard that was just added takes a moment to become known on all others. */
static bool is_transient(int err, uint64_t start_ns)
{
	return err == EBUSY || ((err == ENXIO || err == EHOSTDOWN) &&
				cfs_boot_ns() - start_ns < 3 * CFS_NSEC_PER_SEC);
}

static int make(const char *path, uint64_t shard, bool is_private)
{
	const uint64_t start_ns = cfs_boot_ns();
	const mode_t mask = umask(0);
	uint32_t waited_us = 0;
	PLACE(place);
	const struct volume_request request = { .action = CFS_CONTROL_NEW_VOLUME,
						.name = place.name,
						.args.new_volume.shard = shard,
						.args.new_volume.is_private = is_private,
						.args.new_volume.umask =
							is_private ? S_IRWXG | S_IRWXO : mask };
	int err = place_open(path, &place);

	umask(mask);
	if (err)
		return err;
	do
		err = volume_control(place.dir, &request, NULL);
	while (is_transient(err, start_ns) && volume_retry(&waited_us));
	/* Below level 6, a default ACL has taken the place of the umask. */
	return !err && is_private && fchmodat(place.dir, place.name, S_IRWXU, AT_SYMLINK_NOFOLLOW) ?
		       errno :
		       err;
}

static int refuse_make(const struct args *args, int err)
{
	switch (err) {
	case ENXIO:
		return args_fail(args->path, "there is no such shard: see claudefs shard ls");
	case ESHUTDOWN:
		return args_fail(args->path, "that shard is being drained: choose another one");
	case ENAMETOOLONG:
		return args_fail(
			args->path,
			"too long: a name has at most %u bytes, and a path to another shard %u bytes and %u levels",
			CFS_NAME_MAX, CFS_JUNCTION_PATH_MAX, CFS_JUNCTION_DEPTH_MAX);
	case EMLINK:
		return refuse_create(args->path, err);
	default:
		return args_admin_status(args->path, err);
	}
}

static void note_nowsync(const char *path)
{
	struct volume_totals totals;
	VOLUME_FD dir = -1;

	if (!volume_open(path, &dir) && !volume_totals(dir, false, &totals) &&
	    totals.flags & CFS_TOTALS_NOWSYNC)
		(void)args_fail(path, "it is nowsync, like the volume above it");
}

static int create(const struct args *args, bool is_private)
{
	uint64_t shard = CFS_VOLUME_ANY_SHARD;
	struct stat st;
	const bool exists = !inode_stat(AT_FDCWD, args->path, &st, 0);
	int err;

	if (args->shard && !args_number("--shard", args->shard, CFS_SHARDS_MAX - 1, &shard))
		return CMD_USAGE;
	if (exists && args->shard && shard != cfs_shard_of(st.st_ino))
		return args_fail(
			args->path,
			"it exists, and stays on shard %u: convert it, and then use claudefs volume move",
			cfs_shard_of(st.st_ino));
	err = exists ? convert(args->path) : make(args->path, shard, is_private);
	if (err)
		return exists ? refuse_create(args->path, err) : refuse_make(args, err);
	note_nowsync(args->path);
	if (args->json && inode_stat(AT_FDCWD, args->path, &st, 0))
		return args_status(args->path, errno);
	return !args->json ? CMD_OK :
			     report_result(args,
					   json_pack("{s:b,s:i}", "converted", exists, "shard",
						     (int)cfs_shard_of(st.st_ino)),
					   args->path);
}

int volume_create(const struct args *args)
{
	return create(args, false);
}

int volume_create_private(const struct args *args)
{
	return create(args, true);
}

/* Depth 0 ends the setting. */
static struct volume_request auto_request(uint64_t depth)
{
	if (depth > 1)
		return (struct volume_request){ .action = CFS_CONTROL_AUTO_DEPTH,
						.args.auto_depth.depth = depth };
	return (struct volume_request){ .action = CFS_CONTROL_AUTO_VOLUMES,
					.args.auto_volumes.enable = depth };
}

static int set_auto(const struct args *args)
{
	struct volume_request request;
	uint64_t depth = !args->off;
	VOLUME_FD dir = -1;
	int err;

	if (args->depth && args->off)
		return args_misuse("give either --depth or --off");
	if (args->depth && !args_range("--depth", args->depth, 1, CFS_AUTO_DEPTH_MAX, &depth))
		return CMD_USAGE;
	request = auto_request(depth);
	err = volume_open(args->path, &dir);
	if (!err)
		err = volume_control(dir, &request, NULL);
	if (err)
		return args_admin_status(args->path, err);
	if (depth > 1)
		args_fail(args->path,
			  "warning: renames and hard links between its new directories, down to "
			  "%" PRIu64 " levels, fail with EXDEV, so mv copies",
			  depth);
	return report_result(args,
			     json_pack("{s:b,s:I}", "auto", !args->off, "depth", (json_int_t)depth),
			     args->path);
}

static int set_nowsync(const struct args *args)
{
	const struct volume_request request = { .action = CFS_CONTROL_NOWSYNC,
						.args.nowsync.enable = !args->off };
	const char *path = args->path;
	struct volume_totals totals;
	VOLUME_FD dir = -1;
	int err = volume_open(path, &dir);

	if (!err)
		err = volume_totals(dir, false, &totals);
	if (err)
		return args_status(path, err);
	if (!(totals.flags & CFS_TOTALS_VOLUME))
		return args_fail(path, "not a volume: see claudefs volume ls");
	err = heirs_set(dir, path, &request);
	if (err == EBUSY)
		return args_fail(path, "a conversion is running there: try again later");
	return err ? args_admin_status(path, err) :
		     report_result(args, json_pack("{s:b}", "nowsync", !args->off), path);
}

static int set_packing(const struct args *args)
{
	const struct volume_request request = { .action = CFS_CONTROL_PACK,
						.args.pack.enable = !args->off };
	const char *path = args->path;
	VOLUME_FD dir = -1;
	int err = volume_open(path, &dir);

	if (err)
		return args_status(path, err);
	err = heirs_set(dir, path, &request);
	if (err == EALREADY)
		return args_fail(path, "a directory above it is packed: use --off on that one");
	if (err)
		return args_admin_status(path, err);
	if (!args->off)
		(void)args_fail(
			path,
			"warning: metadata backups will no longer contain its files of up to 4 KiB, once they are packed");
	return report_result(args, json_pack("{s:b}", "pack", !args->off), path);
}

static int print_volume(void *arg, const struct volume_row *row)
{
	const struct cfs_volume_info *info = &row->info.volume;
	const bool nowsync = row->flags & CFS_ROW_NOWSYNC;
	const uint32_t depth = cfs_reported_depth(row->flags);
	struct report *report = arg;
	REPORT_TEXT *path = report_row_path(report->args->path, row, false);
	const struct volume_claim claim = volume_claim_read(path);
	REPORT_TEXT *label = volume_claim_label(path, &claim);

	if (report->args->json) {
		report_json(report,
			    json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:b,s:b,s:i,s:s*}",
				      "id", (json_int_t)info->root, "shard",
				      (json_int_t)cfs_shard_of(info->root), "bytes",
				      (json_int_t)info->bytes, "inodes", (json_int_t)info->inodes,
				      "limit_bytes", (json_int_t)info->limit_bytes, "limit_inodes",
				      (json_int_t)info->limit_inodes, "snapshots",
				      (json_int_t)info->snapshots, "trash_seconds",
				      (json_int_t)info->trash_s, "atimes_since",
				      (json_int_t)info->atimes_since_s, "nowsync", nowsync, "pack",
				      !!(row->flags & CFS_ROW_PACKED), "auto_depth", (int)depth,
				      "claim", claim.text[0] ? claim.text : NULL),
			    path);
		return 0;
	}
	REPORT_ROW(report, report_need(label), cell_bytes(info->bytes).text,
		   info->limit_bytes ? cell_bytes(info->limit_bytes).text : "-",
		   cell_number(info->inodes).text, cell_number(info->snapshots).text,
		   report_duration(info->trash_s).text, cell_number(cfs_shard_of(info->root)).text,
		   nowsync ? "on" : "-", row->flags & CFS_ROW_PACKED ? "on" : "-",
		   depth ? cell_number(depth).text : "-");
	return 0;
}

static int list(const struct args *args)
{
	static const struct table_column columns[] = {
		{ "SIZE", 10, TABLE_RIGHT },
		{ "LIMIT", 10, TABLE_RIGHT },
		{ "INODES", 10, TABLE_RIGHT },
		{ "SNAPSHOTS", 9, TABLE_RIGHT },
		{ "TRASH", 6, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "SHARD", 5, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "NOWSYNC", 7, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "PACK", 4, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "DEPTH", 5, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "PATH", 0, TABLE_PATH },
		{ 0 },
	};
	struct report report = {
		.args = args,
		.key = "volumes",
		.columns = columns,
	};
	VOLUME_FD dir = -1;
	int err = volume_open(args->path, &dir);
	struct parts parts = { .top = dir, .path = args->path };

	if (!err)
		err = parts_list_volumes(&parts, print_volume, &report);
	if (!err)
		report_end(&report);
	return !err && parts.incomplete ? CMD_FAIL : args_status(args->path, err);
}

static int remove_volume(const struct args *args)
{
	const char *path = args->path;
	struct volume_totals totals;
	uint32_t waited_us = 0;
	VOLUME_FD dir = -1;
	int err = volume_open(path, &dir);

	if (!err)
		err = volume_totals(dir, false, &totals);
	if (err == ENOLINK && !rmdir(path))
		return report_result(args, json_object(), path);
	if (err)
		return args_status(path, err);
	if (!(totals.flags & CFS_TOTALS_VOLUME))
		return args_fail(path, "not a volume: see claudefs volume ls");
	if (totals.volume == CFS_INO_ROOT)
		return args_fail(path, "the root volume cannot be removed");
	if (totals.files || totals.dirs)
		return args_fail(path, "not empty: claudefs rm -r removes a volume with its files");
	if (volume_count_snapshots(dir))
		return args_fail(path, "it has snapshots: delete them with claudefs snapshot rm");
	if (totals.trash_entries)
		return args_fail(path, "its trash is not empty: run claudefs trash empty");
	do
		err = rmdir(path) ? errno : 0;
	while (err == EBUSY && volume_retry(&waited_us));
	if (err == EBUSY)
		return args_fail(
			path,
			"it is a mount point or mirrored, or its snapshots are still being deleted");
	return err ? args_status(path, err) : report_result(args, json_object(), path);
}

int cmd_volume(int argc, char **argv)
{
	static const struct action actions[] = {
		{ "create", volume_create, "shard", 1, 1 },
		{ "auto", set_auto, "depth off", 1, 1 },
		{ "nowsync", set_nowsync, "off", 1, 1 },
		{ "pack", set_packing, "off", 1, 1 },
		{ "ls", list, "", 0, 1 },
		{ "move", volume_move, "shard yes force", 1, 1 },
		{ "rm", remove_volume, "", 1, 1 },
	};

	return args_run(argc, argv, usage, actions, CFS_ARRAY_SIZE(actions));
}
