// SPDX-License-Identifier: MIT
/* recovery_dir.c - see recovery_dir.h. */
#include "client/data/cachefile/recovery_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PARENT "recovered"
#define CHUNK_BYTES CFS_MIB
#define NAME_TRIES 1000u /* losses of one inode within a second */

enum entry_file { FILE_PATH, FILE_RANGES, FILE_DATA, FILE_COUNT };
static const char *const names[FILE_COUNT] = { "path", "ranges", "data" };

static int make_entry(int cachedir, uint64_t ino, char name[CFS_RECOVERY_NAME_MAX])
{
	time_t now = time(NULL);
	char stamp[32];
	struct tm tm;
	int fd;

	if (mkdirat(cachedir, PARENT, 0700) && errno != EEXIST)
		return -errno;
	strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
	for (unsigned n = 1;; n++) {
		snprintf(name, CFS_RECOVERY_NAME_MAX, PARENT "/%s-%" PRIu64 "-%u", stamp, ino, n);
		if (!mkdirat(cachedir, name, 0700))
			break;
		if (errno != EEXIST || n == NAME_TRIES)
			return -errno;
	}
	fd = openat(cachedir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	return fd < 0 ? -errno : fd;
}

/* Each chunk leaves the cache file before it is written, so that a nearly full disk suffices. */
static int move_range(struct cfs_cachestore *s, struct cfs_cachefile *cf, struct cfs_range r,
		      const int fds[FILE_COUNT], unsigned char *buf)
{
	uint64_t pos = r.off;
	int rc = 0;

	while (pos < r.end && !rc) {
		uint64_t len = cfs_min(r.end - pos, CHUNK_BYTES - pos % CHUNK_BYTES);
		ssize_t n;

		rc = cfs_cachefile_read(s, cf, buf, len, pos);
		if (rc)
			break;
		cfs_cachefile_punch(s, cf, pos, len);
		n = pwrite(fds[FILE_DATA], buf, len, (off_t)pos);
		if (n != (ssize_t)len)
			rc = n < 0 ? -errno : -ENOSPC;
		pos += n > 0 ? (uint64_t)n : 0;
	}
	if (pos > r.off &&
	    dprintf(fds[FILE_RANGES], "%" PRIu64 " %" PRIu64 "\n", r.off, pos - r.off) < 0)
		rc = -errno;
	return rc;
}

/* Creates the files before @end, and writes the path. */
static int open_files(int dir, enum entry_file end, const char *path, int fds[FILE_COUNT])
{
	int rc = 0;

	for (enum entry_file f = 0; f < FILE_COUNT; f++) {
		fds[f] = f >= end ? -1 :
				    openat(dir, names[f], O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
					   0600);
		if (f < end && fds[f] < 0)
			rc = -errno;
	}
	return rc || dprintf(fds[FILE_PATH], "%s\n", path) >= 0 ? rc : -errno;
}

/* Syncs and closes all. Returns @rc, or else the first error. */
static int close_entry(int dir, const int fds[FILE_COUNT], int rc)
{
	for (enum entry_file f = 0; f < FILE_COUNT; f++) {
		if (fds[f] < 0)
			continue;
		if (fsync(fds[f]) && !rc)
			rc = -errno;
		close(fds[f]);
	}
	if (fsync(dir) && !rc)
		rc = -errno;
	close(dir);
	return rc;
}

int cfs_recovery_save(struct cfs_cachestore *s, struct cfs_cachefile *cf,
		      const struct cfs_rangeset *ranges, const char *path,
		      char ret_name[CFS_RECOVERY_NAME_MAX])
{
	const int dir = make_entry(s->dirfd, cf->ino, ret_name);
	int fds[FILE_COUNT], rc;
	unsigned char *buf;

	if (dir < 0)
		return dir;
	rc = open_files(dir, FILE_COUNT, path, fds);
	buf = malloc(CHUNK_BYTES);
	if (!buf)
		rc = -ENOMEM;
	for (uint32_t i = 0; i < ranges->n && !rc; i++)
		rc = move_range(s, cf, ranges->v[i], fds, buf);
	free(buf);
	return close_entry(dir, fds, rc);
}

static int open_entry(int cachedir, const char *name, int fds[FILE_COUNT])
{
	const int dir = openat(cachedir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);

	if (dir < 0)
		return -errno;
	fds[FILE_RANGES] = openat(dir, names[FILE_RANGES], O_WRONLY | O_APPEND | O_CLOEXEC);
	fds[FILE_DATA] = openat(dir, names[FILE_DATA], O_WRONLY | O_CLOEXEC);
	return fds[FILE_RANGES] < 0 || fds[FILE_DATA] < 0 ? close_entry(dir, fds, -ENOENT) : dir;
}

int cfs_recovery_add(int cachedir, uint64_t ino, struct cfs_range range, const void *bytes,
		     const char *path, char name[CFS_RECOVERY_NAME_MAX])
{
	const size_t len = range.end - range.off;
	int fds[FILE_COUNT] = { -1, -1, -1 }, rc = 0;
	int dir = open_entry(cachedir, name, fds);
	ssize_t n;

	if (dir < 0) {
		dir = make_entry(cachedir, ino, name);
		if (dir < 0)
			return dir;
		rc = open_files(dir, FILE_COUNT, path, fds);
	}
	if (!rc && (n = pwrite(fds[FILE_DATA], bytes, len, (off_t)range.off)) != (ssize_t)len)
		rc = n < 0 ? -errno : -ENOSPC;
	if (!rc && dprintf(fds[FILE_RANGES], "%" PRIu64 " %zu\n", range.off, len) < 0)
		rc = -errno;
	return close_entry(dir, fds, rc);
}

static int list_data(int fd, int ranges)
{
	for (off_t off = 0, end; (off = lseek(fd, off, SEEK_DATA)) >= 0; off = end) {
		end = lseek(fd, off, SEEK_HOLE);
		if (end < 0 ||
		    dprintf(ranges, "%jd %jd\n", (intmax_t)off, (intmax_t)(end - off)) < 0)
			return -errno;
	}
	return errno == ENXIO ? 0 : -errno;
}

int cfs_recovery_adopt(int cachedir, uint64_t ino, int fd, const char *path,
		       char ret_name[CFS_RECOVERY_NAME_MAX])
{
	const int dir = make_entry(cachedir, ino, ret_name);
	char name[sizeof("0123456789abcdef")];
	int fds[FILE_COUNT], rc;

	if (dir < 0)
		return dir;
	snprintf(name, sizeof(name), "%016" PRIx64, ino);
	rc = open_files(dir, FILE_DATA, path, fds);
	if (!rc)
		rc = list_data(fd, fds[FILE_RANGES]);
	if (renameat(cachedir, name, dir, names[FILE_DATA]) && !rc)
		rc = -errno;
	return close_entry(dir, fds, rc);
}
