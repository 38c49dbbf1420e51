/* SPDX-License-Identifier: MIT */
/* filelock.h - fcntl(2) locks in one call, and a counter in a file that several raise: it loses none if their locks exclude each other. */
#ifndef CFS_PROGS_FILELOCK_H
#define CFS_PROGS_FILELOCK_H

#include "prog.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/syscall.h>

enum filelock { BY_FLOCK, BY_POSIX, BY_OFD };

/* as fcntl(2) */
MAYBE_UNUSED static int set_lock(int fd, int cmd, short type, off_t start, off_t len)
{
	struct flock fl = { .l_type = type, .l_whence = SEEK_SET, .l_start = start, .l_len = len };

	return fcntl(fd, cmd, &fl);
}

/* Returns once @pid sleeps in flock(2) or a waiting fcntl(2). The check's alarm bounds the wait. */
MAYBE_UNUSED static void await_blocked(pid_t pid)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/syscall", (int)pid);
	for (;; usleep(1000)) {
		const int fd = (int)OK(open(path, O_RDONLY | O_CLOEXEC));
		char text[256] = "", *next = text;
		long call[3]; /* number, descriptor, command */

		OK(read(fd, text, sizeof(text) - 1));
		OK(close(fd));
		for (size_t i = 0; i < N_OF(call); i++)
			call[i] = strtol(next, &next, 0);
		if (call[0] == SYS_flock ||
		    (call[0] == SYS_fcntl && (call[2] == F_SETLKW || call[2] == F_OFD_SETLKW)))
			return;
	}
}

/* the file's first int becomes one more, under a lock of this kind on all of it */
MAYBE_UNUSED static void raise_locked(int fd, enum filelock kind)
{
	int v;

	if (kind == BY_FLOCK)
		OK(flock(fd, LOCK_EX));
	else
		OK(set_lock(fd, kind == BY_POSIX ? F_SETLKW : F_OFD_SETLKW, F_WRLCK, 0, 0));
	IS(pread(fd, &v, sizeof(v), 0), sizeof(v));
	v++;
	IS(pwrite(fd, &v, sizeof(v), 0), sizeof(v));
	if (kind == BY_FLOCK)
		OK(flock(fd, LOCK_UN));
	else
		OK(set_lock(fd, kind == BY_POSIX ? F_SETLK : F_OFD_SETLK, F_UNLCK, 0, 0));
}

#endif
