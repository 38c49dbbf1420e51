/* SPDX-License-Identifier: MIT */
/* intent_batch.h - builds the body of an INTENTS request. */
#ifndef CFS_SELFTESTS_INTENT_BATCH_H
#define CFS_SELFTESTS_INTENT_BATCH_H

#include "selftests/lib/c/shard_world.h"

#include <claudefs/wire_intent.h>
#include <string.h>

enum { BATCH_TIME_SEC = 77 }; /* of every intent */

struct batch {
	_Alignas(8) uint8_t body[32768];
	_Alignas(8) uint8_t request[1024]; /* the next intent's */
	size_t len;
	uint32_t n;
};

static inline void batch_put(struct batch *b, enum cfs_opcode opcode, uint64_t dir, uint64_t ino,
			     size_t request_len)
{
	const struct cfs_intents_req req = { .n = cfs_cpu_to_le32(++b->n) };
	const struct cfs_intent head = { .dir = cfs_cpu_to_le64(dir),
					 .ino = cfs_cpu_to_le64(ino),
					 .time.sec = cfs_cpu_to_le64(BATCH_TIME_SEC),
					 .opcode = cfs_cpu_to_le32(opcode),
					 .len = cfs_cpu_to_le32((uint32_t)request_len) };

	if (b->n == 1)
		b->len = sizeof(req);
	memcpy(b->body, &req, sizeof(req));
	memcpy(b->body + b->len, &head, sizeof(head));
	memcpy(b->body + b->len + sizeof(head), b->request, request_len);
	b->len += sizeof(head) + request_len;
}

static inline void batch_create(struct batch *b, uint64_t dir, const char *name, uint64_t ino,
				uint32_t mode)
{
	batch_put(b, CFS_OP_MKNODE, dir, ino, body_mknode(b->request, dir, name, mode, 0));
}

static inline void batch_remove(struct batch *b, uint64_t dir, const char *name, uint64_t ino,
				bool is_dir)
{
	batch_put(b, CFS_OP_UNLINK, dir, ino,
		  body_unlink(b->request, dir, name, is_dir, ino, false));
}

static inline void batch_rename(struct batch *b, uint64_t dir, const char *name, uint64_t ino,
				const char *new_name, uint64_t victim)
{
	const size_t len = body_rename(b->request, dir, name, dir, new_name, 0);
	const cfs_le64 hint = cfs_cpu_to_le64(victim);

	memcpy(b->request + offsetof(struct cfs_rename_req, hint_ino), &hint, sizeof(hint));
	batch_put(b, CFS_OP_RENAME, dir, ino, len);
}

static inline void batch_chmod(struct batch *b, uint64_t dir, uint64_t ino, uint32_t mode)
{
	batch_put(b, CFS_OP_SETATTR, dir, ino, body_chmod(b->request, ino, mode));
}

#endif
