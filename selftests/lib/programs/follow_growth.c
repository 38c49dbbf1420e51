// SPDX-License-Identifier: MIT
/*
 * follow_growth WRITTEN READ RECORDS ROUNDS stat|chmod|link|list [both|unobserved]
 *
 * WRITTEN and READ name one file on two mounts. A round is a write during which a read ended.
 *
 * One thread adds numbered records, and truncates the file whenever it has RECORDS of them. Others
 * read the newest record, or repeat a call that gives the kernel a size. Fails if a record that
 * was written reads differently. With "both", the writes alternate between the mounts, and the
 * stored records are checked instead. "unobserved" is the same for a client that cannot examine its
 * callers, and may therefore refuse a racing write with EINTR.
 */
#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READERS = 3, WATCHERS = 2 };

static const char *read_path, *call;
static uint64_t records;
static bool both, unobserved;
static _Atomic uint64_t newest, truncations, verified;
static atomic_bool stop;

static off_t offset_of(uint64_t number)
{
	return (off_t)(number % records * sizeof(number));
}

static int open_or_exit(const char *path, int flags)
{
	const int fd = open(path, flags, 0644);

	if (fd < 0)
		err(1, "%s", path);
	return fd;
}

static void *read_newest(void *arg)
{
	const int fd = open_or_exit(read_path, O_RDONLY);

	for (unsigned i = 0; !stop; i++) {
		const uint64_t before = truncations, number = newest;
		uint64_t got = 0;
		const ssize_t n = pread(fd, &got, sizeof(got), offset_of(number));

		if (n < 0)
			err(1, "pread");
		if (n && !got && offset_of(number) && !both)
			errx(1, "record %" PRIu64 " reads as zeros", number);
		if (number && truncations == before) {
			if (got != number && !both)
				errx(1, "record %" PRIu64 ": %zd bytes with %" PRIu64, number, n,
				     got);
			verified++;
		}
		/* Fetches the page without asking for the size. */
		if (i % 8 == 0 && pread(fd, &got, sizeof(got), offset_of(number) / 4096 * 4096) < 0)
			err(1, "pread");
		if (i % 16 == 0)
			usleep(30);
	}
	close(fd);
	return arg;
}

static int list_parent(void)
{
	char path[PATH_MAX];
	DIR *dir;

	snprintf(path, sizeof(path), "%s", read_path);
	dir = opendir(dirname(path));
	return dir && readdir(dir) ? closedir(dir) : -1;
}

static int make_call(void)
{
	char alias[PATH_MAX];
	struct stat st;

	snprintf(alias, sizeof(alias), "%s.%d", read_path, gettid());
	if (!strcmp(call, "link"))
		return link(read_path, alias) ? -1 : unlink(alias);
	if (!strcmp(call, "chmod"))
		return chmod(read_path, 0644);
	return strcmp(call, "list") ? stat(read_path, &st) : list_parent();
}

static void *watch_size(void *arg)
{
	while (!stop) {
		if (make_call())
			err(1, "%s", call);
		usleep(20);
	}
	return arg;
}

static void check_stored(int fd)
{
	for (uint64_t number = newest - newest % records; number <= newest; number++) {
		uint64_t got = 0;

		if (pread(fd, &got, sizeof(got), offset_of(number)) < 0 || got != number)
			errx(1, "record %" PRIu64 " is stored as %" PRIu64, number, got);
	}
}

static void add_record(int fd, int other_fd, uint64_t number)
{
	if (!offset_of(number)) {
		check_stored(fd);
		newest = 0;
		truncations++;
		if (ftruncate(fd, both ? sizeof(number) : 0))
			err(1, "ftruncate");
	}
	while (pwrite(number % 3 == 1 ? other_fd : fd, &number, sizeof(number),
		      offset_of(number)) != sizeof(number))
		if (!unobserved || errno != EINTR)
			err(1, "pwrite");
	newest = number;
	if (number % 2)
		usleep(number % 7 * 100);
}

int main(int argc, char **argv)
{
	pthread_t threads[READERS + WATCHERS];
	uint64_t number = 0;
	unsigned long rounds;
	int fd, other_fd;

	unobserved = argc == 7 && !strcmp(argv[6], "unobserved");
	both = unobserved || (argc == 7 && !strcmp(argv[6], "both"));
	records = argc == 6 + both ? strtoull(argv[3], NULL, 10) : 0;
	if (!records)
		errx(2,
		     "usage: follow_growth WRITTEN READ RECORDS ROUNDS stat|chmod|link|list [both|unobserved]");
	read_path = argv[2];
	call = argv[5];
	rounds = strtoul(argv[4], NULL, 10);
	fd = open_or_exit(argv[1], O_RDWR | O_CREAT | O_EXCL);
	other_fd = both ? open_or_exit(read_path, O_RDWR) : fd;
	for (unsigned i = 0; i < READERS + WATCHERS; i++)
		if (pthread_create(&threads[i], NULL, i < READERS ? read_newest : watch_size, NULL))
			errx(1, "cannot start a thread");
	while (rounds) {
		const uint64_t before = verified;

		add_record(fd, other_fd, ++number);
		rounds -= verified != before;
	}
	stop = true;
	for (unsigned i = 0; i < READERS + WATCHERS; i++)
		pthread_join(threads[i], NULL);
	check_stored(fd);
	printf("%" PRIu64 " written, %" PRIu64 " verified\n", number, (uint64_t)verified);
	return close(fd) ? 1 : 0;
}
