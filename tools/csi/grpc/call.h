/* SPDX-License-Identifier: MIT */
/* call.h - one unary gRPC call. Its handler runs on a thread of its own, and may block. */
#ifndef CFS_CSI_CALL_H
#define CFS_CSI_CALL_H

#include "base/base.h"

#include <protobuf-c/protobuf-c.h>
#include <stdatomic.h>

#define GRPC_PREFIX_BYTES 5u /* a compression flag and a big-endian length */
#define GRPC_MESSAGE_MAX 65536u
#define GRPC_ERROR_BYTES 512u
#define GRPC_SUBJECT_BYTES 160u

enum grpc_code {
	GRPC_OK = 0,
	GRPC_INVALID_ARGUMENT = 3,
	GRPC_DEADLINE_EXCEEDED = 4,
	GRPC_NOT_FOUND = 5,
	GRPC_ALREADY_EXISTS = 6,
	GRPC_RESOURCE_EXHAUSTED = 8,
	GRPC_FAILED_PRECONDITION = 9,
	GRPC_ABORTED = 10,
	GRPC_OUT_OF_RANGE = 11,
	GRPC_UNIMPLEMENTED = 12,
	GRPC_INTERNAL = 13,
	GRPC_UNAVAILABLE = 14,
};

struct grpc_call;
/* Without grpc_reply(), success is an empty message. */
typedef enum grpc_code grpc_handler(struct grpc_call *call, const void *request);

/* A table of methods ends with zeros. */
struct grpc_method {
	const ProtobufCServiceDescriptor *service;
	const char *name;
	grpc_handler *handler;
};

/* Between grpc_call_start() and `done`, only the handler's thread changes it. */
struct grpc_call {
	const struct grpc_method *method;
	uint8_t *request, *reply; /* with their prefixes */
	size_t request_bytes, reply_bytes;
	enum grpc_code code;
	char error[GRPC_ERROR_BYTES];
	char subject[GRPC_SUBJECT_BYTES]; /* for the log: the request's volume or snapshot, escaped */
	int wake_fd; /* an eventfd, signalled after `done` */
	atomic_bool done;
	atomic_bool abandoned; /* set by the connection: the caller will not get the reply */
	const char *_Atomic activity; /* a constant clause that explains a long wait, or NULL */
	atomic_uint references;
};

void grpc_set_error(struct grpc_call *call, const char *format, ...) CFS_PRINTF(2, 3);
#define grpc_fail(call, code, ...) (grpc_set_error(call, __VA_ARGS__), (enum grpc_code)(code))
/* Thread-safe, and never NULL. */
const char *grpc_activity(const struct grpc_call *call);
enum grpc_code grpc_reply(struct grpc_call *call, const ProtobufCMessage *message);

/* Decodes the request and runs the handler in the calling thread. */
enum grpc_code grpc_call_run(struct grpc_call *call);
/* The same on a new thread, which holds a reference. False: too many calls are running. */
bool grpc_call_start(struct grpc_call *call);
void grpc_call_put(struct grpc_call *call);
unsigned grpc_calls_running(void);

#endif
