// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_mirror_tree.c - what a shard allows the members of a tree, whatever an agent asks. */
#include "selftests/unit/server/meta/mirror/mirror_test.h"

#define MEMBER(x, volume, what, ...) \
	CALL(&(x)->s, CFS_CONTROL_MIRROR, .ino = (volume), .args.mirror.verb = (what), __VA_ARGS__)

static struct site *a, *b;

static int setup(UNUSED void **state)
{
	state_log_version = CFS_LOG_VERSION;
	a = site_new(0);
	b = site_new(1);
	site_undo(a, CFS_MIRROR_REMOVE);
	MUST(a, CFS_MIRROR_ADD, .args.mirror.add.id = 7, .args.mirror.add.self = 10,
	     .args.mirror.add.move = CFS_MIRROR_TOP, .name = "{}");
	assert_int_equal(VERB(a, CFS_MIRROR_CLAIM, .args.mirror.claim.peer = 11), EPROTONOSUPPORT);
	MUST(a, CFS_MIRROR_CLAIM, .args.mirror.claim.peer = 11, .args.mirror.claim.knows_trees = 1);
	MUST(b, CFS_MIRROR_BRANCH);
	return 0;
}

static int teardown(UNUSED void **state)
{
	site_free(a);
	site_free(b);
	return 0;
}

static uint64_t add_member(struct site *x, const char *name, uint64_t id)
{
	uint64_t root = 0;

	assert_int_equal(CALL(&x->s, CFS_CONTROL_NEW_VOLUME, .ino = x->root, .name = name), 0);
	assert_int_equal(state_lookup(&x->s, x->root, name, &root), 0);
	assert_int_equal(MEMBER(x, root, CFS_MIRROR_JOIN,
				.args.mirror.join = { .tree = x->root,
						      .id = id,
						      .side = x == b,
						      .flags = x == b ? CFS_JOIN_REPLICA : 0 }),
			 0);
	return root;
}

/* Zeros if it is not listed. */
static struct cfs_tree_item listed(struct site *x, uint64_t root)
{
	struct cfs_tree_item item = { .root = 0 };
	const size_t head = offsetof(struct cfs_tree_rep, items);

	assert_int_equal(CALL(&x->s, CFS_QUERY_MIRROR_MEMBERS, .ino = ROOT,
			      .args.mirror_members = { .tree = x->root, .cursor = root }),
			 0);
	if (x->s.rep_len > head)
		cfs_words_convert(&item, x->s.rep + head, sizeof(item));
	return item.root == root ? item : (struct cfs_tree_item){ .root = 0 };
}

static void undo_member(struct site *x, uint64_t root, enum cfs_mirror_verb verb)
{
	const uint64_t top = x->root;

	x->root = root;
	site_undo(x, verb);
	x->root = top;
}

static void only_a_removal_leaves_a_record(UNUSED void **state)
{
	const uint64_t ann = add_member(a, "ann", 1), bob = add_member(a, "bob", 2);

	assert_int_equal(MEMBER(a, ann, CFS_MIRROR_FORGET), EBUSY);
	assert_int_equal(state_remove(&a->s, a->root, "ann", true), 0);
	assert_int_equal(listed(a, ann).id, 1);
	assert_int_equal(listed(a, ann).role, 0);
	undo_member(a, bob, CFS_MIRROR_REMOVE);
	assert_int_equal(state_remove(&a->s, a->root, "bob", true), 0);
	assert_int_equal(listed(a, bob).id, 0);
	state_check(&a->s);
	assert_int_equal(MEMBER(a, ann, CFS_MIRROR_FORGET), 0);
	assert_int_equal(listed(a, ann).id, 0);
}

static void a_replica_with_snapshots_is_not_emptied(UNUSED void **state)
{
	const uint64_t ann = add_member(b, "ann", 1);

	assert_int_equal(state_remove(&b->s, b->root, "ann", true), EBUSY);
	volume_snapshot(&b->s, ann, "kept");
	assert_int_equal(MEMBER(b, ann, CFS_MIRROR_DISCARD), ENOTEMPTY);
	assert_int_equal(state_remove(&b->s, snapdir_of(ann), "kept", true), 0);
	assert_int_equal(MEMBER(b, ann, CFS_MIRROR_DISCARD), 0);
	undo_member(b, ann, CFS_MIRROR_REVERT);
	assert_int_equal(state_remove(&b->s, b->root, "ann", true), 0);
	assert_int_equal(listed(b, ann).id, 0);
	volume_settle(&b->s);
}

static void the_rounds_of_a_top_leave_its_volumes_alone(UNUSED void **state)
{
	const uint64_t ann = add_member(a, "ann", 1), bob = add_member(b, "bob", 2);
	const uint64_t dir = state_mkdir(&a->s, a->root, "plain");
	uint64_t found = 0;

	assert_int_equal(state_rename(&a->s, a->root, "ann", dir, "ann", 0), EXDEV);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_NEW_VOLUME, .ino = dir, .name = "deep"),
			 EMEDIUMTYPE);
	assert_int_equal(round_begin(a, b), 0);
	assert_int_equal(state_lookup(&b->s, b->root, "bob", &found), 0);
	assert_int_equal(found, bob);
	assert_int_equal(CALL(&b->s, CFS_CONTROL_NEW_VOLUME, .ino = b->root, .name = "ann"), EBUSY);
	round_finish(a, b);
	assert_int_equal(state_lookup(&b->s, b->root, "plain", &found), 0);
	assert_int_equal(state_lookup(&b->s, b->root, "bob", &found), 0);
	assert_int_equal(state_lookup(&b->s, b->root, "ann", &found), ENOENT);
	assert_int_equal(state_remove(&b->s, b->root, "plain", true), EROFS);
	state_file(&a->s, ann, "file");
	assert_int_equal(listed(a, a->root).flags, 0);
}

static void members_take_no_place_of_other_ends(UNUSED void **state)
{
	const uint64_t other = state_mkdir(&a->s, ROOT, "other");
	char name[16];

	for (unsigned i = 1; i <= CFS_MIRRORS_MAX; i++) {
		snprintf(name, sizeof(name), "%u", i);
		add_member(a, name, i);
	}
	assert_int_equal(CALL(&a->s, CFS_CONTROL_VOLUME, .ino = other), 0);
	assert_int_equal(MEMBER(a, other, CFS_MIRROR_ADD, .args.mirror.add = { .id = 8, .self = 8 },
				.name = "{}"),
			 0);
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_MIRROR), 2);
	assert_int_equal(MEMBER(a, other, CFS_MIRROR_ORDER,
				.args.mirror.order.set = CFS_ORDER_MEMBER),
			 EINVAL);
}

static void level_4_has_no_trees(UNUSED void **state)
{
	state_log_version = CFS_LOG_VERSION_LEVEL_4;
	a = site_new(0);
	b = site_new(1);
	assert_int_equal(VERB(b, CFS_MIRROR_BRANCH), EINVAL);
	site_undo(a, CFS_MIRROR_REMOVE);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_NEW_VOLUME, .ino = a->root, .name = "ann"), 0);
	assert_int_equal(VERB(a, CFS_MIRROR_ADD,
			      .args.mirror.add = { .move = CFS_MIRROR_TOP, .id = 7, .self = 10 },
			      .name = "{}"),
			 EXDEV);
	assert_int_equal(VERB(a, CFS_MIRROR_JOIN, .args.mirror.join = { .tree = ROOT, .id = 1 }),
			 EINVAL);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_removal_leaves_a_record),
		TEST(a_replica_with_snapshots_is_not_emptied),
		TEST(the_rounds_of_a_top_leave_its_volumes_alone),
		TEST(members_take_no_place_of_other_ends),
		cmocka_unit_test_teardown(level_4_has_no_trees, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
