// SPDX-License-Identifier: MIT
/*
 * trash_removal.c - tells the entries of a removed tree from those that were deleted earlier.
 *
 * A removal begins with the first entry of the thread that has removed the tree's top. If that
 * thread is unknown, or others have done part of the work, it begins after the last creation in the
 * tree. No duration is involved, so it does not matter how long the removal took.
 */
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/trash_plan.h"

#include <stdlib.h>
#include <string.h>

struct tree {
	struct trash_entry *first, *end;
	const struct trash_entry *last; /* to be removed */
};

struct survey {
	struct trash_position start; /* of the last entry's removal */
	size_t files; /* of that removal */
};

static struct trash_position position_of(const struct trash_entry *entry)
{
	return (struct trash_position){ entry->index, entry->order };
}

static bool precedes(struct trash_position a, struct trash_position b)
{
	return a.index != b.index ? a.index < b.index : a.order < b.order;
}

bool trash_entry_precedes(const struct trash_entry *a, const struct trash_entry *b)
{
	return precedes(position_of(a), position_of(b));
}

/* A directory in which a removal has worked. */
struct site {
	uint64_t removal, dir;
};

static int by_site(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct site));
}

/* A transient file counts only if the same removal has taken its directory, or another entry there. */
void trash_plan_mark_incidental(struct trash_plan *plan)
{
	struct trash_entry *const first = plan->entries.items;
	struct site *sites = report_need(calloc(2 * plan->entries.count + 1, sizeof(*sites)));
	size_t n = 0;

	for (size_t i = 0; i < plan->entries.count; i++) {
		if (first[i].flags & (CFS_ROW_TRANSIENT | CFS_ROW_REPLACED))
			continue;
		sites[n++] = (struct site){ first[i].removal, first[i].dir };
		sites[n++] = (struct site){ first[i].removal, first[i].ino };
	}
	qsort(sites, n, sizeof(*sites), by_site);
	for (size_t i = 0; i < plan->entries.count; i++) {
		struct trash_entry *e = &first[i];
		const struct site site = { e->removal, e->dir };

		e->is_incidental =
			e->flags & CFS_ROW_REPLACED ||
			((e->flags & (CFS_ROW_TRANSIENT | CFS_ROW_AWAITED)) == CFS_ROW_TRANSIENT &&
			 e->removal != plan->removal &&
			 !bsearch(&site, sites, n, sizeof(site), by_site));
	}
	free(sites);
}

static bool was_removed(const struct trash_entry *entry)
{
	return entry->chosen && !entry->is_incidental;
}

bool trash_removal_has(const struct trash_removal *removal, uint64_t number,
		       struct trash_position position)
{
	return (number && number == removal->number) || !precedes(position, removal->start);
}

static struct survey survey(const struct tree *tree)
{
	struct survey s = { .start = position_of(tree->last) };

	for (const struct trash_entry *e = tree->first; e < tree->end; e++) {
		if (!was_removed(e) || !e->removal || e->removal != tree->last->removal)
			continue;
		if (precedes(position_of(e), s.start))
			s.start = position_of(e);
		s.files += !S_ISDIR(e->mode) || e->root; /* a junction stands for its files */
	}
	return s;
}

/* Whether another thread has removed, after @start, what existed then. */
static bool had_help(const struct tree *tree, struct trash_position start)
{
	for (const struct trash_entry *e = tree->first; e < tree->end; e++)
		if (was_removed(e) && e->removal != tree->last->removal && e->born < start.index &&
		    precedes(start, position_of(e)) &&
		    precedes(position_of(e), position_of(tree->last)))
			return true;
	return false;
}

static struct trash_position last_creation(const struct tree *tree, struct trash_position before)
{
	uint64_t index = 0;

	for (const struct trash_entry *e = tree->first; e < tree->end; e++)
		if (e->born <= before.index)
			index = cfs_max(index, e->born);
	return (struct trash_position){ index, 0 };
}

/* Adds the directory that has had @entry, or with @itself the one that it is. */
static void add_dir(struct trash_plan *plan, const struct trash_entry *entry, bool itself,
		    const struct trash_removal *removal)
{
	const char *end = itself		    ? strchr(entry->path, 0) :
			  strrchr(entry->path, '/') ?:
						      entry->path;
	const uint64_t ino = itself ? entry->ino : entry->dir;

	if (plan->n_dirs && plan->dirs[plan->n_dirs - 1].ino == ino)
		return;
	if (plan->n_dirs == plan->dirs_capacity) {
		plan->dirs_capacity = cfs_max(2 * plan->dirs_capacity, (size_t)64);
		plan->dirs = report_need(
			reallocarray(plan->dirs, plan->dirs_capacity, sizeof(*plan->dirs)));
	}
	plan->dirs[plan->n_dirs++] =
		(struct trash_dir){ ino, itself && entry->volume ? entry->volume : entry->source,
				    report_need(strndup(entry->path, (size_t)(end - entry->path))),
				    *removal, 0 };
}

/* @top: the entry of the tree's own directory, or NULL. */
static void narrow(struct trash_plan *plan, const struct tree *tree, const struct trash_entry *top)
{
	const struct survey s = survey(tree);
	const bool alone = s.files && !had_help(tree, s.start);
	const struct trash_removal removal = { tree->last->removal,
					       alone ? s.start : last_creation(tree, s.start) };

	for (struct trash_entry *e = tree->first; e < tree->end; e++) {
		const bool transient = alone && e->removal != removal.number && !S_ISDIR(e->mode) &&
				       e->born >= s.start.index;

		if (e != top && !plan->since_ns)
			e->chosen = was_removed(e) && !transient &&
				    trash_removal_has(&removal, e->removal, position_of(e));
		if (e->chosen && e != top)
			add_dir(plan, e, false, &removal);
		if (e->chosen && S_ISDIR(e->mode))
			add_dir(plan, e, true, &removal);
	}
}

static bool is_direct(const struct trash_plan *plan, const struct trash_entry *entry)
{
	return !strchr(place_below(entry->path, plan->path), '/');
}

bool trash_plan_was_emptied_of(const struct trash_plan *plan, const struct trash_entry *entry)
{
	return !entry->is_ancestor && !entry->is_incidental &&
	       strcmp(entry->path, plan->path) != 0 && is_direct(plan, entry);
}

/* Whether the removal that has taken @entry can be the one to undo below an existing directory. */
static bool is_candidate(const struct trash_plan *plan, const struct trash_entry *entry)
{
	return was_removed(entry) &&
	       (plan->is_new_root || entry->flags & CFS_ROW_AWAITED || is_direct(plan, entry));
}

static const struct trash_entry *last_candidate(const struct trash_plan *plan,
						const struct tree *tree)
{
	const struct trash_entry *last = NULL;

	for (const struct trash_entry *e = tree->first; e < tree->end; e++)
		if (is_candidate(plan, e) && (!last || precedes(position_of(last), position_of(e))))
			last = e;
	return last;
}

/* Whether the removal of @last has also taken @top, whose own directory has survived or is back. */
static bool goes_with(const struct trash_plan *plan, const struct trash_entry *last,
		      const struct trash_entry *top, struct trash_position created)
{
	if (!last || !was_removed(top))
		return false;
	if (last->removal)
		return top->removal == last->removal;
	return !top->removal && is_candidate(plan, top) && !precedes(position_of(top), created);
}

/* The entries from @first on that are below it. A file has none. */
static struct trash_entry *end_of_tree(struct trash_entry *first, const struct trash_entry *end)
{
	struct trash_entry *e = first + 1;

	while (first->chosen && S_ISDIR(first->mode) && e < end &&
	       place_below(e->path, first->path))
		e++;
	return e;
}

/*
 * Only one removal is undone, so that a program's own deletions in a subdirectory stay: a journal or
 * a lock file that came back there would do harm.
 */
static void keep_one_removal(struct trash_plan *plan, const struct tree *all)
{
	const struct trash_entry *last = last_candidate(plan, all);
	const struct trash_position created =
		last ? last_creation(all, position_of(last)) : (struct trash_position){ 0 };

	for (struct trash_entry *top = all->first, *end; top < all->end; top = end) {
		end = end_of_tree(top, all->end);
		if (!goes_with(plan, last, top, created)) {
			for (struct trash_entry *e = top; e < end; e++)
				e->chosen = false;
			continue;
		}
		add_dir(plan, top, false,
			&(struct trash_removal){ last->removal, position_of(last) });
	}
}

static int by_inode(const void *a, const void *b)
{
	const struct trash_dir *x = a, *y = b;

	return (x->ino > y->ino) - (x->ino < y->ino);
}

static void count_withheld(struct trash_plan *plan)
{
	size_t kept = 0;

	if (!plan->n_dirs)
		return;
	qsort(plan->dirs, plan->n_dirs, sizeof(*plan->dirs), by_inode);
	for (size_t i = 0; i < plan->n_dirs; i++)
		if (kept && plan->dirs[kept - 1].ino == plan->dirs[i].ino)
			free(plan->dirs[i].path);
		else
			plan->dirs[kept++] = plan->dirs[i];
	plan->n_dirs = kept;
	for (size_t i = 0; i < plan->withheld.count; i++) {
		const struct trash_entry *e = &plan->withheld.items[i];
		const struct trash_dir key = { .ino = e->dir };
		struct trash_dir *dir = bsearch(&key, plan->dirs, kept, sizeof(key), by_inode);

		if (dir && !(e->flags & (CFS_ROW_REPLACED | CFS_ROW_TRANSIENT)))
			dir->withheld +=
				trash_removal_has(&dir->removal, e->removal, position_of(e));
	}
}

void trash_plan_narrow(struct trash_plan *plan)
{
	struct trash_entry *end = plan->entries.items + plan->entries.count;
	struct tree tree = { plan->entries.items, end, NULL };

	while (tree.first < end && tree.first->is_ancestor)
		tree.first++;
	/* The scope's own entry comes first, if it has been removed. */
	const bool exists = tree.first < end && strcmp(tree.first->path, plan->path) != 0;

	tree.last = exists && plan->is_new_root ? last_candidate(plan, &tree) : NULL;
	if (tree.last) {
		struct trash_entry root = *tree.last; /* stands for the entry on the other shard */

		root.removal = plan->removal ?: root.removal;
		tree.last = &root;
		narrow(plan, &tree, NULL);
		tree.first = end;
	} else if (exists && !plan->since_ns) {
		keep_one_removal(plan, &tree);
	}
	for (; tree.first < end; tree.first = tree.end) {
		tree.end = end_of_tree(tree.first, end);
		tree.last = tree.first;
		if (tree.first->chosen && S_ISDIR(tree.first->mode))
			narrow(plan, &tree, tree.first);
	}
	count_withheld(plan);
}
