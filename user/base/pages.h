/* SPDX-License-Identifier: MIT */
/* pages.h - operations on anonymous memory that do not depend on the page size. */
#ifndef CFS_BASE_PAGES_H
#define CFS_BASE_PAGES_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Zeroes exactly these bytes of a private anonymous mapping, and frees the whole pages among them. */
static inline void cfs_pages_zero(uint8_t *bytes, size_t len)
{
	const size_t page = (size_t)getpagesize(), to_page = -(uintptr_t)bytes % page;
	const size_t head = to_page < len ? to_page : len, tail = (len - head) % page;

	memset(bytes, 0, head);
	madvise(bytes + head, len - head - tail, MADV_DONTNEED);
	memset(bytes + len - tail, 0, tail);
}

/* Frees the whole pages of an unregistered heap buffer. Its content is undefined afterwards. */
static inline void cfs_pages_discard(void *buffer, size_t len)
{
	const size_t page = (size_t)getpagesize(), head = -(uintptr_t)buffer % page;

	if (buffer && len >= head + page)
		madvise((uint8_t *)buffer + head, (len - head) / page * page, MADV_DONTNEED);
}

/* For a large buffer that is not needed again soon: free() alone may keep its pages in the arena. */
static inline void cfs_pages_free(void *buffer, size_t len)
{
	cfs_pages_discard(buffer, len);
	free(buffer);
}

#endif
