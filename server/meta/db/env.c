// SPDX-License-Identifier: MIT
/* env.c - see env.h. */
#include "server/meta/db/env.h"

#include "server/meta/db/copier.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define MAP_BYTES_MIN (8ull << 20)
#define BOOT_ID_LEN 36

static int boot_id_read(char id[BOOT_ID_LEN])
{
	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC), rc = 0;

	if (fd < 0)
		return -errno;
	if (read(fd, id, BOOT_ID_LEN) != BOOT_ID_LEN)
		rc = -EIO;
	close(fd);
	return rc;
}

static int dir_sync(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = 0;

	if (fd < 0)
		return -errno;
	if (fsync(fd))
		rc = -errno;
	close(fd);
	return rc;
}

/* durable before the first page is written; true in *ret_stale: left behind by another boot */
static int live_set(const char *path, bool *ret_stale)
{
	char file[4096], id[BOOT_ID_LEN], old[BOOT_ID_LEN];
	ssize_t n;
	int fd, rc;

	rc = boot_id_read(id);
	if (rc)
		return rc;
	snprintf(file, sizeof(file), "%s/live", path);
	fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	n = pread(fd, old, BOOT_ID_LEN, 0);
	*ret_stale = n > 0 && (n != BOOT_ID_LEN || memcmp(old, id, BOOT_ID_LEN));
	if (n < 0 || (n == BOOT_ID_LEN && !*ret_stale)) {
		rc = n < 0 ? -errno : 0;
	} else if (*ret_stale) {
		rc = 0; /* the caller discards everything, this file too, and comes again */
	} else if ((n = pwrite(fd, id, BOOT_ID_LEN, 0)) != BOOT_ID_LEN) {
		rc = n < 0 ? -errno : -ENOSPC;
	} else {
		rc = fsync(fd) ? -errno : dir_sync(path);
	}
	close(fd);
	return rc;
}

int cfs_meta_discard(const char *path)
{
	static const char *const files[] = { "seal", "data.mdb", "lock.mdb",
					     "live" }; /* `live` last */
	char file[4096];

	for (unsigned i = 0; i < CFS_ARRAY_SIZE(files); i++) {
		snprintf(file, sizeof(file), "%s/%s", path, files[i]);
		if (unlink(file) && errno != ENOENT)
			return -errno;
	}
	return 0;
}

int cfs_db_begin(struct cfs_db *db, struct cfs_tx *t)
{
	int rc;

	memset(t, 0, sizeof(*t));
	t->db = db;
	t->dbi = db->dbi;
	t->checksums_end = db->checksums_end;
	t->scan = &db->scan;
	t->ranges = &db->ranges;
	rc = cfs_ms_db_err(mdb_txn_begin(db->env, NULL, 0, &t->txn));
	if (rc)
		return rc;
	rc = cfs_ms_db_err(mdb_cursor_open(t->txn, db->dbi, &t->cur));
	if (rc) {
		mdb_txn_abort(t->txn);
		t->txn = NULL;
	}
	return rc;
}

int cfs_db_load_digest(struct cfs_db *db, struct cfs_tx *t)
{
	cfs_le64 digest = 0;
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_DIGEST);
	rc = cfs_ms_db_get_fixed(t, &k, &digest, sizeof(digest));
	db->digest = cfs_le64_to_cpu(digest);
	db->has_digest = !rc;
	return rc == ENOENT ? 0 : rc;
}

int cfs_db_store_digest(const struct cfs_db *db, struct cfs_tx *t)
{
	const cfs_le64 digest = cfs_cpu_to_le64(db->digest + t->digest_change);
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_DIGEST);
	return db->has_digest ? cfs_ms_db_put(t, &k, &digest, sizeof(digest)) : 0;
}

int cfs_db_commit(struct cfs_db *db, struct cfs_tx *t)
{
	int rc;

	mdb_cursor_close(t->cur);
	rc = cfs_ms_db_err(mdb_txn_commit(t->txn));
	t->txn = NULL;
	if (!rc) {
		db->digest += t->digest_change;
		db->checksums_end = t->checksums_end;
		db->scan.sum += t->scanned_change;
		cfs_db_room_committed(db);
		cfs_db_proof_renew(db);
	} else {
		cfs_ranges_forget(&db->ranges);
	}
	if (!rc && db->rd.txn &&
	    db->rd_fresh) { /* let the pages that it still shows be used again */
		mdb_txn_reset(db->rd.txn);
		db->rd_fresh = false;
	}
	/* The copy keeps pages from being reused, and deletions need them now. */
	if (rc == -ENOSPC || db->room_low)
		cfs_db_shrink_cancel(db);
	return rc;
}

void cfs_db_abort(struct cfs_tx *t)
{
	if (t->writes)
		cfs_ranges_forget(t->ranges);
	if (t->cur)
		mdb_cursor_close(t->cur);
	mdb_txn_abort(t->txn);
	t->txn = NULL;
}

int cfs_db_read(struct cfs_db *db)
{
	int rc;

	if (!db->rd.txn) {
		rc = cfs_ms_db_err(mdb_txn_begin(db->env, NULL, MDB_RDONLY, &db->rd.txn));
		if (rc)
			return rc;
		rc = cfs_ms_db_err(mdb_cursor_open(db->rd.txn, db->dbi, &db->rd.cur));
		if (rc) {
			mdb_txn_abort(db->rd.txn);
			db->rd.txn = NULL;
			return rc;
		}
		db->rd.db = db;
		db->rd.dbi = db->dbi;
	} else if (!db->rd_fresh) {
		rc = cfs_ms_db_err(mdb_txn_renew(db->rd.txn));
		if (!rc)
			rc = cfs_ms_db_err(mdb_cursor_renew(db->rd.txn, db->rd.cur));
		if (rc)
			return rc;
	} else {
		return 0;
	}
	db->rd.checksums_end = db->checksums_end;
	db->rd_fresh = true;
	return 0;
}

static void rd_close(struct cfs_db *db)
{
	if (!db->rd.txn)
		return;
	mdb_cursor_close(db->rd.cur);
	mdb_txn_abort(db->rd.txn);
	db->rd.txn = NULL;
	db->rd_fresh = false;
}

int cfs_db_grow(struct cfs_db *db)
{
	MDB_envinfo info;
	int rc;

	rd_close(db);
	cfs_copier_interrupt(db->copier);
	pthread_mutex_lock(&db->map_lock);
	mdb_env_info(db->env, &info);
	rc = mdb_env_set_mapsize(db->env, info.me_mapsize * 2);
	pthread_mutex_unlock(&db->map_lock);
	return cfs_ms_db_err(rc);
}

MDB_env *cfs_db_exchange(struct cfs_db *db, MDB_env *env)
{
	MDB_env *old = db->env;

	rd_close(db);
	db->env = env;
	db->room_end = 0;
	db->room_low = false;
	cfs_db_proof_renew(db);
	return old;
}

static int env_map(struct cfs_db *db, uint64_t map_bytes)
{
	int rc = mdb_env_create(&db->env);

	if (rc)
		return rc;
	rc = mdb_env_set_mapsize(db->env, cfs_align_up(cfs_max(map_bytes, (uint64_t)MAP_BYTES_MIN),
						       1u << 20));
	if (!rc)
		rc = mdb_env_open(db->env, db->path, MDB_NOSYNC | MDB_NOTLS | MDB_NORDAHEAD, 0600);
	if (rc) {
		mdb_env_close(db->env);
		db->env = NULL;
	}
	return rc;
}

static int env_open(struct cfs_db *db, uint64_t map_bytes)
{
	MDB_txn *txn;
	int rc;

	/* addresses may be scarce (ulimit -v, ThreadSanitizer); the map grows when it is full */
	while ((rc = env_map(db, map_bytes)) == ENOMEM && map_bytes > MAP_BYTES_MIN)
		map_bytes /= 4;
	if (!rc)
		rc = mdb_txn_begin(db->env, NULL, 0, &txn);
	if (rc)
		return rc;
	rc = mdb_dbi_open(txn, NULL, 0, &db->dbi);
	if (rc) {
		mdb_txn_abort(txn);
		return rc;
	}
	return mdb_txn_commit(txn);
}

static int open_files(struct cfs_db *db, uint64_t map_bytes, char *errbuf, size_t errlen)
{
	bool stale = false;
	int rc;

	if (mkdir(db->path, 0700) && errno != EEXIST)
		return -errno;
	db->whole = cfs_db_proof_inherit(db);
	rc = cfs_db_seal_check(db->path);
	if (rc == -EUCLEAN)
		snprintf(errbuf, errlen, "%s/data.mdb has changed since it was closed", db->path);
	if (!rc)
		rc = live_set(db->path, &stale);
	if (!rc)
		rc = cfs_db_seal_break(db->path);
	if (!rc && stale) {
		db->whole = true;
		rc = cfs_meta_discard(db->path);
		if (!rc)
			rc = live_set(db->path, &stale);
	}
	if (!rc)
		rc = cfs_db_room_prepare(db->path);
	if (rc)
		return rc;
	rc = cfs_ms_db_err(env_open(db, map_bytes));
	return rc > 0 ? -EUCLEAN : rc;
}

int cfs_db_open(struct cfs_db *db, const char *path, uint64_t map_bytes, char *errbuf,
		size_t errlen)
{
	int rc;

	*db = (struct cfs_db){ .path = strdup(path), .proof.fd = -1 };
	if (!db->path)
		return -ENOMEM;
	pthread_mutex_init(&db->map_lock, NULL);
	rc = open_files(db, map_bytes, errbuf, errlen);
	if (rc)
		cfs_db_close(db, false);
	return rc;
}

void cfs_db_trust(struct cfs_db *db)
{
	if (db->whole)
		cfs_db_proof_open(db);
}

void cfs_db_distrust(struct cfs_db *db)
{
	const bool is_new = !db->damaged;

	db->damaged = true;
	cfs_db_proof_close(db, true);
	if (is_new && db->on_damage)
		db->on_damage(db);
}

void cfs_db_close(struct cfs_db *db, bool seal)
{
	char file[4096];
	bool clean;

	cfs_db_shrink_cancel(db);
	rd_close(db);
	cfs_ranges_forget(&db->ranges);
	clean = seal && db->proof.fd >= 0 && mdb_env_sync(db->env, 1) == 0;
	cfs_db_proof_close(db, !clean);
	mdb_env_close(db->env);
	snprintf(file, sizeof(file), "%s/live", db->path);
	if (clean) {
		(void)cfs_db_seal(db->path); /* without one it is taken as it is */
		if (!unlink(file))
			dir_sync(db->path);
	}
	pthread_mutex_destroy(&db->map_lock);
	free(db->path);
}

int cfs_db_copy(struct cfs_db *db, int fd)
{
	int rc;

	pthread_mutex_lock(&db->map_lock);
	rc = mdb_env_copyfd(db->env, fd);
	pthread_mutex_unlock(&db->map_lock);
	rc = cfs_ms_db_err(rc);
	return rc > 0 ? -EUCLEAN : rc;
}
