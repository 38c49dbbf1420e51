/* SPDX-License-Identifier: MIT */
/* image.h - a consistent image of the state's LMDB file, read in place while entries are applied. */
#ifndef CFS_SERVER_META_DB_IMAGE_H
#define CFS_SERVER_META_DB_IMAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_clock;
struct cfs_db;
struct cfs_meta_image;

/* Sizes as of the last LMDB commit. */
struct cfs_meta_size {
	uint64_t file_bytes; /* of a plain image */
	uint64_t used_bytes; /* of a compact one: without free pages */
};

constexpr uint32_t CFS_SHRINK_STEP_BYTES = 4u << 20; /* that one step copies */

/* ../file.h describes these. They see the last commit. */
struct cfs_meta_size cfs_db_size(const struct cfs_db *db);
[[nodiscard]] int cfs_db_image_open(struct cfs_db *db, struct cfs_meta_image **ret_image);
[[nodiscard]] int cfs_db_image_open_compact(struct cfs_db *db, struct cfs_meta_image **ret_image);
bool cfs_db_can_shrink(const struct cfs_db *db);
[[nodiscard]] int cfs_db_shrink_begin(struct cfs_db *db);
[[nodiscard]] int cfs_db_shrink_step(struct cfs_db *db, struct cfs_clock *clock);

/* Accepts NULL. */
void cfs_meta_image_close(struct cfs_meta_image *image);
uint64_t cfs_meta_image_bytes(const struct cfs_meta_image *image);
/* Blocking; any thread. Free pages may differ between two reads. 0 or -errno. */
[[nodiscard]] int cfs_meta_image_read(struct cfs_meta_image *image, uint64_t off, uint8_t *buf,
				      size_t len);
/*
 * After the last read: compares the next 256 KiB of its pages with the state's digest. Blocking;
 * any thread. Returns -EAGAIN until all are done, and then 0, -EUCLEAN or another -errno.
 */
[[nodiscard]] int cfs_meta_image_verify(struct cfs_meta_image *image);

/* Frees enough of the space reserved for the closed state in @path to open it. 0 or -errno. */
[[nodiscard]] int cfs_meta_unreserve(const char *path);

#endif
