// SPDX-License-Identifier: MIT
/* snapshot_restore.c - `claudefs snapshot restore`. It replaces nothing without a backup snapshot. */
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/rollback.h"
#include "tools/claudefs/volume/snapshot.h"

#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

static int restore_missing(const struct args *args, const char *source, const char *path)
{
	struct volume_result size;
	PLACE(place);
	const int err = place_open(path, &place);

	if (err == ENOENT)
		return args_fail(path, "its directory is missing too: restore that, or use --to");
	if (err)
		return args_status(path, err);
	if (tree_clone(&(const struct tree){ AT_FDCWD, source, source },
		       &(const struct tree){ place.dir, place.name, path }, &size))
		return CMD_FAIL;
	return report_result(args, report_size(&size), path);
}

/* Takes a snapshot of @dir, and returns its path, or NULL after a message. */
static char *take_backup(const char *dir)
{
	const struct cell now = snapdir_timestamp();

	for (unsigned n = 1;; n++) {
		char name[sizeof(now.text) + 32];
		char *path;

		snprintf(name, sizeof(name), "before-restore-%s-%u", now.text, n);
		path = report_join(dir, CFS_SNAPDIR_NAME, name);
		if (n > CFS_DIR_SNAPSHOTS_MAX || access(path, F_OK)) {
			if (!snapdir_create(dir, name, NULL))
				return path;
			report_free(&path);
			return NULL;
		}
		report_free(&path);
	}
}

static int restore_over(const struct args *args, const char *source, const char *path, bool is_dir)
{
	REPORT_TEXT *copy = report_need(strdup(path));
	REPORT_TEXT *snapshot = NULL;
	REPORT_TEXT *backup = NULL;
	struct volume_result size = { 0 };
	json_t *result;
	PLACE(place);
	const int err = is_dir ? volume_open(path, &place.dir) : place_open(path, &place);

	if (err)
		return args_status(path, err);
	snapshot = take_backup(is_dir ? path : dirname(copy));
	if (!snapshot)
		return CMD_FAIL;
	backup = report_join(snapshot, place.name, "");
	if (!args->json) {
		fputs("The previous state is kept in ", stdout);
		report_path(backup);
		fflush(stdout);
	}
	if (rollback(source, &(const struct tree){ place.dir, is_dir ? "." : place.name, path },
		     backup, &size))
		return args_fail(backup, "the restore is incomplete; this has the previous state");
	result = report_size(&size);
	report_set_name(result, "backup", backup);
	return report_result(args, result, path);
}

int snapshot_restore(const struct args *args)
{
	const char *path = args->to ? args->to : args->path;
	REPORT_TEXT *source = NULL;
	struct stat old, new;

	if (snapdir_find(args->path, args->operands[1], &source))
		return CMD_FAIL;
	if (lstat(source, &old))
		return errno == ENOENT ? args_fail(args->path, "it is not in that snapshot") :
					 args_status(source, errno);
	if (lstat(path, &new))
		return errno == ENOENT ? restore_missing(args, source, path) :
					 args_status(path, errno);
	if (!args->force)
		return args_fail(
			path,
			"it exists: restore to a new name with --to, or replace it with --force");
	if (S_ISDIR(old.st_mode) != S_ISDIR(new.st_mode))
		return args_fail(
			path,
			"only one of it and the snapshot's copy is a directory: move it away first");
	if (old.st_dev != new.st_dev)
		return args_fail(path, "not on the same mount as the snapshot: use cp -a");
	return restore_over(args, source, path, S_ISDIR(new.st_mode));
}
