// SPDX-License-Identifier: MIT
/*
 * trash_restore.c - `claudefs trash restore`. The server restores single entries, under new inode
 * numbers, so this file rebuilds the tree and its hard links. It follows no symbolic link.
 */
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/trash_plan.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct restore {
	const struct args *args;
	struct trash_plan plan;
	const struct place *to; /* NULL: the original place */
	struct progress progress;
	struct volume_result size;
	uint64_t errors;
	uint32_t waited_us;
};

/* Missing directories are not in the caller's trash. They are made private, to expose nothing. */
static int descend(int *dir, const char *name, bool last)
{
	const int flags = last ? DIR_FLAGS : DIR_FLAGS | O_PATH;
	int next = openat(*dir, name, flags);

	if (next < 0 && errno == EACCES)
		next = openat(*dir, name, DIR_FLAGS | O_PATH);
	if (next < 0 && errno == ENOENT && !mkdirat(*dir, name, S_IRWXU))
		next = openat(*dir, name, flags);
	if (next < 0)
		return errno;
	close(*dir);
	*dir = next;
	return 0;
}

/* Opens the place to which an entry goes. */
static int locate(const struct restore *r, const struct trash_entry *entry, struct place *ret_place)
{
	const struct trash_scope *scope = r->plan.scope;
	REPORT_TEXT *path =
		r->to ? report_join(r->to->name, place_below(entry->path, scope->below), "") :
			report_join(entry->path, "", "");
	char *rest = path;
	int err = 0;

	ret_place->dir = fcntl(r->to ? r->to->dir : scope->top, F_DUPFD_CLOEXEC, 0);
	if (ret_place->dir < 0)
		return errno;
	while (!err && strchr(rest, '/')) {
		const char *name = strsep(&rest, "/");

		err = descend(&ret_place->dir, name, !strchr(rest, '/'));
	}
	snprintf(ret_place->name, sizeof(ret_place->name), "%s", rest);
	return err;
}

/* EBUSY lasts a moment after the last close. */
static int undelete(struct restore *r, uint64_t id, const struct place *place)
{
	const struct volume_request request = { .action = CFS_CONTROL_UNDELETE,
						.source = &r->plan.scope->top,
						.id = id,
						.name = place->name };
	struct volume_result result;
	int err;

	do
		err = volume_control(place->dir, &request, &result);
	while (err == EBUSY && volume_retry(&r->waited_us));
	r->size.bytes += err ? 0 : result.bytes;
	return err;
}

static void drop(const struct restore *r, uint64_t id)
{
	const struct volume_request request = { .action = CFS_CONTROL_TRASH_DROP, .id = id };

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
		err = undelete(r, entry->id, place);
		last_name = trash_plan_last_name(&r->plan, entry->ino);
		if (err != ESTALE || !entry->is_link || !last_name)
			return err;
		err = undelete(r, last_name, place);
	}
	if (!err)
		drop(r, entry->id);
	return err;
}

static const char *explain(const struct trash_entry *entry, int err)
{
	switch (err) {
	case EEXIST:
		return "it exists, so the removed one stays in the trash: restore that with --to";
	case EBUSY:
		return "a process still has it open: try again after it is closed";
	case ESTALE:
		return entry->is_link ?
			       "it was a hard link to a file that has been restored elsewhere, or has expired" :
			       "it has expired";
	case ENOENT:
		return "it has left the trash meanwhile";
	case EXDEV:
		return "it cannot move to another volume or be linked across a quota: restore it in place";
	default:
		return args_explain(err);
	}
}

static void fail(struct restore *r, const struct trash_entry *entry, int err)
{
	const char *below = place_below(entry->path, r->plan.scope->below);
	REPORT_TEXT *path =
		report_join(r->args->to ? r->args->to : r->args->path, below ? below : "", "");

	progress_hide(&r->progress);
	args_fail(path, "%s", explain(entry, err));
	r->errors++;
}

/* EALREADY: it exists, and is used as it is. */
static int restore_dir(struct restore *r, struct trash_entry *entry, const struct place *place)
{
	struct stat st;
	int err;

	if (!fstatat(place->dir, place->name, &st, AT_SYMLINK_NOFOLLOW) && S_ISDIR(st.st_mode))
		return EALREADY;
	err = undelete(r, entry->id, place);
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

static void restore_all(struct restore *r)
{
	const struct trash_entry *first = NULL;

	for (size_t i = 0; i < r->plan.entries.count; i++) {
		struct trash_entry *entry = &r->plan.entries.items[i];
		PLACE(place);
		int err;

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

int trash_restore(const struct args *args)
{
	TRASH_SCOPE(scope);
	PLACE(to);
	struct restore r = { .args = args, .to = args->to ? &to : NULL };
	int err, code = trash_scope_open(args, &scope);
	json_t *result;

	if (!code && args->to)
		code = open_destination(args->to, &scope, &to);
	if (code)
		return code;
	while ((err = trash_plan_make(&scope, &r.plan)) == ENOENT && trash_scope_widen(&scope))
		trash_plan_free(&r.plan);
	if (!err)
		restore_all(&r);
	trash_plan_free(&r.plan);
	if (err == ENOENT)
		return args_fail(args->path, "not in your trash: see claudefs trash ls");
	if (err)
		return args_status(args->path, err);
	if (!args->json && r.size.inodes)
		printf("Entries restored: %" PRIu64 " (%s)\n", r.size.inodes,
		       report_bytes(r.size.bytes).text);
	if (!args->json && r.plan.older)
		printf("Entries of older versions left in the trash: %zu\n", r.plan.older);
	result = report_size(&r.size);
	json_object_set_new(result, "older_entries", json_integer((json_int_t)r.plan.older));
	report_result(args, result, args->to ? args->to : args->path);
	return r.errors ? CMD_FAIL : CMD_OK;
}
