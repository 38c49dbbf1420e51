// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * test_mirror_cost.c - rounds and reverts take as many pages beside a large volume as beside a small
 * one. A page examines a bounded number of keys.
 */
#include "selftests/unit/server/meta/mirror/mirror_test.h"

enum { STEP_ITEMS = 8, OWN_FILES = 40, FEW = 10, MANY = 40 };

struct pages {
	unsigned first_copy, later_round, resync, discard;
};

static unsigned names;

/* Each of its own files is followed by @others in another volume. */
static void fill(struct site *x, uint64_t dir, unsigned files, unsigned others)
{
	char name[16];

	for (unsigned i = 0; i < files * (1 + others); i++) {
		snprintf(name, sizeof(name), "%u", names++);
		state_file(&x->s, i % (1 + others) ? ROOT : dir, name);
	}
}

static unsigned count_round(struct site *from, struct site *to)
{
	unsigned pages = 0;

	assert_int_equal(round_begin(from, to), 0);
	while (round_step(from, to))
		pages++;
	round_finish(from, to);
	assert_int_equal(site_digest(to), site_digest(from));
	return pages;
}

static unsigned count_revert(struct site *x)
{
	uint64_t progress = CFS_UNDO_MORE;
	unsigned pages = 0;

	for (; progress != CFS_UNDO_DONE; pages++) {
		MUST(x, CFS_MIRROR_REVERT, .args.mirror.undo.progress = progress);
		assert_int_equal(site_page_error(x), 0);
		progress = cfs_get_le64(x->s.rep);
	}
	return pages;
}

static struct pages count_pages(unsigned others)
{
	struct site *a = site_new(0), *b = site_new(1);
	const uint64_t dir = state_mkdir(&a->s, a->root, "dir");
	struct pages pages;

	fill(a, dir, OWN_FILES, others);
	pages.first_copy = count_round(a, b);
	fill(a, state_mkdir(&a->s, dir, "new"), OWN_FILES, others);
	pages.later_round = count_round(a, b);

	fill(a, dir, 2, OWN_FILES * others / 2);
	MUST(a, CFS_MIRROR_ORDER, .args.mirror.order.set = CFS_ORDER_RESYNC);
	MUST(a, CFS_MIRROR_FREEZE);
	MUST(a, CFS_MIRROR_YIELD, .args.mirror.point.serial = site_end(a).base.serial,
	     .name = "diverged");
	pages.resync = count_revert(a);
	assert_int_equal(site_digest(a), site_digest(b));

	assert_int_equal(state_remove(&a->s, snapdir_of(a->root), "diverged", true), 0);
	MUST(a, CFS_MIRROR_DISCARD);
	pages.discard = count_revert(a);
	assert_int_equal(cfs_le64_to_cpu(state_attr(&a->s, a->root).size), 0);
	assert_true(state_gone(&a->s, dir));
	print_message("beside %u files for each: %u, %u, %u and %u pages\n", others,
		      pages.first_copy, pages.later_round, pages.resync, pages.discard);
	site_free(a);
	site_free(b);
	return pages;
}

/* The scan goes on until the list is ready, and gets further among the files of a smaller volume. */
static void other_volumes_cost_no_pages(UNUSED void **state)
{
	const struct pages few = count_pages(FEW), many = count_pages(MANY);

	assert_in_range(many.first_copy, 1, few.first_copy + 2);
	assert_in_range(many.later_round, 1, few.later_round + 2);
	assert_in_range(many.resync, 1, few.resync);
	assert_in_range(many.discard, 1, few.discard + 2);
}

/* A new leader has no list, and scans from the middle of a phase until it has one. */
static void a_round_survives_the_loss_of_its_list(UNUSED void **state)
{
	struct site *a = site_new(0), *b = site_new(1);

	fill(a, state_mkdir(&a->s, a->root, "dir"), OWN_FILES, FEW);
	assert_int_equal(round_begin(a, b), 0);
	for (unsigned page = 1; round_step(a, b); page++)
		if (page % 7 == 0)
			cfs_ms_created_forget(a->s.m);
	round_finish(a, b);
	assert_int_equal(site_digest(b), site_digest(a));
	site_free(a);
	site_free(b);
}

/* No name leads to a tree that is being removed, and its job may end before the walk begins. */
static void a_removal_that_ends_during_the_round_is_sent(UNUSED void **state)
{
	struct site *a = site_new(0), *b = site_new(1);

	fill(a, a->root, 1, OWN_FILES * FEW);
	fill(a, state_mkdir(&a->s, a->root, "dir"), 3, 0);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_REMOVE, .ino = a->root, .name = "dir"), 0);
	assert_int_equal(round_begin(a, b), 0);
	volume_settle(&a->s);
	round_finish(a, b);
	round_run(a, b);
	site_free(a);
	site_free(b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(other_volumes_cost_no_pages),
		cmocka_unit_test(a_round_survives_the_loss_of_its_list),
		cmocka_unit_test(a_removal_that_ends_during_the_round_is_sent),
	};

	state_entry_extents = STEP_ITEMS;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
