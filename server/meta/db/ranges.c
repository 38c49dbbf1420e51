// SPDX-License-Identifier: MIT
/* ranges.c - see ranges.h. */
#include "server/meta/db/ranges.h"

#include "base/limit.h"
#include "server/meta/db/db.h"
#include "server/meta/db/digest.h"

#include <stdlib.h>

CFS_LIMIT(RANGE_BYTES, 16 * CFS_KIB, 256); /* one is divided when it has grown to twice that */
CFS_LIMIT(READS_ENOUGH, 256u, 1); /* in one check, like the next */
CFS_LIMIT(PIECES_MAX, 256u, 1);
#define RANGES_MIN 64u

struct cfs_range_sum {
	uint64_t sum;
	uint64_t serial; /* of the check that has last read it */
	uint16_t len;
	uint8_t last[]; /* its highest key */
};

static MDB_val last_of(struct cfs_range_sum *range)
{
	return (MDB_val){ range->len, range->last };
}

static size_t find(const struct cfs_ranges *ranges, const MDB_val *key)
{
	size_t low = 0, high = ranges->n - 1;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const MDB_val last = last_of(ranges->of[middle]);

		if (cfs_digest_compare(&last, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static int insert(struct cfs_ranges *ranges, size_t index, const struct cfs_digest_scan *scan)
{
	struct cfs_range_sum *range;

	if (ranges->n == ranges->capacity) {
		const size_t capacity = cfs_max(2 * ranges->capacity, (size_t)RANGES_MIN);
		struct cfs_range_sum **more =
			reallocarray(ranges->of, capacity, sizeof(struct cfs_range_sum *));

		if (!more)
			return -ENOMEM;
		ranges->of = more;
		ranges->capacity = capacity;
	}
	range = malloc(sizeof(*range) + scan->last.len);
	if (!range)
		return -ENOMEM;
	*range = (struct cfs_range_sum){ .sum = scan->sum, .len = (uint16_t)scan->last.len };
	memcpy(range->last, scan->last.b, scan->last.len);
	memmove(ranges->of + index + 1, ranges->of + index,
		(ranges->n++ - index) * sizeof(struct cfs_range_sum *));
	ranges->of[index] = range;
	return 0;
}

void cfs_ranges_add(struct cfs_ranges *ranges, const MDB_val *key, uint64_t change)
{
	if (ranges->n)
		ranges->of[find(ranges, key)]->sum += change;
}

void cfs_ranges_forget(struct cfs_ranges *ranges)
{
	for (size_t i = 0; i < ranges->n; i++)
		free(ranges->of[i]);
	free(ranges->of);
	*ranges = (struct cfs_ranges){ .n = 0 };
}

/* ---- checking ---- */

/* -EAGAIN: the range has more than @bytes, and @ret_scan has read that many. */
static int read_range(struct cfs_tx *t, size_t index, size_t bytes,
		      struct cfs_digest_scan *ret_scan)
{
	struct cfs_ranges *ranges = t->checked;
	struct cfs_range_sum *range = ranges->of[index];
	const MDB_val last = last_of(range);
	int rc;

	*ret_scan = (struct cfs_digest_scan){ .sum = 0 };
	if (index)
		cfs_key_add_bytes(&ret_scan->last, ranges->of[index - 1]->last,
				  ranges->of[index - 1]->len);
	rc = cfs_digest_scan_range(ret_scan, t->txn, t->dbi, index + 1 < ranges->n ? &last : NULL,
				   bytes);
	return rc ?: ret_scan->sum == range->sum ? 0 : -EUCLEAN;
}

/* Takes pieces from the start of the rest, until that is small enough to be compared. */
static int divide(struct cfs_tx *t)
{
	struct cfs_ranges *ranges = t->checked;
	struct cfs_digest_scan piece;
	int rc;

	while ((rc = read_range(t, ranges->rest, RANGE_BYTES, &piece)) == -EAGAIN &&
	       ranges->pieces++ < PIECES_MAX) {
		ranges->of[ranges->rest]->sum -= piece.sum;
		if (insert(ranges, ranges->rest++, &piece))
			return -ENOMEM;
	}
	ranges->is_dividing = rc == -EAGAIN;
	return rc;
}

/* Deletions leave empty ranges behind. */
static bool are_too_many(const struct cfs_tx *t, const struct cfs_ranges *ranges)
{
	MDB_stat stat;

	return !mdb_stat(t->txn, t->dbi, &stat) &&
	       ranges->n > RANGES_MIN + 4 * (stat.ms_leaf_pages + stat.ms_overflow_pages) *
						stat.ms_psize / RANGE_BYTES;
}

void cfs_ranges_begin_check(struct cfs_tx *t, struct cfs_ranges *ranges, uint64_t digest)
{
	if (are_too_many(t, ranges))
		cfs_ranges_forget(ranges);
	t->checked = ranges;
	ranges->serial++;
	ranges->reads = ranges->pieces = 0;
	ranges->status =
		ranges->n ? 0 : insert(ranges, 0, &(struct cfs_digest_scan){ .sum = digest });
	if (!ranges->status && ranges->is_dividing)
		ranges->status = divide(t);
}

/* Returns with *index at the last piece of that range. */
static int check_range(struct cfs_tx *t, size_t *index)
{
	struct cfs_ranges *ranges = t->checked;
	const size_t first = *index;
	struct cfs_digest_scan scan;
	int rc;

	if (ranges->of[first]->serial == ranges->serial)
		return 0;
	ranges->reads++;
	rc = read_range(t, first, 2 * RANGE_BYTES, &scan);
	if (rc == -EAGAIN) {
		ranges->rest = first;
		rc = divide(t);
		*index = ranges->rest;
	}
	for (size_t i = first; !rc && i <= *index; i++)
		ranges->of[i]->serial = ranges->serial;
	return rc;
}

int cfs_ranges_check(struct cfs_tx *t, const MDB_val *first, const MDB_val *last)
{
	struct cfs_ranges *ranges = t->checked;

	if (!ranges || ranges->status)
		return ranges ? ranges->status : 0;
	for (size_t i = first ? find(ranges, first) : 0; i < ranges->n && !ranges->status; i++) {
		MDB_val end;

		ranges->status = check_range(t, &i);
		end = last_of(ranges->of[i]);
		if (last && cfs_digest_compare(last, &end) <= 0)
			break;
	}
	return ranges->status;
}

bool cfs_ranges_is_spent(const struct cfs_tx *t)
{
	return t->checked && t->checked->reads >= READS_ENOUGH;
}

int cfs_ranges_end_check(struct cfs_tx *t)
{
	const int rc = t->checked ? t->checked->status : 0;

	if (rc && rc != -EAGAIN)
		cfs_ranges_forget(t->checked);
	t->checked = NULL;
	return rc;
}
