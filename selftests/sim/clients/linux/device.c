// SPDX-License-Identifier: MIT
/* device.c - /dev/fuse: the queue of requests, the workers that read it, and their replies. */
#include "client/transport/transport_i.h"
#include "selftests/sim/clients/linux/linux_i.h"

constexpr size_t MESSAGE_BYTES = LX_FILE_BYTES + LX_PAGE_BYTES;
constexpr uint64_t UNIQUE_STEP = 2;

struct lx_posted {
	struct lx_request request;
	uint8_t body[];
};

/* ---- requests ---- */

static size_t gather(uint8_t *to, const struct iovec *iov, unsigned count)
{
	size_t size = 0;

	for (unsigned i = 0; i < count; i++) {
		if (iov[i].iov_len)
			memcpy(to + size, iov[i].iov_base, iov[i].iov_len);
		size += iov[i].iov_len;
	}
	return size;
}

static size_t read_request(uint8_t *message)
{
	struct lx_kernel *kernel = lx_kernel();
	struct lx_request *request = cfs_list_first(&kernel->pending, struct lx_request, link);
	struct fuse_in_header *header = &request->header;
	size_t size;

	cfs_list_del(&request->link);
	size = sizeof(*header) + gather(message + sizeof(*header), request->in, request->n_in);
	header->len = (uint32_t)size;
	memcpy(message, header, sizeof(*header));
	trace("serves request %" PRIu64 ", opcode %u", (uint64_t)header->unique, header->opcode);
	if (header->opcode == FUSE_FORGET)
		request->end(request);
	else
		cfs_list_add_tail(&kernel->processing, &request->link);
	return size;
}

static void *worker_main(void *)
{
	struct lx_kernel *kernel = lx_kernel();
	uint8_t *message = zeroed(MESSAGE_BYTES);

	for (;;) {
		size_t size;

		lx_step(LX_AT_READING);
		size = read_request(message);
		lx_step(LX_AT_SERVING);
		cfs_transport_serve(current->mount->client, &kernel->channel, (char *)message,
				    size);
		kernel->n_spare_workers++;
		task_wait(&kernel->pending, NEVER);
	}
	return nullptr;
}

int lx_send(struct lx_request *request)
{
	struct lx_kernel *kernel = lx_kernel();
	struct fuse_in_header *header = &request->header;

	kernel->last_unique += UNIQUE_STEP;
	header->unique = kernel->last_unique;
	header->uid = header->gid = LX_USER;
	header->pid = lx_thread_of(current)->is_hidden ? 0 : current->id;
	cfs_list_add_tail(&kernel->pending, &request->link);
	reach(SAW_FUSE_REQUEST);
	trace("sends request %" PRIu64 ", opcode %u", (uint64_t)header->unique, header->opcode);
	if (kernel->n_spare_workers) {
		kernel->n_spare_workers--;
		task_wake_one(&kernel->pending);
	} else {
		task_start(current->mount, worker_main, nullptr);
	}
	if (request->end)
		return 0;
	LX_FRAME("fuse_simple_request");
	while (!request->is_answered)
		task_wait(request, NEVER);
	lx_step(LX_AT_REPLY);
	return request->result;
}

int lx_call(uint32_t opcode, const struct lx_inode *inode, struct iovec in, struct iovec out)
{
	struct lx_request request = { .header = { .opcode = opcode, .nodeid = inode->node },
				      .in = { in },
				      .out = { out },
				      .n_in = 1,
				      .n_out = 1 };

	return cfs_min(lx_send(&request), 0);
}

static void free_posted(struct lx_request *request)
{
	free(cfs_container_of(request, struct lx_posted, request));
}

void lx_post(uint32_t opcode, uint64_t node, struct iovec in)
{
	struct lx_posted *posted = zeroed(sizeof(*posted) + in.iov_len);

	posted->request = (struct lx_request){ .header = { .opcode = opcode, .nodeid = node },
					       .in = { { posted->body, in.iov_len } },
					       .n_in = 1,
					       .end = free_posted };
	memcpy(posted->body, in.iov_base, in.iov_len);
	lx_send(&posted->request);
}

/* ---- replies ---- */

static struct lx_request *find_request(uint64_t unique)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &lx_kernel()->processing) {
		struct lx_request *request = cfs_list_entry(pos, struct lx_request, link);

		if (request->header.unique == unique)
			return request;
	}
	fail("the client answers request %" PRIu64 ", which the kernel does not await", unique);
}

static void take_reply(const struct fuse_out_header *header, const uint8_t *body)
{
	struct lx_request *request = find_request(header->unique);
	const size_t size = header->len - sizeof(*header);
	size_t done = 0;

	for (unsigned i = 0; i < request->n_out && !header->error; i++) {
		const struct iovec *out = &request->out[i];
		const size_t part = cfs_min(out->iov_len, size - done);

		if (!out->iov_len)
			continue;
		memset(mempcpy(out->iov_base, body + done, part), 0, out->iov_len - part);
		done += part;
	}
	if (done < size)
		fail("the reply to opcode %u is too long", request->header.opcode);
	request->result = header->error ?: (int)size;
	request->is_answered = true;
	trace("answers request %" PRIu64 " with %d", (uint64_t)header->unique, request->result);
	cfs_sim_trace_add(world.sim, (uint64_t)request->result);
	cfs_list_del(&request->link);
	if (request->end)
		request->end(request);
	else
		task_wake(request);
}

ssize_t lx_device_write(const struct iovec *iov, int count)
{
	alignas(uint64_t) uint8_t message[MESSAGE_BYTES];
	const struct fuse_out_header *header = iov[0].iov_base;
	int err = 0;

	CFS_ASSERT(header->len <= sizeof(message));
	/* The client's FUSE_NOTIFY_STORE has its byte at an address that cannot be read. */
	gather(message, iov, !header->unique && header->error == FUSE_NOTIFY_STORE ? 1 : count);
	lx_step(LX_AT_DEVICE);
	if (header->unique)
		take_reply(header, message + sizeof(*header));
	else
		err = lx_notify(header->error, message + sizeof(*header));
	lx_step(LX_AT_DEVICE);
	errno = -err;
	return err ? -1 : (ssize_t)header->len;
}

bool lx_is_device(int fd)
{
	return lx_is_current() && fd == lx_kernel()->device_fd;
}

WRAP(ssize_t, writev, int fd, const struct iovec *iov, int count)
{
	return lx_is_device(fd) ? lx_device_write(iov, count) : __real_writev(fd, iov, count);
}

static ssize_t reply(struct cfs_chan *, struct iovec *iov, int count)
{
	return lx_device_write(iov, count);
}

void lx_device_init(struct lx_kernel *kernel)
{
	kernel->device_fd = open("/dev/null", O_RDWR | O_CLOEXEC); /* libfuse tests the number */
	CFS_ASSERT(kernel->device_fd >= 0);
	kernel->channel = (struct cfs_chan){ .refs = 1, .reply = reply };
	cfs_list_init(&kernel->pending);
	cfs_list_init(&kernel->processing);
}
