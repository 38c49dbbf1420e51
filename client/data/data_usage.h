/* SPDX-License-Identifier: MIT */
/* data_usage.h - how much of one file this client holds. Thread-safe; it makes no request. */
#ifndef CFS_CLIENT_DATA_USAGE_H
#define CFS_CLIENT_DATA_USAGE_H

#include <stdint.h>

struct cfs_client;

struct cfs_data_usage {
	uint64_t cached_bytes, dirty_bytes;
};
struct cfs_data_usage cfs_data_usage(struct cfs_client *c, uint64_t ino);

#endif
