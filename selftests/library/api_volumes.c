// SPDX-License-Identifier: MIT
/* api_volumes.c - totals, quotas, clones and removals, as the library and a mount see them. */
#include "check.h"

enum { USER = 1001, SIZE = 8192 };

static const struct claudefs_caller user = { .struct_size = sizeof(user),
					     .uid = USER,
					     .gid = USER };

/* tree/file has dirty data, and belongs to the user. */
static uint64_t make_tree(struct claudefs *fs, struct claudefs_file **ret_file)
{
	static const char data[SIZE] = "data";
	struct claudefs_attr dir;

	REQUIRE(claudefs_mkdir(fs, &root, ROOT, "tree", 0777, &dir), 0);
	REQUIRE(claudefs_mkdir(fs, &root, dir.ino, "private", 0700, NULL), 0);
	REQUIRE(claudefs_create(fs, &user, dir.ino, "file", O_WRONLY, 0644, ret_file, NULL), 0);
	REQUIRE(claudefs_write(*ret_file, &user, data, SIZE, 0), SIZE);
	return dir.ino;
}

static void test_quotas(struct claudefs *fs, uint64_t dir)
{
	const enum claudefs_quota_kind tree = CLAUDEFS_QUOTA_DIRECTORY, owner = CLAUDEFS_QUOTA_USER;
	struct claudefs_totals totals = { 0 };
	struct claudefs_quota quota = { 0 };

	EXPECT(claudefs_get_totals(fs, &user, dir, &totals), 0);
	EXPECT(totals.bytes == SIZE && totals.files == 1 && totals.directories == 1, true);
	EXPECT(claudefs_set_quota(fs, &user, dir, tree, 0, 0, 2), -EPERM);
	EXPECT(claudefs_set_quota(fs, &root, dir, tree, 1, 0, 2), -EINVAL);
	EXPECT(claudefs_set_quota(fs, &root, dir, tree, 0, 0, 2), 0);
	EXPECT(claudefs_set_quota(fs, &root, dir, tree, 0, 1 << 20, CLAUDEFS_QUOTA_KEEP), 0);
	EXPECT(claudefs_get_quota(fs, &user, dir, tree, 0, &quota), 0);
	EXPECT(quota.inodes == 2 && quota.limit_inodes == 2 && quota.limit_bytes == 1 << 20, true);
	EXPECT(mkdir("tree/more", 0777) ? errno : 0, EDQUOT);
	EXPECT(claudefs_set_quota(fs, &root, dir, tree, 0, 0, 0), 0);

	EXPECT(claudefs_set_quota(fs, &root, dir, owner, USER, 0, 1000), -EINVAL);
	EXPECT(claudefs_set_quota(fs, &root, ROOT, owner, USER, 0, 1000), 0);
	EXPECT(claudefs_get_quota(fs, &user, dir, owner, USER, &quota), 0);
	EXPECT(quota.bytes >= SIZE && quota.limit_inodes == 1000, true);
	EXPECT(claudefs_get_quota(fs, &user, dir, owner, 0, &quota), -EACCES);
	EXPECT(claudefs_get_quota(fs, &root, dir, owner, USER - 1, &quota), 0);
	EXPECT(quota.limit_inodes, 0);
	EXPECT(claudefs_set_quota(fs, &root, ROOT, owner, USER, 0, 0), 0);
	end_test("totals include dirty data, and root sets quotas that a mount obeys");
}

static void test_trees(struct claudefs *fs, uint64_t dir)
{
	struct claudefs_caller cancelled = root;
	struct claudefs_attr snapdir, snapshot;
	struct stat st;

	EXPECT(claudefs_clone(fs, &user, dir, dir, "copy"), -EACCES);
	EXPECT(claudefs_clone(fs, &root, dir, dir, "file"), -EEXIST);
	EXPECT(claudefs_clone(fs, &root, 0, dir, "copy"), -ESTALE);
	REQUIRE(claudefs_cancel_create(&cancelled.cancel), 0);
	claudefs_cancel_request(cancelled.cancel);
	EXPECT(claudefs_clone(fs, &cancelled, dir, dir, "copy"), -EINTR);
	claudefs_cancel_destroy(cancelled.cancel);

	REQUIRE(claudefs_lookup(fs, &root, dir, ".snap", &snapdir), 0);
	REQUIRE(claudefs_mkdir(fs, &root, snapdir.ino, "one", 0777, &snapshot), 0);
	EXPECT(claudefs_unlink(fs, &root, dir, "file"), 0);
	EXPECT(claudefs_clone(fs, &root, snapshot.ino, dir, "copy"), 0);
	EXPECT(claudefs_lookup(fs, &root, dir, "copy", NULL), 0);
	EXPECT(stat("tree/copy/file", &st) ? -1 : st.st_size, SIZE);

	EXPECT(claudefs_create_volume(fs, &user, dir, "volume", CLAUDEFS_ANY_SHARD), -EPERM);
	EXPECT(claudefs_create_volume(fs, &root, dir, "volume", CLAUDEFS_ANY_SHARD), 0);
	EXPECT(claudefs_create_volume(fs, &root, dir, "volume", 0), -EEXIST);
	EXPECT(link("tree/copy/file", "tree/volume/file") ? errno : 0, EXDEV);
	EXPECT(claudefs_rmdir(fs, &root, dir, "volume"), 0);

	EXPECT(claudefs_remove_tree(fs, &user, dir, "copy"), -EACCES);
	EXPECT(claudefs_remove_tree(fs, &root, dir, ".."), -EINVAL);
	EXPECT(claudefs_remove_tree(fs, &root, ROOT, "tree"), -ENOTEMPTY);
	EXPECT(claudefs_rmdir(fs, &root, snapdir.ino, "one"), 0);
	EXPECT(claudefs_remove_tree(fs, &root, ROOT, "tree"), 0);
	EXPECT(claudefs_lookup(fs, &root, ROOT, "tree", NULL), -ENOENT);
	EXPECT(stat("tree/copy/file", &st) ? errno : 0, ENOENT);
	end_test("a snapshot is cloned, and a tree is removed, with permission checks");
}

void test_volumes(struct claudefs *fs)
{
	struct claudefs_file *file;
	const uint64_t dir = make_tree(fs, &file);

	test_quotas(fs, dir);
	EXPECT(claudefs_close(file), 0);
	test_trees(fs, dir);
}
