// SPDX-License-Identifier: MIT
/*
 * trash_plan.c - see trash_plan.h. Each path gets its latest entry. A directory is
 * removed after its entries, so their order separates the trees that have had the same path.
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

struct collector {
	struct trash_plan *plan;
	const struct trash_scope *scope;
	struct trash_source *source;
	struct trash_entry root; /* of a removed volume; its id is 0 until it has been listed */
	uint64_t last_ns; /* of the other entries */
};

static struct trash_source *add_source(struct trash_plan *plan, char *top, uint64_t root)
{
	struct trash_source *source = report_need(malloc(sizeof(*source)));

	*source = (struct trash_source){ .earlier = plan->sources, .root = root };
	source->top = report_need(top);
	plan->sources = source;
	return source;
}

static int collect(void *arg, const struct volume_row *row);

/* The junction's entry gets the identity and the attributes of the root. */
static int collect_removed(const struct collector *outer, const struct volume_row *row,
			   struct trash_entry *junction)
{
	struct trash_source *source =
		add_source(outer->plan, strdup(outer->source->top), junction->root);
	struct collector inner = { outer->plan, outer->scope, .source = source };
	const struct trash_entry *root = &inner.root;

	source->parent = outer->source;
	source->junction_entry = junction->id;
	source->has_pointer = row->flags & CFS_ROW_POINTER;
	const int err =
		trash_list_removed(outer->scope, CFS_QUERY_TRASH_TREE, row, collect, &inner);

	/* Confinement refuses a volume whose stored path is outdated. */
	if (err || !root->id)
		return err == EACCES ? 0 : err;
	source->root_entry = root->id;
	/* The volume's entries were deleted before its junction, and its root afterwards. */
	if (junction->deleted_ns &&
	    (inner.last_ns > junction->deleted_ns || root->deleted_ns < junction->deleted_ns))
		source->correction_ns = junction->deleted_ns - root->deleted_ns;
	junction->volume = source;
	junction->root = 0;
	junction->ino = root->ino;
	junction->born = root->born;
	junction->created_ns = root->created_ns;
	junction->mode = root->mode;
	junction->uid = root->uid;
	junction->gid = root->gid;
	return 0;
}

static int collect(void *arg, const struct volume_row *row)
{
	const struct cfs_trash_entry_info *info = &row->info.trash_entry;
	const bool is_junction = row->flags & CFS_ROW_JUNCTION;
	struct collector *c = arg;
	struct trash_plan *plan = c->plan;
	REPORT_TEXT *path = report_row_path(c->source->top + 1, row, true);
	const char *rest = place_below(plan->path, path);
	struct trash_entry entry = { .source = c->source,
				     .id = info->id,
				     .ino = info->ino,
				     .dir = info->dir,
				     .bytes = info->bytes,
				     .removal = info->removal,
				     .order = info->id,
				     .index = info->deleted_index,
				     .born = info->created_index,
				     .deleted_ns = info->deleted_ns,
				     .created_ns = is_junction ? 0 : info->created_ns,
				     .root = is_junction ? info->junction_root : 0,
				     .mode = row->mode,
				     .uid = row->uid,
				     .gid = row->gid,
				     .flags = row->flags,
				     .is_link = row->flags & CFS_ROW_LINK,
				     .is_ancestor = rest && *rest && S_ISDIR(row->mode) };
	const int err = trash_scope_enters(c->scope, row) ? collect_removed(c, row, &entry) : 0;

	if (err || row->flags & CFS_ROW_POINTER)
		return err;
	if (row->flags & CFS_ROW_WITHHELD) {
		append(&plan->withheld, entry);
		return 0;
	}
	if (!*row->name) {
		c->root = entry;
		return 0;
	}
	c->last_ns = cfs_max(c->last_ns, entry.deleted_ns);
	if (!entry.is_link && !S_ISDIR(entry.mode))
		append(&plan->last_names, entry);
	if (entry.is_ancestor ||
	    (entry.deleted_ns >= plan->since_ns && place_below(path, plan->path))) {
		entry.path = report_need(strdup(path));
		append(&plan->entries, entry);
	}
	return 0;
}

/* An enclosing volume's entries at the path are from before the inner volume was there. */
static bool has_what_to_undo(struct trash_plan *plan)
{
	if (plan->since_ns || plan->is_for_elsewhere)
		return false;
	trash_plan_mark_incidental(plan);
	for (size_t i = 0; i < plan->entries.count; i++) {
		const struct trash_entry *entry = &plan->entries.items[i];

		if (!strcmp(entry->path, plan->path) || trash_plan_was_emptied_of(plan, entry))
			return true;
	}
	return false;
}

int trash_plan_add(void *plan, const struct trash_scope *scope, const char *)
{
	const size_t len = (size_t)(scope->below - scope->real) - (*scope->below != 0);
	char *top = strndup(scope->real, cfs_max(len, (size_t)1));
	struct collector c = { plan, scope, .source = add_source(plan, top, scope->totals.volume) };
	const int err =
		scope->moving ? EBUSY : trash_scope_list(scope, CFS_QUERY_TRASH_TREE, collect, &c);

	if (err && err != ENOENT)
		c.plan->err = err;
	if (!err && !strcmp(scope->real + 1, c.plan->path) && has_what_to_undo(plan))
		return EALREADY;
	return err == EBUSY ? 0 : err;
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

	return compare_paths(x->path, y->path) ?: compare_numbers(y->order, x->order);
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

/* Whether @entry was in a later directory than @dir. For its own entries, no clock decides. */
static bool outlasts(const struct trash_entry *entry, const struct trash_entry *dir)
{
	return entry->dir != dir->ino && trash_entry_precedes(dir, entry);
}

static bool is_removed_tree(const struct trash_entry *entry)
{
	return entry && entry->chosen && !entry->is_ancestor && S_ISDIR(entry->mode);
}

/* The scope's last removed directory, if it was made again and has lost an entry since; or nullptr. */
static const struct trash_entry *find_former_tree(const struct trash_plan *plan)
{
	const struct trash_entry *top = plan->entries.items, *end = top + plan->entries.count;

	while (top < end && top->is_ancestor)
		top++;
	if (top == end || strcmp(top->path, plan->path) != 0 || !S_ISDIR(top->mode) ||
	    plan->since_ns || plan->is_for_elsewhere)
		return nullptr;
	for (const struct trash_entry *e = top; e < end; e++)
		if (trash_plan_was_emptied_of(plan, e) && outlasts(e, top))
			return top;
	return nullptr;
}

/* Keeps the entries that have `chosen`. */
static void keep_chosen(struct trash_plan *plan)
{
	struct trash_entries *list = &plan->entries;
	size_t kept = 0;

	for (size_t i = 0; i < list->count; i++) {
		struct trash_entry *entry = &list->items[i];

		entry->above = NULL;
		plan->older += !entry->chosen && !entry->is_ancestor;
		if (entry->chosen)
			list->items[kept++] = *entry;
		else
			free(entry->path);
	}
	list->count = kept;
}

static void leave_former_tree(struct trash_plan *plan)
{
	const struct trash_entry *top = find_former_tree(plan);

	for (size_t i = 0; top && i < plan->entries.count; i++) {
		struct trash_entry *entry = &plan->entries.items[i];

		entry->chosen = entry->is_ancestor || outlasts(entry, top);
	}
	if (top)
		keep_chosen(plan);
}

/* Returns whether any entry in the scope itself was chosen, or a volume that may have some. */
static bool choose(const struct trash_plan *plan)
{
	const struct trash_entries *list = &plan->entries;
	struct trash_entry *latest = NULL;
	bool found = false;

	for (size_t i = 0; i < list->count; i++) {
		struct trash_entry *entry = &list->items[i];

		entry->chosen = false;
		if (latest && strcmp(latest->path, entry->path) == 0) {
			if (!latest->is_ancestor)
				latest->floor = cfs_max(latest->floor, entry->order);
			continue;
		}
		entry->above = latest;
		while (entry->above && !place_below(entry->path, entry->above->path))
			entry->above = entry->above->above;
		if (!plan->since_ns && is_removed_tree(entry->above) &&
		    outlasts(entry, entry->above))
			continue;
		entry->floor = entry->above ? entry->above->floor : 0;
		entry->chosen = entry->order > entry->floor;
		if (!S_ISDIR(entry->mode))
			entry->floor = cfs_max(entry->floor, entry->order);
		found |= entry->chosen && (!entry->is_ancestor || entry->root);
		latest = entry;
	}
	return found;
}

bool trash_plan_choose(struct trash_plan *plan)
{
	trash_plan_order(plan);
	sort(&plan->entries, by_path_latest_first);
	trash_plan_mark_incidental(plan);
	leave_former_tree(plan);
	if (!choose(plan))
		return false;
	trash_plan_narrow(plan);
	keep_chosen(plan);
	sort(&plan->entries, by_turn);
	sort(&plan->last_names, by_inode);
	return true;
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
	free(plan->indexes.items);
	for (struct trash_source *source = plan->sources, *earlier; source; source = earlier) {
		earlier = source->earlier;
		free(source->top);
		free(source);
	}
}

const struct trash_entry *trash_plan_last_name(const struct trash_plan *plan, uint64_t ino)
{
	const struct trash_entries *list = &plan->last_names;
	const struct trash_entry key = { .ino = ino };

	return list->count ? bsearch(&key, list->items, list->count, sizeof(key), by_inode) :
			     nullptr;
}
