// SPDX-License-Identifier: MIT
/*
 * shrink.c - returns LMDB's free pages to the state directory, which LMDB itself never does.
 *
 * A compact copy is written and opened beside the live file, and then renamed over it. A failure
 * before that changes nothing, and a kill leaves one of the two, with the same content.
 */
#include "server/meta/db/image.h"
#include "server/meta/db/env.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define USED_BYTES_MAX (16 * CFS_MIB) /* the copy blocks the state's thread */
#define GAIN_BYTES_MIN (32 * CFS_MIB)

struct paths {
	char data[PATH_MAX], lock[PATH_MAX];
};

static void name_files(const char *dir, const char *data, const char *lock, struct paths *ret)
{
	snprintf(ret->data, sizeof(ret->data), "%s/%s", dir, data);
	snprintf(ret->lock, sizeof(ret->lock), "%s/%s", dir, lock);
}

/* MDB_NOSUBDIR derives the second name from the first. */
static void name_copy(const char *dir, struct paths *ret)
{
	name_files(dir, "shrink.tmp", "shrink.tmp-lock", ret);
}

void cfs_db_shrink_tidy(const char *dir)
{
	struct paths copy;

	name_copy(dir, &copy);
	unlink(copy.data);
	unlink(copy.lock);
}

static int write_copy(const struct cfs_db *db, const char *path)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	int rc;

	if (fd < 0)
		return -errno;
	rc = cfs_ms_db_err(mdb_env_copyfd2(db->env, fd, MDB_CP_COMPACT));
	if (close(fd) && !rc)
		rc = -errno;
	return rc;
}

static int open_copy(const struct cfs_db *db, const char *path, MDB_env **ret_env)
{
	MDB_envinfo info;
	unsigned flags;
	MDB_txn *txn;
	MDB_dbi dbi;
	int rc = mdb_env_create(ret_env);

	CFS_ASSERT(!mdb_env_info(db->env, &info) && !mdb_env_get_flags(db->env, &flags));
	if (!rc)
		rc = mdb_env_set_mapsize(*ret_env, info.me_mapsize);
	if (!rc)
		rc = mdb_env_open(*ret_env, path, flags | MDB_NOSUBDIR, 0600);
	if (!rc)
		rc = mdb_txn_begin(*ret_env, NULL, MDB_RDONLY, &txn);
	if (!rc) {
		rc = mdb_dbi_open(txn, NULL, 0, &dbi); /* sets its comparison function */
		CFS_ASSERT(rc || dbi == db->dbi);
		mdb_txn_abort(txn);
	}
	return cfs_ms_db_err(rc);
}

static void *close_env(void *env)
{
	mdb_env_close(env);
	return NULL;
}

/* Unmapping and freeing a large file takes long. */
static void close_in_background(MDB_env *env)
{
	pthread_t thread;

	if (pthread_create(&thread, NULL, close_env, env))
		close_env(env);
	else
		pthread_detach(thread);
}

bool cfs_db_can_shrink(const struct cfs_db *db)
{
	const struct cfs_meta_size size = cfs_db_size(db);

	return size.used_bytes <= USED_BYTES_MAX &&
	       size.file_bytes >= size.used_bytes + GAIN_BYTES_MIN;
}

int cfs_db_shrink(struct cfs_db *db)
{
	struct paths copy, live;
	MDB_env *env = NULL;
	int rc;

	CFS_ASSERT(!db->n_images);
	name_copy(db->path, &copy);
	name_files(db->path, "data.mdb", "lock.mdb", &live);
	rc = write_copy(db, copy.data);
	if (!rc)
		rc = cfs_db_room_for_lock(copy.lock);
	if (!rc)
		rc = open_copy(db, copy.data, &env);
	if (!rc && rename(copy.data, live.data))
		rc = -errno;
	if (rc) {
		mdb_env_close(env);
		cfs_db_shrink_tidy(db->path);
		return rc > 0 ? -rc : rc;
	}
	(void)rename(copy.lock, live.lock); /* the next open initializes whichever it finds */
	close_in_background(cfs_db_exchange(db, env));
	return 0;
}
