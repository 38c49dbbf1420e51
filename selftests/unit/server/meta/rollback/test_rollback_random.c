// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * After random changes in and around a tree, a rollback gives the snapshot's names, data, attributes
 * and hard links, and leaves the rest of the volume alone. A second one changes nothing, and the
 * backup undoes the first. Steps are small, and some actions are lost.
 */
#include "selftests/lib/c/lane.h"
#include "selftests/unit/server/meta/rollback/rollback_test.h"

#include <linux/fs.h>

#include "selftests/lib/c/search_seed.h"

static const char *const names[] = { "a", "b", "c", "d", "e" };
enum { NAMES = CFS_ARRAY_SIZE(names), FILES_MAX = 1024 };

static struct state s;
static struct run run;
static uint64_t seed, objects, top, outside;

static uint32_t pick(uint32_t n)
{
	return (uint32_t)(cfs_hash_u64(++seed) % n);
}

static uint32_t mode_of(uint64_t ino)
{
	return cfs_le32_to_cpu(state_attr(&s, ino).mode);
}

static uint64_t pick_dir(void)
{
	uint64_t dir = pick(8) ? top : outside;

	for (unsigned left = pick(6); left; left--) {
		const uint64_t child = child_of(&s, dir, names[pick(NAMES)]);

		dir = child && S_ISDIR(mode_of(child)) ? child : dir;
	}
	return dir;
}

static void write_data(uint64_t ino)
{
	const uint64_t size = cfs_le64_to_cpu(state_attr(&s, ino).size);

	if (!pick(3)) {
		assert_int_equal(state_truncate(&s, ino, 0), 0);
		assert_int_equal(state_commit_inline(&s, ino, &seed, 1 + pick(8)), 0);
	} else if (!pick(4)) {
		assert_int_equal(state_truncate(&s, ino, pick(300)), 0);
	} else {
		if (cfs_le32_to_cpu(state_attr(&s, ino).flags) & CFS_IF_INLINE)
			assert_int_equal(state_truncate(&s, ino, 0), 0);
		for (unsigned left = 1 + pick(12); left; left--) {
			const struct ext e = { pick(280), 1 + pick(20), .seq = ++objects };

			assert_int_equal(
				state_commit(&s, ino, 0, cfs_max(size, e.off + e.len), &e, 1), 0);
		}
	}
}

/* Many of these fail, which does no harm. */
static void change(void)
{
	static const uint32_t types[] = { S_IFDIR, S_IFDIR, S_IFREG, S_IFREG, S_IFREG, S_IFLNK };
	const uint64_t dir = pick_dir();
	const char *name = names[pick(NAMES)];
	const uint64_t ino = child_of(&s, dir, name);
	const uint32_t type = types[pick(CFS_ARRAY_SIZE(types))], what = pick(12);

	if (!ino) {
		state_mknode(&s,
			     &(struct mk){ dir, name, type | 0755, .uid = pick(3),
					   .target = type == S_IFLNK ? names[pick(NAMES)] : NULL },
			     NULL);
	} else if (what < 2) {
		state_remove(&s, dir, name, S_ISDIR(mode_of(ino)));
	} else if (what < 5) {
		const uint64_t to = pick_dir();

		state_rename(&s, dir, name, to, names[pick(NAMES)], pick(3) ? 0 : RENAME_EXCHANGE);
	} else if (what < 7) {
		const uint64_t to = pick_dir();

		state_link(&s, ino, to, names[pick(NAMES)]);
	} else if (what == 7) {
		state_setattr(&s, ino, pick(2) ? CFS_SA_MODE : CFS_SA_UID,
			      &(struct cfs_setattr_req){ .mode = cfs_cpu_to_le32(pick(01000)),
							 .uid = cfs_cpu_to_le32(pick(3)) });
	} else if (what == 8) {
		state_setxattr(&s, ino, "user.x", &seed, pick(3), pick(3) ? 0 : CFS_XATTR_REMOVE);
	} else if (S_ISREG(mode_of(ino))) {
		write_data(ino);
	}
}

struct description {
	uint64_t digest;
	bool exact; /* with inode numbers and change times */
	unsigned n_files;
	uint64_t files[FILES_MAX];
};

static void add(struct description *d, uint64_t value)
{
	d->digest = cfs_hash_u64(d->digest + value + 1);
}

/* NOLINTNEXTLINE(misc-no-recursion): the trees are small */
static void describe(struct description *d, uint64_t ino)
{
	const struct cfs_attr attr = state_attr(&s, ino);
	const uint32_t mode = cfs_le32_to_cpu(attr.mode);
	const cfs_le64 number = cfs_cpu_to_le64(ino);
	unsigned first = 0;

	while (first < d->n_files && d->files[first] != ino)
		first++;
	assert_true(d->n_files < FILES_MAX);
	d->files[d->n_files++] = ino;
	add(d, first);
	add(d, (uint64_t)mode << 32 | attr.uid);
	add(d, attr.mtime.sec + attr.mtime.nsec);
	add(d, d->exact ? ino + attr.ctime.sec + attr.ctime.nsec : 0);
	add(d, state_getxattr(&s, ino, "user.x") ? 0 : 1 + s.rep_len + (s.rep_len ? s.rep[0] : 0));
	if (S_ISREG(mode))
		add(d, data_digest(&s, ino));
	if (S_ISLNK(mode) && !state_read(&s, CFS_OP_READLINK, &number, sizeof(number)))
		add(d, s.rep[0]);
	for (unsigned i = 0; S_ISDIR(mode) && i < NAMES; i++) {
		const uint64_t child = child_of(&s, ino, names[i]);

		add(d, child ? attr.size : 0);
		if (child)
			describe(d, child);
	}
	add(d, attr.size);
}

static uint64_t digest_of(uint64_t dir, bool exact)
{
	struct description d = { .exact = exact };

	describe(&d, dir);
	return d.digest;
}

/* What is outside, unless the snapshot has it linked into the tree. */
static uint64_t digest_outside(uint32_t slot, uint32_t backup)
{
	struct description saved = { 0 }, before = { 0 };
	uint64_t digest = 0;

	describe(&saved, cfs_ino_in_slot(top, slot));
	describe(&before, cfs_ino_in_slot(outside, backup));
	for (unsigned i = 0; i < before.n_files; i++) {
		const uint64_t ino = cfs_ino_live(before.files[i]);
		const uint64_t old = cfs_ino_in_slot(ino, slot);
		bool shared = false;

		for (unsigned k = 0; k < saved.n_files; k++)
			shared |= saved.files[k] == old && state_attr(&s, old).parent == 0;
		if (!shared)
			digest += digest_of(ino, false) * !S_ISDIR(mode_of(ino)) + mode_of(ino);
	}
	return digest;
}

static void roll_back(uint32_t slot)
{
	uint64_t before;

	assert_int_equal(run_start(&s, &run, top, cfs_ino_in_slot(top, slot), NULL, 0), 0);
	before = digest_outside(slot, run.backup);
	run.lose_one_in = pick(2) ? 0 : 5;
	run_finish(&s, &run);
	assert_int_equal(run.job.status, 0);
	assert_int_equal(run.job.misses, 0);
	run_end(&s, &run);
	assert_int_equal(digest_of(top, false), digest_of(cfs_ino_in_slot(top, slot), false));
	assert_int_equal(digest_outside(slot, run.backup), before);
}

static void run_seed(uint64_t n)
{
	uint32_t slot, backup;
	uint64_t exact;

	seed = n << 32;
	state_entry_extents = n % 2 ? 4 : 0;
	state_start(&s);
	assert_int_equal(cfs_meta_group(s.m, true), 0);
	top = state_mkdir(&s, ROOT, "top");
	outside = state_mkdir(&s, ROOT, "outside");
	if (n % 3 == 0)
		assert_int_equal(
			CALL(&s, CFS_CONTROL_TRASH, .ino = ROOT, .args.trash.keep_s = 1000000), 0);
	for (unsigned left = 120; left; left--)
		change();
	slot = volume_snapshot(&s, n % 4 ? top : ROOT, "s");
	for (unsigned left = 1 + pick(120); left; left--) {
		change();
		if (left == 30)
			volume_snapshot(&s, top, "between");
	}
	state_remove(&s, snapdir_of(top), "between", true);
	roll_back(slot);
	backup = run.backup;
	exact = digest_of(top, true);
	roll_back(slot);
	assert_int_equal(run.job.inodes, 0);
	assert_int_equal(digest_of(top, true), exact);
	roll_back(backup);
	volume_settle(&s);
	assert_int_equal(volume_count_keys(&s, CFS_KEY_ROLLBACK_ITEM), 0);
	assert_int_equal(cfs_meta_group(s.m, false), 0);
	state_stop(&s);
}

/* ROLLBACK_SEEDS asks for more. The listed ones have hard links in directories that have moved. */
static void test_random(void **state)
{
	static const uint64_t rare[] = { 1366, 1394, 1477 };
	const char *count = getenv("ROLLBACK_SEEDS");

	(void)state;
	for_each_seed(n, 1, count ? strtoull(count, NULL, 10) : by_lane(10, 30))
		run_seed(n);
	for (size_t i = 0; !search_seed && i < CFS_ARRAY_SIZE(rare); i++)
		run_seed(rare[i]);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_random) };

	search_select(argc, argv, "test_random");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
