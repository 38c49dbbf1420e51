/* SPDX-License-Identifier: MIT */
/* stride.h - regularly spaced ranges of a file, such as the records of one MPI rank. */
#ifndef CFS_BASE_STRIDE_H
#define CFS_BASE_STRIDE_H

#include <stdbool.h>
#include <stdint.h>

/* The bytes x of [off, end) with (x - off) % step < len. No member exceeds INT64_MAX. */
struct cfs_stride {
	uint64_t off, end;
	uint64_t len, step; /* 0 < len <= step */
};

static inline bool cfs_stride_is_dense(const struct cfs_stride *s)
{
	return s->len == s->step;
}

/* Has it all of [off, end), which is not empty? */
bool cfs_stride_covers(const struct cfs_stride *s, uint64_t off, uint64_t end);
/* Its first byte at or after @off, or UINT64_MAX. */
uint64_t cfs_stride_next(const struct cfs_stride *s, uint64_t off);
/* False only if they have no byte in common. With different steps it may ignore their ends. */
bool cfs_strides_meet(const struct cfs_stride *a, const struct cfs_stride *b);

#endif
