/* SPDX-License-Identifier: MIT */
/* key_queue.h - keys that have been written: each once, oldest first. One thread. */
#ifndef CFS_SERVER_META_DB_KEY_QUEUE_H
#define CFS_SERVER_META_DB_KEY_QUEUE_H

#include "server/meta/db/keys.h"

#include <stdbool.h>

#define CFS_KEY_QUEUE_BYTES_MAX (16u << 20) /* the index takes half as much again */

/* Starts zeroed. */
struct cfs_key_queue {
	uint8_t *bytes; /* a 16-bit length before each key */
	uint32_t *slots; /* offset + 1, or 0; offsets below `head` are of keys that have left */
	uint32_t capacity, head, end;
	bool overflowed; /* keys are missing, and the memory is freed */
};

void cfs_key_queue_add(struct cfs_key_queue *q, const struct cfs_key *key);
bool cfs_key_queue_has(const struct cfs_key_queue *q, const struct cfs_key *key);
/* False if it is empty. */
bool cfs_key_queue_take(struct cfs_key_queue *q, struct cfs_key *ret_key);
void cfs_key_queue_free(struct cfs_key_queue *q);

static inline uint32_t cfs_key_queue_bytes(const struct cfs_key_queue *q)
{
	return q->end - q->head;
}

#endif
