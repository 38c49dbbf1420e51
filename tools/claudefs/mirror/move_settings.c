// SPDX-License-Identifier: MIT
/* move_settings.c - the quotas, schedules, snapshots and trash of a volume that moves. */
#include "tools/claudefs/mirror/move.h"
#include "tools/claudefs/volume/call.h"

#include <claudefs/wire_pack.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

struct transfer {
	int to;
	enum cfs_volume_action action;
};

int move_open_below(int root, const char *path)
{
	const struct open_how how = { .flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
				      .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS |
						 RESOLVE_NO_XDEV };

	return (int)syscall(SYS_openat2, root, *path ? path : ".", &how, sizeof(how));
}

/* The copy inherits the other settings by itself. */
static uint64_t if_own(const struct volume_row *row, enum cfs_setting setting, uint64_t limit)
{
	return cfs_is_inherited(row->flags, setting) ? CFS_LIMIT_KEEP : limit;
}

static int copy_limit(void *arg, const struct volume_row *row)
{
	const struct cfs_quota_info *info = &row->info.quota;
	const struct transfer *transfer = arg;
	const struct volume_request request = {
		.action = transfer->action,
		.args.limit.owner = info->id,
		.args.limit.bytes = if_own(row, CFS_SETTING_BYTES, info->limit_bytes),
		.args.limit.inodes = if_own(row, CFS_SETTING_INODES, info->limit_inodes)
	};
	VOLUME_FD dir = move_open_below(transfer->to, row->path);

	if (dir < 0)
		return errno;
	return info->limit_bytes || info->limit_inodes ? volume_control(dir, &request, NULL) : 0;
}

/* A directory that was freed of a limit must not get the default one. */
static int copy_lifted_limits(void *to, const struct volume_row *row)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_LIMIT_DIR,
		.args.limit.bytes = if_own(row, CFS_SETTING_BYTES, 0),
		.args.limit.inodes = if_own(row, CFS_SETTING_INODES, 0),
	};

	if (request.args.limit.bytes && request.args.limit.inodes)
		return 0;
	VOLUME_FD dir = move_open_below(*(const int *)to, row->path);

	return dir < 0 ? errno : volume_control(dir, &request, NULL);
}

/* The list counts positions, so it must start again. */
static int end_schedule(void *root, const struct volume_row *row)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_SCHEDULE,
		.args.schedule.interval_s = row->info.schedule.interval_s,
	};
	VOLUME_FD dir = move_open_below(*(const int *)root, row->path);
	const int err = dir < 0 ? errno : volume_control(dir, &request, NULL);

	return err ? err : ERESTART;
}

static int each(int root, enum cfs_volume_action list, volume_row_fn *fn, void *arg)
{
	int err;

	do
		err = volume_list(root, &(struct volume_request){ .action = list }, fn, arg);
	while (err == ERESTART);
	return err;
}

static int copy_dir_settings(void *to, const struct volume_row *row)
{
	const struct cfs_settings_info *info = &row->info.settings;
	const struct volume_request policy = { .action = CFS_CONTROL_SNAPSHOT_POLICY,
					       .args.snapshot_policy.policy = info->policy };
	const struct volume_request limit = { .action = CFS_CONTROL_LIMIT_DEFAULT,
					      .args.limit.bytes = info->default_bytes,
					      .args.limit.inodes = info->default_inodes };
	VOLUME_FD dir = move_open_below(*(const int *)to, row->path);
	const int err = dir < 0 ? errno : volume_control(dir, &policy, NULL);

	return err ? err : volume_control(dir, &limit, NULL);
}

/* A volume on another shard than its directory inherits no policy, so it may need its own. */
static int copy_inherited_policy(const struct volume_totals *from, int to)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_SNAPSHOT_POLICY,
		.args.snapshot_policy.policy = from->flags >> CFS_TOTALS_POLICY_SHIFT & 3
	};
	struct volume_totals totals;
	const int err = volume_totals(to, false, &totals);

	if (err ||
	    (totals.flags >> CFS_TOTALS_POLICY_SHIFT & 3) == request.args.snapshot_policy.policy)
		return err;
	return volume_control(to, &request, NULL);
}

/* The copy was freed of the default quota, so that it could be filled. */
static int restore_default_quota(const struct volume_totals *from, int to)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_LIMIT_DIR,
		.args.limit = { .inherited = from->flags >> CFS_INHERITED_SHIFT & CFS_SETTINGS,
				.bytes = from->limit_bytes,
				.inodes = from->limit_inodes },
	};

	return volume_control(to, &request, NULL);
}

static int copy_nowsync(const struct volume_totals *from, int to)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_NOWSYNC,
		.args.nowsync.enable = !!(from->flags & CFS_TOTALS_NOWSYNC),
	};

	return cfs_is_inherited(from->flags, CFS_SETTING_NOWSYNC) ?
		       0 :
		       volume_control(to, &request, NULL);
}

static int set_packing(int dir, bool enable)
{
	const struct volume_request request = { .action = CFS_CONTROL_PACK,
						.args.pack.enable = enable };

	return volume_control(dir, &request, NULL);
}

static int copy_packed_dir(void *to, const struct volume_row *row)
{
	VOLUME_FD dir = move_open_below(*(const int *)to, row->path);

	if (!*row->path && cfs_is_inherited(row->flags, CFS_SETTING_PACK))
		return 0;
	return dir < 0 ? errno : set_packing(dir, true);
}

static int copy_packing(const struct volume_totals *totals, int from, int to)
{
	int err = cfs_is_inherited(totals->flags, CFS_SETTING_PACK) ?
			  0 :
			  set_packing(to, totals->flags & CFS_TOTALS_PACKED);

	if (!err || err == EALREADY)
		err = each(from, CFS_QUERY_PACKED, copy_packed_dir, &to);
	return err;
}

static int check_path(void *arg, const struct volume_row *row)
{
	(void)arg;
	return row->flags & CFS_ROW_TRUNCATED || strlen(row->path) >= PATH_MAX ? ENAMETOOLONG : 0;
}

int move_check_settings(int root)
{
	int err = each(root, CFS_QUERY_LIMITS, check_path, NULL);

	if (!err)
		err = each(root, CFS_QUERY_SCHEDULES, check_path, NULL);
	return err ? err : each(root, CFS_QUERY_SETTINGS, check_path, NULL);
}

int move_settings(int from, int to)
{
	static const enum cfs_volume_action kinds[][2] = {
		{ CFS_QUERY_LIMITS, CFS_CONTROL_LIMIT_DIR },
		{ CFS_QUERY_USERS, CFS_CONTROL_LIMIT_USER },
		{ CFS_QUERY_GROUPS, CFS_CONTROL_LIMIT_GROUP },
	};
	struct volume_request trash = { .action = CFS_CONTROL_TRASH };
	struct volume_totals totals;
	int err = volume_totals(from, false, &totals);

	if (err)
		return err;
	trash.args.trash.keep_s = totals.flags & CFS_TOTALS_TRASH_ON ? totals.trash_seconds : 0;
	if (!cfs_is_inherited(totals.flags, CFS_SETTING_TRASH))
		err = volume_control(to, &trash, NULL);
	if (!err)
		err = each(from, CFS_QUERY_SETTINGS, copy_lifted_limits, &to);
	for (size_t i = 0; !err && i < CFS_ARRAY_SIZE(kinds); i++)
		err = each(from, kinds[i][0], copy_limit, &(struct transfer){ to, kinds[i][1] });
	if (!err)
		err = each(from, CFS_QUERY_SETTINGS, copy_dir_settings, &to);
	if (!err)
		err = restore_default_quota(&totals, to) ?: copy_nowsync(&totals, to);
	if (!err)
		err = copy_packing(&totals, from, to);
	return err ? err : copy_inherited_policy(&totals, to);
}

/* A rule without an author is the owner's. Its directory may have gone since the switch. */
static int copy_schedule(void *to, const struct volume_row *row)
{
	struct volume_request request = { .action = CFS_CONTROL_SCHEDULE,
					  .args.schedule.interval_s = row->info.schedule.interval_s,
					  .args.schedule.keep = row->info.schedule.keep };
	VOLUME_FD dir = move_open_below(*(const int *)to, row->path);
	const bool has_author = row->uid != UINT32_MAX;
	struct stat st;

	if (dir < 0 || fstat(dir, &st))
		return errno == ENOENT || errno == ENOTDIR || errno == ELOOP ? 0 : errno;
	request.args.schedule.uid = has_author ? row->uid : st.st_uid;
	request.args.schedule.as_user =
		!(row->flags & CFS_ROW_PROTECTED) && (has_author || st.st_uid);
	return volume_control(dir, &request, NULL);
}

int move_schedules(int from, int to)
{
	const int err = each(from, CFS_QUERY_SCHEDULES, copy_schedule, &to);

	return err ? err : each(from, CFS_QUERY_SCHEDULES, end_schedule, &from);
}

static int found(void *arg, const struct volume_row *row)
{
	(void)arg, (void)row;
	return ENOTEMPTY;
}

int move_check_snapshots(int root)
{
	return each(root, CFS_QUERY_SNAPSHOTS, found, NULL);
}

static int delete_snapshot(void *root, const struct volume_row *row)
{
	VOLUME_FD dir = move_open_below(*(const int *)root, row->path);
	VOLUME_FD snapshots = dir < 0 ? -1 : move_open_below(dir, CFS_SNAPDIR_NAME);

	return snapshots < 0 || unlinkat(snapshots, row->name, AT_REMOVEDIR) ? errno : 0;
}

int move_delete_snapshots(int root)
{
	return each(root, CFS_QUERY_SNAPSHOTS, delete_snapshot, &root);
}

int move_empty_trash(int root)
{
	struct volume_request drop = { .action = CFS_CONTROL_TRASH_DROP };
	union cfs_control_rep result;
	int err;

	while (!(err = volume_control(root, &drop, &result)) && result.trash_drop.cursor)
		drop.args.trash_drop.cursor = result.trash_drop.cursor;
	return err;
}
