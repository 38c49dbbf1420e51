// SPDX-License-Identifier: MIT
/* parts.c - see parts.h. It keeps one path for each junction that it has found and not yet visited. */
#include "tools/claudefs/volume/parts.h"

#include "tools/claudefs/volume/report.h"

#include <fcntl.h>
#include <string.h>

struct junction {
	struct junction *later;
	char *path;
};

struct crossing {
	struct junction *queue, **end;
	const char *prefix; /* from the top to the part being visited */
	struct volume_totals *sum; /* NULL for a list */
	struct volume_request request;
	volume_row_fn *fn;
	void *arg;
	uint64_t junctions, readable; /* of the visited parts; the caller may not reach them all */
};

static int enqueue(void *arg, const struct volume_row *row)
{
	struct junction *junction = report_need(malloc(sizeof(*junction)));
	struct crossing *c = arg;

	junction->path = report_row_path(c->prefix, row, false);
	junction->later = NULL;
	*c->end = junction;
	c->end = &junction->later;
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

static int visit(struct crossing *c, int dir, const char *prefix)
{
	const struct volume_request junctions = { .action = CFS_QUERY_JUNCTIONS };
	struct volume_totals totals;
	int err;

	c->prefix = prefix;
	err = c->sum ? 0 : volume_list(dir, &c->request, forward, c);
	if (!err)
		err = volume_totals(dir, c->sum && !*prefix, &totals);
	if (err)
		return err;
	c->junctions += totals.junctions;
	if (c->sum && *prefix)
		add_totals(c->sum, &totals);
	else if (c->sum)
		*c->sum = totals;
	return totals.junctions ? volume_list(dir, &junctions, enqueue, c) : 0;
}

static int cross(struct parts *parts, struct crossing *c)
{
	const bool reported = parts->incomplete; /* by an earlier pass over these parts */
	uint64_t visited = 0;
	int status;

	c->end = &c->queue;
	status = visit(c, parts->top, "");
	for (; c->queue; visited++) {
		struct junction *next = c->queue;
		REPORT_TEXT *prefix = next->path;
		REPORT_TEXT *shown = report_join(parts->path, prefix, "");
		VOLUME_FD dir =
			openat(parts->top, prefix, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		const int err = dir < 0 ? errno : visit(c, dir, prefix);

		c->queue = next->later;
		free(next);
		c->readable += err != EACCES;
		if (err && err != ENOENT && (c->sum || err != EACCES) && !reported)
			parts->incomplete = args_status(shown, err);
	}
	if (!status && c->sum && visited < c->sum->junctions)
		parts->incomplete = args_fail(
			parts->path,
			"the totals lack volumes that are unreadable, or were just removed");
	return status;
}

int parts_totals(struct parts *parts, struct volume_totals *ret_totals)
{
	return cross(parts, &(struct crossing){ .sum = ret_totals });
}

int parts_list(struct parts *parts, enum cfs_volume_action action, volume_row_fn *fn, void *arg)
{
	return cross(parts, &(struct crossing){ .request.action = action, .fn = fn, .arg = arg });
}

struct listed_volume {
	struct volume_row row;
	char *path;
	struct volume_size own; /* without other parts */
	bool starts_part;
};

struct volume_rows {
	struct listed_volume *items;
	size_t count, capacity;
	json_t *index_of_path;
	const struct crossing *crossing;
};

static int collect(void *arg, const struct volume_row *row)
{
	struct volume_rows *rows = arg;
	const struct cfs_volume_info *info = &row->info.volume;
	char *path = report_need(strdup(row->path));

	if (rows->count == rows->capacity) {
		rows->capacity = 2 * rows->capacity + 64;
		rows->items = report_need(
			reallocarray(rows->items, rows->capacity, sizeof(*rows->items)));
	}
	json_object_set_new_nocheck(rows->index_of_path, path,
				    report_need(json_integer((json_int_t)rows->count)));
	rows->items[rows->count++] = (struct listed_volume){
		.row = *row,
		.path = path,
		.own = { .bytes = info->bytes, .inodes = info->inodes },
		.starts_part = *path && !strcmp(path, rows->crossing->prefix),
	};
	return 0;
}

static void add_to_ancestors(const struct volume_rows *rows, const struct listed_volume *part)
{
	REPORT_TEXT *path = report_need(strdup(part->path));

	while (*path) {
		char *slash = strrchr(path, '/');
		const json_t *index;

		*(slash ? slash : path) = 0;
		index = json_object_get(rows->index_of_path, path);
		if (index) {
			struct volume_row *outer = &rows->items[json_integer_value(index)].row;

			outer->info.volume.bytes += part->own.bytes;
			outer->info.volume.inodes += part->own.inodes;
		}
	}
}

int parts_list_volumes(struct parts *parts, volume_row_fn *fn, void *arg)
{
	json_auto_t *index_of_path = report_need(json_object());
	struct crossing c = { .request.action = CFS_QUERY_VOLUMES, .fn = collect };
	struct volume_rows rows = { .index_of_path = index_of_path, .crossing = &c };
	int err;

	c.arg = &rows;
	err = cross(parts, &c);
	for (size_t i = 0; i < rows.count; i++)
		if (rows.items[i].starts_part)
			add_to_ancestors(&rows, &rows.items[i]);
	for (size_t i = 0; i < rows.count; i++) {
		struct listed_volume *volume = &rows.items[i];

		volume->row.path = volume->path;
		volume->row.name = "";
		if (!err)
			err = fn(arg, &volume->row);
		free(volume->path);
	}
	free(rows.items);
	if (!err && c.readable < c.junctions)
		args_fail(parts->path, "warning: the sizes lack volumes of other shards that are "
				       "unreadable, or were just removed");
	return err;
}
