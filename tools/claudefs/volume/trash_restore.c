// SPDX-License-Identifier: MIT
/*
 * trash_restore.c - `claudefs trash restore`. The server restores single entries, under new inode
 * numbers, so this file rebuilds the tree and its hard links. It follows no symbolic link.
 */
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/trash_plan.h"

#include <claudefs/wire_shard.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOST_TEXT "entries are missing: they have expired, or were deleted from the trash"
#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct restore {
	const struct args *args;
	struct trash_plan plan;
	const struct place *to; /* NULL: the original place */
	struct progress progress;
	struct volume_size size;
	uint64_t errors, older;
	uint64_t removal; /* that the named path has had */
	struct trash_unfinished unfinished;
	uint32_t waited_us;
	struct nested { /* a volume on another shard whose entries are still to be restored */
		struct nested *next;
		char *path;
		enum trash_aim aim;
		uint64_t removal;
		bool may_be_empty, has_losses;
	} *nested;
};

/* As the user would type a path of the plan. */
static char *shown_path(const struct restore *r, const char *path)
{
	const char *below = place_below(path, r->plan.scope->below);

	return report_join(r->args->to ? r->args->to : r->args->path, below ? below : "", "");
}

static void complain(struct restore *r, const char *path, const char *text)
{
	REPORT_TEXT *shown = shown_path(r, path);

	progress_hide(&r->progress);
	args_fail(shown, "%s", text);
	r->errors++;
}

/* Missing directories are not in the caller's trash. They are made private, to expose nothing. */
static int descend(int *dir, const char *name, bool last, bool *ret_made)
{
	const int flags = last ? DIR_FLAGS : DIR_FLAGS | O_PATH;
	int next = openat(*dir, name, flags);

	if (next < 0 && errno == EACCES)
		next = openat(*dir, name, DIR_FLAGS | O_PATH);
	if (next < 0 && errno == ENOENT && !mkdirat(*dir, name, S_IRWXU)) {
		*ret_made = true;
		next = openat(*dir, name, flags);
	}
	if (next < 0)
		return errno;
	close(*dir);
	*dir = next;
	return 0;
}

/* Opens the place to which an entry goes. */
static int locate(struct restore *r, const struct trash_entry *entry, struct place *ret_place)
{
	const struct trash_scope *scope = r->plan.scope;
	REPORT_TEXT *path =
		r->to ? report_join(r->to->name, place_below(entry->path, scope->below), "") :
			report_join(entry->path, "", "");
	char *rest = path;
	bool made = false;
	int err = 0;

	ret_place->dir = fcntl(r->to ? r->to->dir : scope->top, F_DUPFD_CLOEXEC, 0);
	if (ret_place->dir < 0)
		return errno;
	while (!err && strchr(rest, '/')) {
		const char *name = strsep(&rest, "/");

		err = descend(&ret_place->dir, name, !strchr(rest, '/'), &made);
	}
	if (made)
		complain(
			r, entry->path,
			"a directory above it is not in your trash, and was created with mode 0700");
	snprintf(ret_place->name, sizeof(ret_place->name), "%s", rest);
	return err;
}

/* EBUSY lasts a moment after the last close. @stays: the entry is for another name of the file. */
static int undelete(struct restore *r, uint64_t id, const struct place *place, bool stays)
{
	const struct volume_request request = { .action = CFS_CONTROL_UNDELETE,
						.source = &r->plan.scope->top,
						.args.undelete.entry = id,
						.args.undelete.keep_entry = stays,
						.name = place->name };
	union cfs_control_rep result;
	int err;

	do
		err = volume_control(place->dir, &request, &result);
	while (err == EBUSY && volume_retry(&r->waited_us));
	r->size.bytes += err ? 0 : result.undelete.bytes;
	return err;
}

static void drop(const struct restore *r, uint64_t id)
{
	const struct volume_request request = { .action = CFS_CONTROL_TRASH_DROP,
						.args.trash_drop.entry = id,
						.args.trash_drop.restored = 1 };

	(void)volume_control(r->plan.scope->top, &request, NULL);
}

/* @first: an earlier name of the same file that has been restored, or NULL. */
static int restore_file(struct restore *r, const struct trash_entry *entry,
			const struct trash_entry *first, const struct place *place)
{
	uint64_t last_name;
	PLACE(other);
	int err;

	if (first) {
		err = locate(r, first, &other);
		if (!err && linkat(other.dir, other.name, place->dir, place->name, 0))
			err = errno;
	} else {
		err = undelete(r, entry->id, place, false);
		last_name = trash_plan_last_name(&r->plan, entry->ino);
		if (err != ESTALE || !entry->is_link || !last_name)
			return err;
		err = undelete(r, last_name, place, true);
	}
	if (!err)
		drop(r, entry->id);
	return err;
}

static const char *explain(const struct trash_entry *entry, int err)
{
	if (entry->root && (err == ENOENT || err == ENXIO || err == ESHUTDOWN))
		return "the volume's files have expired, or their shard has been removed";
	if (entry->root && (err == EXDEV || err == EPERM))
		return "it was a volume on another shard: its owner can restore it in its old directory";
	switch (err) {
	case EEXIST:
		return "it exists, so the removed one stays in the trash: restore that with --to";
	case EBUSY:
		return "a process or a silent client still has it open: try again later";
	case ESTALE:
		return entry->is_link ?
			       "it was a hard link to a file that has been restored elsewhere, or has expired" :
			       "it has expired";
	case ENOENT:
		return "it has left the trash meanwhile";
	case EXDEV:
		return "it cannot move to another volume or be linked across a quota: restore it in place, "
		       "or with --to beside a directory that has been made again";
	default:
		return args_explain(err);
	}
}

static void fail(struct restore *r, const struct trash_entry *entry, int err)
{
	complain(r, entry->path, explain(entry, err));
}

/* Takes @path. */
static void defer_volume(struct restore *r, char *path, enum trash_aim aim, uint64_t removal,
			 bool may_be_empty, bool has_losses)
{
	struct nested *nested = report_need(malloc(sizeof(*nested)));

	*nested = (struct nested){ r->nested, NULL, aim, removal, may_be_empty, has_losses };
	nested->path = path;
	r->nested = nested;
}

/* The entry stays until the new volume has the trash, so an interrupted restore can be repeated. */
static int restore_volume(struct restore *r, const struct trash_entry *entry,
			  const struct place *place)
{
	const struct volume_request create = { .action = CFS_CONTROL_NEW_VOLUME,
					       .source = &r->plan.scope->top,
					       .args.new_volume.shard = cfs_shard_of(entry->root),
					       .args.new_volume.trash_entry = entry->id,
					       .args.new_volume.umask = S_IRWXG | S_IRWXO,
					       .name = place->name };
	const struct volume_request inherit = { .action = CFS_CONTROL_TRASH_INHERIT,
						.args.trash_inherit.old_root = entry->root,
						.args.trash_inherit.removal = entry->removal,
						.args.trash_inherit.any_directory = true };
	const int created = volume_control(place->dir, &create, NULL);
	union cfs_control_rep result = { 0 };
	VOLUME_FD root = -1;
	int err;

	if (created && created != EEXIST)
		return created;
	root = openat(place->dir, place->name, DIR_FLAGS);
	do
		err = root < 0 ? errno : volume_control(root, &inherit, &result);
	while (err == EBUSY && volume_retry(&r->waited_us));
	if (err && !created)
		(void)unlinkat(place->dir, place->name, AT_REMOVEDIR);
	if (err)
		return created ? created : err;
	drop(r, entry->id);
	defer_volume(r, shown_path(r, entry->path),
		     entry->is_ancestor ? TRASH_LAST_REMOVAL : TRASH_REMOVED_TREE, entry->removal,
		     !entry->is_ancestor, result.trash_inherit.has_losses);
	return 0;
}

/* EALREADY: it exists, and is used as it is. */
static int restore_dir(struct restore *r, struct trash_entry *entry, const struct place *place)
{
	struct stat st;
	int err;

	if (entry->root)
		return restore_volume(r, entry, place);
	if (!fstatat(place->dir, place->name, &st, AT_SYMLINK_NOFOLLOW) && S_ISDIR(st.st_mode)) {
		if (!entry->is_ancestor && (st.st_mode != entry->mode || st.st_uid != entry->uid ||
					    st.st_gid != entry->gid))
			complain(r, entry->path,
				 "it exists with another owner or mode, which is not changed");
		return EALREADY;
	}
	err = undelete(r, entry->id, place, false);
	entry->made_writable = !err && geteuid() && ~entry->mode & S_IRWXU &&
			       !fchmodat(place->dir, place->name,
					 (entry->mode & ALLPERMS) | S_IRWXU, AT_SYMLINK_NOFOLLOW);
	return err;
}

static void reset_modes(struct restore *r)
{
	for (size_t i = r->plan.entries.count; i--;) {
		const struct trash_entry *entry = &r->plan.entries.items[i];
		PLACE(place);
		int err;

		if (!entry->made_writable)
			continue;
		err = locate(r, entry, &place);
		if (!err &&
		    fchmodat(place.dir, place.name, entry->mode & ALLPERMS, AT_SYMLINK_NOFOLLOW))
			err = errno;
		if (err)
			fail(r, entry, err);
	}
}

/* Before the restore, which ends the records of the old directories. */
static void report_missing(struct restore *r)
{
	for (const struct trash_dir *dir = r->plan.dirs; dir < r->plan.dirs + r->plan.n_dirs;
	     dir++) {
		struct volume_row loss;
		char text[128];
		int err = trash_scope_loss(r->plan.scope, dir->ino, &loss);

		if (!err && !loss.info.trash_loss.deleted_index &&
		    !*dir->path) /* see CFS_CONTROL_TRASH_INHERIT */
			err = trash_scope_loss(r->plan.scope, r->plan.scope->totals.volume, &loss);
		if (err)
			complain(r, dir->path, args_explain(err));
		else if (loss.info.trash_loss.deleted_index &&
			 trash_removal_has(
				 &dir->removal, loss.info.trash_loss.removal,
				 (struct trash_position){ loss.info.trash_loss.deleted_index,
							  UINT64_MAX }))
			complain(r, dir->path, LOST_TEXT);
		if (!dir->withheld)
			continue;
		snprintf(text, sizeof(text),
			 "entries of other users are missing: %zu; they or root can restore them",
			 dir->withheld);
		complain(r, dir->path, text);
	}
}

static void restore_all(struct restore *r)
{
	const struct trash_entry *first = NULL;

	for (size_t i = 0; i < r->plan.entries.count; i++) {
		struct trash_entry *entry = &r->plan.entries.items[i];
		PLACE(place);
		int err;

		if (entry->is_ancestor && entry->root && r->to)
			complain(r, entry->path,
				 "its volume was on another shard: restore it without --to");
		if (entry->is_ancestor && r->to)
			continue;
		if (first && first->ino != entry->ino)
			first = NULL;
		err = locate(r, entry, &place);
		if (!err)
			err = S_ISDIR(entry->mode) ? restore_dir(r, entry, &place) :
						     restore_file(r, entry, first, &place);
		if (err && err != EALREADY)
			fail(r, entry, err);
		if (!err && !first)
			first = entry;
		r->size.inodes += !err;
		progress_count(&r->progress, i, r->plan.entries.count);
	}
	reset_modes(r);
	progress_hide(&r->progress);
}

static int open_destination(const char *path, const struct trash_scope *scope,
			    struct place *ret_place)
{
	struct stat st, top;
	int err;

	if (!lstat(path, &st))
		return args_fail(path, "it exists: give a new name");
	err = place_open(path, ret_place);
	if (!err && !fstat(ret_place->dir, &st) && !fstat(scope->top, &top) &&
	    st.st_dev != top.st_dev)
		return args_fail(path, "not on the same mount as the trash");
	return args_status(path, err);
}

/* ENOENT: nothing is in the scope. With @widens, the enclosing volumes are searched too. */
static int restore_scope(struct restore *r, struct trash_scope *scope, enum trash_aim aim,
			 uint64_t removal, bool widens)
{
	int err;

	for (;; trash_plan_free(&r->plan)) {
		r->plan = (struct trash_plan){ scope, aim, r->unfinished, .removal = removal };
		err = trash_plan_make(&r->plan);
		if (err != ENOENT || !widens || scope->moving || !trash_scope_widen(scope))
			break;
	}
	if (scope->moving)
		err = EAGAIN;
	if (!err) {
		report_missing(r);
		restore_all(r);
		r->older += r->plan.older;
	}
	trash_plan_free(&r->plan);
	return err;
}

static int status_of(const char *path, int err)
{
	if (err == ENOENT)
		return args_fail(path, "not in your trash: see claudefs trash ls");
	if (err == EAGAIN)
		return args_fail(path,
				 "a removed volume is still entering the trash: try again later");
	return args_status(path, err);
}

static void restore_nested(struct restore *r, const struct nested *nested)
{
	const struct args *outer = r->args;
	const struct args args = { .path = nested->path, .since = outer->since };
	TRASH_SCOPE(scope);
	int err;

	if (trash_scope_open(&args, &scope)) {
		r->errors++;
		return;
	}
	r->args = &args;
	r->to = NULL;
	err = restore_scope(r, &scope, nested->aim, nested->removal, false);
	r->args = outer;
	if (err == ENOENT && nested->may_be_empty)
		r->errors += nested->has_losses && args_fail(args.path, LOST_TEXT);
	else
		r->errors += status_of(args.path, err) != CMD_OK;
}

/* An interrupted removal leaves entries in volumes that still exist. */
static void defer_existing(struct restore *r, const struct trash_volumes *below)
{
	const enum trash_aim aim = r->removal ? TRASH_GIVEN_REMOVAL : TRASH_UNFINISHED;

	for (size_t i = below->count; i--;)
		defer_volume(r, report_need(strdup(below->paths[i])), aim, r->removal, true, false);
}

static int note_unfinished(void *arg, const struct volume_row *row)
{
	const struct cfs_trash_entry_info *info = &row->info.trash_entry;
	struct trash_unfinished *latest = arg;

	if (row->flags & CFS_ROW_AWAITED && info->deleted_ns > latest->deleted_ns)
		*latest = (struct trash_unfinished){ info->removal, info->deleted_ns };
	return 0;
}

/* The later visit of each volume reports its errors. */
static struct trash_unfinished find_unfinished(const struct trash_volumes *below)
{
	const struct volume_request request = { .action = CFS_QUERY_TRASH_TREE };
	struct trash_unfinished latest = { 0 };

	for (size_t i = 0; i < below->count; i++) {
		VOLUME_FD root = -1;

		if (!volume_open(below->paths[i], &root))
			(void)volume_list(root, &request, note_unfinished, &latest);
	}
	return latest;
}

int trash_restore(const struct args *args)
{
	TRASH_VOLUMES(below);
	TRASH_SCOPE(scope);
	PLACE(to);
	struct restore r = { .args = args, .to = args->to ? &to : NULL };
	int code = trash_scope_open(args, &scope);
	json_t *result;
	int err;

	if (!code && args->to)
		code = open_destination(args->to, &scope, &to);
	if (code)
		return code;
	if (!args->to)
		r.errors += trash_volumes_find(args->path, &below) != CMD_OK;
	r.unfinished = find_unfinished(&below);
	err = restore_scope(&r, &scope, TRASH_LAST_REMOVAL, 0, true);
	r.unfinished = (struct trash_unfinished){ 0 };
	r.removal = err ? 0 : r.plan.removal;
	defer_existing(&r, &below);
	while (r.nested) {
		struct nested *nested = r.nested;

		r.nested = nested->next;
		restore_nested(&r, nested);
		free(nested->path);
		free(nested);
	}
	if ((!err || err == ENOENT) && r.older && !r.size.inodes && !r.errors)
		return args_fail(
			args->path,
			"no removal of its own entries is in your trash; %" PRIu64
			" other entries are: name one of claudefs trash ls, or use --since",
			r.older);
	if (err && (err != ENOENT || !r.size.inodes))
		return status_of(args->path, err);
	if (!args->json && r.size.inodes)
		printf("Entries restored: %" PRIu64 " (%s)\n", r.size.inodes,
		       cell_bytes(r.size.bytes).text);
	if (!args->json && r.older)
		printf("Entries of other removals left in the trash: %" PRIu64 "\n", r.older);
	result = report_size(&r.size);
	json_object_set_new(result, "older_entries", json_integer((json_int_t)r.older));
	report_result(args, result, args->to ? args->to : args->path);
	return r.errors ? CMD_FAIL : CMD_OK;
}
