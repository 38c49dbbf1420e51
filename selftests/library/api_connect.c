// SPDX-License-Identifier: MIT
/* api_connect.c - read-only and subdirectory connections, and connections in a child of fork(). */
#include "check.h"

#include <sys/wait.h>

static void test_subdirectory(struct claudefs *whole)
{
	static const char *const paths[] = { "file", "/file", "../../file", "link" };
	struct claudefs_config config = base_config;
	struct claudefs_attr top, file, attr;
	struct claudefs_dirent dots[2];
	struct claudefs_dir *dir;
	struct claudefs *fs;

	config.root = "/top";
	EXPECT(claudefs_connect(&config, NULL, 0, &fs), -ENOENT);
	REQUIRE(claudefs_mkdir(whole, &root, ROOT, "top", 0755, &top), 0);
	fs = connect_with(&config);
	REQUIRE(claudefs_mknod(fs, &root, ROOT, "file", S_IFREG | 0644, 0, 0, &file), 0);
	EXPECT(claudefs_symlink(fs, &root, ROOT, "link", "/../file", NULL), 0);
	EXPECT(access("top/file", F_OK), 0);
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		REQUIRE(claudefs_walk(fs, &root, ROOT, paths[i], 0, &attr), 0);
		EXPECT(attr.ino, file.ino);
	}
	REQUIRE(claudefs_opendir(fs, &root, ROOT, &dir), 0);
	REQUIRE(claudefs_readdir(dir, &root, 0, CLAUDEFS_READDIR_ATTRS, dots, 2), 2);
	EXPECT(dots[1].ino, top.ino);
	EXPECT(dots[1].attr.ino, top.ino);
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	config.root = "/top/file";
	EXPECT(claudefs_connect(&config, NULL, 0, &fs), -ENOTDIR);
	end_test("paths of a subdirectory connection start and end at its root");
}

static void test_root_caller(struct claudefs *whole)
{
	struct claudefs_caller user = { .struct_size = sizeof(user), .uid = 7, .gid = 7 };
	struct claudefs_config config = base_config;
	struct claudefs_attr closed;
	struct claudefs *fs;

	REQUIRE(claudefs_mkdir(whole, &root, ROOT, "closed", 0750, &closed), 0);
	REQUIRE(claudefs_mkdir(whole, &root, closed.ino, "open", 0755, NULL), 0);
	config.root = "/closed/open";
	EXPECT(claudefs_disconnect(connect_with(&config), NULL, 0), 0);
	config.root_caller = &user;
	EXPECT(claudefs_connect(&config, NULL, 0, &fs), -EACCES);
	user.gid = closed.gid;
	EXPECT(claudefs_disconnect(connect_with(&config), NULL, 0), 0);
	user.struct_size = 0;
	EXPECT(claudefs_connect(&config, NULL, 0, &fs), -EINVAL);
	end_test("root_caller needs search permission on the ancestors of the root");
}

static void test_read_only(void)
{
	const struct claudefs_changes changes = { .struct_size = sizeof(changes),
						  .mask = CLAUDEFS_SET_MODE };
	struct claudefs_config config = base_config;
	struct claudefs_file *file;
	struct claudefs_attr attr;
	struct claudefs *fs;

	config.root = "top";
	config.flags = UINT64_C(1) << 40;
	EXPECT(claudefs_connect(&config, NULL, 0, &fs), -EINVAL);
	config.flags = CLAUDEFS_CONNECT_READ_ONLY;
	fs = connect_with(&config);
	REQUIRE(claudefs_lookup(fs, &root, ROOT, "file", &attr), 0);
	EXPECT(claudefs_open(fs, &root, attr.ino, O_WRONLY, &file), -EROFS);
	EXPECT(claudefs_open(fs, &root, attr.ino, O_RDONLY | O_TRUNC, &file), -EROFS);
	EXPECT(claudefs_create(fs, &root, ROOT, "new", O_RDONLY, 0644, &file, NULL), -EROFS);
	EXPECT(claudefs_access(fs, &root, attr.ino, W_OK), -EROFS);
	EXPECT(claudefs_mkdir(fs, &root, ROOT, "new", 0755, NULL), -EROFS);
	EXPECT(claudefs_link(fs, &root, attr.ino, ROOT, "new", NULL), -EROFS);
	EXPECT(claudefs_rename(fs, &root, ROOT, "file", ROOT, "new", 0), -EROFS);
	EXPECT(claudefs_unlink(fs, &root, ROOT, "file"), -EROFS);
	EXPECT(claudefs_removexattr(fs, &root, attr.ino, "user.a"), -EROFS);
	EXPECT(claudefs_set_layout(fs, &root, ROOT, CLAUDEFS_LAYOUT_REPLICATED), -EROFS);
	EXPECT(claudefs_set_quota(fs, &root, ROOT, CLAUDEFS_QUOTA_DIRECTORY, 0, 0, 9), -EROFS);
	EXPECT(claudefs_clone(fs, &root, attr.ino, ROOT, "new"), -EROFS);
	EXPECT(claudefs_remove_tree(fs, &root, ROOT, "file"), -EROFS);
	REQUIRE(claudefs_open(fs, &root, attr.ino, O_RDONLY, &file), 0);
	EXPECT(claudefs_fsetattr(file, &root, &changes, NULL), -EROFS);
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	end_test("a read-only connection refuses every change");
}

static bool refuses_all(struct claudefs *fs, struct claudefs_file *file,
			struct claudefs_queue *queue)
{
	struct claudefs_io io = { .file = file }, *ios = &io;
	const bool refused = claudefs_getattr(fs, &root, ROOT, NULL) == -ENOTCONN &&
			     claudefs_write(file, &root, "x", 1, 0) == -ENOTCONN &&
			     claudefs_queue_submit(queue, &ios, 1) == -ENOTCONN &&
			     claudefs_queue_reap(queue, &ios, 0, 1, 0) == -ENOTCONN &&
			     claudefs_queue_fd(queue) == -ENOTCONN &&
			     claudefs_read_files(queue, ROOT, NULL, 0) == -ENOTCONN &&
			     claudefs_close(file) == -ENOTCONN;

	claudefs_queue_destroy(queue);
	return refused && claudefs_disconnect(fs, NULL, 0) == -ENOTCONN;
}

static void test_fork(struct claudefs *fs)
{
	struct claudefs_queue *queue;
	uint64_t ino;
	struct claudefs_file *file = create_file(fs, "forked", &ino);
	int status;
	pid_t child;

	REQUIRE(claudefs_queue_create(fs, &root, 1, &queue), 0);
	child = fork();
	if (!child)
		_exit(!refuses_all(fs, file, queue));
	REQUIRE(waitpid(child, &status, 0), child);
	EXPECT(status, 0);
	claudefs_queue_destroy(queue);
	EXPECT(claudefs_write(file, &root, "x", 1, 0), 1);
	EXPECT(claudefs_close(file), 0);
	end_test("a child cannot use its parent's connection, which keeps working");
}

void test_connect_options(struct claudefs *fs)
{
	test_subdirectory(fs);
	test_root_caller(fs);
	test_read_only();
	test_fork(fs);
}
