// SPDX-License-Identifier: MIT
/* bench_load.c - see bench_load.h. Every word of data is a hash of its position, so reads can be verified. */
#include "bench_load.h"

#include "base/base.h"
#include "base/boottime.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_BYTES ((size_t)4096)
#define WORD_BYTES sizeof(uint64_t)
#define DATA_FILE "data"
#define STEP_DONE (-1) /* the phase has nothing left to do */

atomic_bool bench_stop;

struct name {
	char text[24];
};

static struct name numbered(uint64_t number)
{
	struct name name;

	snprintf(name.text, sizeof(name.text), "%" PRIu64, number);
	return name;
}

static uint64_t word_at(const struct bench_job *job, uint64_t offset)
{
	return (offset + job->index + 1) * 0x9e3779b97f4a7c15u;
}

static uint64_t random_block(const struct bench_job *job)
{
	return cfs_bpf_hash(job->ops.count + 1) %
	       (job->chunks * (BENCH_CHUNK_BYTES / BLOCK_BYTES)) * BLOCK_BYTES;
}

static int write_at(struct bench_job *job, uint64_t offset, size_t len)
{
	ssize_t n;

	for (size_t i = 0; i < len / WORD_BYTES; i++)
		job->buffer[i] = word_at(job, offset + i * WORD_BYTES);
	n = pwrite(job->data, job->buffer, len, (off_t)offset);
	if (n != (ssize_t)len)
		return n < 0 ? errno : ENOSPC;
	job->bytes += len;
	return 0;
}

static int read_at(struct bench_job *job, uint64_t offset, size_t len)
{
	const ssize_t n = pread(job->data, job->buffer, len, (off_t)offset);
	uint64_t difference = 0;

	if (n != (ssize_t)len)
		return n < 0 ? errno : EILSEQ;
	for (size_t i = 0; i < len / WORD_BYTES; i++)
		difference |= job->buffer[i] ^ word_at(job, offset + i * WORD_BYTES);
	job->bytes += len;
	return difference ? EILSEQ : 0;
}

static int create_file(struct bench_job *job)
{
	const int fd = openat(job->dir, numbered(job->files).text,
			      O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0)
		return errno;
	job->files++;
	return close(fd) ? errno : 0;
}

static int unlink_file(struct bench_job *job)
{
	if (unlinkat(job->dir, numbered(job->files - 1).text, 0))
		return errno;
	job->files--;
	return 0;
}

/* One operation. Return: 0, an errno or STEP_DONE. */
static int step(struct bench_job *job)
{
	const uint64_t done = job->ops.count;
	struct stat st;
	int rc;

	switch (job->phase) {
	case BENCH_WRITE:
		return job->chunks == job->chunks_max ?
			       STEP_DONE :
			       write_at(job, job->chunks++ * BENCH_CHUNK_BYTES, BENCH_CHUNK_BYTES);
	case BENCH_READ:
		return done == job->chunks ?
			       STEP_DONE :
			       read_at(job, done * BENCH_CHUNK_BYTES, BENCH_CHUNK_BYTES);
	case BENCH_RANDOM_READ:
		return read_at(job, random_block(job), BLOCK_BYTES);
	case BENCH_FSYNC:
		rc = write_at(job, random_block(job), BLOCK_BYTES);
		return rc ?: fsync(job->data) ? errno : 0;
	case BENCH_CREATE:
		return job->files == BENCH_FILES_MAX ? STEP_DONE : create_file(job);
	case BENCH_STAT:
		return fstatat(job->dir, numbered(done % job->files).text, &st, 0) ? errno : 0;
	default:
		return job->files ? unlink_file(job) : STEP_DONE;
	}
}

void *bench_job_run(void *arg)
{
	struct bench_job *job = arg;
	uint64_t now_ns = cfs_boot_ns();
	int rc;

	while (!(rc = step(job))) {
		const uint64_t latency_ns = cfs_boot_ns() - now_ns;

		now_ns += latency_ns;
		job->ops.count++;
		job->ops.max_ns = cfs_max(job->ops.max_ns, latency_ns);
		job->ops.lat[cfs_bpf_lat_bucket(latency_ns)]++;
		if (now_ns >= job->end_ns || bench_stop)
			break;
	}
	job->error = rc == STEP_DONE ? 0 : rc;
	if (!job->error && job->phase == BENCH_WRITE && fsync(job->data))
		job->error = errno;
	return NULL;
}

int bench_job_open(struct bench_job *job)
{
	const int flags = O_RDWR | O_CREAT | O_CLOEXEC;

	job->dir = job->data = -1;
	job->buffer = aligned_alloc(BLOCK_BYTES, BENCH_CHUNK_BYTES);
	if (!job->buffer || mkdirat(job->parent, numbered(job->index).text, 0700))
		return errno;
	job->dir = openat(job->parent, numbered(job->index).text, O_DIRECTORY | O_CLOEXEC);
	if (job->dir < 0)
		return errno;
	job->data = openat(job->dir, DATA_FILE, flags | O_DIRECT, 0600);
	if (job->data < 0 && errno == EINVAL)
		job->data = openat(job->dir, DATA_FILE, flags, 0600);
	return job->data < 0 ? errno : 0;
}

void bench_job_close(struct bench_job *job)
{
	free(job->buffer);
	if (job->data >= 0) {
		close(job->data);
		unlinkat(job->dir, DATA_FILE, 0);
	}
	while (job->files && !unlink_file(job))
		;
	if (job->dir >= 0)
		close(job->dir);
	unlinkat(job->parent, numbered(job->index).text, AT_REMOVEDIR);
}
