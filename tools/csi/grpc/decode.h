/* SPDX-License-Identifier: MIT */
/* decode.h - decodes a protobuf message in at most 1 MiB of memory. */
#ifndef CFS_CSI_DECODE_H
#define CFS_CSI_DECODE_H

#include <protobuf-c/protobuf-c.h>

/* Owns the decoded message. Starts as zeros. */
struct grpc_arena {
	struct grpc_block *blocks;
	size_t bytes;
};

/* NULL: it is malformed or too large, or a string contains a NUL, which would truncate it. */
const ProtobufCMessage *grpc_decode(struct grpc_arena *arena,
				    const ProtobufCMessageDescriptor *type, const uint8_t *data,
				    size_t size);
void grpc_arena_free(struct grpc_arena *arena);

#endif
