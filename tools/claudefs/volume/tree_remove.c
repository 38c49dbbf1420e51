// SPDX-License-Identifier: MIT
/*
 * tree_remove.c - removes a tree with one request. If the caller does not own all its directories,
 * it walks the tree as rm(1) does, and still removes each subtree that it can with one request.
 */
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"
#include "tools/claudefs/volume/tree.h"
#include "tools/claudefs/volume/walk.h"

#include <fcntl.h>
#include <unistd.h>

struct removal {
	struct walk walk;
	struct volume_size *size;
	uint32_t waited_us;
};

static int open_dir(const struct walk_entry *entry, int flags)
{
	return openat(entry->parent, entry->name, flags | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static bool has_nested_volume(const struct walk_entry *entry)
{
	VOLUME_FD dir = open_dir(entry, O_RDONLY);
	struct volume_totals totals;

	return dir >= 0 && !volume_totals(dir, false, &totals) && totals.volumes;
}

static const char *explain(const struct walk_entry *entry, int err)
{
	VOLUME_FD dir = open_dir(entry, O_RDONLY);
	struct volume_totals totals;

	switch (err) {
	case ENOTEMPTY:
		if (dir >= 0 && !volume_count_snapshots(dir) &&
		    !volume_totals(dir, false, &totals) && totals.flags & CFS_TOTALS_VOLUME)
			return "it is a volume with a trash: run claudefs trash off and claudefs trash empty first";
		return "it has snapshots: see claudefs snapshot ls, and delete them first";
	case EBUSY:
		if (has_nested_volume(entry))
			return "it contains another volume: see claudefs volume ls, and remove that first";
		return "a conversion, clone or snapshot deletion is running there: try again later";
	case EPERM:
		return "something in it is immutable (see lsattr) or exported over NFS, or its parent is sticky and you own neither";
	case EMLINK:
		return "too many removals are unfinished: try again later";
	default:
		return args_explain(err);
	}
}

static int unlink_entry(struct removal *r, const struct walk_entry *entry)
{
	if (unlinkat(entry->parent, entry->name, walk_is_dir(entry) ? AT_REMOVEDIR : 0))
		return errno == ENOENT ? 0 : errno;
	r->size->inodes++;
	r->size->bytes += walk_is_dir(entry) ? 0 : entry->st.stx_blocks * 512;
	return 0;
}

static int detach(struct removal *r, const struct walk_entry *entry)
{
	const struct volume_request request = { .action = CFS_CONTROL_REMOVE, .name = entry->name };
	union cfs_control_rep result;
	int err;

	do
		err = volume_control(entry->parent, &request, &result);
	while (err == EBUSY && !has_nested_volume(entry) && volume_retry(&r->waited_us));
	if (!err) {
		r->size->inodes += result.tree.inodes;
		r->size->bytes += result.tree.bytes;
	}
	return err;
}

static bool inherits_trash(const struct walk_entry *entry)
{
	VOLUME_FD dir = open_dir(entry, O_RDONLY);
	struct volume_totals totals;

	return dir >= 0 && !volume_totals(dir, false, &totals) &&
	       totals.flags & CFS_TOTALS_VOLUME &&
	       cfs_is_inherited(totals.flags, CFS_SETTING_TRASH);
}

/* Whether rmdir hands the trash of a volume there to its directory. */
static bool parent_takes_trash(const struct walk_entry *entry)
{
	struct volume_totals totals;

	if (volume_totals(entry->parent, false, &totals))
		return false;
	if (!(totals.flags & CFS_TOTALS_AUTO_VOLUMES))
		return totals.flags & CFS_TOTALS_TRASH_ON && inherits_trash(entry);
	/* The second flag shows format level 6, where a trash that is off does so too. */
	return totals.flags & CFS_TOTALS_TRASH_ON ||
	       (totals.flags & CFS_TOTALS_CLONES_VOLUMES && totals.trash_seconds);
}

/* Its volumes were made by mkdir, so they are no reason to keep it. */
static bool is_spread(const struct walk_entry *entry)
{
	VOLUME_FD dir = open_dir(entry, O_RDONLY);
	struct volume_totals totals;

	return dir >= 0 && !volume_totals(dir, false, &totals) && totals.flags & CFS_TOTALS_SPREAD;
}

/* Whether the request has failed only because the tree must be removed entry by entry. */
static bool needs_walk(const struct walk_entry *entry, int err)
{
	return err == EREMOTE || (err == ENOTEMPTY && parent_takes_trash(entry)) ||
	       (err == EBUSY && is_spread(entry));
}

/* Such a removal is not atomic, so obstacles come first. */
static int may_empty(const struct walk_entry *entry)
{
	VOLUME_FD dir = open_dir(entry, O_RDONLY);
	struct volume_totals totals = { 0 };
	const int err = dir < 0 ? errno : volume_totals(dir, false, &totals);
	const bool has_trash = totals.flags & CFS_TOTALS_VOLUME &&
			       (totals.flags & CFS_TOTALS_TRASH_ON || totals.trash_entries);

	if (err)
		return err;
	if ((has_trash && !parent_takes_trash(entry)) || volume_count_snapshots(dir))
		return ENOTEMPTY;
	return totals.volumes && !(totals.flags & CFS_TOTALS_SPREAD) ? EBUSY : 0;
}

static bool visit(struct walk *walk, const struct walk_pair *pair)
{
	struct removal *r = cfs_container_of(walk, struct removal, walk);
	const struct walk_entry *entry = &pair->new;
	int err;

	if (entry->st.stx_attributes & STATX_ATTR_MOUNT_ROOT) {
		walk_fail(walk, pair, "it is a mount point, and is not removed");
		return false;
	}
	if (!walk_is_dir(entry)) {
		walk_check(walk, pair, unlink_entry(r, entry));
		return false;
	}
	err = detach(r, entry);
	if (needs_walk(entry, err)) {
		err = may_empty(entry);
		if (!err) /* an empty directory may be one that the walk cannot enter */
			return unlink_entry(r, entry);
	}
	if (err == EACCES || err == ENOLINK)
		return unlink_entry(r, entry);
	if (err && err != ENOENT)
		walk_fail(walk, pair, explain(entry, err));
	return false;
}

/* A volume stays until its removals have filled the trash. False if they make no progress. */
static bool await_trash(const struct walk_entry *entry)
{
	VOLUME_FD dir = open_dir(entry, O_RDONLY);
	struct volume_totals totals;
	uint32_t waited_us = 0;

	for (uint64_t least = UINT64_MAX; dir >= 0 && !volume_totals(dir, false, &totals);) {
		if (!totals.detached_inodes)
			return true;
		if (totals.detached_inodes < least)
			waited_us = 0;
		least = cfs_min(least, totals.detached_inodes);
		if (!volume_retry(&waited_us))
			break;
	}
	return false;
}

/* A directory that stays because of an entry has been reported with that entry. */
static void leave(struct walk *walk, const struct walk_pair *pair)
{
	struct removal *r = cfs_container_of(walk, struct removal, walk);
	int err = unlink_entry(r, &pair->new);

	if (err == ENOTEMPTY && parent_takes_trash(&pair->new) && await_trash(&pair->new))
		err = unlink_entry(r, &pair->new);
	walk_check(walk, pair, err == ENOTEMPTY && walk->errors ? 0 : err);
}

int tree_remove(const struct tree *tree, struct volume_size *size)
{
	struct removal r = {
		.walk = { .visit = visit,
			  .leave = leave,
			  .top = tree->path,
			  .shows_progress = true,
			  .removes = true },
		.size = size,
	};
	VOLUME_FD top = open_dir(
		&(const struct walk_entry){ .parent = tree->parent, .name = tree->name }, O_PATH);

	if (faccessat(tree->parent, ".", W_OK | X_OK, AT_EACCESS))
		return args_status(tree->path, errno);
	if (top >= 0 && place_holds_mounts(top))
		return args_fail(tree->path, "it contains a mount point: unmount that first");
	walk_trees(&r.walk, -1, "", tree->parent, tree->name);
	return r.walk.errors ? CMD_FAIL : CMD_OK;
}
