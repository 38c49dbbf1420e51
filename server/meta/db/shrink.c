// SPDX-License-Identifier: MIT
/*
 * shrink.c - returns LMDB's free pages to the state directory, which LMDB itself never does.
 *
 * A helper thread writes a compact copy beside the live file, and then applies the records that have
 * changed meanwhile. The state's thread applies the last of them, and renames the copy over the
 * file. A failure before that changes nothing, and a kill leaves one of the two, with the same
 * content. The copy keeps the shape of the tree, so all members go on using equally many pages.
 */
#include "server/meta/db/image.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/limit.h"
#include "server/meta/db/env.h"
#include "server/meta/db/export.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

CFS_LIMIT(GAIN_BYTES_MIN, 32u << 20, 16u << 10);
CFS_LIMIT(STEP_BYTES, (uint32_t)CFS_SHRINK_STEP_BYTES, 4096);
CFS_LIMIT(PART_BYTES, 1u << 20, 1024); /* of changed records, in one transaction */
CFS_LIMIT(PARTS_MAX, 256u, 1); /* that wait for the copy */

struct cfs_shrink {
	pthread_mutex_t lock; /* The job reads the image under it, so the shrink can end any time. */
	struct cfs_meta_image *image; /* NULL once it has been copied */
	struct cfs_export *export;
	bool has_job, has_ended;
	/* While there is a job, it owns the rest. */
	int rc, fd;
	MDB_env *env; /* of the complete copy, or NULL */
	uint64_t copied_bytes, n_filled, n_applied;
	struct cfs_records parts[PARTS_MAX_FULL]; /* a ring */
	uint8_t piece[CFS_SHRINK_STEP_BYTES];
};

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

/* ---- on other threads ---- */

static int copy_piece(struct cfs_shrink *s)
{
	const off_t offset = (off_t)s->copied_bytes;
	int rc = -ECANCELED;
	size_t len = 0;
	ssize_t written;

	pthread_mutex_lock(&s->lock);
	if (s->image) {
		len = cfs_min(cfs_meta_image_bytes(s->image) - s->copied_bytes,
			      (uint64_t)STEP_BYTES);
		rc = cfs_meta_image_read(s->image, s->copied_bytes, s->piece, len);
	}
	pthread_mutex_unlock(&s->lock);
	if (rc)
		return rc;
	written = pwrite(s->fd, s->piece, len, offset);
	if (written != (ssize_t)len)
		return written < 0 ? -errno : -ENOSPC;
	s->copied_bytes += len;
	/* Many dirty pages would make the kernel throttle the state's commits. */
	return sync_file_range(s->fd, offset, (off_t)len, SYNC_FILE_RANGE_WRITE_AND_WAIT) ? -errno :
											    0;
}

static int apply_part(struct cfs_shrink *s)
{
	struct cfs_records *part = &s->parts[s->n_applied++ % PARTS_MAX];
	const int rc = cfs_import_into(s->env, part->bytes, part->len);

	part->len = 0;
	return rc;
}

static void run_job(void *arg)
{
	struct cfs_shrink *s = arg;

	s->rc = s->env ? apply_part(s) : copy_piece(s);
}

static void *release(void *arg)
{
	struct cfs_shrink *s = arg;

	mdb_env_close(s->env);
	if (s->fd >= 0)
		close(s->fd);
	for (unsigned i = 0; i < PARTS_MAX; i++)
		free(s->parts[i].bytes);
	pthread_mutex_destroy(&s->lock);
	free(s);
	return nullptr;
}

/* ---- on the state's thread ---- */

/* Unmapping and freeing a large file takes long. */
static void release_if_unused(struct cfs_shrink *s)
{
	pthread_t thread;

	if (s->has_job || !s->has_ended)
		return;
	if (pthread_create(&thread, nullptr, release, s))
		release(s);
	else
		pthread_detach(thread);
}

static void job_done(void *arg)
{
	struct cfs_shrink *s = arg;

	s->has_job = false;
	release_if_unused(s);
}

static void close_image(struct cfs_shrink *s)
{
	pthread_mutex_lock(&s->lock);
	cfs_meta_image_close(s->image);
	s->image = nullptr;
	pthread_mutex_unlock(&s->lock);
}

void cfs_db_shrink_cancel(struct cfs_db *db)
{
	struct cfs_shrink *s = db->shrink;

	if (!s)
		return;
	db->shrink = nullptr;
	close_image(s);
	cfs_export_close(s->export);
	cfs_db_shrink_tidy(db->path);
	s->has_ended = true;
	release_if_unused(s);
}

bool cfs_db_can_shrink(const struct cfs_db *db)
{
	const struct cfs_meta_size size = cfs_db_size(db);

	return size.file_bytes >=
	       size.used_bytes + cfs_max(size.used_bytes / 2, (uint64_t)GAIN_BYTES_MIN);
}

int cfs_db_shrink_begin(struct cfs_db *db)
{
	struct cfs_shrink *s;
	struct paths copy;
	int rc;

	if (db->n_images || db->shrink)
		return -EBUSY;
	if (cfs_fs_free_bytes(db->path) < cfs_db_size(db).used_bytes / 8 * 9)
		return -ENOSPC;
	s = calloc(1, sizeof(*s));
	if (!s)
		return -ENOMEM;
	pthread_mutex_init(&s->lock, nullptr);
	name_copy(db->path, &copy);
	s->fd = open(copy.data, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	rc = s->fd < 0 ? -errno : cfs_db_image_open_compact(db, &s->image);
	rc = rc ?: cfs_export_open(db, &s->export);
	db->shrink = s;
	if (rc)
		cfs_db_shrink_cancel(db);
	else
		cfs_export_skip_scan(s->export);
	return rc;
}

/* Keys stay pending while there are few, because a key that changes again then costs nothing. */
static int collect_changes(struct cfs_shrink *s)
{
	const struct cfs_export_status status = cfs_export_status(s->export);
	const uint64_t n_waiting = s->n_filled - s->n_applied;
	const bool has_work = !s->env || n_waiting;

	if (status.overflowed)
		return -EOVERFLOW;
	if (n_waiting == PARTS_MAX || (has_work && status.pending_bytes < PART_BYTES))
		return 0;
	return cfs_export_changes(s->export, &s->parts[s->n_filled++ % PARTS_MAX], PART_BYTES);
}

/* Returns -EAGAIN if there is work for another job. */
static int advance(struct cfs_db *db, struct cfs_shrink *s)
{
	struct paths copy, live;
	int rc = s->rc;

	name_copy(db->path, &copy);
	name_files(db->path, "data.mdb", "lock.mdb", &live);
	if (!rc && s->image && s->copied_bytes == cfs_meta_image_bytes(s->image)) {
		close_image(s);
		rc = cfs_db_room_for_lock(copy.lock) ?: open_copy(db, copy.data, &s->env);
	}
	rc = rc ?: collect_changes(s);
	if (rc)
		return rc;
	if (!s->env || s->n_filled - s->n_applied > 1 || cfs_export_status(s->export).pending_bytes)
		return -EAGAIN;
	rc = apply_part(s) ?: rename(copy.data, live.data) ? -errno : 0;
	if (rc)
		return rc;
	(void)rename(copy.lock, live.lock); /* the next open initializes whichever it finds */
	s->env = cfs_db_exchange(db, s->env);
	return 0;
}

int cfs_db_shrink_step(struct cfs_db *db, struct cfs_clock *clock)
{
	struct cfs_shrink *s = db->shrink;
	int rc;

	if (!s || s->has_job)
		return s ? -EAGAIN : -ECANCELED;
	rc = advance(db, s);
	if (rc == -EAGAIN)
		s->has_job = !clock->ops->offload(clock, run_job, job_done, s);
	else
		cfs_db_shrink_cancel(db);
	return rc > 0 ? -rc : rc;
}
