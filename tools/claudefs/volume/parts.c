// SPDX-License-Identifier: MIT
/* parts.c - see parts.h. It keeps one path for each junction that it has found and not yet visited. */
#include "tools/claudefs/volume/parts.h"

#include "tools/claudefs/volume/removed.h"
#include "tools/claudefs/volume/report.h"

#include <fcntl.h>
#include <string.h>

#define RECOUNTS_MAX 8u

struct junction {
	struct junction *later;
	char *path;
};

struct crossing {
	struct junction *queue, **end;
	const char *prefix; /* from the top to the part being visited */
	struct volume_totals *sum; /* NULL for a list */
	json_t *trash_bytes; /* gets that of each part; or NULL */
	struct volume_request request; /* without a function, nothing is listed */
	volume_row_fn *fn;
	void *arg;
	uint64_t queued;
	uint64_t unreachable, unreadable; /* junctions that the caller cannot list, or open */
};

static int enqueue(void *arg, const struct volume_row *row)
{
	struct junction *junction = report_need(malloc(sizeof(*junction)));
	struct crossing *c = arg;

	junction->path = report_row_path(c->prefix, row, false);
	junction->later = NULL;
	*c->end = junction;
	c->end = &junction->later;
	c->queued++;
	return 0;
}

static int forward(void *arg, const struct volume_row *row)
{
	const struct crossing *c = arg;
	REPORT_TEXT *path = report_row_path(c->prefix, row, false);
	struct volume_row rebased = *row;

	rebased.path = path;
	rebased.flags &= ~CFS_ROW_TRUNCATED;
	return c->fn(c->arg, &rebased);
}

static void add_totals(struct volume_totals *sum, const struct volume_totals *part)
{
	sum->bytes += part->bytes;
	sum->files += part->files;
	sum->dirs += part->dirs;
	sum->detached_bytes += part->detached_bytes;
	sum->detached_inodes += part->detached_inodes;
	sum->trash_bytes += part->trash_bytes;
	sum->trash_entries += part->trash_entries;
	sum->volumes += part->volumes;
	sum->junctions += part->junctions;
}

uint64_t parts_sum_at(const json_t *sums, const char *path)
{
	return (uint64_t)json_integer_value(json_object_get(sums, path));
}

static void add_at(json_t *sums, const char *path, uint64_t amount)
{
	const uint64_t sum = parts_sum_at(sums, path) + amount;

	if (amount)
		json_object_set_new_nocheck(sums, path, report_need(json_integer((json_int_t)sum)));
}

static void add_above(json_t *sums, const char *below, uint64_t amount)
{
	REPORT_TEXT *path = report_need(strdup(below));

	while (*path) {
		char *slash = strrchr(path, '/');

		*(slash ? slash : path) = 0;
		add_at(sums, path, amount);
	}
}

static bool may_have_rows(const struct crossing *c, const struct volume_totals *totals)
{
	return c->request.action != CFS_QUERY_SNAPSHOTS ||
	       !(totals->flags & CFS_TOTALS_NO_SNAPSHOTS);
}

static void add_removed(void *arg, const char *path, const struct volume_size *trash)
{
	const struct crossing *c = arg;

	if (c->trash_bytes)
		add_above(c->trash_bytes, path, trash->bytes);
	if (c->sum) {
		c->sum->trash_bytes += trash->bytes;
		c->sum->trash_entries += trash->inodes;
	}
}

static int count_row(void *count, const struct volume_row *)
{
	++*(uint64_t *)count;
	return 0;
}

/* A list also lacks the junctions that were removed after the totals, but not each time. */
static uint64_t count_unreachable(int dir, uint64_t missing)
{
	const struct volume_request junctions = { .action = CFS_QUERY_JUNCTIONS };

	for (unsigned tries = 0; missing && tries < RECOUNTS_MAX; tries++) {
		struct volume_totals totals;
		uint64_t listed = 0;
		const int err = volume_totals(dir, false, &totals) ?:
					volume_list(dir, &junctions, count_row, &listed);

		if (err == ENOENT || (!err && listed >= totals.junctions))
			missing = 0;
	}
	return missing;
}

static int queue_junctions(struct crossing *c, int dir, uint64_t expected)
{
	const struct volume_request junctions = { .action = CFS_QUERY_JUNCTIONS };
	const uint64_t end = c->queued + expected;
	const int err = volume_list(dir, &junctions, enqueue, c);

	if (!err && c->queued < end)
		c->unreachable += count_unreachable(dir, end - c->queued);
	return err;
}

static int visit(struct crossing *c, int dir, const char *prefix)
{
	struct volume_totals totals;
	int err;

	c->prefix = prefix;
	err = volume_totals(dir, c->sum && !*prefix, &totals);
	if (!err && c->fn && may_have_rows(c, &totals))
		err = volume_list(dir, &c->request, forward, c);
	if (err)
		return err;
	if (c->trash_bytes && *prefix)
		add_above(c->trash_bytes, prefix, totals.trash_bytes);
	if (c->sum && *prefix)
		add_totals(c->sum, &totals);
	else if (c->sum)
		*c->sum = totals;
	if (c->trash_bytes || (c->sum && c->fn))
		err = removed_measure(dir, prefix, &totals, add_removed, c);
	return err || !totals.junctions ? err : queue_junctions(c, dir, totals.junctions);
}

static int cross(struct parts *parts, struct crossing *c)
{
	const bool reported = parts->incomplete; /* by an earlier pass over these parts */
	int status;

	c->end = &c->queue;
	status = visit(c, parts->top, "");
	while (c->queue) {
		struct junction *next = c->queue;
		REPORT_TEXT *prefix = next->path;
		REPORT_TEXT *shown = report_join(parts->path, prefix, "");
		VOLUME_FD dir =
			openat(parts->top, prefix, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		const int err = dir < 0 ? errno : visit(c, dir, prefix);

		c->queue = next->later;
		free(next);
		c->unreadable += err == EACCES;
		if (err && err != ENOENT && (c->sum || err != EACCES) && !reported)
			parts->incomplete = args_status(shown, err);
	}
	if (!status && c->sum && c->unreachable)
		parts->incomplete =
			args_fail(parts->path, "the totals lack volumes that are unreadable");
	return status;
}

static int add_held(void *sum, const struct volume_row *row)
{
	*(uint64_t *)sum += row->info.snapshot.held_bytes;
	return 0;
}

int parts_totals(struct parts *parts, struct volume_totals *ret_totals,
		 uint64_t *ret_snapshot_bytes)
{
	if (ret_snapshot_bytes)
		*ret_snapshot_bytes = 0;
	return cross(parts, &(struct crossing){ .sum = ret_totals,
						.request.action = CFS_QUERY_SNAPSHOTS,
						.fn = ret_snapshot_bytes ? add_held : NULL,
						.arg = ret_snapshot_bytes });
}

static int add_held_by_path(void *sums, const struct volume_row *row)
{
	add_at(sums, row->path, row->info.snapshot.held_bytes);
	add_above(sums, row->path, row->info.snapshot.held_bytes);
	return 0;
}

int parts_kept(struct parts *parts, struct parts_kept *ret_kept)
{
	*ret_kept = (struct parts_kept){ report_need(json_object()), report_need(json_object()) };
	return cross(parts, &(struct crossing){ .trash_bytes = ret_kept->trash_bytes,
						.request.action = CFS_QUERY_SNAPSHOTS,
						.fn = add_held_by_path,
						.arg = ret_kept->snapshot_bytes });
}

int parts_list_defaults(struct parts *parts, volume_row_fn *fn, void *arg)
{
	return cross(parts, &(struct crossing){ .request = { .action = CFS_QUERY_SETTINGS,
							     .args.settings.only_defaults = true },
						.fn = fn,
						.arg = arg });
}

int parts_list(struct parts *parts, enum cfs_volume_action action, volume_row_fn *fn, void *arg)
{
	return cross(parts, &(struct crossing){ .request.action = action, .fn = fn, .arg = arg });
}

struct volume_rows {
	struct volume_row *items;
	size_t count, capacity;
	json_t *bytes, *inodes; /* of the parts below each path */
	const struct crossing *crossing;
};

static int collect(void *arg, const struct volume_row *row)
{
	struct volume_rows *rows = arg;

	if (rows->count == rows->capacity) {
		rows->capacity = 2 * rows->capacity + 64;
		rows->items = report_need(
			reallocarray(rows->items, rows->capacity, sizeof(*rows->items)));
	}
	if (!strcmp(row->path, rows->crossing->prefix)) {
		add_above(rows->bytes, row->path, row->info.volume.bytes);
		add_above(rows->inodes, row->path, row->info.volume.inodes);
	}
	rows->items[rows->count] = *row;
	rows->items[rows->count].path = report_need(strdup(row->path));
	rows->items[rows->count++].name = "";
	return 0;
}

int parts_list_volumes(struct parts *parts, volume_row_fn *fn, void *arg)
{
	json_auto_t *bytes = report_need(json_object()), *inodes = report_need(json_object());
	struct crossing c = { .request.action = CFS_QUERY_VOLUMES, .fn = collect };
	struct volume_rows rows = { .bytes = bytes, .inodes = inodes, .crossing = &c };
	int err;

	c.arg = &rows;
	err = cross(parts, &c);
	for (struct volume_row *row = rows.items; row < rows.items + rows.count; row++) {
		row->info.volume.bytes += parts_sum_at(bytes, row->path);
		row->info.volume.inodes += parts_sum_at(inodes, row->path);
		if (!err)
			err = fn(arg, row);
		free((char *)row->path);
	}
	free(rows.items);
	if (!err && (c.unreachable || c.unreadable))
		args_fail(parts->path, "warning: the sizes lack volumes of other shards that are "
				       "unreadable");
	return err;
}
