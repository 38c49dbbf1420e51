/* SPDX-License-Identifier: MIT */
/*
 * heap.h - returns free heap pages to the kernel. glibc does so only at the end of an arena, and
 * the holes that large buffers leave between long-lived allocations grow for hours.
 *
 * For daemons only: the library must leave its host's allocator alone.
 */
#ifndef CFS_BASE_HEAP_H
#define CFS_BASE_HEAP_H

#include <stdint.h>

/* Bounds the free memory at the end of each arena. Call it once. */
void cfs_heap_bound(void);
/* Return: the nanoseconds until the next call is due, from 5 to 30 s. */
uint64_t cfs_heap_trim(void);

#endif
