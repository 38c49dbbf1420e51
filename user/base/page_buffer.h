/* SPDX-License-Identifier: MIT */
/*
 * page_buffer.h - short-lived buffers for direct I/O. Before version 2.38, glibc's aligned_alloc()
 * does not reuse freed blocks of the same size, so the heap grows by hundreds of them.
 */
#ifndef CFS_BASE_PAGE_BUFFER_H
#define CFS_BASE_PAGE_BUFFER_H

#include <stddef.h>
#include <stdint.h>

/* Aligned to 4096 bytes, and not zeroed. NULL if out of memory. */
uint8_t *cfs_page_buffer_new(size_t bytes);
/* Accepts NULL. */
void cfs_page_buffer_free(uint8_t *buffer);

#endif
