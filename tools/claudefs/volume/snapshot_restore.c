// SPDX-License-Identifier: MIT
/* snapshot_restore.c - `claudefs snapshot restore`. It replaces nothing without a backup snapshot. */
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/rollback.h"
#include "tools/claudefs/volume/rollback_job.h"
#include "tools/claudefs/volume/snapshot.h"

#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

/* @job is NULL if the command has to do the work: see rollback.h. */
static int restore_missing(const struct args *args, const char *source, const char *path,
			   struct rollback_job *job)
{
	struct volume_result size;
	PLACE(place);
	const int err = place_open(path, &place);
	const struct tree from = { AT_FDCWD, source, source }, to = { place.dir, place.name, path };

	if (err == ENOENT)
		return args_fail(path, "its directory is missing too: restore that, or use --to");
	if (err)
		return args_status(path, err);
	if (job ? rollback_job_start(job, NULL) || rollback_job_follow(job, &size) :
		  tree_clone(&from, &to, &size) || rollback_check_owners(&from, &to))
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

static void announce(const struct args *args, const char *backup)
{
	if (args->json || !backup)
		return;
	fputs("The previous state is kept in ", stdout);
	report_path(backup);
	fflush(stdout);
}

static int conclude(const struct args *args, const char *path, const char *backup, int code,
		    const struct volume_result *size)
{
	json_t *result;

	if (backup)
		code |= snapdir_report_covered(path, "restored");
	if (code && backup)
		args_fail(backup, "the restore is incomplete; this has the previous state");
	if (code)
		return CMD_FAIL;
	result = report_size(size);
	if (backup)
		report_set_name(result, "backup", backup);
	return report_result(args, result, path);
}

static int restore_over(const struct args *args, const char *source, const char *path, bool is_dir,
			struct rollback_job *job)
{
	REPORT_TEXT *copy = report_need(strdup(path));
	REPORT_TEXT *snapshot = NULL;
	REPORT_TEXT *backup = NULL;
	struct volume_result size = { 0 };
	PLACE(place);
	const int err = is_dir ? volume_open(path, &place.dir) : place_open(path, &place);
	const struct tree tree = { place.dir, is_dir ? "." : place.name, path };
	int code;

	if (err)
		return args_status(path, err);
	snapshot = take_backup(is_dir ? path : dirname(copy));
	if (!snapshot)
		return CMD_FAIL;
	backup = report_join(snapshot, place.name, "");
	announce(args, backup);
	code = job ? rollback_job_start(job, snapshot) || rollback_job_follow(job, &size) :
		     rollback(source, &tree, backup, &size);
	return conclude(args, path, backup, code, &size);
}

/* The job of an earlier command that has lost its terminal or its mount. */
static int resume(const struct args *args, const struct rollback_job *job)
{
	REPORT_TEXT *copy = report_need(strdup(job->path));
	REPORT_TEXT *snapshot =
		report_join(*job->live.name ? dirname(copy) : copy, CFS_SNAPDIR_NAME, job->backup);
	REPORT_TEXT *backup = *job->backup ? report_join(snapshot, job->live.name, "") : NULL;
	struct volume_result size = { 0 };

	announce(args, backup);
	return conclude(args, job->path, backup, rollback_job_follow(job, &size), &size);
}

int snapshot_restore(const struct args *args)
{
	const char *path = args->to ? args->to : args->path;
	REPORT_TEXT *source = NULL;
	struct rollback_job *job;
	struct stat old, new;
	ROLLBACK_JOB(entry);
	ROLLBACK_JOB(dir);

	if (snapdir_find(args->path, args->operands[1], &source))
		return CMD_FAIL;
	if (lstat(source, &old))
		return errno == ENOENT ? args_fail(args->path, "it is not in that snapshot") :
					 args_status(source, errno);
	job = !args->to && rollback_job_open(&entry, source, path, true) ? &entry : NULL;
	if (entry.id)
		return resume(args, &entry);
	if (lstat(path, &new))
		return errno == ENOENT ? restore_missing(args, source, path, job) :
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
	if (S_ISDIR(new.st_mode))
		job = !args->to && rollback_job_open(&dir, source, path, false) ? &dir : NULL;
	if (dir.id)
		return resume(args, &dir);
	return restore_over(args, source, path, S_ISDIR(new.st_mode), job);
}
