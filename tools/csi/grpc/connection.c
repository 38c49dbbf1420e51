// SPDX-License-Identifier: MIT
/*
 * connection.c - see connection.h. A call that is overdue or cancelled is not interrupted: a long
 * clone then completes, and the caller's next attempt finds the result.
 */
#include "tools/csi/grpc/connection.h"

#include "base/boottime.h"

#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STREAMS_MAX 64u
#define DEADLINE_NS (110 * CFS_NSEC_PER_SEC) /* the kubelet waits for 120 s */

struct stream {
	int32_t id;
	enum { UNUSED, RECEIVING, RUNNING, ANSWERED } state;
	uint64_t deadline_ns;
	size_t sent_bytes;
	struct grpc_call *call;
};

struct grpc_connection {
	nghttp2_session *session;
	int fd, wake_fd;
	const struct grpc_method *methods;
	struct stream streams[STREAMS_MAX];
};

static nghttp2_nv header(const char *name, const char *value)
{
	return (nghttp2_nv){ (uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), 0 };
}

static ssize_t read_reply(nghttp2_session *session, int32_t id, uint8_t *buf, size_t size,
			  uint32_t *flags, nghttp2_data_source *source, void *arg)
{
	const nghttp2_nv status = header("grpc-status", "0");
	struct stream *stream = source->ptr;

	(void)arg;
	size = cfs_min(size, stream->call->reply_bytes - stream->sent_bytes);
	memcpy(buf, stream->call->reply + stream->sent_bytes, size);
	stream->sent_bytes += size;
	if (stream->sent_bytes == stream->call->reply_bytes) {
		*flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
		if (nghttp2_submit_trailer(session, id, &status, 1))
			return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
	}
	return (ssize_t)size;
}

static void answer(nghttp2_session *session, struct stream *stream, enum grpc_code code,
		   const char *error)
{
	const nghttp2_data_provider body = { { .ptr = stream }, read_reply };
	nghttp2_nv headers[4] = { header(":status", "200"),
				  header("content-type", "application/grpc") };
	char number[12], encoded[3 * GRPC_ERROR_BYTES] = "", *at = encoded;

	snprintf(number, sizeof(number), "%d", code);
	for (const uint8_t *c = (const uint8_t *)error; *c; c++)
		at += sprintf(at, *c <= ' ' || *c > '~' || *c == '%' ? "%%%02X" : "%c", *c);
	headers[2] = header("grpc-status", number);
	headers[3] = header("grpc-message", encoded);
	stream->state = ANSWERED;
	if (nghttp2_submit_response(session, stream->id, headers, code ? 4 : 2,
				    code ? NULL : &body))
		nghttp2_session_terminate_session(session, NGHTTP2_INTERNAL_ERROR);
}

static void answer_overdue(nghttp2_session *session, struct stream *stream)
{
	char error[GRPC_ERROR_BYTES];

	stream->call->abandoned = true;
	snprintf(error, sizeof(error), "the call continues: %s", grpc_activity(stream->call));
	answer(session, stream, GRPC_DEADLINE_EXCEEDED, error);
}

static struct stream *receiving(nghttp2_session *session, int32_t id)
{
	struct stream *stream = nghttp2_session_get_stream_user_data(session, id);

	return stream && stream->state == RECEIVING ? stream : NULL;
}

static int on_begin(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct grpc_connection *connection = arg;
	struct stream *stream = connection->streams, *end = stream + STREAMS_MAX;
	struct grpc_call *call;

	if (frame->headers.cat != NGHTTP2_HCAT_REQUEST)
		return 0;
	while (stream < end && stream->state != UNUSED)
		stream++;
	call = stream < end ? calloc(1, sizeof(*call)) : NULL;
	if (!call)
		return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
	call->references = 1;
	call->wake_fd = connection->wake_fd;
	*stream = (struct stream){ frame->hd.stream_id, RECEIVING, cfs_boot_ns() + DEADLINE_NS, 0,
				   call };
	return nghttp2_session_set_stream_user_data(session, stream->id, stream);
}

static const struct grpc_method *find_method(const struct grpc_method *method, const char *path)
{
	for (; method->name; method++) {
		char own[128];

		snprintf(own, sizeof(own), "/%s/%s", method->service->name, method->name);
		if (!strcmp(own, path))
			return method;
	}
	return NULL;
}

/* The caller enforces a shorter deadline itself, by resetting the stream. */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
		     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
		     void *arg)
{
	const struct grpc_connection *connection = arg;
	struct stream *stream = receiving(session, frame->hd.stream_id);

	(void)flags;
	if (stream && name_len == strlen(":path") && !memcmp(name, ":path", name_len) &&
	    !memchr(value, 0, value_len))
		stream->call->method = find_method(connection->methods, (const char *)value);
	return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
		   size_t size, void *arg)
{
	struct stream *stream = receiving(session, id);
	uint8_t *grown = NULL;
	struct grpc_call *call;

	(void)flags;
	(void)arg;
	if (!stream || !size)
		return 0;
	call = stream->call;
	if (call->request_bytes + size <= GRPC_PREFIX_BYTES + GRPC_MESSAGE_MAX)
		grown = realloc(call->request, call->request_bytes + size);
	if (!grown) {
		answer(session, stream, GRPC_RESOURCE_EXHAUSTED, "the message exceeds 64 KiB");
		return 0;
	}
	memcpy(grown + call->request_bytes, data, size);
	call->request = grown;
	call->request_bytes += size;
	return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct stream *stream = receiving(session, frame->hd.stream_id);

	(void)arg;
	if (!stream || frame->hd.type > NGHTTP2_HEADERS ||
	    !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM))
		return 0;
	stream->state = RUNNING;
	if (!stream->call->method)
		answer(session, stream, GRPC_UNIMPLEMENTED, "this method is not supported");
	else if (!grpc_call_start(stream->call))
		answer(session, stream, GRPC_UNAVAILABLE, "too many calls are running");
	return 0;
}

static void release(struct stream *stream)
{
	if (stream && stream->state != UNUSED) {
		stream->call->abandoned = true;
		grpc_call_put(stream->call);
		stream->state = UNUSED;
	}
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *arg)
{
	(void)error;
	(void)arg;
	release(nghttp2_session_get_stream_user_data(session, id));
	return 0;
}

static ssize_t on_send(nghttp2_session *session, const uint8_t *data, size_t size, int flags,
		       void *arg)
{
	const struct grpc_connection *connection = arg;
	const ssize_t sent = write(connection->fd, data, size);

	(void)session;
	(void)flags;
	if (sent >= 0)
		return sent;
	return errno == EAGAIN ? NGHTTP2_ERR_WOULDBLOCK : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static int open_session(struct grpc_connection *connection)
{
	const nghttp2_settings_entry limit = { NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
					       STREAMS_MAX };
	nghttp2_session_callbacks *callbacks = NULL;
	nghttp2_option *option = NULL;
	int rc = nghttp2_session_callbacks_new(&callbacks) ?: nghttp2_option_new(&option);

	if (!rc) {
		nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin);
		nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
		nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
		nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
		nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
		nghttp2_session_callbacks_set_send_callback(callbacks, on_send);
		/* Some clients send the socket's path as :authority, which is not valid HTTP. */
		nghttp2_option_set_no_http_messaging(option, 1);
		rc = nghttp2_session_server_new2(&connection->session, callbacks, connection,
						 option);
	}
	nghttp2_option_del(option);
	nghttp2_session_callbacks_del(callbacks);
	return rc ?: nghttp2_submit_settings(connection->session, 0, &limit, 1);
}

struct grpc_connection *grpc_connection_create(int fd, int wake_fd,
					       const struct grpc_method *methods)
{
	struct grpc_connection *connection = malloc(sizeof(*connection));

	if (!connection)
		return NULL;
	*connection = (struct grpc_connection){ .fd = fd, .wake_fd = wake_fd, .methods = methods };
	if (!open_session(connection))
		return connection;
	grpc_connection_destroy(connection);
	return NULL;
}

void grpc_connection_destroy(struct grpc_connection *connection)
{
	nghttp2_session_del(connection->session);
	for (unsigned i = 0; i < STREAMS_MAX; i++)
		release(&connection->streams[i]);
	free(connection);
}

bool grpc_connection_receive(struct grpc_connection *connection, const uint8_t *data, size_t size)
{
	return nghttp2_session_mem_recv(connection->session, data, size) >= 0;
}

short grpc_connection_send(struct grpc_connection *connection)
{
	nghttp2_session *session = connection->session;
	const uint64_t now_ns = cfs_boot_ns();

	for (unsigned i = 0; i < STREAMS_MAX; i++) {
		struct stream *stream = &connection->streams[i];

		if (stream->state == UNUSED || stream->state == ANSWERED)
			continue;
		if (stream->call->done)
			answer(session, stream, stream->call->code, stream->call->error);
		else if (now_ns > stream->deadline_ns)
			answer_overdue(session, stream);
	}
	if (nghttp2_session_send(session))
		return 0;
	if (nghttp2_session_want_write(session))
		return POLLOUT;
	return nghttp2_session_want_read(session) ? POLLIN : 0;
}
