// SPDX-License-Identifier: MIT
/*
 * copier.c - see copier.h. mdb_env_copyfd2() can only write a whole copy to a descriptor, so a
 * thread runs it against a pipe. The copy therefore needs no space in the state directory, and
 * LMDB's two buffers of 1 MiB bound its memory.
 */
#include "server/meta/db/copier.h"

#include "server/meta/db/env.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

enum { READ_END, WRITE_END };

struct cfs_copier {
	struct cfs_db *db;
	pthread_t thread;
	int fds[2];
	uint64_t bytes, off;
	atomic_bool succeeded;
};

/* Further writes fail with EBADF, and readers see the end. LMDB can hang after an EPIPE. */
static void end_stream(const struct cfs_copier *c)
{
	while (dup3(c->fds[READ_END], c->fds[WRITE_END], O_CLOEXEC) < 0 && errno == EINTR)
		;
}

static void *copy(void *arg)
{
	struct cfs_copier *c = arg;
	sigset_t all;

	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, NULL);
	pthread_mutex_lock(&c->db->map_lock);
	c->succeeded = !mdb_env_copyfd2(c->db->env, c->fds[WRITE_END], MDB_CP_COMPACT);
	pthread_mutex_unlock(&c->db->map_lock);
	end_stream(c);
	return NULL;
}

/* Bytes received; 0 at the end of the stream, or after an error. */
static size_t receive(const struct cfs_copier *c, void *buf, size_t len)
{
	ssize_t n;

	do
		n = read(c->fds[READ_END], buf, len);
	while (n < 0 && errno == EINTR);
	return n < 0 ? 0 : (size_t)n;
}

static bool await_first_byte(const struct cfs_copier *c)
{
	struct pollfd pipe_end = { .fd = c->fds[READ_END], .events = POLLIN };

	while (poll(&pipe_end, 1, -1) < 0 && errno == EINTR)
		;
	return pipe_end.revents & POLLIN;
}

static void release(struct cfs_copier *c)
{
	close(c->fds[READ_END]);
	close(c->fds[WRITE_END]);
	free(c);
}

int cfs_copier_start(struct cfs_db *db, uint64_t bytes, struct cfs_copier **ret_copier)
{
	struct cfs_copier *c = calloc(1, sizeof(*c));
	int rc;

	CFS_ASSERT(!db->copier);
	if (!c)
		return -ENOMEM;
	c->db = db;
	c->bytes = bytes;
	if (pipe2(c->fds, O_CLOEXEC)) {
		rc = -errno;
		free(c);
		return rc;
	}
	rc = pthread_create(&c->thread, NULL, copy, c);
	if (rc) {
		release(c);
		return -rc;
	}
	/* The first byte proves that the copy's read transaction has begun, before any new commit. */
	if (!await_first_byte(c)) {
		cfs_copier_free(c);
		return -EIO;
	}
	*ret_copier = db->copier = c;
	return 0;
}

int cfs_copier_read(struct cfs_copier *c, uint64_t off, uint8_t *buf, size_t len)
{
	uint8_t excess;

	CFS_ASSERT(off == c->off && len <= c->bytes - off);
	for (size_t got = 0, n; got < len; got += n) {
		n = receive(c, buf + got, len - got);
		if (!n)
			return -EIO;
	}
	c->off += len;
	if (c->off < c->bytes)
		return 0;
	return !receive(c, &excess, sizeof(excess)) && c->succeeded ? 0 : -EIO;
}

void cfs_copier_interrupt(const struct cfs_copier *c)
{
	uint8_t discarded[16384];

	if (!c)
		return;
	end_stream(c);
	/* Lets the write in progress end. A concurrent reader then lacks bytes, and fails. */
	while (receive(c, discarded, sizeof(discarded)))
		;
}

void cfs_copier_free(struct cfs_copier *c)
{
	if (!c)
		return;
	cfs_copier_interrupt(c);
	pthread_join(c->thread, NULL);
	c->db->copier = NULL;
	release(c);
}
