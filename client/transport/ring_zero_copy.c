// SPDX-License-Identifier: MIT
/* ring_zero_copy.c - see ring_zero_copy.h. */
#include "client/transport/ring_zero_copy.h"

#include "client/core/client.h"
#include "client/transport/transport_ring_i.h"
#include "uapi/fuse_zero_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/*
 * A buffer for each serving thread and some to spare. A wait for a lock takes none.
 * Only those that a peak has used take memory.
 */
#define POOL_BYTES ((size_t)(QUEUE_WORKERS_MAX + 16) * CFS_IO_MAX)
#define PIPE_BYTES (64u << 10)
#define SLOT 0 /* in the ring's buffer table */

/* Runs the one prepared request. The ring has no other while its thread sets up or serves. */
static int run(struct io_uring *ring)
{
	struct io_uring_cqe *cqe;
	int rc;

	while (io_uring_peek_cqe(ring, &cqe)) {
		rc = io_uring_submit_and_wait(ring, 1);
		if (rc < 0 && rc != -EINTR && rc != -EAGAIN && rc != -EBUSY)
			return rc;
	}
	rc = cqe->res;
	io_uring_cqe_seen(ring, cqe);
	return rc;
}

static struct io_uring_sqe *new_request(struct io_uring *ring)
{
	struct io_uring_sqe *sqe = io_uring_get_sqe(ring);

	CFS_ASSERT(sqe != NULL);
	return memset(sqe, 0, 2 * sizeof(*sqe));
}

/* ---- setting up ---- */

static int command(struct ring_thread *t, uint32_t op, const struct cfs_fuse_uring_cmd *cmd)
{
	for (unsigned waited_ms = 0;; waited_ms++) {
		struct io_uring_sqe *sqe = new_request(&t->ring);
		int rc;

		io_uring_prep_rw(IORING_OP_URING_CMD, sqe, t->r->fd, NULL, 0, 0);
		sqe->cmd_op = op;
		memcpy((char *)sqe + offsetof(struct io_uring_sqe, cmd), cmd, sizeof(*cmd));
		rc = run(&t->ring);
		if (rc != -EAGAIN || waited_ms == START_MS) /* EAGAIN: INIT is being answered */
			return rc;
		poll(NULL, 0, 1);
	}
}

void cfs_zero_copy_add_queue(struct ring_thread *t)
{
	char *pool = mmap(NULL, POOL_BYTES, PROT_READ | PROT_WRITE,
			  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	const struct cfs_fuse_uring_cmd queue = { .flags = CFS_FUSE_QUEUE_ZERO_COPY,
						  .qid = (uint16_t)t->q->qid };
	const struct cfs_fuse_uring_cmd buffers = {
		.qid = (uint16_t)t->q->qid,
		.pool = { .address = (uintptr_t)pool, .len = POOL_BYTES },
	};

	if (pool == MAP_FAILED)
		return;
	/* If only the second fails, so does REGISTER, and the mount falls back to /dev/fuse. */
	if (command(t, CFS_FUSE_CMD_ADD_QUEUE, &queue) ||
	    command(t, CFS_FUSE_CMD_ADD_BUFPOOL, &buffers))
		munmap(pool, POOL_BYTES);
	else
		t->q->pool = pool;
}

void cfs_zero_copy_free_queue(struct ring_queue *q)
{
	if (q->pool)
		munmap(q->pool, POOL_BYTES);
	q->pool = NULL;
}

int cfs_zero_copy_thread_init(struct ring_thread *t)
{
	return t->q->pool ? io_uring_register_buffers_sparse(&t->ring, SLOT + 1) : 0;
}

void cfs_zero_copy_thread_fini(struct ring_thread *t)
{
	if (!t->has_pipe)
		return;
	close(t->pipe[0]);
	close(t->pipe[1]);
	t->has_pipe = false;
}

/* ---- the bytes of a WRITE ---- */

static int write_pages(struct ring_thread *t, uint32_t from, uint32_t len, int fd, uint64_t off)
{
	struct io_uring_sqe *sqe = new_request(&t->ring);

	io_uring_prep_write_fixed(sqe, fd, NULL, len, off, SLOT);
	sqe->addr = from; /* In a buffer of the kernel's, the address is an offset. */
	return run(&t->ring);
}

static ssize_t store(struct cfs_payload *p, uint32_t len, int fd, uint64_t off)
{
	struct ring_thread *t = cfs_container_of(p, struct ring_thread, payload);
	const int n = write_pages(t, 0, len, fd, off);

	if (n > 0)
		__atomic_add_fetch(&t->r->zero_copy_bytes, (uint64_t)n, __ATOMIC_RELAXED);
	return n;
}

/* Through a pipe: unlike a write to a file, that needs no hand-off to a kernel worker. */
static int load(struct cfs_payload *p)
{
	struct ring_thread *t = cfs_container_of(p, struct ring_thread, payload);
	char *to;

	if (!t->ent) /* A stand-in has answered. */
		return -EINTR;
	if (!t->has_pipe && pipe2(t->pipe, O_CLOEXEC | O_NONBLOCK))
		return -ENOMEM;
	t->has_pipe = true;
	to = cfs_ring_payload(t->ent);
	for (uint32_t done = 0; done < t->payload_len;) {
		const int n = write_pages(t, done, cfs_min(t->payload_len - done, PIPE_BYTES),
					  t->pipe[1], 0);

		if (n <= 0 || read(t->pipe[0], to + done, (size_t)n) != n) {
			cfs_zero_copy_thread_fini(t);
			return -EIO;
		}
		done += (uint32_t)n;
	}
	p->bytes = to;
	return 0;
}

/* ---- requests and replies ---- */

bool cfs_zero_copy_take(struct ring_ent *e)
{
	const struct fuse_in_header *in = (const void *)e->head->in_out;
	struct ring_thread *t = e->t;
	struct cfs_fuse_uring_ent io;

	memcpy(&io, &e->head->ring_ent_in_out, sizeof(io));
	if (io.pool_offset > POOL_BYTES - CFS_IO_MAX || io.payload_len > CFS_IO_MAX)
		return false;
	e->reply_buf = t->q->pool + io.pool_offset;
	if (io.flags & CFS_FUSE_ENT_ZERO_COPY) {
		t->payload = (struct cfs_payload){ .load = load, .store = store };
		t->payload_len = io.payload_len;
		return in->opcode == FUSE_WRITE;
	}
	if (in->opcode == FUSE_WRITE)
		t->payload = (struct cfs_payload){ .bytes = e->reply_buf };
	else /* libfuse wants it behind the headers. */
		memcpy(cfs_ring_payload(e), e->reply_buf, io.payload_len);
	return true;
}

void cfs_zero_copy_mark_open(struct ring_ent *e, uint32_t len)
{
	const struct fuse_in_header *in = (const void *)e->head->in_out;
	struct fuse_open_out opened;
	uint32_t flags; /* the first member of both requests */

	if ((in->opcode != FUSE_OPEN && in->opcode != FUSE_CREATE) || len < sizeof(opened))
		return;
	memcpy(&flags, e->head->op_in, sizeof(flags));
	memcpy(&opened, e->reply_buf + len - sizeof(opened), sizeof(opened));
	/* Appends are mostly short, and the kernel refuses the flag with a backing file. */
	if ((flags & (O_ACCMODE | O_APPEND)) != O_WRONLY ||
	    opened.open_flags & CFS_FOPEN_PASSTHROUGH)
		return;
	opened.open_flags |= CFS_FOPEN_ZERO_COPY;
	memcpy(e->reply_buf + len - sizeof(opened), &opened, sizeof(opened));
}
