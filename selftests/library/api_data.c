// SPDX-License-Identifier: MIT
/* api_data.c - file content is coherent with a mount, and open flags mean what open(2) says. */
#include "check.h"

enum { MIB = 1 << 20, SIZE = 3 * MIB + 777 };

static char pattern[SIZE + 1], buf[SIZE + 8];

static void test_coherence(struct claudefs *fs)
{
	struct claudefs_file *file = create_file(fs, "data", NULL);
	const int fd = open("data", O_RDWR);

	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (char)(i % 251);
	EXPECT(claudefs_write(file, &root, pattern + 1, SIZE, 3), SIZE);
	EXPECT(pread(fd, buf, sizeof(buf), 3), SIZE);
	EXPECT(memcmp(buf, pattern + 1, SIZE), 0);
	EXPECT(pwrite(fd, pattern, SIZE, 3), SIZE);
	EXPECT(claudefs_read(file, &root, buf + 1, SIZE + 5, 3), SIZE);
	EXPECT(memcmp(buf + 1, pattern, SIZE), 0);
	for (char turn = 0; turn < 10; turn++) {
		EXPECT(claudefs_write(file, &root, &turn, 1, 0), 1);
		EXPECT(pread(fd, buf, 1, 0) == 1 ? buf[0] : -1, turn);
		EXPECT(pwrite(fd, &turn, 1, 1), 1);
		EXPECT(claudefs_read(file, &root, buf, 1, 1) == 1 ? buf[0] : -1, turn);
	}
	close(fd);
	EXPECT(claudefs_fsync(file, &root), 0);
	EXPECT(claudefs_close(file), 0);
	end_test("unaligned and large transfers are coherent with the mount in both directions");
}

static struct claudefs_attr attr_of(struct claudefs *fs, uint64_t ino)
{
	struct claudefs_attr attr;

	REQUIRE(claudefs_getattr(fs, &root, ino, &attr), 0);
	return attr;
}

static void test_flags(struct claudefs *fs)
{
	const struct claudefs_changes empty = { .struct_size = sizeof(empty),
						.mask = CLAUDEFS_SET_SIZE };
	struct claudefs_file *file, *other;
	struct claudefs_attr attr;
	uint64_t ino;

	EXPECT(claudefs_close(create_file(fs, "flags", &ino)), 0);
	EXPECT(claudefs_create(fs, &root, ROOT, "flags", O_EXCL, 0, &file, NULL), -EEXIST);
	EXPECT(claudefs_create(fs, &root, ROOT, ".", O_RDWR, 0, &file, NULL), -EISDIR);
	EXPECT(claudefs_open(fs, &root, ino, O_ACCMODE, &file), -EINVAL);
	EXPECT(claudefs_open(fs, &root, ino, O_DIRECTORY, &file), -EINVAL);
	REQUIRE(claudefs_open(fs, &root, ino, O_WRONLY | O_APPEND, &file), 0);
	REQUIRE(claudefs_open(fs, &root, ino, O_RDONLY, &other), 0);
	EXPECT(claudefs_write(file, &root, "ab", 2, 100), 2);
	EXPECT(claudefs_write(file, &root, pattern, SIZE, 0), SIZE);
	EXPECT(claudefs_read(other, &root, buf, sizeof(buf), 2), SIZE);
	EXPECT(memcmp(buf, pattern, SIZE), 0);
	EXPECT(claudefs_read(file, &root, buf, 1, 0), -EBADF);
	EXPECT(claudefs_write(other, &root, buf, 1, 0), -EBADF);
	EXPECT(claudefs_fallocate(other, &root, 0, 0, 1), -EBADF);
	EXPECT(claudefs_fsetattr(other, &root, &empty, NULL), -EINVAL);
	EXPECT(claudefs_read(other, &root, buf, 1, -1), -EINVAL);
	EXPECT(claudefs_read(other, &root, buf, 2, INT64_MAX - 1), -EINVAL);
	EXPECT(claudefs_fsetattr(file, &root, &empty, &attr) ? 1 : attr.size, 0);
	EXPECT(claudefs_write(file, &root, "ab", 2, 0), 2);
	EXPECT(claudefs_close(file) || claudefs_close(other), 0);

	REQUIRE(claudefs_create(fs, &root, ROOT, "flags", O_RDWR | O_TRUNC | O_SYNC, 0, &file,
				&attr),
		0);
	EXPECT(attr.ino == ino && !attr.size, true);
	EXPECT(claudefs_syncfs(fs, &root), 0);
	attr = attr_of(fs, ino);
	EXPECT(claudefs_write(file, &root, "ab", 2, 0), 2);
	EXPECT(attr_of(fs, ino).change > attr.change, true); /* committed on return */
	EXPECT(claudefs_write(file, &root, "ab", 2, INT64_MAX / 2), -EFBIG);
	EXPECT(claudefs_close(file), 0);
	end_test("access modes, O_EXCL, O_APPEND, O_TRUNC and O_SYNC");
}

static void test_unnamed(struct claudefs *fs)
{
	struct claudefs_file *file;
	struct claudefs_attr attr;
	struct stat st;

	REQUIRE(claudefs_create(fs, &root, ROOT, NULL, O_RDWR, 0600, &file, &attr), 0);
	EXPECT(claudefs_write(file, &root, "abc", 3, 0), 3);
	EXPECT(claudefs_link(fs, &root, attr.ino, ROOT, "data", NULL), -EEXIST);
	EXPECT(claudefs_link(fs, &root, attr.ino, ROOT, "named", NULL), 0);
	EXPECT(stat("named", &st) ? -1 : st.st_size, 3);
	EXPECT(unlink("named"), 0);
	EXPECT(claudefs_read(file, &root, buf, 10, 0), 3);
	EXPECT(claudefs_link(fs, &root, attr.ino, ROOT, "named", NULL), -ENOENT);
	EXPECT(claudefs_close(file), 0);
	end_test("an unnamed file gets a name once, and an open file outlives its name");
}

static void test_ranges(struct claudefs *fs)
{
	const unsigned punch = CLAUDEFS_FALLOC_PUNCH_HOLE | CLAUDEFS_FALLOC_KEEP_SIZE;
	struct claudefs_file *in = create_file(fs, "in", NULL), *out = create_file(fs, "out", NULL);
	int64_t n, done = 0;

	EXPECT(claudefs_write(in, &root, "tiny", 4, 0), 4);
	EXPECT(claudefs_copy_range(in, &root, 0, out, MIB, UINT64_MAX), 4);
	EXPECT(claudefs_read(out, &root, buf, 8, MIB) == 4 && !memcmp(buf, "tiny", 4), true);
	EXPECT(claudefs_write(in, &root, pattern, SIZE, 0), SIZE);
	while ((n = claudefs_copy_range(in, &root, done, out, done, SIZE)) > 0)
		done += n;
	EXPECT(n, 0);
	EXPECT(claudefs_read(out, &root, buf, sizeof(buf), 0), SIZE);
	EXPECT(memcmp(buf, pattern, SIZE), 0);
	EXPECT(claudefs_copy_range(in, &root, 0, in, 1, 2), -EINVAL);
	EXPECT(claudefs_fallocate(out, &root, CLAUDEFS_FALLOC_PUNCH_HOLE, 0, 1), -EOPNOTSUPP);
	EXPECT(claudefs_fallocate(out, &root, punch, MIB, MIB), 0);
	EXPECT(claudefs_seek(out, &root, 0, CLAUDEFS_SEEK_HOLE), MIB);
	EXPECT(claudefs_seek(out, &root, MIB, CLAUDEFS_SEEK_DATA), 2 * MIB);
	EXPECT(claudefs_seek(out, &root, SIZE, CLAUDEFS_SEEK_DATA), -ENXIO);
	EXPECT(claudefs_close(in) || claudefs_close(out), 0);
	end_test("copy_range, hole punching and seek");
}

void test_data(struct claudefs *fs)
{
	test_coherence(fs);
	test_flags(fs);
	test_unnamed(fs);
	test_ranges(fs);
}
