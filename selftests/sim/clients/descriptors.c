// SPDX-License-Identifier: MIT
/*
 * descriptors.c - the sockets and eventfds of tasks. A socket turns the byte stream of net/direct.h
 * into the messages of the simulated network. No real socket is ever opened.
 */
#include <arpa/inet.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "rpc/opname.h"
#include "selftests/sim/clients/damage.h"
#include "selftests/sim/clients/doubts.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/linux/linux.h"
#include "selftests/sim/clients/shards.h"
#include "selftests/sim/clients/stored.h"
#include "selftests/sim/clients/task.h"

#define FIRST_FD (1 << 30) /* real system calls refuse these numbers */
#define DESCRIPTORS_MAX 4096
#define POLLERS_MAX 8u

struct bytes {
	uint8_t *data;
	size_t size;
	size_t lagging; /* the last of those are still on a slow link */
	uint64_t due_ns; /* when all have passed it */
};

enum kind { UNUSED, EVENT, CONNECTING, CONNECTED };

static struct descriptor {
	enum kind kind;
	uint64_t serial; /* differs for each use */
	struct mount *mount;
	const struct pollfd *pollers[POLLERS_MAX]; /* the channels of the tasks that wait */
	uint64_t count; /* of an eventfd */
	char address[32];
	struct cfs_conn *conn; /* NULL once it has ended */
	struct bytes in, out;
	int error;
	bool shut_down, closed;
} descriptors[DESCRIPTORS_MAX];

/* Whole messages on a slow link. */
struct lag {
	struct descriptor *descriptor;
	uint64_t serial;
	struct bytes *bytes;
	size_t size;
};

static struct descriptor *descriptor_of(int fd)
{
	CFS_ASSERT(fd >= FIRST_FD && fd < FIRST_FD + DESCRIPTORS_MAX);
	CFS_ASSERT(descriptors[fd - FIRST_FD].kind != UNUSED && !descriptors[fd - FIRST_FD].closed);
	return &descriptors[fd - FIRST_FD];
}

static int open_descriptor(enum kind kind)
{
	static uint64_t last_serial;

	last_serial++;
	for (int i = 0; i < DESCRIPTORS_MAX; i++) {
		if (descriptors[i].kind == UNUSED) {
			descriptors[i] = (struct descriptor){ .kind = kind,
							      .serial = last_serial,
							      .mount = current->mount };
			return FIRST_FD + i;
		}
	}
	fail("the clients leak descriptors");
}

static int set_errno(int error)
{
	errno = error;
	return -1;
}

static void wake_pollers(const struct descriptor *d)
{
	for (unsigned i = 0; i < POLLERS_MAX; i++)
		if (d->pollers[i])
			task_wake(d->pollers[i]);
}

static void append(struct bytes *bytes, const void *data, size_t size)
{
	uint8_t *grown;

	if (!size)
		return;
	grown = realloc(bytes->data, bytes->size + size);
	CFS_ASSERT(grown);
	memcpy(grown + bytes->size, data, size);
	bytes->data = grown;
	bytes->size += size;
}

static size_t ready_size(const struct bytes *bytes)
{
	return bytes->size - bytes->lagging;
}

static void consume(struct bytes *bytes, size_t size)
{
	bytes->size -= size;
	memmove(bytes->data, bytes->data + size, bytes->size);
}

/* ---- the network's side ---- */

static void advance(struct descriptor *d);

static void end_lag(void *arg)
{
	struct lag *lag = arg;
	struct descriptor *d = lag->descriptor;

	if (d->serial == lag->serial && !d->mount->crashed) {
		lag->bytes->lagging -= lag->size;
		wake_pollers(d);
		advance(d);
	}
	free(lag);
}

/* If the link is slow, holds back the @size bytes that were appended last. Order is kept. */
static void pass_link(struct descriptor *d, enum direction direction, size_t size)
{
	struct bytes *bytes = direction == TO_MOUNT ? &d->in : &d->out;
	const uint64_t lag_ns = faults_lag_ns(d->mount, direction);
	struct lag *lag;

	if (!lag_ns && !bytes->lagging)
		return;
	lag = zeroed(sizeof(*lag));
	*lag = (struct lag){ .descriptor = d, .serial = d->serial, .bytes = bytes, .size = size };
	bytes->lagging += size;
	bytes->due_ns = cfs_max(bytes->due_ns, now() + lag_ns);
	after(bytes->due_ns - now(), end_lag, lag);
}

static void trace_message(const struct descriptor *d, const char *verb,
			  const struct cfs_msg_hdr *hdr)
{
	char name[16];

	trace("m%u %s %s: %s%s, tag %" PRIu64 ", status %u", d->mount->id, verb, d->address,
	      cfs_op_name(cfs_le16_to_cpu(hdr->opcode), name),
	      hdr->flags & CFS_MSG_REPLY ? " reply" : "", cfs_le64_to_cpu(hdr->tag),
	      cfs_le32_to_cpu(hdr->status));
}

static void on_close(struct cfs_conn *conn, int err)
{
	struct descriptor *d = conn->user;

	if (!d)
		return;
	conn->user = NULL;
	d->conn = NULL;
	d->error = -err;
	if (!d->closed && !d->shut_down)
		doubts_see_bad_news(d->mount);
	wake_pollers(d);
}

static void disconnect(struct cfs_conn *conn, int err)
{
	on_close(conn, err);
	cfs_conn_close(conn);
}

static void on_message(struct cfs_conn *conn, struct cfs_msg *msg)
{
	struct descriptor *d = conn->user;
	const uint32_t status = cfs_le32_to_cpu(msg->hdr.status);
	const size_t start = d->in.size;

	if (faults_lose_message(d->mount, &msg->hdr)) {
		trace_message(d, "loses from", &msg->hdr);
		disconnect(conn, -ECONNRESET);
		return;
	}
	trace_message(d, "gets from", &msg->hdr);
	faults_see_message(d->mount, TO_MOUNT, &msg->hdr);
	if (status == CFS_E_SILENT)
		reach(SAW_SILENCE);
	if (status == CFS_E_NOTLEADER || status == CFS_E_GRACE)
		doubts_see_bad_news(d->mount);
	append(&d->in, &msg->hdr, sizeof(msg->hdr));
	append(&d->in, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	append(&d->in, msg->payload, cfs_le32_to_cpu(msg->hdr.payload_len));
	damage_message(d->mount, TO_MOUNT, &msg->hdr, d->in.data + start);
	pass_link(d, TO_MOUNT, d->in.size - start);
	if (cfs_le16_to_cpu(msg->hdr.opcode) == CFS_OP_HEARTBEAT && d->in.due_ns > now() + SECOND)
		reach(SAW_LATE_RENEWAL);
	wake_pollers(d);
}

/* The simulated network has copied the payload. */
static void payload_done(void *arg)
{
	(void)arg;
}

/* The payload may still be missing, if sendfile() is to bring it. */
static bool has_message(const struct bytes *bytes)
{
	struct cfs_msg_hdr hdr;

	if (ready_size(bytes) < sizeof(hdr))
		return false;
	memcpy(&hdr, bytes->data, sizeof(hdr));
	return ready_size(bytes) >=
	       sizeof(hdr) + cfs_le32_to_cpu(hdr.body_len) + cfs_le32_to_cpu(hdr.payload_len);
}

static void transmit(struct descriptor *d)
{
	struct cfs_send send = { .payload_done = payload_done };
	size_t size;

	memcpy(&send.hdr, d->out.data, sizeof(send.hdr));
	send.body_len = cfs_le32_to_cpu(send.hdr.body_len);
	send.payload_len = cfs_le32_to_cpu(send.hdr.payload_len);
	send.body = d->out.data + sizeof(send.hdr);
	send.payload = d->out.data + sizeof(send.hdr) + send.body_len;
	size = sizeof(send.hdr) + send.body_len + send.payload_len;
	if (cfs_le16_to_cpu(send.hdr.opcode) == CFS_OP_OBJ_DELETE)
		stored_see_deletion(send.body, send.body_len);
	trace_message(d, "sends to", &send.hdr);
	faults_see_message(d->mount, FROM_MOUNT, &send.hdr);
	damage_message(d->mount, FROM_MOUNT, &send.hdr, d->out.data);
	if (cfs_conn_send(d->conn, &send))
		disconnect(d->conn, -ECONNRESET);
	consume(&d->out, size);
}

/* Does what the machine's kernel would, as far as the link allows. */
static void advance(struct descriptor *d)
{
	static const struct cfs_conn_handler handler = { .on_msg = on_message,
							 .on_close = on_close };
	struct cfs_net *net = cfs_sim_node_net(d->mount->machine);

	if (d->kind == CONNECTING && !d->closed && d->mount->link == LINK_UP) {
		CFS_ASSERT(!net->ops->connect(net, d->address, &handler, d, &d->conn));
		d->kind = CONNECTED;
	}
	if (d->conn && d->mount->link == LINK_RECEIVES_ONLY)
		return;
	while (d->conn && has_message(&d->out))
		transmit(d);
	if (d->conn && d->out.lagging)
		return;
	if (d->conn && (d->shut_down || d->closed))
		disconnect(d->conn, 0);
	if (d->closed) {
		free(d->in.data);
		free(d->out.data);
		*d = (struct descriptor){ .kind = UNUSED };
	}
}

void descriptors_link_changed(const struct mount *mount)
{
	for (struct descriptor *d = descriptors; d < descriptors + DESCRIPTORS_MAX; d++) {
		if (d->mount == mount) {
			advance(d);
			wake_pollers(d);
		}
	}
}

/* ---- sockets ---- */

static bool is_readable(const struct descriptor *d)
{
	if (d->kind != CONNECTED)
		return d->count;
	if (d->shut_down)
		return true;
	if (d->mount->link == LINK_SENDS_ONLY)
		return false;
	return d->in.size ? ready_size(&d->in) : !d->conn;
}

WRAP(int, socket, int family, int type, int protocol)
{
	(void)protocol;
	if (!current || family != AF_INET || !(type & SOCK_STREAM))
		return set_errno(EAFNOSUPPORT);
	return open_descriptor(CONNECTING);
}

WRAP(int, connect, int fd, const struct sockaddr_in *to, socklen_t size)
{
	struct descriptor *d = descriptor_of(fd);

	(void)size;
	snprintf(d->address, sizeof(d->address), "%s:%u", inet_ntoa(to->sin_addr),
		 ntohs(to->sin_port));
	advance(d);
	return set_errno(EINPROGRESS);
}

WRAP(int, getsockopt, int fd, int level, int name, int *ret_value, const socklen_t *size)
{
	(void)size;
	if (level != SOL_SOCKET || name != SO_ERROR)
		return set_errno(ENOPROTOOPT);
	*ret_value = descriptor_of(fd)->error;
	return 0;
}

WRAP(int, setsockopt, int fd, int level, int name, const void *value, socklen_t size)
{
	(void)fd, (void)level, (void)name, (void)value, (void)size;
	return set_errno(ENOPROTOOPT);
}

WRAP(ssize_t, sendmsg, int fd, const struct msghdr *msg, int flags)
{
	struct descriptor *d = descriptor_of(fd);
	size_t total = 0;

	(void)flags;
	task_preempt();
	if (!d->conn || d->shut_down)
		return set_errno(d->error ? d->error : EPIPE);
	for (size_t i = 0; i < msg->msg_iovlen; i++) {
		append(&d->out, msg->msg_iov[i].iov_base, msg->msg_iov[i].iov_len);
		total += msg->msg_iov[i].iov_len;
	}
	shards_check_lease(d->mount);
	pass_link(d, FROM_MOUNT, total);
	advance(d);
	return (ssize_t)total;
}

WRAP(ssize_t, sendfile64, int fd, int file, off_t *off, size_t size)
{
	struct iovec part;
	ssize_t n;

	if (fd < FIRST_FD)
		return __real_sendfile64(fd, file, off, size);
	part.iov_base = zeroed(size);
	task_preempt();
	n = pread(file, part.iov_base, size, *off);
	part.iov_len = (size_t)n;
	if (n > 0)
		n = __wrap_sendmsg(fd, &(struct msghdr){ .msg_iov = &part, .msg_iovlen = 1 }, 0);
	*off += cfs_max(n, 0);
	free(part.iov_base);
	reach(SAW_SENDFILE);
	return n;
}

WRAP(ssize_t, recvmsg, int fd, const struct msghdr *msg, int flags)
{
	struct descriptor *d = descriptor_of(fd);
	size_t total = 0;

	(void)flags;
	if (!is_readable(d))
		return set_errno(EAGAIN);
	for (size_t i = 0; i < msg->msg_iovlen && ready_size(&d->in) && !d->shut_down; i++) {
		const size_t size = cfs_min(msg->msg_iov[i].iov_len, ready_size(&d->in));

		memcpy(msg->msg_iov[i].iov_base, d->in.data, size);
		consume(&d->in, size);
		total += size;
	}
	return !total && d->error ? set_errno(d->error) : (ssize_t)total;
}

WRAP(int, shutdown, int fd, int how)
{
	struct descriptor *d = descriptor_of(fd);

	(void)how;
	d->shut_down = true;
	advance(d);
	wake_pollers(d);
	return 0;
}

WRAP(int, close, int fd)
{
	struct descriptor *d;

	if (fd < FIRST_FD)
		return __real_close(fd);
	d = descriptor_of(fd);
	d->closed = true;
	advance(d);
	return 0;
}

/* ---- eventfds ---- */

WRAP(int, eventfd, unsigned count, int flags)
{
	CFS_ASSERT(!count &&
		   (flags & EFD_NONBLOCK || uses(USE_KERNEL))); /* nothing reads that one */
	return open_descriptor(EVENT);
}

WRAP(int, eventfd_read, int fd, eventfd_t *ret_count)
{
	struct descriptor *d = descriptor_of(fd);

	if (!d->count)
		return set_errno(EAGAIN);
	*ret_count = d->count;
	d->count = 0;
	return 0;
}

WRAP(int, eventfd_write, int fd, eventfd_t count)
{
	descriptor_of(fd)->count += count;
	wake_pollers(descriptor_of(fd));
	return 0;
}

WRAP(ssize_t, read, int fd, void *bytes, size_t size)
{
	if (lx_is_timer(fd))
		return lx_timer_read(bytes, size);
	if (fd < FIRST_FD)
		return __real_read(fd, bytes, size);
	return __wrap_eventfd_read(fd, bytes) ? -1 : (ssize_t)size;
}

WRAP(ssize_t, write, int fd, const void *bytes, size_t size)
{
	if (lx_is_device(fd))
		return lx_device_write(&(struct iovec){ (void *)(uintptr_t)bytes, size }, 1);
	if (fd < FIRST_FD)
		return __real_write(fd, bytes, size);
	__wrap_eventfd_write(fd, *(const eventfd_t *)bytes);
	return (ssize_t)size;
}

/* ---- polling ---- */

static int count_ready(struct pollfd *fds, nfds_t n)
{
	int ready = 0;

	for (nfds_t i = 0; i < n; i++) {
		const struct descriptor *d = fds[i].fd < FIRST_FD ? NULL : descriptor_of(fds[i].fd);
		int events = d && d->kind != CONNECTING ? POLLOUT : 0;

		if (d && is_readable(d))
			events |= d->kind == CONNECTED && !d->conn && !d->in.lagging ?
					  POLLIN | POLLRDHUP :
					  POLLIN;
		fds[i].revents = (short)(fds[i].events & events);
		ready += fds[i].revents != 0;
	}
	return ready;
}

static void replace_poller(int fd, const struct pollfd *from, const struct pollfd *to)
{
	unsigned i = 0;

	if (fd < 0)
		return;
	while (descriptor_of(fd)->pollers[i] != from) {
		i++;
		CFS_ASSERT(i < POLLERS_MAX);
	}
	descriptor_of(fd)->pollers[i] = to;
}

static int poll_for(struct pollfd *fds, nfds_t n, uint64_t timeout_ns)
{
	const uint64_t deadline_ns = timeout_ns == NEVER ? NEVER : task_clock() + timeout_ns;

	task_preempt();
	while (!count_ready(fds, n) && task_clock() < deadline_ns) {
		for (nfds_t i = 0; i < n; i++)
			replace_poller(fds[i].fd, NULL, fds);
		task_wait(fds, deadline_ns);
		for (nfds_t i = 0; i < n; i++)
			replace_poller(fds[i].fd, fds, NULL);
	}
	return count_ready(fds, n);
}

WRAP(int, poll, struct pollfd *fds, nfds_t n, int timeout_ms)
{
	return poll_for(fds, n, timeout_ms < 0 ? NEVER : (uint64_t)timeout_ms * MS);
}

WRAP(int, ppoll, struct pollfd *fds, nfds_t n, const struct timespec *timeout, const void *mask)
{
	(void)mask;
	return poll_for(fds, n, timeout ? timeout->tv_sec * SECOND + timeout->tv_nsec : NEVER);
}

/* _FORTIFY_SOURCE calls these two instead. */
WRAP(int, __poll_chk, struct pollfd *fds, nfds_t n, int timeout_ms, size_t size)
{
	CFS_ASSERT(n <= size / sizeof(*fds));
	return __wrap_poll(fds, n, timeout_ms);
}

WRAP(int, __ppoll_chk, struct pollfd *fds, nfds_t n, const struct timespec *timeout,
     const void *mask, size_t size)
{
	CFS_ASSERT(n <= size / sizeof(*fds));
	return __wrap_ppoll(fds, n, timeout, mask);
}
