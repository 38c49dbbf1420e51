// SPDX-License-Identifier: MIT
/* stride.c - see stride.h. */
#include "base/stride.h"

bool cfs_stride_covers(const struct cfs_stride *s, uint64_t off, uint64_t end)
{
	return off >= s->off && end <= s->end &&
	       (cfs_stride_is_dense(s) || (off - s->off) % s->step + (end - off) <= s->len);
}

uint64_t cfs_stride_next(const struct cfs_stride *s, uint64_t off)
{
	const uint64_t from = off > s->off ? off : s->off, phase = (from - s->off) % s->step;
	const uint64_t next = phase < s->len ? from : from - phase + s->step;

	return next < s->end ? next : UINT64_MAX;
}

static uint64_t gcd(uint64_t a, uint64_t b)
{
	while (b) {
		const uint64_t rest = a % b;

		a = b;
		b = rest;
	}
	return a;
}

/* The distances between the starts of their records are all the same modulo the steps' gcd. */
bool cfs_strides_meet(const struct cfs_stride *a, const struct cfs_stride *b)
{
	const struct cfs_stride *first = a->off <= b->off ? a : b, *second = first == a ? b : a;
	uint64_t period, distance;

	if (cfs_stride_next(a, b->off) >= b->end || cfs_stride_next(b, a->off) >= a->end)
		return false;
	period = gcd(a->step, b->step);
	distance = (second->off - first->off) % period;
	return distance < first->len || distance + second->len > period;
}
