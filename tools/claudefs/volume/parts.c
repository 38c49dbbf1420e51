// SPDX-License-Identifier: MIT
/* parts.c - see parts.h. It keeps one path for each junction that it has found and not yet visited. */
#include "tools/claudefs/volume/parts.h"

#include "tools/claudefs/volume/report.h"

#include <fcntl.h>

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
	if (c->sum && *prefix)
		add_totals(c->sum, &totals);
	else if (c->sum)
		*c->sum = totals;
	return totals.junctions ? volume_list(dir, &junctions, enqueue, c) : 0;
}

static int cross(struct parts *parts, struct crossing *c)
{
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
		if (err && err != ENOENT && (c->sum || err != EACCES))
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
