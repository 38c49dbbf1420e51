// SPDX-License-Identifier: MIT
/*
 * read_files.c - reads many whole files through a queue.
 *
 * Each file takes the ordinary walk, open, read and close, with their permission checks. For a
 * window of files at a time, batches first put what those steps need into the caches, while the
 * reads of the previous window are in flight.
 */
#include "client/core/batch.h"
#include "client/data/data_warm.h"
#include "client/fs/ahead/ahead.h"
#include "client/lib/call.h"
#include "client/lib/queue.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, OPEN_TRIES = 8 /* while other clients keep replacing the file */ };

struct reader {
	struct claudefs_queue *queue;
	struct cfs_queue_info q;
	uint64_t dir;
	int stop; /* the error that ends the call; or 0 */
	unsigned n_free;
	struct claudefs_io **free, *ios; /* q.depth of each */
};

static void set_result(struct reader *r, struct claudefs_whole_file *f, int64_t result)
{
	f->result = result;
	if (result == -EINTR || result == -ETIMEDOUT)
		r->stop = (int)result;
}

/* A read that has filled its range has not seen the end of the file, which may have grown. */
static int64_t read_rest(const struct reader *r, const struct claudefs_io *io)
{
	struct claudefs_whole_file *f = io->user;
	struct claudefs_attr attr;
	int64_t n = 1;
	size_t done;

	for (done = io->size; done < f->size && n; done += (size_t)n) {
		n = claudefs_read(io->file, r->q.caller, (char *)f->buf + done, f->size - done,
				  (int64_t)done);
		if (n < 0)
			return n;
	}
	if (!n)
		return (int64_t)done;
	n = claudefs_getattr(r->q.fs, r->q.caller, io->file->fh.i->ino, &attr);
	if (n)
		return n;
	f->file_size = attr.size;
	return attr.size > done ? -ERANGE : (int64_t)done;
}

static void finish(struct reader *r, struct claudefs_io *io)
{
	struct claudefs_whole_file *f = io->user;
	int64_t result = io->result;

	/* A short count is the end of the file, or hides an error, which the next read reports. */
	if (result >= 0 && ((uint64_t)result != f->file_size || (size_t)result == io->size)) {
		io->size = (size_t)result;
		result = read_rest(r, io);
	}
	if (result >= 0)
		f->file_size = (uint64_t)result;
	set_result(r, f, result);
	claudefs_close(io->file); /* its errors concern writers */
	r->free[r->n_free++] = io;
}

static void reap(struct reader *r, unsigned min)
{
	struct claudefs_io *done[CFS_BATCH_MAX];
	const int n = claudefs_queue_reap(r->queue, done, min, CFS_BATCH_MAX, -1);

	for (int i = 0; i < n; i++)
		finish(r, done[i]);
}

/* Return: the inode, or 0 with the file's result set. */
static uint64_t resolve(struct reader *r, struct claudefs_whole_file *f)
{
	struct claudefs_attr attr;
	int rc = r->stop;

	f->file_size = 0;
	if (!rc &&
	    (f->reserved[0] || f->reserved[1] || (f->size && !f->buf) || f->size > INT64_MAX))
		rc = -EINVAL;
	if (!rc)
		rc = claudefs_walk(r->q.fs, r->q.caller, r->dir, f->path, 0, &attr);
	if (!rc && !S_ISREG(attr.mode))
		rc = S_ISDIR(attr.mode) ? -EISDIR : -ENXIO;
	if (!rc)
		rc = claudefs_access(r->q.fs, r->q.caller, attr.ino, R_OK);
	if (!rc) {
		f->file_size = attr.size;
		rc = attr.size > f->size ? -ERANGE : 0;
	}
	set_result(r, f, rc);
	return rc ? 0 : attr.ino;
}

/* Return: the open file, or NULL with the file's result set. */
static struct claudefs_file *open_file(struct reader *r, struct claudefs_whole_file *f,
				       uint64_t ino)
{
	struct claudefs_file *file = NULL;

	for (unsigned tries = 1; ino; tries++) {
		const int rc = r->stop ? r->stop :
					 claudefs_open(r->q.fs, r->q.caller, ino, O_RDONLY, &file);

		set_result(r, f, rc);
		ino = rc == -ESTALE && tries < OPEN_TRIES ? resolve(r, f) : 0;
	}
	return file;
}

static void submit(struct reader *r, struct claudefs_io *const *ios, unsigned n)
{
	const int taken = claudefs_queue_submit(r->queue, ios, n);

	CFS_ASSERT(taken == (int)n);
}

static void start_reads(struct reader *r, struct claudefs_whole_file *files, const uint64_t *inos,
			unsigned n)
{
	struct claudefs_io *ready[CFS_BATCH_MAX];
	unsigned n_ready = 0;

	for (unsigned i = 0; i < n; i++) {
		struct claudefs_whole_file *f = &files[i];
		struct claudefs_file *file = open_file(r, f, inos[i]);

		if (!file)
			continue;
		if (!r->n_free) {
			submit(r, ready, n_ready);
			n_ready = 0;
			reap(r, cfs_min(r->q.depth / 4 + 1, CFS_BATCH_MAX));
		}
		ready[n_ready] = r->free[--r->n_free];
		*ready[n_ready++] = (struct claudefs_io){
			.file = file,
			.buf = f->buf,
			.size = cfs_min(f->size, cfs_align_up(f->file_size + 1, PAGE_BYTES)),
			.user = f,
		};
	}
	submit(r, ready, n_ready);
}

static void read_window(struct reader *r, struct claudefs_whole_file *files, unsigned n)
{
	uint64_t inos[CFS_BATCH_MAX], readable[CFS_BATCH_MAX];
	const char *paths[CFS_BATCH_MAX];
	struct cfs_lib_call call;
	unsigned n_readable = 0;

	for (unsigned i = 0; i < n; i++)
		paths[i] = files[i].path;
	if (!r->stop && !cfs_lib_begin(&call, r->q.fs, r->q.caller)) {
		cfs_ahead_paths(r->q.fs->c, r->q.fs->root, cfs_lib_ino(r->q.fs, r->dir), paths, n);
		cfs_lib_end(&call);
	}
	for (unsigned i = 0; i < n; i++) {
		inos[i] = resolve(r, &files[i]);
		if (inos[i])
			readable[n_readable++] = inos[i];
	}
	if (!r->stop && !cfs_lib_begin(&call, r->q.fs, r->q.caller)) {
		cfs_data_lease_ahead(r->q.fs->c, readable, n_readable, false);
		cfs_lib_end(&call);
	}
	start_reads(r, files, inos, n);
}

static void read_all(struct reader *r, struct claudefs_whole_file *files, unsigned n)
{
	for (; r->n_free < r->q.depth; r->n_free++)
		r->free[r->n_free] = &r->ios[r->n_free];
	for (size_t first = 0; first < n; first += CFS_BATCH_MAX)
		read_window(r, files + first, (unsigned)cfs_min(n - first, CFS_BATCH_MAX));
	while (r->n_free < r->q.depth)
		reap(r, 1);
}

int claudefs_read_files(struct claudefs_queue *queue, uint64_t dir,
			struct claudefs_whole_file *files, unsigned n)
{
	struct reader r = { .queue = queue, .q = cfs_queue_describe(queue), .dir = dir };
	int rc = cfs_lib_check_context(r.q.fs);

	if (rc)
		return rc;
	if (r.q.n_busy || n > INT_MAX)
		return r.q.n_busy ? -EBUSY : -EINVAL;
	r.ios = calloc(r.q.depth, sizeof(*r.ios));
	r.free = (struct claudefs_io **)calloc(r.q.depth, sizeof(struct claudefs_io *));
	if (r.ios && r.free) {
		read_all(&r, files, n);
		for (unsigned i = 0; i < n; i++)
			rc += files[i].result >= 0;
	} else {
		rc = -ENOMEM;
	}
	free((void *)r.free);
	free(r.ios);
	return rc;
}
