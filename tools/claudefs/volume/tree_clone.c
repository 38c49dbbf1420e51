// SPDX-License-Identifier: MIT
/* tree_clone.c - starts a clone job, follows it, and gives the copy its name. */
#include "base/backoff.h"
#include "tools/claudefs/inode_number.h"
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/clone_leftover.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"
#include "tools/claudefs/volume/signals.h"
#include "tools/claudefs/volume/tree.h"

#include <claudefs/wire_shard.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FIRST_POLL_US 250u

struct job {
	const struct tree *from, *to;
	int dir; /* in which the copy is made: its parent, or the root of its volume */
	bool in_place;
	struct progress progress;
	enum cfs_clone_state state;
	bool incomplete;
	char *culprit; /* the source that could not be copied */
};

static int note_state(void *arg, const struct volume_row *row)
{
	struct job *job = arg;

	job->state = row->clone_state;
	job->incomplete |= (row->flags & CFS_ROW_INCOMPLETE) != 0;
	if (job->state == CFS_CLONE_COPYING)
		progress_count(&job->progress, row->info.clone.copied_inodes,
			       row->info.clone.total_inodes);
	if (job->state != CFS_CLONE_FAILED)
		return 0;
	job->culprit = report_row_path(job->from->path, row, true);
	return row->status ? (int)row->status : EIO;
}

static int await_copy(struct job *job, uint64_t id)
{
	const struct volume_request request = { .action = CFS_QUERY_CLONE, .args.clone.job = id };

	for (uint32_t pause_us = FIRST_POLL_US;;
	     pause_us = cfs_backoff_next(pause_us, FIRST_POLL_US, VOLUME_POLL_US)) {
		const int err = volume_list(job->dir, &request, note_state, job);

		if (err == ENOENT && !job->culprit)
			return ECANCELED;
		if (err || signals_caught() || job->state == CFS_CLONE_COPIED)
			return signals_caught() ? ECANCELED : err;
		usleep(pause_us);
	}
}

static int run_job(struct job *job, int source, struct volume_size *ret_size)
{
	struct volume_request request = { .action = CFS_CONTROL_CLONE, .source = &source };
	const int dir = job->dir;
	union cfs_control_rep started, finished;
	int err = volume_control(dir, &request, &started);

	if (err)
		return err;
	err = await_copy(job, started.tree.job);
	progress_hide(&job->progress);
	request = (struct volume_request){ .action = CFS_CONTROL_CLONE_FINISH,
					   .args.clone.job = started.tree.job,
					   .args.clone.in_place = job->in_place,
					   .name = job->in_place ? NULL : job->to->name };
	for (finished.tree.job = started.tree.job; !err && finished.tree.job;)
		err = volume_control(dir, &request, &finished);
	if (!err && ret_size)
		*ret_size = (struct volume_size){ finished.tree.bytes, finished.tree.inodes };
	request = (struct volume_request){ .action = CFS_CONTROL_CLONE_CANCEL,
					   .args.clone.job = started.tree.job };
	if (err)
		(void)volume_control(dir, &request, NULL);
	else if (job->incomplete)
		report_incomplete(job->to->path);
	return err;
}

/* Where mkdir would make a volume, the copy is one too, on the shard that has the source's data. */
static int make_volume(const struct tree *to, uint32_t shard, const char *name)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_NEW_VOLUME,
		.args.new_volume = { .shard = shard, .is_private = true, .for_clone = true },
		.name = name
	};
	struct volume_totals totals;
	const int err = volume_totals(to->parent, false, &totals);

	if (err || !(totals.flags & CFS_TOTALS_CLONES_VOLUMES))
		return err ?: EOPNOTSUPP;
	return signals_survive_kill() ?: volume_control(to->parent, &request, NULL);
}

/* The volume gets its name last, so that the copy appears at once. */
static int fill_volume(struct job *job, int source, const char *name, struct volume_size *ret_size)
{
	const struct tree *to = job->to;
	VOLUME_FD root = openat(to->parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	int err;

	job->dir = root;
	job->in_place = true;
	err = root < 0 ? errno : run_job(job, source, ret_size);
	if (!err && renameat2(to->parent, name, to->parent, to->name, RENAME_NOREPLACE))
		err = errno;
	if (err)
		clone_discard(to, name);
	else
		clone_discard_attempts(to);
	return err;
}

static int refuse(const struct job *job, int err)
{
	const char *to = job->to->path;

	if (job->culprit && err != EDQUOT && err != ENOSPC)
		return args_fail(job->culprit, "%s; nothing was cloned", args_explain(err));
	switch (err) {
	case EEXIST:
		return args_fail(to, "it exists: give a new name");
	case EXDEV:
		return args_fail(job->from->path,
				 "it contains another volume: copy each volume separately");
	case EREMOTE:
		return args_fail(job->from->path, "not on the same shard as the copy: use cp -a");
	case EBUSY:
		return args_fail(to, "a volume is being converted: try again later");
	case EMLINK:
		return args_fail(
			to,
			"the limit of %u running clones, %u per user, or that on snapshots is reached: try again later, or delete snapshots",
			CFS_CLONES_MAX, CFS_USER_CLONES_MAX);
	case ECANCELED:
		return args_fail(to, "cancelled; nothing was cloned");
	default:
		return args_status(to, err);
	}
}

/* Symbolic links and special files cannot be opened for a token, and have no data to share. */
static int copy_special(const struct tree *from, const struct stat *st, const struct tree *to)
{
	const struct timespec times[] = { st->st_atim, st->st_mtim };
	char target[PATH_MAX] = "";
	mode_t mask;
	int err;

	if (S_ISLNK(st->st_mode) &&
	    readlinkat(from->parent, from->name, target, sizeof(target) - 1) < 0)
		return errno;
	mask = umask(0);
	if (S_ISLNK(st->st_mode))
		err = symlinkat(target, to->parent, to->name) ? errno : 0;
	else
		err = mknodat(to->parent, to->name, st->st_mode, st->st_rdev) ? errno : 0;
	umask(mask);
	if (err)
		return err;
	if (fchownat(to->parent, to->name, st->st_uid, st->st_gid, AT_SYMLINK_NOFOLLOW) &&
	    errno != EPERM)
		return errno;
	return utimensat(to->parent, to->name, times, AT_SYMLINK_NOFOLLOW) ? errno : 0;
}

static int clone_tree(const struct tree *from, const struct tree *to, bool may_lack_space,
		      struct volume_size *ret_size)
{
	struct job job = { .from = from, .to = to, .dir = to->parent };
	struct stat st, dir;
	VOLUME_FD source = -1;
	int err, code;

	if (!fstatat(to->parent, to->name, &st, AT_SYMLINK_NOFOLLOW))
		return refuse(&job, EEXIST);
	if (inode_stat(from->parent, from->name, &st, AT_SYMLINK_NOFOLLOW) ||
	    inode_stat(to->parent, "", &dir, 0))
		return args_status(from->path, errno);
	if (st.st_dev != dir.st_dev)
		return args_fail(from->path, "not on the same mount as the copy: use cp -a");
	if (cfs_ino_slot(st.st_ino) == CFS_SLOT_SNAPDIR)
		return args_fail(from->path, "name one of the snapshots in it");
	*ret_size = (struct volume_size){ .inodes = 1 };
	if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
		return refuse(&job, copy_special(from, &st, to));
	source = openat(from->parent, from->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (source < 0)
		return args_status(from->path, errno);
	if (S_ISDIR(st.st_mode) && place_has_mounts(source))
		return args_fail(from->path,
				 "it contains a mount point: unmount that, or use cp -a");
	signals_catch();
	const struct cell volume = clone_volume_name(to);
	const uint32_t shard = cfs_shard_of(st.st_ino);

	if (S_ISDIR(st.st_mode) && !make_volume(to, shard, volume.text))
		err = fill_volume(&job, source, volume.text, ret_size);
	else
		err = shard == cfs_shard_of(dir.st_ino) ? run_job(&job, source, ret_size) : EREMOTE;
	code = err == EDQUOT && may_lack_space ? TREE_OVER_QUOTA : refuse(&job, err);
	free(job.culprit);
	signals_release();
	return code;
}

int tree_clone(const struct tree *from, const struct tree *to, struct volume_size *ret_size)
{
	return clone_tree(from, to, false, ret_size);
}

int tree_try_clone(const struct tree *from, const struct tree *to, struct volume_size *ret_size)
{
	return clone_tree(from, to, true, ret_size);
}
