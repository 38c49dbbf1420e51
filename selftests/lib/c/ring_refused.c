// SPDX-License-Identifier: MIT
/*
 * ring_refused.c - tells the runner that a unit test needed io_uring on a machine that lacks it.
 * build.mk links the unit tests with these wrappers. Only on such a machine does the runner set
 * T_RING_REFUSED, to the name of a file that is created here.
 */
#include <fcntl.h>
#include <liburing.h>
#include <stdlib.h>
#include <unistd.h>

int real_init(unsigned entries, struct io_uring *ring,
	      unsigned flags) __asm__("__real_io_uring_queue_init");
int noting_init(unsigned entries, struct io_uring *ring,
		unsigned flags) __asm__("__wrap_io_uring_queue_init");
int real_init_params(unsigned entries, struct io_uring *ring,
		     struct io_uring_params *params) __asm__("__real_io_uring_queue_init_params");
int noting_init_params(unsigned entries, struct io_uring *ring,
		       struct io_uring_params *params) __asm__("__wrap_io_uring_queue_init_params");

static int note_result(int rc)
{
	const char *path = rc ? getenv("T_RING_REFUSED") : NULL;
	const int fd = path ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644) : -1;

	if (fd >= 0)
		close(fd);
	return rc;
}

int noting_init(unsigned entries, struct io_uring *ring, unsigned flags)
{
	return note_result(real_init(entries, ring, flags));
}

int noting_init_params(unsigned entries, struct io_uring *ring, struct io_uring_params *params)
{
	return note_result(real_init_params(entries, ring, params));
}
