/* SPDX-License-Identifier: MIT */
/*
 * image.h - what a device holds, where each page has a name for its bytes: the same name, the same bytes. So a copy
 * costs only what differs, and nobody need look twice at what has not changed.
 */
#ifndef CFS_SELFTESTS_LIB_IMAGE_H
#define CFS_SELFTESTS_LIB_IMAGE_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_IMAGE_PAGE 4096u

struct cfs_image {
	uint64_t size;	/* bytes */
	uint8_t *bytes;
	uint64_t *name;	/* of each page; 0: zeros */
	bool loose;	/* its bytes may have changed without a word: names say nothing */
};

/* zeros */
void cfs_image_init(struct cfs_image *im, uint64_t size);
void cfs_image_fini(struct cfs_image *im);
/* both of one size */
void cfs_image_copy(struct cfs_image *to, const struct cfs_image *from);
/* bytes from elsewhere, as many as it has */
void cfs_image_set(struct cfs_image *im, const uint8_t *bytes);
/*
 * Where the caller writes these bytes, now. @id: stands for them, in whichever image they come to that place; 0: for
 * this time only
 */
uint8_t *cfs_image_change(struct cfs_image *im, uint64_t off, uint64_t len, uint64_t id);
/* all names of a range in one number */
uint64_t cfs_image_digest(const struct cfs_image *im, uint64_t off, uint64_t len);
/* one that was never used */
uint64_t cfs_image_id(void);

#endif
