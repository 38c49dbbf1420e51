// SPDX-License-Identifier: MIT
/* lane: gate */
/* Two digests name exactly the objects in which they differ, or say that these are too many. */
#include "placement/digest.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TRIALS 1000u

static struct cfs_digest_entry entry_of(uint64_t number)
{
	return (struct cfs_digest_entry){ { cfs_cpu_to_le64(1000 + number % 3),
					    cfs_cpu_to_le64(number) },
					  1 + (uint32_t)(number % 5) * (CFS_OBJECT_MAX - 1) / 4 };
}

/* Returns in how many trials the difference could not be read. */
static unsigned count_failures(unsigned differences)
{
	struct cfs_digest_entry found[CFS_DIGEST_CELLS];
	struct cfs_digest common = { 0 };
	uint64_t next = 1;
	unsigned failures = 0;

	for (; next < 10000; next++) {
		const struct cfs_digest_entry entry = entry_of(next);

		cfs_digest_change(&common, &entry, true);
	}
	for (unsigned trial = 0; trial < TRIALS; trial++, next += differences) {
		struct cfs_digest sides[2] = { common, common };
		bool seen[CFS_DIGEST_CELLS] = { false };
		int count;

		for (unsigned i = 0; i < differences; i++) {
			const struct cfs_digest_entry entry = entry_of(next + i);

			cfs_digest_change(&sides[i % 2], &entry, true);
		}
		count = cfs_digest_difference(&sides[0], &sides[1], found);
		failures += count == -E2BIG;
		assert_true(count == -E2BIG || count == (int)differences);
		for (int i = 0; i < count; i++) {
			const uint64_t number = cfs_le64_to_cpu(found[i].oid.seq);

			assert_true(number - next < differences && !seen[number - next]);
			assert_int_equal(found[i].oid.owner, entry_of(number).oid.owner);
			assert_int_equal(found[i].len, entry_of(number).len);
			seen[number - next] = true;
		}
	}
	return failures;
}

static void differences_are_named(void **state)
{
	(void)state;
	assert_int_equal(count_failures(0), 0);
	assert_int_equal(count_failures(10), 0);
	assert_in_range(count_failures(40), 0, 3);
	assert_in_range(count_failures(80), 0, 20);
	assert_int_equal(count_failures(200), TRIALS);
}

static void damaged_digest_is_refused(void **state)
{
	const struct cfs_digest_entry entry = entry_of(1);
	struct cfs_digest_entry found[CFS_DIGEST_CELLS];
	struct cfs_digest sound = { 0 }, damaged;

	(void)state;
	cfs_digest_change(&sound, &entry, true);
	for (unsigned i = 0; i < CFS_DIGEST_CELLS; i++) {
		damaged = sound;
		damaged.cells[i].tail ^= cfs_cpu_to_le64(UINT64_C(1) << i % 64);
		assert_int_equal(cfs_digest_difference(&sound, &damaged, found), -E2BIG);
		/* An object that is left in only some of its cells is read out again and again. */
		damaged.cells[i] = (struct cfs_digest_cell){ 0 };
		assert_int_equal(cfs_digest_difference(&sound, &damaged, found),
				 sound.cells[i].tail ? -E2BIG : 0);
	}
}

static struct cfs_oid in_group(uint64_t pg)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(1000),
				 cfs_cpu_to_le64(pg << CFS_OID_PG_SHIFT | 1) };
}

static void fragments_are_kept_by_slot(void **state)
{
	const uint32_t pg = cfs_pg_make(CFS_POOL_EC_2_1, 7);
	const struct cfs_oid object = in_group(pg);
	struct cfs_digests *digests = cfs_digests_new(&(struct cfs_map){ 0 });
	struct cfs_digest_entry found[CFS_DIGEST_CELLS];
	struct cfs_digest by_slot[3];

	(void)state;
	for (uint32_t slot = 0; slot < 2; slot++) {
		const struct cfs_oid fragment = cfs_oid_stored(&object, slot);

		cfs_digests_change(digests, &fragment, 512, true);
	}
	for (uint32_t slot = 0; slot < 3; slot++)
		assert_int_equal(cfs_digests_get(digests, pg, slot, &by_slot[slot]), 0);
	assert_int_equal(cfs_digest_difference(&by_slot[0], &by_slot[1], found), 0);
	assert_int_equal(cfs_digest_difference(&by_slot[0], &by_slot[2], found), 1);
	assert_memory_equal(&found[0].oid, &object, sizeof(object));
	cfs_digests_free(digests);
}

/* A group that has once been left out must not get a digest of only its later objects. */
static void groups_beyond_the_limit_have_none(void **state)
{
	const struct cfs_oid first = in_group(0), extra = in_group(CFS_DIGESTS_MAX);
	struct cfs_digests *digests = cfs_digests_new(&(struct cfs_map){ 0 });
	const struct cfs_oid fragment = cfs_oid_stored(&extra, 0);
	struct cfs_digest digest;

	(void)state;
	for (uint32_t pg = 0; pg < CFS_DIGESTS_MAX; pg++) {
		const struct cfs_oid oid = in_group(pg);

		cfs_digests_change(digests, &oid, 512, true);
	}
	cfs_digests_change(digests, &fragment, 512, true);
	cfs_digests_change(digests, &first, 512, false);
	cfs_digests_change(digests, &fragment, 512, false);
	assert_int_equal(cfs_digests_get(digests, CFS_DIGESTS_MAX, 0, &digest), -ENODATA);
	assert_int_equal(cfs_digests_get(digests, 1, 0, &digest), 0);
	cfs_digests_free(digests);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(differences_are_named),
		cmocka_unit_test(damaged_digest_is_refused),
		cmocka_unit_test(fragments_are_kept_by_slot),
		cmocka_unit_test(groups_beyond_the_limit_have_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
