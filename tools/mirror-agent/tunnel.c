// SPDX-License-Identifier: MIT
/* tunnel.c - see tunnel.h. */
#include "tools/mirror-agent/tunnel.h"

#include "base/escape.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
	PING_MS = 2000,
	SILENCE_MS = 20000,
	LINGER_MS = 3000, /* to deliver the reason for stopping */
	POLL_MS = 200,
	BURST_MS = 100, /* of a limited bandwidth */
	WORDS_MAX = 64,
};

int cfs_tunnel_open(struct cfs_tunnel *t, struct cfs_agent_socket *socket)
{
	const int stop_fd = eventfd(0, EFD_CLOEXEC), err = errno;

	if (stop_fd < 0) {
		cfs_agent_socket_close(socket);
		return -err;
	}
	*t = (struct cfs_tunnel){
		.stop_fd = stop_fd,
		.heard_ms = cfs_agent_now_ms(),
		.socket = *socket,
		.lock = PTHREAD_MUTEX_INITIALIZER,
		.frame_lock = PTHREAD_MUTEX_INITIALIZER,
	};
	return 0;
}

/* ---- stopping ---- */

static int stop(struct cfs_tunnel *t, enum cfs_tunnel_state state, const char *prefix,
		const char *text)
{
	pthread_mutex_lock(&t->lock);
	if (t->state == CFS_TUNNEL_OPEN) {
		const size_t len = (size_t)snprintf(t->error, sizeof(t->error), "%s", prefix);

		cfs_escape(text, t->error + len, sizeof(t->error) - len);
		if (state == CFS_TUNNEL_STOPPED)
			snprintf(t->reason, sizeof(t->reason), "%s", text);
		t->stopped_ms = cfs_agent_now_ms();
		t->state = state;
		eventfd_write(t->stop_fd, 1);
	}
	pthread_mutex_unlock(&t->lock);
	return -ECANCELED;
}

int cfs_tunnel_fail(struct cfs_tunnel *t, const char *format, ...)
{
	char text[sizeof(t->error)];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	return stop(t, CFS_TUNNEL_STOPPED, "", text);
}

int cfs_tunnel_reject(struct cfs_tunnel *t, const char *what)
{
	return cfs_tunnel_fail(t, "received an invalid %s", what);
}

int cfs_tunnel_stop(struct cfs_tunnel *t)
{
	return stop(t, CFS_TUNNEL_STOPPED, "", "");
}

static int broken(struct cfs_tunnel *t, const char *why)
{
	return stop(t, CFS_TUNNEL_BROKEN, "lost the connection to the other site: ", why);
}

/* ---- bytes ---- */

/* Sends for POLLOUT, or else receives. Returns the bytes moved, which are 0 if it would block. */
static ssize_t transfer(struct cfs_tunnel *t, short direction, void *buf, size_t len)
{
	const struct cfs_agent_socket *s = &t->socket;
	bool again;
	ssize_t n;

	if (s->tls) {
		pthread_mutex_lock(&t->lock);
		n = direction == POLLOUT ? gnutls_record_send(s->tls, buf, len) :
					   gnutls_record_recv(s->tls, buf, len);
		pthread_mutex_unlock(&t->lock);
		again = n == GNUTLS_E_AGAIN || n == GNUTLS_E_INTERRUPTED;
	} else {
		n = direction == POLLOUT ? send(s->fd, buf, len, MSG_NOSIGNAL) :
					   recv(s->fd, buf, len, 0);
		again = n < 0 && (errno == EAGAIN || errno == EINTR);
	}
	if (again)
		return 0;
	if (n <= 0)
		return broken(t, n == GNUTLS_E_DECRYPTION_FAILED ? "data was corrupted in transit" :
								   "it was closed or reset");
	t->bytes += (uint64_t)n;
	return n;
}

static bool may_send(const struct cfs_tunnel *t)
{
	return t->state == CFS_TUNNEL_OPEN ||
	       (t->state == CFS_TUNNEL_STOPPED && cfs_agent_now_ms() < t->stopped_ms + LINGER_MS);
}

/* A slow peer may take any time while its keepalives arrive. */
static bool write_all(struct cfs_tunnel *t, const void *buf, size_t len)
{
	const uint64_t start_ms = cfs_agent_now_ms();

	for (size_t done = 0; done < len;) {
		const ssize_t n =
			may_send(t) ? transfer(t, POLLOUT, (uint8_t *)buf + done, len - done) : -1;

		if (n < 0)
			return false;
		done += (size_t)n;
		if (n || cfs_agent_poll(t->socket.fd, POLLOUT, -1, cfs_agent_now_ms() + POLL_MS))
			continue;
		if (cfs_agent_now_ms() > cfs_max(start_ms, atomic_load(&t->heard_ms)) + SILENCE_MS)
			broken(t, "it does not answer");
	}
	return true;
}

/* -EAGAIN if not even the first byte has come by @until_ms. */
static int read_all(struct cfs_tunnel *t, void *buf, size_t len, uint64_t until_ms)
{
	for (size_t done = 0; done < len;) {
		const ssize_t n = t->state == CFS_TUNNEL_OPEN ?
					  transfer(t, POLLIN, (uint8_t *)buf + done, len - done) :
					  -1;
		const uint64_t now_ms = cfs_agent_now_ms(), dead_ms = t->heard_ms + SILENCE_MS;

		if (n < 0)
			return -ECANCELED;
		if (n) {
			done += (size_t)n;
			t->heard_ms = now_ms;
			until_ms = UINT64_MAX;
		} else if (now_ms >= dead_ms) {
			return broken(t, "it does not answer");
		} else if (now_ms >= until_ms) {
			return -EAGAIN;
		} else {
			cfs_agent_poll(t->socket.fd, POLLIN, t->stop_fd,
				       cfs_min(until_ms, dead_ms));
		}
	}
	return 0;
}

/* ---- sending ---- */

static void write_frame(struct cfs_tunnel *t, enum cfs_tunnel_type type, const void *body,
			size_t len, bool more)
{
	const struct cfs_tunnel_frame frame = { cfs_cpu_to_le32((uint32_t)len),
						cfs_cpu_to_le16(type), cfs_cpu_to_le16(more) };

	t->torn = t->torn || !write_all(t, &frame, sizeof(frame)) || !write_all(t, body, len);
	t->sent_ms = cfs_agent_now_ms();
}

/* Waits until a part of @len bytes may be sent, and returns its length. */
static size_t pace(struct cfs_tunnel *t, size_t len)
{
	const uint64_t now_ns = cfs_boot_ns();

	len = cfs_min(len, CFS_TUNNEL_FRAME_MAX);
	if (!t->bandwidth)
		return len;
	len = cfs_min(len, t->bandwidth / (1000 / BURST_MS) + 1);
	t->paced_ns = cfs_max(t->paced_ns, now_ns - BURST_MS * CFS_NSEC_PER_MSEC) +
		      len * CFS_NSEC_PER_SEC / t->bandwidth;
	if (t->paced_ns > now_ns)
		cfs_agent_sleep(t->stop_fd, (t->paced_ns - now_ns) / CFS_NSEC_PER_MSEC);
	return len;
}

int cfs_tunnel_send(struct cfs_tunnel *t, enum cfs_tunnel_type type, const void *body, size_t len)
{
	const bool bulk = type == CFS_TUNNEL_PARCEL || type == CFS_TUNNEL_PARCEL_ZSTD;

	for (size_t done = 0; done < len && t->state == CFS_TUNNEL_OPEN;) {
		const size_t part = bulk ? pace(t, len - done) : len;

		pthread_mutex_lock(&t->frame_lock);
		write_frame(t, type, (const uint8_t *)body + done, part, done + part < len);
		pthread_mutex_unlock(&t->frame_lock);
		t->message_ms = cfs_agent_now_ms();
		done += part;
	}
	return t->state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}

int cfs_tunnel_send_words(struct cfs_tunnel *t, enum cfs_tunnel_type type, const void *words,
			  size_t size)
{
	cfs_le64 body[WORDS_MAX];

	CFS_ASSERT(size <= sizeof(body));
	cfs_words_convert(body, words, size);
	return cfs_tunnel_send(t, type, body, size);
}

void cfs_tunnel_ping(struct cfs_tunnel *t)
{
	if (pthread_mutex_trylock(&t->frame_lock))
		return;
	if (cfs_agent_now_ms() >= t->sent_ms + PING_MS &&
	    cfs_agent_poll(t->socket.fd, POLLOUT, -1, 0))
		write_frame(t, CFS_TUNNEL_PING, NULL, 0, false);
	pthread_mutex_unlock(&t->frame_lock);
}

/* Closing a socket with unread data resets the connection, which could discard the reason. */
static void send_reason(struct cfs_tunnel *t)
{
	const int fd = t->socket.fd;
	char discarded[16384];

	t->stopped_ms = cfs_agent_now_ms();
	write_frame(t, CFS_TUNNEL_CLOSE, t->reason, strlen(t->reason), false);
	shutdown(fd, SHUT_WR);
	while (may_send(t) && cfs_agent_poll(fd, POLLIN, -1, t->stopped_ms + LINGER_MS) &&
	       recv(fd, discarded, sizeof(discarded), 0) > 0)
		;
}

void cfs_tunnel_close(struct cfs_tunnel *t)
{
	cfs_tunnel_stop(t);
	if (t->state == CFS_TUNNEL_STOPPED)
		send_reason(t);
	cfs_agent_socket_close(&t->socket);
	close(t->stop_fd);
}

/* ---- receiving ---- */

static bool frame_is_valid(const struct cfs_tunnel_frame *frame)
{
	const uint32_t len = cfs_le32_to_cpu(frame->len);
	const uint16_t type = cfs_le16_to_cpu(frame->type);

	if (type == CFS_TUNNEL_PING)
		return !len;
	if (type == CFS_TUNNEL_CLOSE)
		return len < CFS_MIRROR_ERROR_MAX;
	return type && type < CFS_TUNNEL_TYPES && len && len <= CFS_TUNNEL_FRAME_MAX;
}

static int read_reason(struct cfs_tunnel *t, size_t len)
{
	char text[CFS_MIRROR_ERROR_MAX] = "";
	const int rc = read_all(t, text, len, UINT64_MAX);

	return rc ? rc : stop(t, CFS_TUNNEL_CLOSED, len ? "the other end: " : "", text);
}

int cfs_tunnel_peek(struct cfs_tunnel *t, int timeout_ms)
{
	const uint64_t until_ms =
		timeout_ms < 0 ? UINT64_MAX : cfs_agent_now_ms() + (uint64_t)timeout_ms;

	while (!t->next.type) {
		struct cfs_tunnel_frame frame;
		const int rc = read_all(t, &frame, sizeof(frame), until_ms);

		if (rc)
			return rc == -EAGAIN ? 0 : rc;
		if (!frame_is_valid(&frame))
			return cfs_tunnel_reject(t, "frame");
		if (cfs_le16_to_cpu(frame.type) == CFS_TUNNEL_CLOSE)
			return read_reason(t, cfs_le32_to_cpu(frame.len));
		if (cfs_le16_to_cpu(frame.type) != CFS_TUNNEL_PING)
			t->next = frame;
	}
	return cfs_le16_to_cpu(t->next.type);
}

int cfs_tunnel_receive(struct cfs_tunnel *t, enum cfs_tunnel_type type, void *body, size_t size)
{
	size_t done = 0;

	do {
		const int found = cfs_tunnel_peek(t, -1);
		const size_t len = cfs_le32_to_cpu(t->next.len);

		if (found != (int)type || len > size - done)
			return cfs_tunnel_reject(t, "message");
		t->next.type = 0;
		if (read_all(t, (uint8_t *)body + done, len, UINT64_MAX))
			return -ECANCELED;
		t->message_ms = cfs_agent_now_ms();
		done += len;
	} while (t->next.more);
	return (int)done;
}

int cfs_tunnel_receive_words(struct cfs_tunnel *t, enum cfs_tunnel_type type, void *words,
			     size_t size)
{
	if (cfs_tunnel_receive(t, type, words, size) != (int)size)
		return cfs_tunnel_reject(t, "message");
	cfs_words_convert(words, words, size);
	return 0;
}
