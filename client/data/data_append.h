/* SPDX-License-Identifier: MIT */
/* data_append.h - the data path's support for appends that the kernel splits or does not mark. */
#ifndef CFS_CLIENT_DATA_APPEND_H
#define CFS_CLIENT_DATA_APPEND_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_data;

/* Further flags of cfs_data_write(). A write with either takes the exclusive lease. */
enum {
	CFS_DATA_AT_END = 0x100, /* fail with -EAGAIN unless the offset is the end of the file */
	CFS_DATA_MORE = 0x200, /* the system call continues in another write: delay recalls */
};

/* The size of a file under the exclusive lease. False without that lease. Sends no request. */
bool cfs_data_exclusive_size(struct cfs_data *d, uint64_t *ret_size);

/* The rest is for the data path, which holds d->lock. Waiting drops it. */

/* A write of @size bytes, which the kernel sent for @kernel_off, was placed at @off. */
void cfs_data_placed(struct cfs_data *d, uint64_t kernel_off, uint64_t off, uint64_t size,
		     unsigned how);

/* Recalls wait for the next piece of a split append from now on. */
void cfs_data_expect_piece(struct cfs_data *d);

/* Whether the rest of a split append is expected. A recall admits it in its first 16 rounds. */
bool cfs_data_append_pending(const struct cfs_data *d);

/* One round of a recall waits up to 250 ms for it, or 6 s on a persistent mount. */
void cfs_data_await_append(struct cfs_data *d);

#endif
