/* SPDX-License-Identifier: MIT */
/*
 * stored.h - the inodes whose attributes the application may hold, by the lease that covers them.
 *
 * The end of a directory's lease names no inodes, and the metadata cache may have evicted them, so
 * this table says what to invalidate. A record lasts until its deadline. Thread-safe.
 */
#ifndef CFS_LIB_STORED_H
#define CFS_LIB_STORED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_client;
struct cfs_stored;

int cfs_stored_create(size_t max_records, struct cfs_stored **ret_stored);
void cfs_stored_destroy(struct cfs_stored *stored);

/* Inside a guard. False if the table is full, and the attributes must not be cached. */
bool cfs_stored_add(struct cfs_stored *stored, uint64_t lease_ino, uint64_t ino, uint64_t until_ns);

/* Removes the records of a lease, or all if @lease_ino is 0, and calls @recall for each. */
void cfs_stored_recall(struct cfs_stored *stored, uint64_t lease_ino,
		       void (*recall)(struct cfs_client *c, uint64_t ino), struct cfs_client *c);

#endif
