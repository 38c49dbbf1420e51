/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves of the table of locks that a mount grants by itself: random requests give what a model that keeps each byte says (conflicts, the first
 * lock in the way, neighbours merged), two kinds of locks do not see each other, and a full table refuses without changing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <string.h>

#include "base/base.h"
#include "base/rng.h"
#include "client/fs/lock/locktab.h"

#define BYTES 24u
#define OWNERS 3u

static void test_model(void **state)
{
	static uint8_t have[2][OWNERS][BYTES]; /* enum cfs_lock_kind, 0 none */
	struct cfs_locktab t = { 0 };
	struct cfs_rng r;

	(void)state;
	print_message("seed 5\n");
	cfs_rng_seed(&r, 5);
	for (unsigned step = 0; step < 50000; step++) {
		uint64_t start = cfs_rng_below(&r, BYTES);
		struct cfs_held_lock l = { .owner = cfs_rng_below(&r, OWNERS),
					   .start = start,
					   .end = start + cfs_rng_below(&r, BYTES - start),
					   .pid = step,
					   .space = (uint8_t)(1 + cfs_rng_below(&r, 2)),
					   .kind = (uint8_t)(1 + cfs_rng_below(&r, 3)) };
		const struct cfs_held_lock *other = cfs_locktab_conflict(&t, &l);
		uint8_t (*h)[BYTES] = have[l.space - 1];
		bool conflict = false;
		unsigned runs = 0;

		for (unsigned o = 0; o < OWNERS; o++)
			for (uint64_t b = l.start; b <= l.end && l.kind != CFS_LOCK_UNLOCK; b++)
				conflict |= o != l.owner && h[o][b] &&
					    (l.kind == CFS_LOCK_WRITE || h[o][b] == CFS_LOCK_WRITE);
		assert_int_equal(other != NULL, conflict);
		if (other) {
			assert_true(other->space == l.space && other->owner != l.owner &&
				    other->start <= l.end && other->end >= l.start);
			for (uint64_t b = other->start; b <= other->end; b++)
				assert_int_equal(h[other->owner][b], other->kind);
			continue;
		}
		assert_int_equal(cfs_locktab_set(&t, &l), 0);
		memset(&h[l.owner][l.start], l.kind == CFS_LOCK_UNLOCK ? 0 : l.kind,
		       l.end - l.start + 1);
		for (unsigned s = 0; s < 2; s++)
			for (unsigned o = 0; o < OWNERS; o++)
				for (unsigned b = 0; b < BYTES; b++)
					runs += have[s][o][b] &&
						(!b || have[s][o][b - 1] != have[s][o][b]);
		assert_int_equal(t.n, runs);
	}
	cfs_locktab_free(&t);
	assert_int_equal(t.n, 0);
}

static void test_full(void **state)
{
	struct cfs_held_lock l = { .owner = 1, .space = CFS_LOCK_POSIX, .kind = CFS_LOCK_WRITE },
			     other;
	struct cfs_locktab t = { 0 };
	int rc = 0;

	(void)state;
	while (!rc) {
		l.start = l.end = 10ull * t.n;
		rc = cfs_locktab_set(&t, &l);
	}
	assert_int_equal(rc, -ENOSPC);
	assert_int_equal(t.n, CFS_LOCKTAB_MAX - 1);
	other = l;
	other.owner = 2;
	assert_null(cfs_locktab_conflict(&t, &other));
	/* to the end of the file, over all of them */
	l = (struct cfs_held_lock){
		.owner = 1, .end = INT64_MAX, .space = CFS_LOCK_POSIX, .kind = CFS_LOCK_UNLOCK
	};
	assert_int_equal(cfs_locktab_set(&t, &l), -ENOSPC);
	cfs_locktab_free(&t);
	assert_int_equal(cfs_locktab_set(&t, &l), 0);
	assert_int_equal(t.n, 0);
	l.kind = CFS_LOCK_READ;
	assert_int_equal(cfs_locktab_set(&t, &l), 0);
	assert_int_equal(t.v[0].end, INT64_MAX);
	other.end = INT64_MAX;
	assert_ptr_equal(cfs_locktab_conflict(&t, &other), &t.v[0]);
	cfs_locktab_free(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_model),
					    cmocka_unit_test(test_full) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
