/* SPDX-License-Identifier: MIT */
/* intent.h - decodes the body of an INTENTS request. Pure functions. */
#ifndef CFS_SERVER_META_INTENT_H
#define CFS_SERVER_META_INTENT_H

#include "rpc/codec.h"

#include <claudefs/wire_intent.h>

/* One intent, in host order. Pointers refer to the request's body. */
struct cfs_intent_view {
	enum cfs_opcode opcode;
	uint64_t dir, ino;
	struct cfs_time time;
	const uint8_t *body;
	uint32_t len;
	/* MKNODE */
	uint32_t mode;
	bool opened;
	/* UNLINK and RENAME: the entry that leads to @ino, and the inode that loses its link */
	const char *name, *new_name;
	uint32_t name_len, new_len;
	uint64_t victim;
	bool victim_open;
	bool rmdir;
};

struct cfs_intent_iter {
	struct cfs_cursor cur;
	uint32_t left;
};

/* Returns 0, or CFS_E_PROTO if any intent is malformed or not allowed as one. */
int cfs_intents_check(const uint8_t *body, uint32_t len);
void cfs_intents_begin(struct cfs_intent_iter *iter, const uint8_t *body, uint32_t len);
/* False at the end, or at an intent that cfs_intents_check() refuses. */
bool cfs_intents_next(struct cfs_intent_iter *iter, struct cfs_intent_view *ret_intent);

#endif
