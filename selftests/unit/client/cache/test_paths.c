// SPDX-License-Identifier: MIT
/*
 * Paths follow renames, mark unknown ancestors, fit any buffer, and survive a tree walk if the file
 * was written.
 * lane: gate
 */
#include "client/cache/paths.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct cfs_paths *paths;

static void put(uint64_t parent, const char *name, uint64_t ino)
{
	const struct cfs_attr attr = { .ino = cfs_cpu_to_le64(ino) };

	cfs_paths_put(paths, parent, name, strlen(name), &attr);
}

static const char *path(uint64_t ino)
{
	static char buf[4096];

	cfs_paths_format(paths, ino, buf, sizeof(buf));
	return buf;
}

static int setup(void **state)
{
	(void)state;
	assert_int_equal(cfs_paths_create(256, &paths), 0);
	put(CFS_INO_ROOT, "src", 10);
	put(10, "lib", 11);
	put(11, "main.c", 12);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	cfs_paths_destroy(paths);
	return 0;
}

static void test_rename_and_removal(void **state)
{
	(void)state;
	assert_string_equal(path(12), "src/lib/main.c");
	put(CFS_INO_ROOT, "library", 11);
	assert_string_equal(path(12), "library/main.c");
	cfs_paths_remove(paths, 11);
	assert_string_equal(path(12), "<inode 11>/main.c");
	assert_string_equal(path(11), "<inode 11>");
}

static void test_written_file_survives_a_walk(void **state)
{
	(void)state;
	put(11, "clean.c", 13);
	put(10, "new", 14);
	cfs_paths_written(paths, 12);
	put(14, "moved.c", 12);
	for (uint64_t ino = 100; ino < 10000; ino++)
		put(CFS_INO_ROOT, "other", ino);
	assert_string_equal(path(12), "src/new/moved.c");
	assert_string_equal(path(13), "<inode 13>");
}

static void test_cycle_in_any_buffer(void **state)
{
	(void)state;
	put(11, "src", 10);
	cfs_paths_written(paths, 12);
	cfs_paths_format(paths, 12, NULL, 0);
	for (size_t size = 1; size < 2000; size++) {
		char *buf = malloc(size);

		if (!buf)
			abort();
		cfs_paths_format(paths, 12, buf, size);
		assert_true(strlen(buf) < size);
		assert_true(size < 40 || (buf[0] == '<' && strstr(buf, "/lib/main.c")));
		free(buf);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_rename_and_removal, setup, teardown),
		cmocka_unit_test_setup_teardown(test_written_file_survives_a_walk, setup, teardown),
		cmocka_unit_test_setup_teardown(test_cycle_in_any_buffer, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
