/* SPDX-License-Identifier: MIT */
/* image.c - see image.h. State: struct cfs_image, the caller's; one thread. */
#include "selftests/lib/c/image.h"

#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "base/hash.h"

static uint64_t pages_of(const struct cfs_image *im)
{
	return (im->size + CFS_IMAGE_PAGE - 1) / CFS_IMAGE_PAGE;
}

uint64_t cfs_image_id(void)
{
	static uint64_t last;

	return ++last;
}

void cfs_image_init(struct cfs_image *im, uint64_t size)
{
	*im = (struct cfs_image){ .size = size, .bytes = calloc(1, size) };
	im->name = calloc(pages_of(im), sizeof(*im->name));
	CFS_ASSERT(im->bytes && im->name);
}

void cfs_image_fini(struct cfs_image *im)
{
	free(im->bytes);
	free(im->name);
	*im = (struct cfs_image){ 0 };
}

void cfs_image_copy(struct cfs_image *to, const struct cfs_image *from)
{
	CFS_ASSERT(to->size == from->size);
	if (to == from)
		return;
	if (to->loose || from->loose) {
		cfs_image_set(to, from->bytes);
		return;
	}
	for (uint64_t i = 0, n = pages_of(to); i < n; i++) {
		uint64_t at = i * CFS_IMAGE_PAGE;

		if (to->name[i] == from->name[i])
			continue;
		memcpy(to->bytes + at, from->bytes + at, cfs_min(CFS_IMAGE_PAGE, to->size - at));
		to->name[i] = from->name[i];
	}
}

void cfs_image_set(struct cfs_image *im, const uint8_t *bytes)
{
	memcpy(cfs_image_change(im, 0, im->size, 0), bytes, im->size);
}

uint8_t *cfs_image_change(struct cfs_image *im, uint64_t off, uint64_t len, uint64_t id)
{
	CFS_ASSERT(off + len <= im->size);
	id = id ? id : cfs_image_id();
	for (uint64_t i = off / CFS_IMAGE_PAGE; i * CFS_IMAGE_PAGE < off + len; i++) {
		uint64_t start = i * CFS_IMAGE_PAGE, end = cfs_min(start + CFS_IMAGE_PAGE, im->size);
		uint64_t from = cfs_max(start, off), to = cfs_min(end, off + len), name = cfs_hash_u64(id);

		if (from > start || to < end) /* what it was, and what has become of it */
			name = cfs_hash_u64(im->name[i] ^ cfs_hash_u64(name + (from - start) * CFS_IMAGE_PAGE + (to - from)));
		im->name[i] = name;
	}
	return im->bytes + off;
}

uint64_t cfs_image_digest(const struct cfs_image *im, uint64_t off, uint64_t len)
{
	uint64_t sum = len;

	CFS_ASSERT(!im->loose && off + len <= im->size);
	for (uint64_t i = off / CFS_IMAGE_PAGE; i * CFS_IMAGE_PAGE < off + len; i++)
		sum = cfs_hash_u64(sum ^ im->name[i]);
	return sum;
}
