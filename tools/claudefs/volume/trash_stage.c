// SPDX-License-Identifier: MIT
/* trash_stage.c - see trash_stage.h. */
#include "tools/claudefs/volume/trash_stage.h"

#include "base/crc32c.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/rollback.h"
#include "tools/claudefs/volume/signals.h"
#include "tools/claudefs/volume/trash.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

void trash_stage_end(struct trash_stage *stage)
{
	if (!stage->path)
		return;
	close(stage->root);
	if (!rmdir(stage->path))
		trash_forget(stage->path);
	free(stage->path);
	stage->path = nullptr;
}

/* EXDEV: another user has replaced it. */
static int open_private(int dir, const char *name, int *ret_root)
{
	struct stat st;

	*ret_root = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (*ret_root < 0)
		return errno;
	if (!fstat(*ret_root, &st) && st.st_uid == geteuid() && !(st.st_mode & (S_IRWXG | S_IRWXO)))
		return 0;
	close(*ret_root);
	return EXDEV;
}

static int create_in(struct trash_stage *stage, const char *path, const struct stat *mount)
{
	const struct cell name =
		cell_format(".restore-%u-%" PRIu32 "-%08" PRIx32, geteuid(), stage->shard,
			    cfs_crc32c(0, stage->purpose, strlen(stage->purpose)));
	const struct volume_request request = {
		.action = CFS_CONTROL_NEW_VOLUME,
		.args.new_volume = { .shard = stage->shard, .is_private = true, .for_clone = true },
		.name = name.text
	};
	struct volume_totals totals;
	VOLUME_FD dir = -1;
	struct stat st;

	if (volume_open(path, &dir) || fstat(dir, &st) || st.st_dev != mount->st_dev ||
	    volume_totals(dir, false, &totals) || !(totals.flags & CFS_TOTALS_CLONES_VOLUMES))
		return EXDEV;
	int err = signals_survive_kill() ?: volume_control(dir, &request, nullptr);

	if (err && err != EEXIST)
		return err == EACCES ? EXDEV : err;
	err = open_private(dir, name.text, &stage->root);
	if (!err)
		stage->path = report_join(path, name.text, "");
	return err;
}

/* The outermost place is tried first, so that the file need not fit twice under a home's quota. */
static int create(struct trash_stage *stage, const struct tree *to)
{
	REPORT_TEXT *path = place_resolve(to->path);
	struct stat mount;
	int err = EXDEV;

	if (!path || fstat(to->parent, &mount))
		return errno;
	for (const char *slash = path; err && slash; slash = strchr(slash + 1, '/')) {
		REPORT_TEXT *above = report_need(strndup(path, (size_t)(slash - path) + 1));
		const int result = create_in(stage, above, &mount);

		err = result == EXDEV ? err : result;
	}
	return err;
}

/* An entry cannot return from the stage to the trash, so the foreseeable errors come first. */
static int check_destination(const struct tree *to, uint64_t bytes)
{
	struct stat st;

	if (!fstatat(to->parent, to->name, &st, AT_SYMLINK_NOFOLLOW))
		return EEXIST;
	if (faccessat(to->parent, ".", W_OK | X_OK, AT_EACCESS))
		return errno;
	VOLUME_FD probe =
		openat(to->parent, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);

	if (probe < 0 || (bytes && (fallocate(probe, 0, 0, (off_t)bytes) || ftruncate(probe, 0))))
		return errno == EOPNOTSUPP ? 0 : errno;
	return 0;
}

int trash_stage_prepare(struct trash_stage *stage, uint32_t shard, const struct tree *to,
			uint64_t bytes)
{
	const int err = check_destination(to, bytes);

	if (err || (stage->path && stage->shard == shard))
		return err;
	trash_stage_end(stage);
	stage->shard = shard;
	return create(stage, to);
}

bool trash_stage_find(struct trash_stage *stage, const char *name)
{
	const char *base = strrchr(stage->path, '/') + 1;
	REPORT_TEXT *dir = report_need(strndup(stage->path, (size_t)(base - stage->path)));
	const size_t prefix_len = (size_t)(strrchr(base, '-') - base) + 1;
	DIR *others = opendir(dir);
	char *found = nullptr;
	struct stat st;
	int root = -1;

	for (const struct dirent *other; others && !found && (other = readdir(others));) {
		if (strncmp(other->d_name, base, prefix_len) != 0 || !strcmp(other->d_name, base) ||
		    open_private(dirfd(others), other->d_name, &root))
			continue;
		if (fstatat(root, name, &st, AT_SYMLINK_NOFOLLOW))
			close(root);
		else
			found = report_join(dir, other->d_name, "");
	}
	if (others)
		closedir(others);
	if (found) {
		trash_stage_end(stage);
		stage->path = found;
		stage->root = root;
	}
	return found;
}

/* It keeps the holes. */
static int copy_data(int from, int to, off_t size)
{
	for (off_t at = 0; (at = lseek(from, at, SEEK_DATA)) >= 0;) {
		const off_t end = lseek(from, at, SEEK_HOLE);

		if (end < 0 || lseek(to, at, SEEK_SET) < 0)
			return errno;
		const ssize_t n = sendfile(to, from, &at, (size_t)(end - at));

		if (n <= 0)
			return n ? errno : EIO;
	}
	return errno != ENXIO || ftruncate(to, size) ? errno : 0;
}

/* A file gets its name last, unless the kernel lacks O_TMPFILE for FUSE. Returns a descriptor. */
static int create_copy(const struct tree *to, bool is_dir, bool *ret_is_named)
{
	constexpr int flags = O_NOFOLLOW | O_CLOEXEC;
	constexpr mode_t mode = S_IRUSR | S_IWUSR;

	*ret_is_named = true;
	if (is_dir)
		return mkdirat(to->parent, to->name, S_IRWXU) ?:
			       openat(to->parent, to->name, O_RDONLY | O_DIRECTORY | flags);
	const int fd = openat(to->parent, ".", O_TMPFILE | O_WRONLY | flags, mode);

	*ret_is_named = fd < 0 && errno == EOPNOTSUPP;
	return *ret_is_named ?
		       openat(to->parent, to->name, O_WRONLY | O_CREAT | O_EXCL | flags, mode) :
		       fd;
}

static int name_copy(int copy, const struct tree *to)
{
	const struct cell path = cell_format("/proc/self/fd/%d", copy);

	return linkat(AT_FDCWD, path.text, to->parent, to->name, AT_SYMLINK_FOLLOW) ? errno : 0;
}

/* The owner changes before the xattrs, because that clears a file's capabilities. */
static int copy_inode(int dir, const char *name, const struct stat *st, const struct tree *to)
{
	const mode_t mode = st->st_mode & ALLPERMS;
	const bool is_dir = S_ISDIR(st->st_mode), is_unreadable = !(mode & S_IRUSR);
	bool is_named;

	if (is_unreadable && fchmodat(dir, name, mode | S_IRUSR, 0))
		return errno;
	VOLUME_FD from = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

	if (from < 0 || (is_unreadable && fchmod(from, mode)))
		return errno;
	VOLUME_FD copy = create_copy(to, is_dir, &is_named);

	if (copy < 0 || fchown(copy, st->st_uid, st->st_gid))
		return errno;
	const int err = (is_dir ? 0 : copy_data(from, copy, st->st_size)) ?:
				rollback_copy_attributes(from, copy);

	if (err || (is_unreadable && fchmod(copy, mode)) || fsync(copy))
		return err ?: errno;
	return is_named ? 0 : name_copy(copy, to);
}

int trash_stage_copy_root(const struct trash_stage *stage, const struct tree *to)
{
	struct stat st;

	return fstat(stage->root, &st) ? errno : copy_inode(stage->root, ".", &st, to);
}

int trash_stage_deliver(const struct trash_stage *stage, const char *name, const struct tree *to)
{
	const struct volume_request forget = { .action = CFS_CONTROL_TRASH_DROP };
	REPORT_TEXT *path = report_join(stage->path, name, "");
	struct stat st;
	int code;

	if (fstatat(stage->root, name, &st, AT_SYMLINK_NOFOLLOW))
		return args_status(path, errno);
	if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))
		code = args_status(to->path, copy_inode(stage->root, name, &st, to));
	else
		code = tree_clone(&(struct tree){ stage->root, name, path }, to,
				  &(struct volume_size){});
	if (code)
		return args_fail(to->path, "its only copy is %s: repeat the command", path);
	if (unlinkat(stage->root, name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0))
		return args_status(path, errno);
	return args_status(path, volume_control(stage->root, &forget, nullptr));
}
