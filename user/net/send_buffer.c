// SPDX-License-Identifier: MIT
/* send_buffer.c - see send_buffer.h. */
#include "net/send_buffer.h"

#include <errno.h>
#include <liburing.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/list.h"
#include "base/log.h"

#define RING_ENTRIES 16u
#define PIN_STEP_BYTES (4u << 20) /* the unused end of a buffer is not pinned */

struct cfs_send_buffer {
	struct cfs_list link;
	uint8_t *base;
	size_t len;
	size_t registered; /* bytes from `base` on; 0: there is no ring */
	struct io_uring ring;
	uint32_t due; /* notifications */
	bool copied, refused;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct cfs_list buffers = CFS_LIST_INIT(buffers);

void cfs_send_buffer_reset_in_child(void)
{
	pthread_mutex_init(&lock, NULL);
	cfs_list_init(&buffers);
}

static uint8_t *map_pages(size_t len)
{
	uint8_t *base = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	return base == MAP_FAILED ? NULL : base;
}

uint8_t *cfs_send_buffer_alloc(size_t len)
{
	struct cfs_send_buffer *b = calloc(1, sizeof(*b));
	uint8_t *base = b ? map_pages(len) : NULL;

	if (!base) {
		free(b);
		return NULL;
	}
	b->base = base;
	b->len = len;
	pthread_mutex_lock(&lock);
	cfs_list_add_tail(&buffers, &b->link);
	pthread_mutex_unlock(&lock);
	return base;
}

static struct cfs_send_buffer *find(const uint8_t *byte)
{
	struct cfs_send_buffer *found = NULL;
	struct cfs_list *pos;

	pthread_mutex_lock(&lock);
	cfs_list_for_each(pos, &buffers) {
		struct cfs_send_buffer *b = cfs_list_entry(pos, struct cfs_send_buffer, link);

		if ((uintptr_t)byte - (uintptr_t)b->base < b->len)
			found = b;
	}
	pthread_mutex_unlock(&lock);
	return found;
}

static void close_ring(struct cfs_send_buffer *b)
{
	if (b->registered)
		io_uring_queue_exit(&b->ring);
	b->registered = 0;
	b->due = 0;
}

void cfs_send_buffer_free(uint8_t *base)
{
	struct cfs_send_buffer *b = find(base);

	CFS_ASSERT(b && b->base == base);
	pthread_mutex_lock(&lock);
	cfs_list_del(&b->link);
	pthread_mutex_unlock(&lock);
	close_ring(b);
	munmap(b->base, b->len);
	free(b);
}

static bool may_pin(void)
{
	struct rlimit limit;

	return !geteuid() || (!getrlimit(RLIMIT_MEMLOCK, &limit) &&
			      limit.rlim_cur >= CFS_SEND_BUFFER_MEMLOCK_MIN);
}

static int open_ring(struct cfs_send_buffer *b, size_t len)
{
	int rc = may_pin() ? io_uring_queue_init(RING_ENTRIES, &b->ring, 0) : -ENOMEM;

	if (rc)
		return rc;
	rc = io_uring_register_buffers(&b->ring, &(struct iovec){ b->base, len }, 1);
	if (rc)
		io_uring_queue_exit(&b->ring);
	else
		b->registered = len;
	return rc;
}

static int refuse(struct cfs_send_buffer *b, int err)
{
	cfs_debug("no zero-copy send from a registered buffer: %s", strerror(-err));
	b->refused = true;
	return -EOPNOTSUPP;
}

struct cfs_send_buffer *cfs_send_buffer_prepare(const uint8_t *bytes, size_t len)
{
	struct cfs_send_buffer *b = find(bytes);
	size_t end;
	int rc;

	if (!b || b->refused)
		return NULL;
	end = (size_t)(bytes - b->base) + len;
	CFS_ASSERT(end <= b->len);
	if (end <= b->registered)
		return b;
	close_ring(b);
	rc = open_ring(b, cfs_min((size_t)cfs_align_up(end, PIN_STEP_BYTES), b->len));
	if (rc)
		refuse(b, rc);
	return rc ? NULL : b;
}

/* Consumes a completion. Returns whether it was the result of a send. */
static bool consume(struct cfs_send_buffer *b, struct io_uring_cqe *cqe)
{
	const bool notification = cqe->flags & IORING_CQE_F_NOTIF;

	if (notification) {
		b->due--;
		b->copied |= ((uint32_t)cqe->res & IORING_NOTIF_USAGE_ZC_COPIED) != 0;
	} else if (cqe->flags & IORING_CQE_F_MORE) {
		b->due++;
	}
	io_uring_cqe_seen(&b->ring, cqe);
	return !notification;
}

/* MSG_DONTWAIT makes the send complete during its submission. */
static int await_result(struct cfs_send_buffer *b)
{
	for (;;) {
		struct io_uring_cqe *cqe;
		int rc = io_uring_wait_cqe(&b->ring, &cqe);

		if (rc == -EINTR)
			continue;
		if (rc) {
			b->refused = true;
			b->due++; /* the outcome is unknown */
			return -EIO;
		}
		rc = cqe->res;
		if (consume(b, cqe))
			return rc;
	}
}

ssize_t cfs_send_buffer_send(struct cfs_send_buffer *b, int fd, const uint8_t *bytes, size_t len)
{
	struct io_uring_sqe *sqe = io_uring_get_sqe(&b->ring);
	int rc;

	io_uring_prep_send_zc_fixed(sqe, fd, bytes, len, MSG_DONTWAIT | MSG_NOSIGNAL,
				    IORING_SEND_ZC_REPORT_USAGE, 0);
	rc = io_uring_submit(&b->ring);
	if (rc != 1)
		return refuse(b, rc ?: -EAGAIN);
	rc = await_result(b);
	/* EINVAL: the kernel lacks the opcode or the usage report. */
	if (rc == -EINVAL || rc == -EOPNOTSUPP)
		return refuse(b, rc);
	return rc == -ENOMEM || rc == -ENOBUFS ? -EOPNOTSUPP : rc;
}

int cfs_send_buffer_reap(struct cfs_send_buffer *b)
{
	struct io_uring_cqe *cqe;

	while (b->due && !io_uring_peek_cqe(&b->ring, &cqe))
		consume(b, cqe);
	return b->due ? b->ring.ring_fd : -1;
}

/* If memory is too short for this, the receiver's checksums still refuse bytes that changed. */
static void replace_pages(struct cfs_send_buffer *b)
{
	uint8_t *fresh = map_pages(b->registered);

	if (!fresh)
		return;
	memcpy(fresh, b->base, b->registered);
	if (mremap(fresh, b->registered, b->registered, MREMAP_MAYMOVE | MREMAP_FIXED, b->base) ==
	    MAP_FAILED)
		munmap(fresh, b->registered);
}

bool cfs_send_buffer_finish(struct cfs_send_buffer *b)
{
	const bool held = cfs_send_buffer_reap(b) >= 0, copied = b->copied;

	if (held)
		replace_pages(b);
	if (held || b->refused)
		close_ring(b);
	b->copied = false;
	return copied;
}
