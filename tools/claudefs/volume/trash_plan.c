// SPDX-License-Identifier: MIT
/*
 * trash_plan.c - see trash_plan.h. Each path gets its latest entry. Ids grow with time, and a
 * directory is removed after its entries, which separates the trees that have had the same path.
 */
#include "tools/claudefs/volume/trash_plan.h"

#include "tools/claudefs/volume/place.h"

#include <stdlib.h>
#include <string.h>

static void append(struct trash_entries *list, struct trash_entry entry)
{
	if (list->count == list->capacity) {
		list->capacity = cfs_max(2 * list->capacity, (size_t)64);
		list->items = report_need(reallocarray(list->items, list->capacity, sizeof(entry)));
	}
	list->items[list->count++] = entry;
}

static void sort(const struct trash_entries *list, int (*compare)(const void *, const void *))
{
	if (list->count)
		qsort(list->items, list->count, sizeof(*list->items), compare);
}

static int collect(void *arg, const struct volume_row *row)
{
	const struct cfs_trash_entry_info *info = &row->info.trash_entry;
	struct trash_plan *plan = arg;
	REPORT_TEXT *path = report_row_path("", row, true);
	const char *rest = place_below(plan->scope->below, path);
	struct trash_entry entry = { .id = info->id,
				     .ino = info->ino,
				     .dir = info->dir,
				     .index = info->deleted_index,
				     .deleted_ns = info->deleted_ns,
				     .born = info->created_index,
				     .removal = info->removal,
				     .root = row->flags & CFS_ROW_JUNCTION ? info->junction_root :
									     0,
				     .mode = row->mode,
				     .uid = row->uid,
				     .gid = row->gid,
				     .flags = row->flags,
				     .is_link = row->flags & CFS_ROW_LINK,
				     .is_ancestor = rest && *rest && S_ISDIR(row->mode) };

	if (row->flags & CFS_ROW_WITHHELD) {
		append(&plan->withheld, entry);
		return 0;
	}
	if (!entry.is_link && !S_ISDIR(entry.mode))
		append(&plan->last_names, entry);
	if (entry.is_ancestor || trash_scope_match(plan->scope, row, path)) {
		entry.path = report_need(strdup(path));
		append(&plan->entries, entry);
	}
	return 0;
}

static int compare_numbers(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

/* A slash sorts first, so that each tree is contiguous. */
static int compare_paths(const char *a, const char *b)
{
	for (; *a && *a == *b; a++)
		b++;
	return (*a == '/' ? 1 : 2 * (unsigned char)*a) - (*b == '/' ? 1 : 2 * (unsigned char)*b);
}

static int by_path_latest_first(const void *a, const void *b)
{
	const struct trash_entry *x = a, *y = b;
	const int order = compare_paths(x->path, y->path);

	return order ? order : compare_numbers(y->id, x->id);
}

static int by_inode(const void *a, const void *b)
{
	const struct trash_entry *x = a, *y = b;

	return compare_numbers(x->ino, y->ino);
}

static int by_turn(const void *a, const void *b)
{
	const struct trash_entry *x = a, *y = b;

	if (S_ISDIR(x->mode) != S_ISDIR(y->mode))
		return S_ISDIR(x->mode) ? -1 : 1;
	if (S_ISDIR(x->mode))
		return compare_paths(x->path, y->path);
	return x->ino != y->ino ? by_inode(x, y) : x->is_link - y->is_link;
}

/* Returns whether any entry in the scope itself was chosen, or a volume that may have some. */
static bool choose(const struct trash_entries *list)
{
	struct trash_entry *latest = NULL;
	bool found = false;

	for (size_t i = 0; i < list->count; i++) {
		struct trash_entry *entry = &list->items[i];

		if (latest && strcmp(latest->path, entry->path) == 0) {
			if (!latest->is_ancestor)
				latest->floor = cfs_max(latest->floor, entry->id);
			continue;
		}
		entry->above = latest;
		while (entry->above && !place_below(entry->path, entry->above->path))
			entry->above = entry->above->above;
		entry->floor = entry->above ? entry->above->floor : 0;
		entry->chosen = entry->id > entry->floor;
		if (!S_ISDIR(entry->mode))
			entry->floor = cfs_max(entry->floor, entry->id);
		found |= entry->chosen && (!entry->is_ancestor || entry->root);
		latest = entry;
	}
	return found;
}

static void keep_chosen(struct trash_entries *list)
{
	size_t kept = 0;

	for (size_t i = 0; i < list->count; i++) {
		list->items[i].above = NULL;
		if (list->items[i].chosen)
			list->items[kept++] = list->items[i];
		else
			free(list->items[i].path);
	}
	list->count = kept;
}

int trash_plan_make(struct trash_plan *plan)
{
	const int err = trash_scope_list(plan->scope, CFS_QUERY_TRASH_TREE, collect, plan);

	if (err)
		return err;
	sort(&plan->entries, by_path_latest_first);
	if (!choose(&plan->entries))
		return ENOENT;
	trash_plan_narrow(plan);
	for (size_t i = 0; i < plan->entries.count; i++) {
		const struct trash_entry *entry = &plan->entries.items[i];

		plan->older += !entry->chosen && !entry->is_ancestor;
	}
	keep_chosen(&plan->entries);
	sort(&plan->entries, by_turn);
	sort(&plan->last_names, by_inode);
	return 0;
}

void trash_plan_free(const struct trash_plan *plan)
{
	for (size_t i = 0; i < plan->entries.count; i++)
		free(plan->entries.items[i].path);
	free(plan->entries.items);
	free(plan->last_names.items);
	free(plan->withheld.items);
	for (size_t i = 0; i < plan->n_dirs; i++)
		free(plan->dirs[i].path);
	free(plan->dirs);
}

uint64_t trash_plan_last_name(const struct trash_plan *plan, uint64_t ino)
{
	const struct trash_entries *list = &plan->last_names;
	const struct trash_entry key = { .ino = ino };
	const struct trash_entry *found =
		list->count ? bsearch(&key, list->items, list->count, sizeof(key), by_inode) : NULL;

	return found ? found->id : 0;
}
