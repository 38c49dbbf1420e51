/* SPDX-License-Identifier: MIT */
/*
 * ranges.h - the digest, divided in memory into sums over ranges of about 16 KiB of records, so that
 * a read can be checked at once (docs/internals/deletion.md, "Checked reads").
 *
 * The first check begins with one range, whose sum is the digest. A range that is too large is
 * divided from its start. Its pieces prove nothing until the rest matches what is left of its sum.
 */
#ifndef CFS_SERVER_META_DB_RANGES_H
#define CFS_SERVER_META_DB_RANGES_H

#include <lmdb.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_range_sum;
struct cfs_tx;

/* Starts zeroed. */
struct cfs_ranges {
	struct cfs_range_sum **of; /* in the order of their keys; the last has no end */
	size_t n, capacity;
	bool is_dividing;
	size_t rest; /* the index of what is left to divide */
	uint64_t serial; /* of the latest check */
	uint32_t reads, pieces; /* the ranges that it has needed, and made */
	int status; /* its first failure */
};

/* After a write. @change is that of the digest. */
void cfs_ranges_add(struct cfs_ranges *ranges, const MDB_val *key, uint64_t change);
/* Frees them. The next check begins anew. */
void cfs_ranges_forget(struct cfs_ranges *ranges);

/* Until the end, the transaction's reads are checked. @digest is that of what it shows. */
void cfs_ranges_begin_check(struct cfs_tx *t, struct cfs_ranges *ranges, uint64_t digest);
/*
 * For a read that depends on all keys from @first to @last; NULL stands for no limit. Returns 0 or
 * the first failure of the check, and at once outside of one.
 */
[[nodiscard]] int cfs_ranges_check(struct cfs_tx *t, const MDB_val *first, const MDB_val *last);
/* Whether the check has read enough for one request. */
bool cfs_ranges_is_spent(const struct cfs_tx *t);
/* Returns 0; -EAGAIN while a range is being divided; -EUCLEAN for a wrong sum; or another -errno. */
[[nodiscard]] int cfs_ranges_end_check(struct cfs_tx *t);

#endif
