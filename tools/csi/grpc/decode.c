// SPDX-License-Identifier: MIT
/* decode.c - see decode.h. No message type is recursive, which bounds the stack. */
#include "tools/csi/grpc/decode.h"

#include "base/base.h"

#include <stdlib.h>
#include <string.h>

#define ARENA_MAX CFS_MIB

struct grpc_block {
	struct grpc_block *next;
	size_t size;
	char data[];
};

static void *allocate(void *arg, size_t size)
{
	struct grpc_arena *arena = arg;
	struct grpc_block *block;

	arena->bytes += sizeof(*block) + size;
	block = arena->bytes <= ARENA_MAX ? malloc(sizeof(*block) + size) : NULL;
	if (!block)
		return NULL;
	*block = (struct grpc_block){ arena->blocks, size };
	arena->blocks = block;
	return block->data;
}

static void defer_free(void *arg, void *memory)
{
	(void)arg;
	(void)memory;
}

/* protobuf-c keeps no length, but allocates one byte more than the string has. */
static bool is_truncated(const char *text)
{
	return text != protobuf_c_empty_string &&
	       cfs_container_of(text, struct grpc_block, data)->size != strlen(text) + 1;
}

static bool has_nul(const ProtobufCMessage *message)
{
	for (unsigned i = 0; message && i < message->descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
		const bool is_string = field->type == PROTOBUF_C_TYPE_STRING;
		const char *base = (const char *)message;
		const void *const *values;
		size_t count = 1;

		if (!is_string && field->type != PROTOBUF_C_TYPE_MESSAGE)
			continue;
		values = (const void *)(base + field->offset);
		if (field->label == PROTOBUF_C_LABEL_REPEATED) {
			memcpy(&count, base + field->quantifier_offset, sizeof(count));
			values = *values;
		}
		for (size_t j = 0; j < count; j++)
			if (is_string ? is_truncated(values[j]) : has_nul(values[j]))
				return true;
	}
	return false;
}

const ProtobufCMessage *grpc_decode(struct grpc_arena *arena,
				    const ProtobufCMessageDescriptor *type, const uint8_t *data,
				    size_t size)
{
	ProtobufCAllocator allocator = { allocate, defer_free, arena };
	const ProtobufCMessage *message = protobuf_c_message_unpack(type, &allocator, size, data);

	return has_nul(message) ? NULL : message;
}

void grpc_arena_free(struct grpc_arena *arena)
{
	while (arena->blocks) {
		struct grpc_block *block = arena->blocks;

		arena->blocks = block->next;
		free(block);
	}
}
