/* SPDX-License-Identifier: MIT */
/*
 * room.c - room for the state in the file system below it, found ahead of need. LMDB writes new pages behind the end
 * of its file, when a transaction commits: with room reserved there, what deletes can still be applied when the file
 * system is full, for a deletion, too, takes new pages before it gives any back. State: db->room_end, db->room_low.
 */
#include "server/meta/db/env.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/file.h"
#include "server/meta/db/image.h"

#define ROOM_BYTES	(16ull << 20)	/* behind the last page */
#define ROOM_UNKNOWN	(UINT64_MAX - ROOM_BYTES)
#define RUN_PAGES_MAX	32u		/* twice the largest xattr */
#define START_BYTES	(256 << 10)	/* for the small files that an open creates */
#define LOCK_BYTES	8192		/* what LMDB makes of its lock file: 126 readers */

/*
 * LMDB maps its lock file and writes to the mapping; a page that the file system then finds no room for would end the
 * process with SIGBUS. And btrfs is asked not to copy on write.
 */
int cfs_db_room_prepare(const char *path)
{
	char file[4096];
	int fd;

	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	cfs_file_nocow(fd);
	close(fd);
	cfs_db_shrink_tidy(path);
	snprintf(file, sizeof(file), "%s/lock.mdb", path);
	return cfs_db_room_for_lock(file);
}

int cfs_db_room_for_lock(const char *file)
{
	int rc, fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return -errno;
	rc = posix_fallocate(fd, 0, LOCK_BYTES);
	close(fd);
	return rc == EOPNOTSUPP || rc == EINVAL ? 0 : -rc;
}

int cfs_meta_unreserve(const char *path)
{
	char file[4096];
	struct stat st;
	off_t keep;
	int fd, rc;

	snprintf(file, sizeof(file), "%s/data.mdb", path);
	fd = open(file, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	/* Only a truncation frees blocks beyond the end on every file system. */
	rc = fstat(fd, &st) || ftruncate(fd, st.st_size) ? -errno : 0;
	keep = rc ? 0 : st.st_blocks * 512 - st.st_size - START_BYTES;
	if (keep > 0)
		(void)fallocate(fd, FALLOC_FL_KEEP_SIZE, st.st_size, keep);
	close(fd);
	return rc;
}

static uint64_t end_of(struct cfs_db *db)
{
	MDB_envinfo info;
	MDB_stat st;

	if (mdb_env_info(db->env, &info) || mdb_env_stat(db->env, &st))
		return 0;
	return (info.me_last_pgno + 1) * st.ms_psize;
}

static void find(struct cfs_db *db, uint64_t end)
{
	struct stat st;
	int fd;

	if (mdb_env_get_fd(db->env, &fd))
		return;
	if (!fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)db->room_end, (off_t)(end + ROOM_BYTES - db->room_end))) {
		db->room_end = end + ROOM_BYTES;
		db->room_low = false;
	} else if (errno == ENOSPC || errno == EDQUOT) {
		db->room_low = true;
		/* after a restart: what is left of the last run's reservation */
		if (!db->room_end && !fstat(fd, &st))
			db->room_end = cfs_min((uint64_t)st.st_blocks * 512, end + ROOM_BYTES / 2);
	} else {	/* it cannot reserve: then a commit that finds no room waits */
		db->room_end = ROOM_UNKNOWN;
		db->room_low = false;
	}
}

void cfs_db_room_committed(struct cfs_db *db)
{
	uint64_t end = end_of(db);

	if (end + ROOM_BYTES / 2 > db->room_end && !db->room_low)
		find(db, end);
}

bool cfs_db_room_sure(struct cfs_db *db)
{
	if (!db->room_end)	/* nothing was committed since it was opened */
		cfs_db_room_committed(db);
	return db->room_end && db->room_end != ROOM_UNKNOWN && !db->room_low;
}

/*
 * Deletions have freed pages that new records can use. A large value needs a run of them, so either the reservation
 * must be able to take it, or the used pages must be too few to break up all runs.
 */
static bool has_free_pages(const struct cfs_db *db)
{
	const struct cfs_meta_size size = cfs_db_size(db);
	const uint64_t spare = size.file_bytes - size.used_bytes;

	return spare >= ROOM_BYTES / 2 &&
	       (db->room_end >= size.file_bytes + ROOM_BYTES / 4 || spare / RUN_PAGES_MAX > size.used_bytes);
}

bool cfs_db_has_room(struct cfs_db *db)
{
	if (db->room_low)
		find(db, end_of(db));
	return !db->room_low || has_free_pages(db);
}
