// SPDX-License-Identifier: MIT
/*
 * image.c - see image.h. The read transaction keeps every page of its commit intact, except for the
 * two meta pages, which are therefore saved. Pages are read from the file and never through the
 * map, so the map may grow meanwhile. Only the verification uses the map, under its lock.
 */
#include "server/meta/db/image.h"

#include "server/meta/db/copier.h"
#include "server/meta/db/env.h"

#include <stdlib.h>
#include <unistd.h>

#define META_PAGES 2UL

struct cfs_meta_image {
	struct cfs_db *db;
	struct cfs_copier *copier; /* NULL: a plain image, read from `fd` */
	MDB_txn *pin;
	struct cfs_digest_scan scan;
	uint64_t digest;
	bool has_digest;
	int fd;
	uint64_t bytes;
	size_t head_len;
	uint8_t head[];
};

/* Free pages at the end of the file may never have been written; they read as zeros. */
static int read_pages(int fd, uint64_t off, uint8_t *buf, size_t len)
{
	for (size_t got = 0; got < len;) {
		const ssize_t n = pread(fd, buf + got, len - got, (off_t)(off + got));

		if (n < 0)
			return -errno;
		if (!n) {
			memset(buf + got, 0, len - got);
			break;
		}
		got += (size_t)n;
	}
	return 0;
}

/* Frees @image on failure. */
static int pin(struct cfs_db *db, struct cfs_meta_image *image)
{
	const int rc = db->damaged ?
			       -EUCLEAN :
			       cfs_ms_db_err(mdb_txn_begin(db->env, NULL, MDB_RDONLY, &image->pin));

	if (rc) {
		free(image);
		return rc > 0 ? -EUCLEAN : rc;
	}
	cfs_db_shrink_cancel(db); /* it would replace the file, and has the only copier */
	image->db = db;
	image->digest = db->digest;
	image->has_digest = db->has_digest;
	db->n_images++;
	return 0;
}

struct cfs_meta_size cfs_db_size(const struct cfs_db *db)
{
	MDB_envinfo info;
	MDB_stat stat;

	CFS_ASSERT(!mdb_env_info(db->env, &info) && !mdb_env_stat(db->env, &stat));
	return (struct cfs_meta_size){
		.file_bytes = (info.me_last_pgno + 1) * stat.ms_psize,
		.used_bytes = stat.ms_psize * (META_PAGES + stat.ms_branch_pages +
					       stat.ms_leaf_pages + stat.ms_overflow_pages),
	};
}

int cfs_db_image_open_compact(struct cfs_db *db, struct cfs_meta_image **ret_image)
{
	struct cfs_meta_image *image;
	int rc;

	image = calloc(1, sizeof(*image));
	if (!image)
		return -ENOMEM;
	image->bytes = cfs_db_size(db).used_bytes;
	rc = pin(db, image);
	if (rc)
		return rc;
	rc = cfs_copier_start(db, image->bytes, &image->copier);
	if (rc)
		cfs_meta_image_close(image);
	else
		*ret_image = image;
	return rc;
}

int cfs_db_image_open(struct cfs_db *db, struct cfs_meta_image **ret_image)
{
	struct cfs_meta_image *image;
	MDB_envinfo info;
	MDB_stat stat;
	int fd, rc;

	if (mdb_env_info(db->env, &info) || mdb_env_stat(db->env, &stat) ||
	    mdb_env_get_fd(db->env, &fd))
		return -EIO;
	image = calloc(1, sizeof(*image) + META_PAGES * stat.ms_psize);
	if (!image)
		return -ENOMEM;
	image->fd = fd;
	image->bytes = (info.me_last_pgno + 1) * stat.ms_psize;
	image->head_len = META_PAGES * stat.ms_psize;
	rc = read_pages(fd, 0, image->head, image->head_len);
	if (rc) {
		free(image);
		return rc;
	}
	rc = pin(db, image);
	if (!rc)
		*ret_image = image;
	return rc;
}

void cfs_meta_image_close(struct cfs_meta_image *image)
{
	if (!image)
		return;
	image->db->n_images--;
	cfs_copier_free(image->copier);
	mdb_txn_abort(image->pin);
	free(image);
}

uint64_t cfs_meta_image_bytes(const struct cfs_meta_image *image)
{
	return image->bytes;
}

int cfs_meta_image_read(struct cfs_meta_image *image, uint64_t off, uint8_t *buf, size_t len)
{
	int rc;

	if (image->copier)
		return cfs_copier_read(image->copier, off, buf, len);
	rc = read_pages(image->fd, off, buf, len);
	if (off < image->head_len)
		memcpy(buf, image->head + off, cfs_min(len, image->head_len - off));
	return rc;
}

int cfs_meta_image_verify(struct cfs_meta_image *image)
{
	struct cfs_db *db = image->db;
	int rc;

	/* The copier of another image holds the lock for as long as that is being read. */
	if (pthread_mutex_trylock(&db->map_lock))
		return -EAGAIN;
	rc = cfs_digest_scan_step(&image->scan, image->pin, db->dbi);
	pthread_mutex_unlock(&db->map_lock);
	return !rc && image->has_digest && image->scan.sum != image->digest ? -EUCLEAN : rc;
}
