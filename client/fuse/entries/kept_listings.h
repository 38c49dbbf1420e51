/* SPDX-License-Identifier: MIT */
/*
 * kept_listings.h - the listings that the kernel keeps (docs/internals/kernel-caches.md).
 *
 * Only one open file of a directory at a time may use the kernel's copy. The kernel serializes the
 * calls on that file, so no late reply can reach a copy that has been checked. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_KEPT_LISTINGS_H
#define CFS_CLIENT_FUSE_KEPT_LISTINGS_H

#include <stdint.h>

#define CFS_KEPT_LISTINGS \
	65536u /* by inode hash; a directory that loses its slot is listed again */

struct cfs_client;
struct cfs_listed;
struct cfs_listing;
struct fuse_file_info;

/* All fields are atomic. The file that sets open_dir owns the others. */
struct cfs_kept_listing {
	uint64_t open_dir; /* 0 if no file uses the slot */
	uint64_t dir;
	uint64_t stamp; /* cfs_op_stamp() of everything in the copy; 0 if it must not be used */
	uint64_t until_ns; /* when the entries that came with it time out */
	uint64_t end_cookie; /* of the copy's last entry */
	uint64_t tail_bytes; /* in the copy's last page */
};

/* Sets the cache flags of the reply to OPENDIR. Returns NULL if the file bypasses the copy. */
struct cfs_kept_listing *cfs_kept_listing_open(struct cfs_client *c, uint64_t dir,
					       struct fuse_file_info *fi);
/* Call it for each entry of a reply. @kept may be NULL, here and below. */
void cfs_kept_listing_add(struct cfs_kept_listing *kept, uint64_t after_cookie,
			  const struct cfs_listed *item);
/* Call it inside the guard of a READDIR, before the reply. */
void cfs_kept_listing_fill(struct cfs_client *c, struct cfs_kept_listing *kept,
			   const struct cfs_listing *reply);
void cfs_kept_listing_close(struct cfs_kept_listing *kept);
/* Closes a file whose flags have not reached the kernel, which may thus have an old copy. */
void cfs_kept_listing_abandon(struct cfs_kept_listing *kept);

/* Drops the copy if an open file uses it. Any other copy is checked at the next open. */
void cfs_kept_listing_drop(struct cfs_client *c, uint64_t ino);
/* Does so for all directories, when a session's leases have lapsed. */
void cfs_kept_listings_drop_all(struct cfs_client *c);

#endif
