// SPDX-License-Identifier: MIT
/* key_queue.c - see key_queue.h. */
#include "server/meta/db/key_queue.h"

#include "base/base.h"
#include "base/hash.h"

#include <stdlib.h>

#define CAPACITY_MIN 4096u
#define BYTES_PER_SLOT 8u
#define LENGTH_BYTES ((uint32_t)sizeof(uint16_t))

static uint16_t length_at(const struct cfs_key_queue *q, uint32_t offset)
{
	uint16_t len;

	memcpy(&len, q->bytes + offset, sizeof(len));
	return len;
}

static uint32_t *slot_of(const struct cfs_key_queue *q, const struct cfs_key *key)
{
	const uint32_t mask = q->capacity / BYTES_PER_SLOT - 1;

	for (uint32_t i = (uint32_t)cfs_hash64(key->b, key->len, 0);; i++) {
		uint32_t *slot = &q->slots[i & mask];

		if (!*slot || (length_at(q, *slot - 1) == key->len &&
			       !memcmp(q->bytes + *slot - 1 + LENGTH_BYTES, key->b, key->len)))
			return slot;
	}
}

/* At most three quarters of the slots are ever used. */
static uint32_t stored_bytes(uint32_t len)
{
	return cfs_max(LENGTH_BYTES + len, BYTES_PER_SLOT * 4 / 3 + 1);
}

static void insert(struct cfs_key_queue *q, const struct cfs_key *key)
{
	uint32_t *slot = slot_of(q, key);
	const uint16_t len = (uint16_t)key->len;

	if (*slot > q->head)
		return;
	*slot = q->end + 1;
	memcpy(q->bytes + q->end, &len, sizeof(len));
	memcpy(q->bytes + q->end + LENGTH_BYTES, key->b, len);
	q->end += stored_bytes(len);
}

/* Drops the keys that have left. */
static void rebuild(struct cfs_key_queue *q)
{
	struct cfs_key_queue fresh = { .capacity = CAPACITY_MIN };
	struct cfs_key key;

	while (fresh.capacity / 2 < cfs_key_queue_bytes(q))
		fresh.capacity *= 2;
	if (fresh.capacity <= CFS_KEY_QUEUE_BYTES_MAX) {
		fresh.bytes = malloc(fresh.capacity);
		fresh.slots = calloc(fresh.capacity / BYTES_PER_SLOT, sizeof(*fresh.slots));
	}
	fresh.overflowed = !fresh.bytes || !fresh.slots;
	while (!fresh.overflowed && cfs_key_queue_take(q, &key))
		insert(&fresh, &key);
	cfs_key_queue_free(q);
	q->overflowed = fresh.overflowed;
	if (fresh.overflowed)
		cfs_key_queue_free(&fresh);
	else
		*q = fresh;
}

void cfs_key_queue_add(struct cfs_key_queue *q, const struct cfs_key *key)
{
	if (!q->overflowed && q->end + stored_bytes(key->len) > q->capacity)
		rebuild(q);
	if (!q->overflowed)
		insert(q, key);
}

bool cfs_key_queue_has(const struct cfs_key_queue *q, const struct cfs_key *key)
{
	return q->slots && *slot_of(q, key) > q->head;
}

bool cfs_key_queue_take(struct cfs_key_queue *q, struct cfs_key *ret_key)
{
	if (q->head == q->end) {
		cfs_key_queue_free(q);
		return false;
	}
	ret_key->len = length_at(q, q->head);
	memcpy(ret_key->b, q->bytes + q->head + LENGTH_BYTES, ret_key->len);
	q->head += stored_bytes(ret_key->len);
	return true;
}

void cfs_key_queue_free(struct cfs_key_queue *q)
{
	const bool overflowed = q->overflowed;

	free(q->bytes);
	free(q->slots);
	memset(q, 0, sizeof(*q));
	q->overflowed = overflowed;
}
