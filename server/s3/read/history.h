/* SPDX-License-Identifier: MIT */
/*
 * history.h - a set of the keys that were added in the last 12 hours. No I/O; one thread.
 *
 * It opens a table for each hour with keys, and when one is full. A table of 4 MiB holds 786,432
 * keys; after a quiet hour it has a sixteenth of that size. Beyond 16 tables, which is up to 12.5
 * million keys, it forgets the oldest. It errs for about 3 of 10^8 absent keys.
 */
#ifndef CFS_SERVER_S3_READ_HISTORY_H
#define CFS_SERVER_S3_READ_HISTORY_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_HISTORY_TABLES 16u

/* Starts zeroed. */
struct cfs_history {
	struct cfs_history_table *tables[CFS_HISTORY_TABLES]; /* the newest first */
};

/* @key is a hash. Without memory it is not added. */
void cfs_history_add(struct cfs_history *history, uint64_t key, uint64_t now_ns);
bool cfs_history_has(const struct cfs_history *history, uint64_t key, uint64_t now_ns);
void cfs_history_destroy(struct cfs_history *history);

#endif
