// SPDX-License-Identifier: MIT
/* move_settings.c - the quotas, schedules, snapshots and trash of a volume that moves. */
#include "tools/claudefs/mirror/move.h"
#include "tools/claudefs/volume/call.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

struct transfer {
	int to;
	enum cfs_volume_action action;
};

static int open_below(int root, const char *path)
{
	const struct open_how how = { .flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
				      .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS |
						 RESOLVE_NO_XDEV };

	return (int)syscall(SYS_openat2, root, *path ? path : ".", &how, sizeof(how));
}

static int copy_row(void *arg, const struct volume_row *row)
{
	const struct transfer *transfer = arg;
	const struct volume_request request = { .action = transfer->action,
						.id = row->id,
						.bytes = row->limit_bytes,
						.inodes = row->limit_inodes,
						.seconds = row->seconds,
						.count = row->count };
	VOLUME_FD dir = open_below(transfer->to, row->path);

	if (dir < 0)
		return errno;
	return request.bytes || request.inodes || request.count ?
		       volume_control(dir, &request, NULL) :
		       0;
}

/* The list counts positions, so it must start again. */
static int end_schedule(void *root, const struct volume_row *row)
{
	const struct volume_request request = { .action = CFS_CONTROL_SCHEDULE,
						.seconds = row->seconds };
	VOLUME_FD dir = open_below(*(const int *)root, row->path);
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

int move_settings(int from, int to)
{
	static const enum cfs_volume_action kinds[][2] = {
		{ CFS_QUERY_LIMITS, CFS_CONTROL_LIMIT_DIR },
		{ CFS_QUERY_USERS, CFS_CONTROL_LIMIT_USER },
		{ CFS_QUERY_GROUPS, CFS_CONTROL_LIMIT_GROUP },
		{ CFS_QUERY_SCHEDULES, CFS_CONTROL_SCHEDULE },
	};
	struct volume_request trash = { .action = CFS_CONTROL_TRASH };
	struct volume_totals totals;
	int err = volume_totals(from, false, &totals);

	if (err)
		return err;
	trash.seconds = totals.flags & CFS_TOTALS_TRASH_ON ? totals.trash_seconds : 0;
	err = volume_control(to, &trash, NULL);
	for (size_t i = 0; !err && i < CFS_ARRAY_SIZE(kinds); i++)
		err = each(from, kinds[i][0], copy_row, &(struct transfer){ to, kinds[i][1] });
	return err ? err : each(from, CFS_QUERY_SCHEDULES, end_schedule, &from);
}

static int found(void *arg, const struct volume_row *row)
{
	(void)arg, (void)row;
	return ENOTEMPTY;
}

int move_check_history(int root)
{
	const int err = each(root, CFS_QUERY_SNAPSHOTS, found, NULL);

	return err ? err : each(root, CFS_QUERY_TRASH, found, NULL);
}

static int delete_snapshot(void *root, const struct volume_row *row)
{
	VOLUME_FD dir = open_below(*(const int *)root, row->path);
	VOLUME_FD snapshots = dir < 0 ? -1 : open_below(dir, CFS_SNAPDIR_NAME);

	return snapshots < 0 || unlinkat(snapshots, row->name, AT_REMOVEDIR) ? errno : 0;
}

int move_delete_history(int root)
{
	struct volume_request drop = { .action = CFS_CONTROL_TRASH_DROP };
	struct volume_result result;
	int err = each(root, CFS_QUERY_SNAPSHOTS, delete_snapshot, &root);

	while (!err && !(err = volume_control(root, &drop, &result)) && result.id)
		drop.cursor = result.id;
	return err;
}
