/* SPDX-License-Identifier: MIT */
/*
 * digest.h - the sum of the hashes of a state's records, and a scan that computes it.
 *
 * A write subtracts the record that it finds, and adds the new one. So a record that has once
 * changed without a write keeps the running digest and the scanned one apart, also after it has
 * been replaced or deleted.
 */
#ifndef CFS_SERVER_META_DB_DIGEST_H
#define CFS_SERVER_META_DB_DIGEST_H

#include "server/meta/db/keys.h"

#include <lmdb.h>
#include <stdbool.h>

/* Starts zeroed. */
struct cfs_digest_scan {
	struct cfs_key last; /* that it has read */
	uint64_t sum; /* up to that */
};

/* 0 for the record that stores the digest. */
uint64_t cfs_digest_of(const MDB_val *key, const MDB_val *value);
/* In LMDB's order. */
int cfs_digest_compare(const MDB_val *a, const MDB_val *b);
bool cfs_digest_has_scanned(const struct cfs_digest_scan *scan, const MDB_val *key);
/*
 * Reads the next 256 KiB of records. Returns -EAGAIN if there may be more, 0 at the end, -EUCLEAN
 * if the tree is out of order, or another -errno.
 */
[[nodiscard]] int cfs_digest_scan_step(struct cfs_digest_scan *scan, MDB_txn *txn, MDB_dbi dbi);
/* The same for about @bytes. It ends with the key @last, unless that is NULL. */
[[nodiscard]] int cfs_digest_scan_range(struct cfs_digest_scan *scan, MDB_txn *txn, MDB_dbi dbi,
					const MDB_val *last, size_t bytes);

#endif
