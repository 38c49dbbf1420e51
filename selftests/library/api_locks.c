// SPDX-License-Identifier: MIT
/* api_locks.c - locks exclude those of a mount and of other owners, block, and can be cancelled. */
#include "check.h"

#include <sys/file.h>

static int set_lock(struct claudefs_file *file, const struct claudefs_caller *caller,
		    uint64_t owner, enum claudefs_lock_type type, unsigned flags)
{
	const struct claudefs_lock lock = {
		.owner = owner, .start = 10, .length = 10, .type = type
	};

	return claudefs_setlk(file, caller, &lock, flags);
}

static int mount_lock(int fd, short type, off_t start)
{
	struct flock lock = { .l_type = type, .l_start = start, .l_len = 1 };

	return fcntl(fd, F_SETLK, &lock) ? -errno : 0;
}

static int wait_for_range(struct blocked *self)
{
	return set_lock(self->file, &self->caller, 1, CLAUDEFS_LOCK_EXCLUSIVE, CLAUDEFS_LOCK_WAIT);
}

static int wait_for_flock(struct blocked *self)
{
	return claudefs_flock(self->file, &self->caller, CLAUDEFS_LOCK_EXCLUSIVE,
			      CLAUDEFS_LOCK_WAIT);
}

static void expect_cancellation(struct claudefs *fs, struct blocked waiter)
{
	REQUIRE(claudefs_cancel_create(&waiter.caller.cancel), 0);
	start_blocked(&waiter);
	REQUIRE(claudefs_disconnect(fs, NULL, 0), -EBUSY);
	claudefs_cancel_request(waiter.caller.cancel);
	EXPECT(join_blocked(&waiter), -EINTR);
	EXPECT(claudefs_getattr(fs, &waiter.caller, ROOT, NULL), -EINTR);
	claudefs_cancel_destroy(waiter.caller.cancel);
}

static void test_owners(struct claudefs *fs)
{
	struct blocked waiter = { .call = wait_for_range, .caller = root };
	struct claudefs_lock bad = { .start = INT64_MAX, .length = 2 };
	struct claudefs_file *reader;
	uint64_t ino;

	waiter.file = create_file(fs, "owners", &ino);
	REQUIRE(claudefs_open(fs, &root, ino, O_RDONLY, &reader), 0);
	EXPECT(set_lock(reader, &root, 2, CLAUDEFS_LOCK_EXCLUSIVE, 0), -EBADF);
	EXPECT(claudefs_setlk(reader, &root, &bad, 0), -EOVERFLOW);
	EXPECT(set_lock(reader, &root, 2, CLAUDEFS_LOCK_SHARED, 0), 0);
	EXPECT(set_lock(waiter.file, &root, 1, CLAUDEFS_LOCK_EXCLUSIVE, 0), -EAGAIN);
	expect_cancellation(fs, waiter);
	start_blocked(&waiter);
	EXPECT(claudefs_close(reader), 0);
	EXPECT(join_blocked(&waiter), 0);
	EXPECT(claudefs_close(waiter.file), 0);
	end_test("owners on one connection exclude each other, and a close wakes the waiter");
}

static void test_ranges(struct claudefs *fs)
{
	struct blocked waiter = { .call = wait_for_range, .caller = root };
	struct claudefs_lock all = { .owner = 1, .type = CLAUDEFS_LOCK_SHARED }, conflict;
	int fd;

	waiter.file = create_file(fs, "ranges", NULL);
	fd = open("ranges", O_RDWR);
	EXPECT(mount_lock(fd, F_WRLCK, 19), 0);
	EXPECT(set_lock(waiter.file, &root, 1, CLAUDEFS_LOCK_SHARED, 0), -EAGAIN);
	REQUIRE(claudefs_getlk(waiter.file, &root, &all, &conflict), 0);
	EXPECT(conflict.type == CLAUDEFS_LOCK_EXCLUSIVE && conflict.start == 19 &&
		       conflict.length == 1,
	       true);
	expect_cancellation(fs, waiter);
	EXPECT(mount_lock(fd, F_UNLCK, 19), 0);
	EXPECT(mount_lock(fd, F_WRLCK, 19), 0); /* the cancelled request was not granted */
	start_blocked(&waiter);
	EXPECT(mount_lock(fd, F_UNLCK, 19), 0);
	EXPECT(join_blocked(&waiter), 0);
	EXPECT(mount_lock(fd, F_RDLCK, 10), -EAGAIN);
	EXPECT(mount_lock(fd, F_WRLCK, 20), 0);
	EXPECT(claudefs_close(waiter.file), 0);
	EXPECT(mount_lock(fd, F_RDLCK, 10), 0);
	close(fd);
	end_test(
		"byte-range locks against the mount: conflict, cancellation, wait, release at close");
}

static void test_flock(struct claudefs *fs)
{
	struct blocked waiter = { .call = wait_for_flock, .caller = root };
	int fd;

	waiter.file = create_file(fs, "flock", NULL);
	fd = open("flock", O_RDONLY);
	EXPECT(flock(fd, LOCK_EX), 0);
	EXPECT(claudefs_flock(waiter.file, &root, CLAUDEFS_LOCK_SHARED, 0), -EAGAIN);
	expect_cancellation(fs, waiter);
	start_blocked(&waiter);
	EXPECT(flock(fd, LOCK_UN), 0);
	EXPECT(join_blocked(&waiter), 0);
	EXPECT(flock(fd, LOCK_SH | LOCK_NB), -1);
	EXPECT(claudefs_close(waiter.file), 0);
	EXPECT(flock(fd, LOCK_SH | LOCK_NB), 0);
	close(fd);
	end_test("flock against the mount");
}

void test_locks(struct claudefs *fs)
{
	test_owners(fs);
	test_ranges(fs);
	test_flock(fs);
}
