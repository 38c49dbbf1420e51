// SPDX-License-Identifier: MIT
/*
 * evicted.c - `evicted SERVER`: locks the file "locked" and stops itself until a mount has taken
 * the lock and rewritten the file. The lost lock fences I/O, and the connection recovers.
 */
#include "check.h"

#include <signal.h>
#include <time.h>

static void store(void *arg, const struct claudefs_cacheable *result)
{
	uint64_t *until_ns = arg;

	*until_ns = result->attr_until_ns;
}

static uint64_t boot_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

int main(int argc, char **argv)
{
	uint64_t ino, until_ns = 0;
	const struct claudefs_upcalls upcalls = { .struct_size = sizeof(upcalls),
						  .arg = &until_ns,
						  .store = store };
	struct claudefs_file *file;
	struct claudefs *fs;
	char buf[8] = "";

	REQUIRE(argc, 2);
	base_config.servers = argv[1];
	base_config.upcalls = &upcalls;
	fs = connect_with(&base_config);
	file = create_file(fs, "locked", &ino);
	REQUIRE(claudefs_flock(file, &root, CLAUDEFS_LOCK_EXCLUSIVE, 0), 0);
	do {
		REQUIRE(claudefs_getattr(fs, &root, ino, NULL), 0);
	} while (!until_ns);
	raise(SIGSTOP);

	EXPECT(until_ns < boot_ns(), true);
	end_test("cached attributes expire before the client is evicted");
	EXPECT(claudefs_read(file, &root, buf, sizeof(buf), 0), -EIO);
	EXPECT(claudefs_write(file, &root, "old", 3, 0), -EIO);
	EXPECT(claudefs_unlink(fs, &root, ROOT, "locked"), -EIO);
	EXPECT(claudefs_close(file), 0);
	end_test("a file whose lock was lost gives EIO, and so does its directory");
	REQUIRE(claudefs_open(fs, &root, ino, O_RDONLY, &file), 0);
	EXPECT(claudefs_read(file, &root, buf, sizeof(buf), 0), 3);
	EXPECT(strcmp(buf, "new"), 0);
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	end_test("the connection continues with a new session");
	return end_program();
}
