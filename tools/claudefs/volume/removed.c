// SPDX-License-Identifier: MIT
/* removed.c - see removed.h. */
#include "tools/claudefs/volume/removed.h"

#include "tools/claudefs/volume/report.h"

#include <fcntl.h>

struct survey {
	int dir;
	const char *prefix;
	removed_fn *fn;
	void *arg;
	struct volume_size trash; /* of the volume that is being measured */
};

int removed_list(int dir, const struct volume_request *request, volume_row_fn *fn, void *arg)
{
	uint32_t waited_us = 0;
	int err;

	do
		err = volume_list(dir, request, fn, arg);
	while (err == EBUSY && volume_retry(&waited_us));
	return removed_is_unreachable(err) ? 0 : err;
}

static int add_entry(void *arg, const struct volume_row *row);

static int add_volume(struct survey *s, const struct volume_row *junction)
{
	const struct volume_request request = {
		.action = CFS_QUERY_REMOVED_TRASH,
		.args.trash_list = { .removed_root = junction->info.trash_entry.junction_root,
				     .follows_volumes = true },
	};

	return removed_list(s->dir, &request, add_entry, s);
}

static int add_entry(void *arg, const struct volume_row *row)
{
	struct survey *s = arg;

	s->trash.bytes += row->info.trash_entry.bytes;
	s->trash.inodes += removed_is_listed(row);
	return row->flags & CFS_ROW_JUNCTION ? add_volume(s, row) : 0;
}

static int measure_volume(void *arg, const struct volume_row *row)
{
	struct survey *s = arg;
	REPORT_TEXT *path = report_row_path(s->prefix, row, true);

	s->trash = (struct volume_size){ .inodes = row->flags & CFS_ROW_POINTER ? -1ull : 0 };
	const int err = add_volume(s, row);

	s->fn(s->arg, path, &s->trash);
	return err;
}

static int search_trash(struct survey *s)
{
	const struct volume_request request = { .action = CFS_QUERY_TRASH,
						.args.trash_list = { .follows_volumes = true,
								     .only_volumes = true } };

	return volume_list(s->dir, &request, measure_volume, s);
}

static int search_nested(void *arg, const struct volume_row *row)
{
	const struct survey *outer = arg;
	REPORT_TEXT *prefix = report_row_path(outer->prefix, row, false);
	VOLUME_FD dir =
		openat(outer->dir, row->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct survey inner = { .dir = dir, .prefix = prefix, .fn = outer->fn, .arg = outer->arg };
	const int err = dir < 0 ? errno : search_trash(&inner);

	return err == ENOENT || err == EACCES ? 0 : err; /* ENOENT also skips the top's own row */
}

int removed_measure(int dir, const char *prefix, const struct volume_totals *totals, removed_fn *fn,
		    void *arg)
{
	const struct volume_request volumes = { .action = CFS_QUERY_VOLUMES };
	struct survey s = { .dir = dir, .prefix = prefix, .fn = fn, .arg = arg };

	if (!(totals->flags & CFS_TOTALS_MAY_HAVE_REMOVED))
		return 0;
	const int err = search_trash(&s);

	return err || totals->volumes == totals->junctions ?
		       err :
		       volume_list(dir, &volumes, search_nested, &s);
}
