/* SPDX-License-Identifier: MIT */
/*
 * records.h - the keys of junctions, since state version 10. Values are little-endian 64-bit words.
 *
 * type      key                  value                kept by
 * PEER      other shard          cfs_peer_shard       both
 * INTENT    child shard, intent  cfs_junction_intent  the parent
 * JUNCTION  child shard, root    cfs_junction         the parent
 * RECEIPT   parent shard, intent cfs_receipt          the child
 * ANCHOR    parent shard, root   cfs_anchor           the child
 *
 * A junction's inode has the root's number as its size. The root's `parent` is the junction's
 * directory, its home is CFS_DIR_ANCHORS, and its DIRSUM name is its path without the first slash.
 */
#ifndef CFS_SERVER_META_JUNCTION_RECORDS_H
#define CFS_SERVER_META_JUNCTION_RECORDS_H

#include <claudefs/wire_shard.h>

/* Inode flags that never leave the server. */
#define CFS_IF_DANGLING (1u << 26) /* a junction whose root is lost */
#define CFS_IF_SEALED (1u << 27) /* an empty root whose removal is being decided */

/* Has a DIRSUM record with the totals of all anchored volumes, but no inode. */
#define CFS_DIR_ANCHORS (UINT64_MAX - 1)

/* Junctions count in the upper half of CFS_TOTAL_VOLUMES. */
#define CFS_TOTAL_JUNCTION_UNIT (1ull << 32)

struct cfs_peer_shard {
	uint64_t junctions; /* to it */
	uint64_t floor; /* its intents below this number are closed */
	uint64_t ceiling; /* above all of its intents that have arrived here */
};

struct cfs_junction_intent {
	uint64_t life; /* of the child */
	uint64_t root; /* 0 for a creation */
	uint64_t removed; /* the junction is gone, so the root is to be released */
};

struct cfs_junction {
	uint64_t life; /* of the child */
	uint64_t ino;
};

struct cfs_receipt {
	uint64_t created; /* the root that the intent made, or 0 */
	uint64_t concluded; /* by ABORT or RELEASE */
};

struct cfs_anchor {
	uint64_t life; /* of the parent */
	uint64_t dir; /* of its junction; 0: it belongs in /lost+found */
	uint64_t intent; /* that created or adopted it */
	uint64_t seal, sealed_ns; /* the intent that sealed it, or 0; a moment (elapsed.h) */
	uint64_t moved; /* orders changes of its path */
	uint64_t first_limited,
		last_limited; /* bound the numbers of its directories with a limit */
};

#endif
