// SPDX-License-Identifier: MIT
/* new_file.c - see new_file.h. A file with a hidden name is locked for as long as it is in use. */
#include "server/offline/new_file.h"

#include "base/base.h"

#include <claudefs/wire_shard.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX ".claudefs-partial-"
#define FD_PATH_BYTES 32u

/* ---- hidden names ---- */

static struct cfs_hidden_name {
	atomic_bool taken, valid;
	int directory_fd;
	char text[sizeof(PREFIX) + 16];
} hidden_names[CFS_SHARDS_MAX];

static void remove_and_die(int signal_number)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(hidden_names); i++)
		if (atomic_load(&hidden_names[i].valid))
			unlinkat(hidden_names[i].directory_fd, hidden_names[i].text, 0);
	signal(signal_number, SIG_DFL);
	raise(signal_number);
}

static void catch_signals(void)
{
	static const int signals[] = { SIGHUP, SIGINT, SIGTERM };
	struct sigaction old;

	for (size_t i = 0; i < CFS_ARRAY_SIZE(signals); i++)
		if (!sigaction(signals[i], NULL, &old) && old.sa_handler == SIG_DFL)
			sigaction(signals[i], &(struct sigaction){ .sa_handler = remove_and_die },
				  NULL);
}

static int choose_name(struct cfs_new_file *file)
{
	struct cfs_hidden_name *name = hidden_names;
	uint64_t number;

	if (getrandom(&number, sizeof(number), 0) != sizeof(number))
		return -EIO;
	while (atomic_exchange(&name->taken, true))
		if (++name == hidden_names + CFS_ARRAY_SIZE(hidden_names))
			return -EMFILE;
	name->directory_fd = file->directory_fd;
	snprintf(name->text, sizeof(name->text), PREFIX "%016" PRIx64, number);
	atomic_store(&name->valid, true);
	catch_signals();
	file->hidden = name;
	return 0;
}

static void forget_name(struct cfs_new_file *file)
{
	atomic_store(&file->hidden->valid, false);
	atomic_store(&file->hidden->taken, false);
	file->hidden = NULL;
}

/* An empty file may be one that its creator has yet to lock. */
static void remove_if_abandoned(int directory_fd, const char *name)
{
	const int fd = openat(directory_fd, name, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct stat st;

	if (fd < 0)
		return;
	if (!fstat(fd, &st) && S_ISREG(st.st_mode) && st.st_size && !flock(fd, LOCK_EX | LOCK_NB))
		unlinkat(directory_fd, name, 0);
	close(fd);
}

static void remove_abandoned(const char *directory)
{
	DIR *dir = opendir(directory);
	const struct dirent *entry;

	if (!dir)
		return;
	while ((entry = readdir(dir)))
		if (!strncmp(entry->d_name, PREFIX, strlen(PREFIX)))
			remove_if_abandoned(dirfd(dir), entry->d_name);
	closedir(dir);
}

/* ---- the file ---- */

static const char *fd_path(int fd, char path[FD_PATH_BYTES])
{
	snprintf(path, FD_PATH_BYTES, "/proc/self/fd/%d", fd);
	return path;
}

/* Returns the descriptor, or -errno. An unnamed file can be linked only through /proc. */
static int create(struct cfs_new_file *file)
{
	char path[FD_PATH_BYTES];
	int fd = -1, rc;

	if (!access(fd_path(file->directory_fd, path), F_OK))
		fd = openat(file->directory_fd, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
	if (fd >= 0)
		return fd;
	rc = choose_name(file);
	if (rc)
		return rc;
	fd = openat(file->directory_fd, file->hidden->text, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC,
		    0600);
	return fd < 0 ? -errno : fd;
}

int cfs_new_file_open(struct cfs_new_file *file, const char *path)
{
	char copy[PATH_MAX];
	const char *directory;
	int fd;

	if ((size_t)snprintf(copy, sizeof(copy), "%s", path) >= sizeof(copy))
		return -ENAMETOOLONG;
	directory = dirname(copy);
	*file = (struct cfs_new_file){ .directory_fd =
					       open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC) };
	if (file->directory_fd < 0)
		return -errno;
	remove_abandoned(directory);
	fd = create(file);
	if (fd >= 0) {
		(void)flock(fd, LOCK_EX); /* Where that fails, no file counts as abandoned. */
		file->stream = fdopen(fd, "w");
		if (file->stream)
			return 0;
		close(fd);
	}
	cfs_new_file_close(file);
	return fd < 0 ? fd : -ENOMEM;
}

int cfs_new_file_rename(struct cfs_new_file *file, const char *path)
{
	char unnamed[FD_PATH_BYTES];

	if (!file->hidden) {
		const int rc = choose_name(file);

		if (rc)
			return rc;
		if (linkat(AT_FDCWD, fd_path(fileno(file->stream), unnamed), file->directory_fd,
			   file->hidden->text, AT_SYMLINK_FOLLOW))
			return -errno;
	}
	if (renameat(file->directory_fd, file->hidden->text, AT_FDCWD, path))
		return -errno;
	forget_name(file);
	return 0;
}

int cfs_new_file_sync_directory(const struct cfs_new_file *file)
{
	const int fd = openat(file->directory_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int rc = fd < 0 || fsync(fd) ? -errno : 0;

	if (fd >= 0)
		close(fd);
	return rc;
}

void cfs_new_file_close(struct cfs_new_file *file)
{
	if (file->stream)
		fclose(file->stream);
	if (file->hidden) {
		unlinkat(file->directory_fd, file->hidden->text, 0);
		forget_name(file);
	}
	close(file->directory_fd);
}
