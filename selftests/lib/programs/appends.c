// SPDX-License-Identifier: MIT
/*
 * appends DIR_A DIR_B - appends through two mounts of one directory lose nothing, stay in order
 * and are not torn, whichever system call makes them. Prints TAP.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#ifndef RWF_NOAPPEND
#define RWF_NOAPPEND 0x20
#endif

enum { BLOCK = 4096, MIB = 1 << 20, LARGE = 8 * MIB, ROUNDS = 6, RECORDS = 150, IOVS_MAX = 600 };

static int dirs[2];
static unsigned n_tests;
static char name[16] = "0";
static _Alignas(BLOCK) char data[LARGE], back[LARGE];

static void result(bool passed, const char *what)
{
	printf("%sok %u - %s\n", passed ? "" : "not ", ++n_tests, what);
	fflush(stdout);
	unlinkat(dirs[0], name, 0);
	snprintf(name, sizeof(name), "%u", n_tests);
}

static int open_on(unsigned mount, int flags)
{
	const int fd = openat(dirs[mount], name, flags | O_CREAT, 0644);

	if (fd < 0)
		err(1, "open");
	return fd;
}

static bool put(int fd, const char *buf, size_t size, off_t off, int rwf)
{
	return pwritev2(fd, &(struct iovec){ (char *)buf, size }, 1, off, rwf) == (ssize_t)size;
}

static bool put_async(int fd, const char *buf, size_t size, off_t off, int rwf)
{
	static aio_context_t context;
	struct iocb cb = { .aio_lio_opcode = IOCB_CMD_PWRITE,
			   .aio_fildes = (unsigned)fd,
			   .aio_buf = (unsigned long)buf,
			   .aio_nbytes = size,
			   .aio_offset = off,
			   .aio_rw_flags = rwf };
	struct iocb *list = &cb;
	struct io_event event;

	if (!context && syscall(SYS_io_setup, 1, &context))
		err(1, "io_setup");
	return syscall(SYS_io_submit, context, 1, &list) == 1 &&
	       syscall(SYS_io_getevents, context, 1, 1, &event, NULL) == 1 &&
	       event.res == (long)size;
}

static bool holds(unsigned mount, const char *buf, size_t size, off_t off)
{
	const int fd = open_on(mount, O_RDONLY);
	const bool same = pread(fd, back, size, off) == (ssize_t)size && !memcmp(buf, back, size);

	close(fd);
	return same;
}

static bool has_size(size_t size)
{
	struct stat st;

	return !fstatat(dirs[1], name, &st, 0) && st.st_size == (off_t)size;
}

/* The other mount appends @gap bytes before each round, which outdates this kernel's size. */
static bool large_appends(int flags, size_t gap)
{
	const int fd = open_on(0, O_RDWR | O_DIRECT | flags),
		  other = open_on(1, O_WRONLY | O_APPEND);
	bool good = true;

	for (unsigned i = 0; good && i < ROUNDS; i++)
		good = put(other, data, gap, 0, 0) &&
		       (flags & O_APPEND ? put_async(fd, data, LARGE, 0, 0) :
					   put(fd, data, LARGE, 0, RWF_APPEND));
	close(fd);
	close(other);
	for (unsigned i = 0; good && i < ROUNDS; i++)
		good = holds(1, data, LARGE, (off_t)(i * (LARGE + gap) + gap));
	return good && has_size(ROUNDS * (LARGE + gap));
}

static bool alternate(size_t size, int rwf)
{
	const int fds[2] = { open_on(0, O_RDWR), open_on(1, O_RDWR) };
	const size_t total = 40 * size;
	bool good = true;

	for (size_t at = 0; good && at < total; at += size)
		good = put(fds[at / size % 2], data + at, size, rwf ? 0 : (off_t)at, rwf);
	close(fds[0]);
	close(fds[1]);
	return good && holds(1, data, total, 0) && holds(0, data, total, 0) && has_size(total);
}

/* The offset equals the size that the first mount's kernel has cached. */
static bool overwrite_at_old_end(int flags, int rwf)
{
	const int fd = open_on(0, O_RDWR | flags), other = open_on(1, O_WRONLY | O_APPEND);
	const bool good =
		put(fd, "aaaa", 4, 0, 0) && put(other, "bbbb", 4, 0, 0) && put(fd, "XX", 2, 4, rwf);

	close(fd);
	close(other);
	return good && holds(1, "aaaaXXbb", 8, 0) && has_size(8);
}

static bool failed_append(void)
{
	const int fd = open_on(0, O_RDWR | O_APPEND), other = open_on(1, O_WRONLY | O_APPEND);
	const bool good = put(other, "bbbb", 4, 0, 0) && !put_async(fd, NULL, BLOCK, 0, 0);

	close(fd);
	close(other);
	return good && holds(1, "bbbb", 4, 0);
}

static bool no_append(bool async)
{
	const int fd = open_on(0, O_RDWR | O_APPEND);
	const bool good = put(fd, "aaaa", 4, 0, 0) &&
			  (async ? put_async : put)(fd, "XX", 2, 1, RWF_NOAPPEND) &&
			  put(fd, "b", 1, 0, 0);

	close(fd);
	return good && holds(1, "aXXab", 5, 0) && has_size(5);
}

static bool kernel_has_noappend(void)
{
	const int fd = open(".", O_TMPFILE | O_RDWR, 0600);
	const bool has = put(fd, "x", 1, 0, RWF_NOAPPEND) || errno != EOPNOTSUPP;

	close(fd);
	return has;
}

static void write_records(unsigned mount, int fd, int rwf, int count, size_t piece)
{
	struct iovec iov[IOVS_MAX];

	for (int i = 0; i < count; i++)
		iov[i] = (struct iovec){ back + 2 * piece * (size_t)i, piece };
	for (unsigned i = 0; i < RECORDS; i++) {
		memset(back, (int)(2 * i + mount), 2 * piece * (size_t)count);
		if (pwritev2(fd, iov, count, -1, rwf) != (ssize_t)piece * count)
			err(1, "append");
		usleep(100); /* lets the lease move often */
	}
}

/* Each mount appends records that consist of one byte value: its sequence number and mount. */
static bool race(int rwf, int count, size_t piece)
{
	const int flags = O_RDWR | (rwf ? 0 : O_APPEND);
	const int fds[2] = { open_on(0, flags), open_on(1, flags) };
	const size_t size = piece * (size_t)count;
	const pid_t child = fork();
	unsigned char next[2] = { 0, 1 };
	int status;
	bool good;

	write_records(!child, fds[!child], rwf, count, piece);
	if (!child)
		_exit(0);
	good = waitpid(child, &status, 0) == child && !status && has_size(size * 2 * RECORDS);
	for (unsigned i = 0; good && i < 2 * RECORDS; i++) {
		good = pread(fds[0], back, size, (off_t)(i * size)) == (ssize_t)size &&
		       !memcmp(back, back + 1, size - 1) &&
		       (unsigned char)back[0] == next[back[0] & 1];
		next[back[0] & 1] += 2;
		if (!good)
			printf("# record %u is torn or misplaced\n", i);
	}
	close(fds[0]);
	close(fds[1]);
	return good;
}

int main(int argc, char **argv)
{
	if (argc != 3)
		errx(2, "usage: appends DIR_A DIR_B");
	for (unsigned i = 0; i < 2; i++)
		dirs[i] = open(argv[i + 1], O_PATH | O_DIRECTORY);
	for (size_t i = 0; i < LARGE; i++)
		data[i] = (char)(i % 251);
	result(large_appends(O_APPEND, 0), "asynchronous 8 MiB appends are stored in order");
	result(large_appends(O_APPEND, MIB), "also between another mount's appends");
	result(large_appends(0, MIB), "so are direct writes with RWF_APPEND");
	result(alternate(10, RWF_APPEND), "RWF_APPEND from two mounts in turn loses nothing");
	result(alternate(10000, RWF_APPEND), "also with records of several pages");
	result(alternate(10000, 0), "positional writes from two mounts stay in place");
	result(overwrite_at_old_end(0, 0), "a positional write at the former end is no append");
	result(failed_append(), "a failed asynchronous append keeps the other mount's data");
	if (kernel_has_noappend()) {
		result(no_append(false), "RWF_NOAPPEND writes at its offset");
		result(no_append(true), "also with AIO");
		result(overwrite_at_old_end(O_APPEND, RWF_NOAPPEND), "also at the former end");
	} else {
		result(true, "# SKIP the kernel lacks RWF_NOAPPEND");
	}
	result(race(0, 300, 10), "concurrent appends of 300 iovecs are not torn");
	result(race(0, 512, 8), "nor those that the kernel splits evenly");
	result(race(RWF_APPEND, 1, 3000), "nor RWF_APPEND records that cross pages");
	printf("1..%u\n", n_tests);
	return 0;
}
