/* SPDX-License-Identifier: MIT */
/* recalled_read.h - lets a recall end a read's wait for a target that does not answer. */
#ifndef CFS_CLIENT_CORE_RECALLED_READ_H
#define CFS_CLIENT_CORE_RECALLED_READ_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;

typedef bool cfs_is_recalled_fn(struct cfs_client *c, uint64_t ino);

/* The calling thread now fetches the data of @ino. With NULL for @is_recalled, it has finished. */
void cfs_fetch_yields_to(struct cfs_client *c, cfs_is_recalled_fn *is_recalled, uint64_t ino);

#endif
