// SPDX-License-Identifier: MIT
/* message.c - see message.h. */
#include "server/meta/junction/junction_i.h"

_Static_assert(offsetof(struct cfs_junction_msg, tail) == CFS_JUNCTION_HEAD_BYTES, "the words");

uint32_t cfs_junction_encode(const struct cfs_junction_msg *msg, void *out)
{
	uint64_t words[CFS_JUNCTION_HEAD_BYTES / sizeof(uint64_t)];

	memcpy(words, msg, sizeof(words));
	for (size_t i = 0; i < CFS_ARRAY_SIZE(words); i++)
		words[i] = cfs_cpu_to_le64(words[i]);
	memcpy(out, words, sizeof(words));
	if (msg->tail_len)
		memcpy((uint8_t *)out + sizeof(words), msg->tail, msg->tail_len);
	return CFS_JUNCTION_HEAD_BYTES + msg->tail_len;
}

bool cfs_junction_decode(const void *body, uint32_t len, struct cfs_junction_msg *ret)
{
	const MDB_val head = { CFS_JUNCTION_HEAD_BYTES, (void *)body };

	if (len < head.mv_size || len > CFS_BODY_MAX ||
	    cfs_ms_words_decode(&head, ret, head.mv_size, NULL))
		return false;
	ret->tail = (const uint8_t *)body + CFS_JUNCTION_HEAD_BYTES;
	ret->tail_len = len - CFS_JUNCTION_HEAD_BYTES;
	return ret->shard < CFS_SHARDS_MAX;
}
