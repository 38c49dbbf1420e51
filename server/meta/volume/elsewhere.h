/* SPDX-License-Identifier: MIT */
/*
 * elsewhere.h - what a leader has to learn from other shards before it admits a request or trims a
 * user's trash, and the answers from this shard's state. All of it needs format level 6.
 */
#ifndef CFS_SERVER_META_VOLUME_ELSEWHERE_H
#define CFS_SERVER_META_VOLUME_ELSEWHERE_H

#include "server/meta/volume/volume.h"

#define CFS_SNAPSHOT_QUOTA_FACTOR \
	2u /* a user's snapshots and the files are bounded by this multiple */
#define CFS_LOG_TRIM 0x1047u /* body: cfs_trash_trim, as little-endian words */

/* The trash entries of one user under one quota, which has this scope on every shard. */
struct cfs_trash_holder {
	uint64_t uid, scope;
};

struct cfs_trash_holding {
	uint64_t bytes, entries;
	uint64_t max_bytes, max_entries; /* 0: none */
	uint64_t oldest_ns; /* elapsed time; no entry is older */
};

/* Expires the holder's oldest entries, but none after @until_ns, while more than this is left. */
struct cfs_trash_trim {
	struct cfs_trash_holder holder;
	uint64_t bytes, entries;
	uint64_t until_ns;
};

/* Advances to the first holder from this one on. *ret_newest is the id of its user's last entry. */
bool cfs_meta_next_trash_holder(struct cfs_meta *m, struct cfs_trash_holder *holder,
				uint64_t *ret_newest);
/* Zeros if it has no entries. */
struct cfs_trash_holding cfs_meta_trash_holding(struct cfs_meta *m, struct cfs_trash_holder holder);

/* What the files under a directory's quota take on this shard, with the user's snapshots there. */
uint64_t cfs_meta_kept_under(struct cfs_meta *m, uint32_t uid, uint64_t quota);

/* A junction that a request moves or removes. */
struct cfs_named_junction {
	uint64_t root, dir;
	bool stays; /* it gets another name */
	bool changes_parent;
};

/* Return: how many of them a RENAME or UNLINK names. */
unsigned cfs_meta_named_junctions(struct cfs_meta *m, uint16_t opcode, const void *body,
				  uint32_t len, struct cfs_named_junction ret[2]);
/* Whether the request or record takes a user's snapshot; if so, of which directory. */
bool cfs_meta_user_snapshot(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
			    uint64_t *ret_dir, uint32_t *ret_uid);

#endif
