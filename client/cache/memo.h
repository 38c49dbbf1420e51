/* SPDX-License-Identifier: MIT */
/*
 * memo.h - a bounded cache of replies that describe one inode: pages of listings, xattrs, symlink
 * targets and the positions of holes.
 *
 * Nothing is ever invalidated here. Each reply carries the stamp that its inode's cached attributes
 * had before the request was sent (cfs_dcache_stamp()), and is found only with that stamp. Whatever
 * could change the reply recalls those attributes. The least recently used replies are evicted.
 * Thread-safe; all locks are leaves.
 */
#ifndef CFS_CLIENT_MEMO_H
#define CFS_CLIENT_MEMO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CFS_MEMO_BYTES_MIN ((size_t)2 << 20)

struct cfs_memo;

struct cfs_memo_key {
	uint64_t ino;
	uint64_t stamp; /* with 0, nothing is stored or found */
	uint16_t opcode;
	uint64_t args[2];
	const void *name; /* may be NULL if name_len is 0 */
	size_t name_len;
};

struct cfs_memo_value {
	void *data;
	uint32_t len;
	int status;
};

/* @max_bytes includes the overhead, and is raised to CFS_MEMO_BYTES_MIN. Returns 0 or -ENOMEM. */
int cfs_memo_create(size_t max_bytes, struct cfs_memo **ret_memo);
void cfs_memo_destroy(struct cfs_memo *memo);

/* Copies @value. One that is larger than a sixteenth of the cache is not stored. */
void cfs_memo_put(struct cfs_memo *memo, const struct cfs_memo_key *key,
		  const struct cfs_memo_value *value);
/* Copies the reply to value->data, which has room for value->len bytes, and updates @value. */
bool cfs_memo_get(struct cfs_memo *memo, const struct cfs_memo_key *key,
		  struct cfs_memo_value *value);
bool cfs_memo_has(struct cfs_memo *memo, const struct cfs_memo_key *key);

#endif
