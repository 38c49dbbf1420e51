/* SPDX-License-Identifier: MIT */
/*
 * expiry.h - the kernel's pages have no timeout, and are read without asking the client. So those
 * of open files are dropped when their session's deadline passes: the leader may then evict it.
 */
#ifndef CFS_CLIENT_DATA_PAGES_EXPIRY_H
#define CFS_CLIENT_DATA_PAGES_EXPIRY_H

#include <stdint.h>

struct cfs_client;

/* Starts the invalidations for one metadata shard, and waits for none. */
void cfs_data_expire_pages(struct cfs_client *c, uint32_t mds);

#endif
