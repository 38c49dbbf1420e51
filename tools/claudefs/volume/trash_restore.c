// SPDX-License-Identifier: MIT
/*
 * trash_restore.c - `claudefs trash restore`. The server restores single entries, under new inode
 * numbers, so this file rebuilds the tree and its hard links. It follows no symbolic link.
 */
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/signals.h"
#include "tools/claudefs/volume/trash_plan.h"
#include "tools/claudefs/volume/trash_stage.h"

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
	struct trash_stage stage;
	const struct trash_source *open_source;
	int top; /* of that source */
	uint32_t waited_us;
	struct nested { /* a restored volume whose entries could not be listed before */
		struct nested *next;
		char *path;
		uint64_t removal;
		bool is_ancestor, has_losses;
	} *nested;
};

/* As the user would type a path of the plan. */
static char *shown_path(const struct restore *r, const char *path)
{
	const char *below = place_below(path, r->plan.path);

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
	REPORT_TEXT *path =
		r->to ? report_join(r->to->name, place_below(entry->path, r->plan.path), "") :
			report_join(entry->path, "", "");
	char *rest = path;
	bool made = false;
	int err = 0;

	ret_place->dir =
		r->to ? fcntl(r->to->dir, F_DUPFD_CLOEXEC, 0) : open("/", DIR_FLAGS | O_PATH);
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

/* A tree can have thousands of volumes, so only one is kept open. */
static int open_source(struct restore *r, const struct trash_source *source)
{
	if (r->open_source == source)
		return 0;
	if (r->open_source)
		close(r->top);
	const int err = volume_open(source->top, &r->top);

	r->open_source = err ? nullptr : source;
	return err;
}

static uint64_t removed_root(const struct trash_source *source)
{
	return source->parent ? source->root : 0;
}

/* EBUSY lasts a moment after the last close. @stays: the entry is for another name of the file. */
static int request_undelete(struct restore *r, const struct trash_entry *entry, int dir,
			    const char *name, bool stays)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_UNDELETE,
		.source = removed_root(entry->source) ? nullptr : &r->top,
		.args.undelete = { .entry = entry->id,
				   .removed_root = removed_root(entry->source),
				   .keep_entry = stays },
		.name = name
	};
	int err;

	do
		err = open_source(r, entry->source) ?: volume_control(dir, &request, nullptr);
	while (err == EBUSY && volume_retry(&r->waited_us));
	return err;
}

/* Only root can give a copy to another user. */
static bool may_own_copy(const struct trash_entry *entry)
{
	const bool is_in_group = getegid() == entry->gid || group_member(entry->gid);

	return !geteuid() || (geteuid() == entry->uid && is_in_group);
}

static bool may_copy(const struct trash_entry *entry, const struct place *place)
{
	struct volume_totals totals;

	/* A link may lead to a file that an earlier command has left in its stage. */
	return may_own_copy(entry) && !volume_totals(place->dir, false, &totals) &&
	       (cfs_shard_of(totals.volume) != cfs_shard_of(entry->dir) || entry->is_link);
}

/* For an entry that has been restored in another way. */
static int drop(struct restore *r, const struct trash_source *source, uint64_t id,
		bool keeps_volume)
{
	const struct volume_request request = {
		.action = removed_root(source) ? CFS_CONTROL_REMOVED_TRASH_DROP :
						 CFS_CONTROL_TRASH_DROP,
		.args.trash_drop = { .entry = id,
				     .removed_root = removed_root(source),
				     .keeps_volumes = keeps_volume,
				     .restored = 1 }
	};

	return open_source(r, source) ?: volume_control(r->top, &request, nullptr);
}

/* A file's entry stays in the trash as a link, so that a command after a crash can deliver it. */
static int stage_entry(struct restore *r, const struct trash_entry *entry, const char *name)
{
	const int err = request_undelete(r, entry, r->stage.root, name, true);

	return err == EEXIST || (err == EXDEV && trash_stage_find(&r->stage, name)) ? 0 : err;
}

/* Restores @entry as @path of the plan, which is at @place. ECANCELED has been reported. */
static int undelete(struct restore *r, const struct trash_entry *entry, const char *path,
		    const struct place *place, bool stays)
{
	int err = request_undelete(r, entry, place->dir, place->name, stays);

	if (err == EXDEV && may_copy(entry, place)) {
		REPORT_TEXT *shown = shown_path(r, path);
		const struct tree to = { place->dir, place->name, shown };
		const struct cell name =
			cell_format("%" PRIx64 "-%" PRIu64, entry->source->root, entry->id);

		err = trash_stage_prepare(&r->stage, cfs_shard_of(entry->dir), &to, entry->bytes) ?:
			      stage_entry(r, entry, name.text);
		if (!err && trash_stage_deliver(&r->stage, name.text, &to))
			err = ECANCELED;
		if (!err && !stays)
			(void)drop(r, entry->source, entry->id, false);
	}
	r->size.bytes += err ? 0 : entry->bytes;
	return err;
}

/* @first: an earlier name of the same file that has been restored, or NULL. */
static int restore_file(struct restore *r, const struct trash_entry *entry,
			const struct trash_entry *first, const struct place *place)
{
	PLACE(other);
	int err;

	if (first) {
		err = locate(r, first, &other);
		if (!err && linkat(other.dir, other.name, place->dir, place->name, 0))
			err = errno;
	} else {
		const struct trash_entry *last_name = trash_plan_last_name(&r->plan, entry->ino);

		err = undelete(r, entry, entry->path, place, false);
		if (err != ESTALE || !entry->is_link || !last_name)
			return err;
		err = undelete(r, last_name, entry->path, place, true);
	}
	if (!err)
		(void)drop(r, entry->source, entry->id, false);
	return err;
}

static const char *explain(const struct trash_entry *entry, int err)
{
	const bool is_junction = entry->flags & CFS_ROW_JUNCTION;

	if (is_junction && (err == ENOENT || err == ENXIO || err == ESHUTDOWN))
		return "the volume's files have expired, or their shard has been removed";
	if (is_junction && (err == EXDEV || err == EPERM))
		return "it was a volume on another shard: its owner can restore it in its old directory, or else an administrator";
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
	if (err == ECANCELED)
		r->errors++;
	else
		complain(r, entry->path, explain(entry, err));
}

static void defer_volume(struct restore *r, const struct trash_entry *entry, bool has_losses)
{
	struct nested *nested = report_need(malloc(sizeof(*nested)));

	*nested = (struct nested){ r->nested, shown_path(r, entry->path), entry->removal,
				   entry->is_ancestor, has_losses };
	r->nested = nested;
}

/* The new, empty volume @root takes the place of the junction's. */
static int inherit(struct restore *r, const struct trash_entry *entry, int root,
		   union cfs_control_rep *ret_result)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_TRASH_INHERIT,
		.args.trash_inherit = { .old_root = entry->volume ? entry->ino : entry->root,
					.removal = entry->removal,
					.only_attributes = entry->volume != nullptr,
					.any_directory = true }
	};
	int err;

	do
		err = volume_control(root, &request, ret_result);
	while (err == EBUSY && volume_retry(&r->waited_us));
	return err;
}

/* Where mkdir makes no volume, a listed one returns as a copy of a stage that has its attributes. */
static int restore_as_directory(struct restore *r, const struct trash_entry *entry,
				const struct place *place)
{
	REPORT_TEXT *shown = shown_path(r, entry->path);
	const struct tree to = { place->dir, place->name, shown };
	struct trash_stage stage = { .purpose = shown };
	int err = may_own_copy(entry) ?
			  trash_stage_prepare(&stage, cfs_shard_of(entry->ino), &to, 0) :
			  EPERM;

	if (!err)
		err = inherit(r, entry, stage.root, &(union cfs_control_rep){}) ?:
			      trash_stage_copy_root(&stage, &to);
	trash_stage_end(&stage);
	if (err)
		return err;
	(void)drop(r, entry->source, entry->id, true);
	entry->volume->has_pointer = true;
	return 0;
}

/*
 * A listed volume's entries stay where they are. Those of any other move to the new volume. The
 * junction's entry changes last, so an interrupted restore can be repeated.
 */
static int restore_volume(struct restore *r, const struct trash_entry *entry,
			  const struct place *place)
{
	const bool is_listed = entry->volume;
	const uint64_t old_root = is_listed ? entry->ino : entry->root;
	const struct volume_request create = {
		.action = CFS_CONTROL_NEW_VOLUME,
		.source = is_listed ? nullptr : &r->top,
		.args.new_volume = { .shard = cfs_shard_of(old_root),
				     .trash_entry = is_listed ? 0 : entry->id,
				     .is_private = is_listed,
				     .for_clone = is_listed,
				     .umask = S_IRWXG | S_IRWXO },
		.name = place->name
	};
	const int created =
		open_source(r, entry->source) ?: volume_control(place->dir, &create, nullptr);
	union cfs_control_rep result = { 0 };
	VOLUME_FD root = -1;
	int err;

	if (created == EPERM && is_listed)
		return restore_as_directory(r, entry, place);
	if (created && created != EEXIST)
		return created;
	root = openat(place->dir, place->name, DIR_FLAGS);
	err = root < 0 ? errno : inherit(r, entry, root, &result);
	if (err && !created)
		(void)unlinkat(place->dir, place->name, AT_REMOVEDIR);
	if (err)
		return created ? created : err;
	(void)drop(r, entry->source, entry->id, is_listed);
	if (is_listed)
		entry->volume->has_pointer = true;
	else
		defer_volume(r, entry, result.trash_inherit.has_losses);
	return 0;
}

/* EALREADY: it exists, and is used as it is. */
static int restore_dir(struct restore *r, struct trash_entry *entry, const struct place *place)
{
	struct stat st;
	int err;

	if (entry->root)
		return restore_volume(r, entry, place);
	const bool exists =
		!fstatat(place->dir, place->name, &st, AT_SYMLINK_NOFOLLOW) && S_ISDIR(st.st_mode);

	if (exists)
		err = EEXIST;
	else if (entry->volume)
		err = restore_volume(r, entry, place);
	else
		err = undelete(r, entry, entry->path, place, false);
	if (exists) {
		if (!entry->is_ancestor && (st.st_mode != entry->mode || st.st_uid != entry->uid ||
					    st.st_gid != entry->gid))
			complain(r, entry->path,
				 "it exists with another owner or mode, which is not changed");
		return EALREADY;
	}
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

static int note_loss(void *loss, const struct volume_row *row)
{
	*(struct cfs_trash_loss_info *)loss = row->info.trash_loss;
	return 0;
}

static int find_loss(struct restore *r, const struct trash_source *source, uint64_t dir,
		     struct cfs_trash_loss_info *loss)
{
	const struct volume_request request = {
		.action = removed_root(source) ? CFS_QUERY_REMOVED_LOSS : CFS_QUERY_TRASH_LOSS,
		.args.trash_loss = { .dir = dir, .removed_root = removed_root(source) }
	};

	/* A directory's losses leave the trash with it. */
	if (source->has_pointer && dir == source->root)
		return 0;
	return open_source(r, source) ?: volume_list(r->top, &request, note_loss, loss);
}

/* Before the restore, which ends the records of the old directories. */
static void report_missing(struct restore *r)
{
	for (const struct trash_dir *dir = r->plan.dirs; dir < r->plan.dirs + r->plan.n_dirs;
	     dir++) {
		const struct trash_source *source = dir->source;
		struct cfs_trash_loss_info loss = {};
		char text[128];
		int err = find_loss(r, source, dir->ino, &loss);

		/* A root that has inherited its entries has their losses too. */
		if (!err && !loss.deleted_index && r->plan.is_new_root &&
		    !strcmp(dir->path, r->plan.path))
			err = find_loss(r, source, source->root, &loss);
		const struct trash_position position = {
			trash_plan_index(&r->plan, cfs_shard_of(source->root), loss.deleted_index),
			UINT64_MAX
		};

		if (err)
			complain(r, dir->path, args_explain(err));
		else if (loss.deleted_index &&
			 trash_removal_has(&dir->removal, loss.removal, position))
			complain(r, dir->path, LOST_TEXT);
		if (!dir->withheld)
			continue;
		snprintf(text, sizeof(text),
			 "entries of other users are missing: %zu; they or root can restore them",
			 dir->withheld);
		complain(r, dir->path, text);
	}
}

/* The entries of a directory that has failed stay with it. */
static void leave_entries_of(struct restore *r, const struct trash_entry *dir)
{
	for (size_t i = 0; i < r->plan.entries.count; i++) {
		struct trash_entry *entry = &r->plan.entries.items[i];

		entry->chosen &= !place_below(entry->path, dir->path);
	}
}

/*
 * A signal ends it where the command can be repeated: between two inodes, and unless a read-only
 * directory would be incomplete.
 */
static void restore_all(struct restore *r)
{
	const struct trash_entry *first = NULL;
	bool must_finish = false;

	signals_catch();
	for (size_t i = 0; i < r->plan.entries.count; i++) {
		struct trash_entry *entry = &r->plan.entries.items[i];
		PLACE(place);
		int err;

		if (entry->is_ancestor && entry->root && r->to)
			complain(r, entry->path,
				 "its volume was on another shard: restore it without --to");
		if (!entry->chosen || (entry->is_ancestor && r->to))
			continue;
		if (first && first->ino != entry->ino)
			first = NULL;
		if (!first && !must_finish && signals_caught())
			break;
		err = locate(r, entry, &place);
		if (!err)
			err = S_ISDIR(entry->mode) ? restore_dir(r, entry, &place) :
						     restore_file(r, entry, first, &place);
		if (err && err != EALREADY)
			fail(r, entry, err);
		if (err && err != EALREADY && entry->volume && !entry->is_ancestor)
			leave_entries_of(r, entry);
		if (!err && !first)
			first = entry;
		must_finish |= entry->made_writable;
		r->size.inodes += !err;
		progress_count(&r->progress, i, r->plan.entries.count);
	}
	trash_stage_end(&r->stage);
	reset_modes(r);
	progress_hide(&r->progress);
	signals_release();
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

/* The root's own entry can be dropped only if it is the last. */
static void drop_spent_pointers(struct restore *r)
{
	for (const struct trash_source *s = r->plan.sources; s; s = s->earlier)
		if (s->has_pointer && s->root_entry && !drop(r, s, s->root_entry, false))
			(void)drop(r, s->parent, s->junction_entry, false);
}

/* Frees the plan. ENOENT: nothing is in the scope. */
static int carry_out(struct restore *r)
{
	const int err = r->plan.err ?: trash_plan_choose(&r->plan) ? 0 : ENOENT;

	if (!err) {
		r->stage.purpose = r->plan.path;
		report_missing(r);
		restore_all(r);
		drop_spent_pointers(r);
		r->older += r->plan.older;
	}
	if (r->open_source)
		close(r->top);
	r->open_source = nullptr;
	trash_plan_free(&r->plan);
	return err;
}

static int status_of(const char *path, int err)
{
	if (err == ENOENT)
		return args_fail(path, "not in your trash: see claudefs trash ls");
	if (err == EBUSY)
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
	r->plan = (struct trash_plan){ .path = scope.real + 1,
				       .since_ns = scope.since_ns,
				       .is_new_root = !nested->is_ancestor,
				       .removal = nested->removal };
	(void)trash_plan_add(&r->plan, &scope, args.path);
	err = carry_out(r);
	r->args = outer;
	if (err == ENOENT && !nested->is_ancestor)
		r->errors += nested->has_losses && args_fail(args.path, LOST_TEXT);
	else
		r->errors += status_of(args.path, err) != CMD_OK;
}

int trash_restore(const struct args *args)
{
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
	r.plan = (struct trash_plan){ .path = scope.real + 1,
				      .since_ns = scope.since_ns,
				      .is_for_elsewhere = args->to };
	r.errors += trash_scope_visit(args, &scope, trash_plan_add, &r.plan) != CMD_OK;
	err = carry_out(&r);
	if (err && err != ENOENT && r.errors) /* The visit has reported it. */
		return CMD_FAIL;
	while (r.nested) {
		struct nested *nested = r.nested;

		r.nested = nested->next;
		restore_nested(&r, nested);
		free(nested->path);
		free(nested);
	}
	if (r.older && !r.size.inodes && !r.errors)
		return args_fail(
			args->path,
			"no removal of its own entries is in your trash; %" PRIu64
			" other entries are: name one of claudefs trash ls, or use --since",
			r.older);
	if (err)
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
