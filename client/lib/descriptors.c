// SPDX-License-Identifier: MIT
/*
 * descriptors.c - keeps the library off descriptors 0 to 2. An application that has closed them may
 * still print to them, or replace them with dup2(2). The linker redirects the calls that create a
 * descriptor to the functions here (scripts/mk/lib.mk).
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>
#include <unistd.h>

static bool is_standard(int fd)
{
	return fd >= 0 && fd <= STDERR_FILENO;
}

/* Takes the result of a call that creates a descriptor, and returns what that call should have. */
static int move_up(int fd)
{
	int moved, error;

	if (!is_standard(fd))
		return fd;
	moved = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	error = errno;
	close(fd);
	errno = error;
	return moved;
}

#define WRAP(name, parameters, ...)                             \
	int __real_##name parameters, __wrap_##name parameters; \
	int __wrap_##name parameters                            \
	{                                                       \
		return move_up(__real_##name(__VA_ARGS__));     \
	}

WRAP(__open64_2, (const char *path, int flags), path, flags)
WRAP(__openat64_2, (int dir, const char *path, int flags), dir, path, flags)
WRAP(epoll_create1, (int flags), flags)
WRAP(eventfd, (unsigned count, int flags), count, flags)
WRAP(memfd_create, (const char *name, unsigned flags), name, flags)
WRAP(mkostemp64, (char *pattern, int flags), pattern, flags)
WRAP(socket, (int domain, int type, int protocol), domain, type, protocol)
WRAP(timerfd_create, (int clock, int flags), clock, flags)

typedef int open_fn(const char *path, int flags, ...);
typedef int openat_fn(int dir, const char *path, int flags, ...);
typedef FILE *fopen_fn(const char *path, const char *mode);

open_fn __real_open64, __wrap_open64;
openat_fn __real_openat64, __wrap_openat64;
fopen_fn __real_fopen64, __wrap_fopen64;

static bool has_mode(int flags)
{
	return (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
}

int __wrap_open64(const char *path, int flags, ...)
{
	va_list args;
	mode_t mode;

	va_start(args, flags);
	mode = has_mode(flags) ? va_arg(args, mode_t) : 0;
	va_end(args);
	return move_up(__real_open64(path, flags, mode));
}

int __wrap_openat64(int dir, const char *path, int flags, ...)
{
	va_list args;
	mode_t mode;

	va_start(args, flags);
	mode = has_mode(flags) ? va_arg(args, mode_t) : 0;
	va_end(args);
	return move_up(__real_openat64(dir, path, flags, mode));
}

FILE *__wrap_fopen64(const char *path, const char *mode)
{
	FILE *low = __real_fopen64(path, mode), *file;
	int fd, error;

	if (!low || !is_standard(fileno(low)))
		return low;
	fd = fcntl(fileno(low), F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	file = fd < 0 ? NULL : fdopen(fd, mode);
	error = errno;
	if (!file && fd >= 0)
		close(fd);
	fclose(low);
	errno = error;
	return file;
}
