// SPDX-License-Identifier: MIT
/* call.c - see call.h. */
#include "tools/csi/grpc/call.h"

#include "base/escape.h"
#include "base/log.h"
#include "tools/csi/grpc/decode.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#define RUNNING_MAX 256u

static atomic_uint running;

void grpc_set_error(struct grpc_call *call, const char *format, ...)
{
	char text[GRPC_ERROR_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	cfs_escape(text, call->error, sizeof(call->error));
}

const char *grpc_activity(const struct grpc_call *call)
{
	const char *activity = call->activity;

	return activity ?: "it is waiting for the ClaudeFS servers or a client";
}

enum grpc_code grpc_reply(struct grpc_call *call, const ProtobufCMessage *message)
{
	const size_t size = message ? protobuf_c_message_get_packed_size(message) : 0;
	const uint32_t length = htobe32((uint32_t)size);

	call->reply_bytes = GRPC_PREFIX_BYTES + size;
	call->reply = calloc(1, call->reply_bytes);
	if (!call->reply)
		return grpc_fail(call, GRPC_UNAVAILABLE, "out of memory");
	memcpy(call->reply + 1, &length, sizeof(length));
	if (message)
		protobuf_c_message_pack(message, call->reply + GRPC_PREFIX_BYTES);
	return GRPC_OK;
}

static void note_subject(struct grpc_call *call, const ProtobufCMessage *request)
{
	static const char *const names[] = { "volume_id", "snapshot_id", "name" };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(names); i++) {
		const ProtobufCFieldDescriptor *field =
			protobuf_c_message_descriptor_get_field_by_name(request->descriptor,
									names[i]);
		const char *text;

		if (!field || field->type != PROTOBUF_C_TYPE_STRING)
			continue;
		memcpy((void *)&text, (const char *)request + field->offset, sizeof(text));
		cfs_escape(text, call->subject, sizeof(call->subject));
		return;
	}
}

enum grpc_code grpc_call_run(struct grpc_call *call)
{
	const ProtobufCMethodDescriptor *types = protobuf_c_service_descriptor_get_method_by_name(
		call->method->service, call->method->name);
	struct grpc_arena arena = { 0 };
	const ProtobufCMessage *request;
	enum grpc_code code;
	uint32_t length;

	if (call->request_bytes < GRPC_PREFIX_BYTES)
		return grpc_fail(call, GRPC_INVALID_ARGUMENT, "the request has no message");
	if (call->request[0])
		return grpc_fail(call, GRPC_UNIMPLEMENTED, "compression is not supported");
	memcpy(&length, call->request + 1, sizeof(length));
	length = be32toh(length);
	if (length != call->request_bytes - GRPC_PREFIX_BYTES)
		return grpc_fail(call, GRPC_INVALID_ARGUMENT, "the request is not one message");
	request = grpc_decode(&arena, types->input, call->request + GRPC_PREFIX_BYTES, length);
	if (request)
		note_subject(call, request);
	code = request ? call->method->handler(call, request) :
			 grpc_fail(call, GRPC_INVALID_ARGUMENT, "the message is malformed");
	grpc_arena_free(&arena);
	return code || call->reply ? code : grpc_reply(call, NULL);
}

static void *work(void *arg)
{
	struct grpc_call *call = arg;

	call->code = grpc_call_run(call);
	if (call->code)
		cfs_warn("%s%s%s: %s", call->method->name, *call->subject ? " " : "", call->subject,
			 call->error);
	call->done = true;
	eventfd_write(call->wake_fd, 1);
	grpc_call_put(call);
	running--;
	return NULL;
}

bool grpc_call_start(struct grpc_call *call)
{
	pthread_t thread;

	call->references++;
	if (++running > RUNNING_MAX || pthread_create(&thread, NULL, work, call)) {
		call->references--;
		running--;
		return false;
	}
	pthread_detach(thread);
	return true;
}

void grpc_call_put(struct grpc_call *call)
{
	if (--call->references)
		return;
	free(call->request);
	free(call->reply);
	free(call);
}

unsigned grpc_calls_running(void)
{
	return running;
}
