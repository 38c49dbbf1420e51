// SPDX-License-Identifier: MIT
/* trash_empty.c - `claudefs trash empty`, which follows the entries of removed volumes. */
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/trash.h"

struct emptying {
	const struct trash_scope *scope;
	struct progress progress;
	struct volume_size dropped;
	uint64_t removed_root; /* of the volume that is being emptied, if it has been removed */
	bool forgets; /* The dropped entries do not count as losses. */
};

/* *@cursor: where to go on, or 0 at the end. */
static int drop(struct emptying *e, uint64_t id, bool keeps_volumes, uint64_t *cursor)
{
	const struct volume_request request = {
		.action = e->removed_root ? CFS_CONTROL_REMOVED_TRASH_DROP : CFS_CONTROL_TRASH_DROP,
		.args.trash_drop = { .entry = id,
				     .cursor = *cursor,
				     .removed_root = e->removed_root,
				     .keeps_volumes = keeps_volumes,
				     .restored = e->forgets },
	};
	union cfs_control_rep result;
	uint32_t waited_us = 0;
	int err;

	do /* The volume is being removed. */
		err = volume_control(e->scope->top, &request, &result);
	while (err == EBUSY && volume_retry(&waited_us));
	if (err)
		return id && err == ENOENT ? 0 : err;
	*cursor = result.trash_drop.cursor;
	e->dropped.bytes += result.trash_drop.bytes;
	e->dropped.inodes += result.trash_drop.entries;
	progress_count(&e->progress, e->dropped.inodes, 0);
	return 0;
}

/* All but the entries of removed volumes on other shards. */
static int drop_in_bulk(struct emptying *e)
{
	uint64_t cursor = 0;
	int err;

	do
		err = drop(e, 0, true, &cursor);
	while (!err && cursor);
	return err;
}

static int drop_entry(void *arg, const struct volume_row *row);

/* ENOTEMPTY: entries of other users, or outside the scope, still need a pointer. */
static int empty_removed(struct emptying *e, const struct volume_row *junction, bool whole)
{
	const uint64_t outer = e->removed_root;
	int err;

	e->removed_root = junction->info.trash_entry.junction_root;
	err = whole ? drop_in_bulk(e) : 0;
	if (!err || err == EBUSY || removed_is_unreachable(err))
		err = trash_list_removed(e->scope, CFS_QUERY_TRASH, junction, drop_entry, e);
	e->removed_root = outer;
	return err;
}

static int drop_entry(void *arg, const struct volume_row *row)
{
	struct emptying *e = arg;
	REPORT_TEXT *path = report_row_path("", row, true);
	const bool selected = trash_scope_match(e->scope, row, path);
	const int err = trash_scope_enters(e->scope, row) ? empty_removed(e, row, selected) : 0;

	if (err && err != ENOTEMPTY)
		return err;
	if (!selected || row->flags & CFS_ROW_WITHHELD)
		return 0;
	return drop(e, row->info.trash_entry.id, err == ENOTEMPTY, &(uint64_t){ 0 });
}

static int drop_all(void *arg, const struct trash_scope *scope, const char *)
{
	struct emptying *e = arg;

	e->scope = scope;
	const int err = *scope->below ? 0 : drop_in_bulk(e);

	return err ?: trash_scope_list(scope, CFS_QUERY_TRASH, drop_entry, e);
}

void trash_forget(const char *path)
{
	TRASH_SCOPE(scope);
	struct emptying e = { .forgets = true };

	if (!trash_scope_open(&(struct args){ .path = path }, &scope))
		(void)args_status(path, drop_all(&e, &scope, path));
	progress_hide(&e.progress);
}

int trash_empty(const struct args *args)
{
	TRASH_SCOPE(scope);
	struct emptying e = {};
	const int code =
		trash_scope_open(args, &scope) ?: trash_scope_visit(args, &scope, drop_all, &e);

	progress_hide(&e.progress);
	if (code)
		return code;
	if (!args->json)
		printf("Entries deleted: %" PRIu64 " (%s)\n", e.dropped.inodes,
		       cell_bytes(e.dropped.bytes).text);
	return report_result(args, report_size(&e.dropped), args->path);
}
