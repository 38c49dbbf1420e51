// SPDX-License-Identifier: MIT
/* walk.c - see walk.h. */
#include "tools/claudefs/volume/walk.h"

#include "tools/claudefs/inode_number.h"
#include "tools/claudefs/volume/report.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct names {
	struct dirent **entries;
	int count, next;
};

/* A pair of directories that the walk is in. */
struct level {
	struct walk_pair pair;
	char *path;
	struct names old, new;
	bool has_volumes;
};

void walk_fail(struct walk *walk, const struct walk_pair *pair, const char *why)
{
	REPORT_TEXT *path = report_join(walk->top, pair->path, "");

	progress_hide(&walk->progress);
	args_fail(path, "%s", why);
	walk->errors++;
}

void walk_check(struct walk *walk, const struct walk_pair *pair, int err)
{
	if (err)
		walk_fail(walk, pair, args_explain(err));
}

bool walk_is_mount(const struct walk_pair *pair)
{
	return *pair->path && (STATX_ATTR_MOUNT_ROOT & pair->new.st.stx_attributes);
}

bool walk_is_volume(const struct walk_pair *pair)
{
	const bool possible = pair->may_be_volume && walk_is_dir(&pair->new);
	VOLUME_FD dir = possible ? openat(pair->new.parent, pair->new.name, DIR_FLAGS) : -1;
	struct volume_totals totals;

	return dir >= 0 && !volume_totals(dir, false, &totals) && totals.flags & CFS_TOTALS_VOLUME;
}

static bool may_have_volumes(int dir)
{
	struct volume_totals totals;

	return dir >= 0 && (volume_totals(dir, false, &totals) || totals.volumes);
}

bool walk_has_volumes(const struct walk_pair *pair)
{
	VOLUME_FD dir =
		pair->may_be_volume ? openat(pair->new.parent, pair->new.name, DIR_FLAGS) : -1;

	return may_have_volumes(dir);
}

static bool same_time(const struct statx_timestamp *a, const struct statx_timestamp *b)
{
	return a->tv_sec == b->tv_sec && a->tv_nsec == b->tv_nsec;
}

bool walk_same_data(const struct walk_pair *pair)
{
	const struct statx *old = &pair->old.st, *new = &pair->new.st;

	return cfs_ino_live(old->stx_ino) == cfs_ino_live(new->stx_ino) &&
	       old->stx_size == new->stx_size &&same_time(&old->stx_mtime, &new->stx_mtime);
}

bool walk_unchanged(const struct walk_pair *pair)
{
	return walk_same_data(pair) && same_time(&pair->old.st.stx_ctime, &pair->new.st.stx_ctime);
}

static int examine(struct walk_entry *entry)
{
	entry->self = -1;
	if (entry->parent == -1)
		return 0;
	if (statx(entry->parent, entry->name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT,
		  STATX_BASIC_STATS, &entry->st))
		return errno == ENOENT ? 0 : errno;
	entry->st.stx_ino =
		inode_number(entry->parent, entry->name, AT_SYMLINK_NOFOLLOW, entry->st.stx_ino);
	return 0;
}

static int is_entry(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

/* A removal job takes the files as they are listed, and then the directories from the last one. */
static int by_removal(const struct dirent **a, const struct dirent **b)
{
	const bool a_is_dir = (*a)->d_type == DT_DIR, b_is_dir = (*b)->d_type == DT_DIR;
	const int listed = ((*a)->d_off > (*b)->d_off) - ((*a)->d_off < (*b)->d_off);

	return a_is_dir - b_is_dir ?: a_is_dir ? -listed : listed;
}

static int read_names(const struct walk *walk, struct walk_entry *entry, struct names *ret_names)
{
	int count;

	if (!walk_is_dir(entry))
		return 0;
	entry->self = openat(entry->parent, entry->name, DIR_FLAGS);
	if (entry->self < 0)
		return errno;
	count = scandirat(entry->self, ".", &ret_names->entries, is_entry,
			  walk->removes ? by_removal : by_name);
	ret_names->count = cfs_max(count, 0);
	return count < 0 ? errno : 0;
}

static void free_names(const struct names *names)
{
	for (int i = 0; i < names->count; i++)
		free(names->entries[i]);
	free((void *)names->entries);
}

static void close_level(const struct level *level)
{
	volume_close(&level->pair.old.self);
	volume_close(&level->pair.new.self);
	free_names(&level->old);
	free_names(&level->new);
	free(level->path);
}

/* Returns whether the level was entered. Otherwise it is closed. */
static bool visit(struct walk *walk, struct level *level, bool too_deep)
{
	struct walk_pair *pair = &level->pair;
	const int old_err = examine(&pair->old), new_err = examine(&pair->new);
	int err = old_err ? old_err : new_err;

	pair->path = level->path;
	if (walk->shows_progress)
		progress_count(&walk->progress, walk->visited, 0);
	walk->visited++;
	if (!err && (walk_exists(&pair->old) || walk_exists(&pair->new)) &&
	    walk->visit(walk, pair) && !walk_is_mount(pair) &&
	    (walk_is_dir(&pair->old) || walk_is_dir(&pair->new))) {
		err = too_deep ? ENAMETOOLONG : read_names(walk, &pair->old, &level->old);
		if (!err)
			err = read_names(walk, &pair->new, &level->new);
		level->has_volumes =
			(pair->may_be_volume || !*pair->path) && may_have_volumes(pair->new.self);
		if (!err)
			return true;
	}
	walk_check(walk, pair, err);
	close_level(level);
	return false;
}

static const char *peek(const struct names *names)
{
	return names->next < names->count ? names->entries[names->next]->d_name : NULL;
}

/* False at the end of both directories. */
static bool next_pair(struct level *level, struct level *ret_child)
{
	const char *old = peek(&level->old), *new = peek(&level->new);
	const int order = old && new ? strcmp(old, new) : old ? -1 : 1;
	const char *name = order <= 0 ? old : new;

	if (!name)
		return false;
	level->old.next += order <= 0;
	level->new.next += order >= 0;
	*ret_child = (struct level){
		.pair = { .old = { .parent = level->pair.old.self, .name = name },
			  .new = { .parent = level->pair.new.self, .name = name },
			  .may_be_volume = level->has_volumes },
		.path = report_join(level->path, name, ""),
	};
	return true;
}

void walk_trees(struct walk *walk, int old_parent, const char *old_name, int new_parent,
		const char *new_name)
{
	struct level *levels = report_need(malloc((WALK_DEPTH_MAX + 1) * sizeof(*levels)));
	unsigned depth;

	levels[0] = (struct level){
		.pair = { .old = { .parent = old_parent, .name = old_name },
			  .new = { .parent = new_parent, .name = new_name } },
		.path = report_join("", "", ""),
	};
	for (depth = visit(walk, levels, false); depth;) {
		struct level *level = &levels[depth - 1];

		if (next_pair(level, level + 1)) {
			depth += visit(walk, level + 1, depth == WALK_DEPTH_MAX);
			continue;
		}
		if (walk->leave)
			walk->leave(walk, &level->pair);
		close_level(level);
		depth--;
	}
	progress_hide(&walk->progress);
	free(levels);
}
