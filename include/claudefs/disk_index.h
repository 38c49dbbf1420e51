/* SPDX-License-Identifier: MIT */
/*
 * disk_index.h - the saved index of a target (disk.h) that is not zoned, version 1.
 *
 * It is a log of copies of segment headers and summaries, so that a start need not visit every
 * segment. It holds nothing that a scan would not find, and may be discarded at any time.
 *
 * The newest record of a segment counts. FREE and SEALED say what the segment is on the device. A
 * segment with a CHANGING record, or with none, is read at the start. Nothing is written to a segment
 * until a CHANGING record has replaced its FREE or SEALED record durably.
 *
 * Records lie in chunks of whole blocks, each of which names the one before it and has its crc32c.
 * Chunks lie behind the headers of segments that are free by those headers. The anchor names the
 * newest chunk. Its two copies are written after that chunk, one after the other, and a chunk counts
 * as durable only after both. So either copy alone is safe to use, and no damage can pass for a torn
 * end of the log. Of two valid copies, the one with the higher (epoch, seq) counts.
 *
 * A server that does not know this format sees free segments and unused blocks. Every server raises
 * the superblock's epoch before it changes anything else. The anchor therefore counts only if it has
 * the superblock's epoch, and a server that maintains the index copies the new epoch into it first.
 */
#ifndef CLAUDEFS_DISK_INDEX_H
#define CLAUDEFS_DISK_INDEX_H

#include <claudefs/disk.h>

#define CFS_ANCHOR_MAGIC 0x58444943u /* "CIDX" */
#define CFS_ANCHOR_VERSION 1u
#define CFS_ANCHOR_OFF(copy) ((768ull << 10) + (copy) * (64ull << 10))
#define CFS_INDEX_CHUNK_MAX (4u << 20) /* bytes */
_Static_assert(CFS_ANCHOR_OFF(0) >=
			       CFS_DISK_VOTE_OFF + 2ull * CFS_DISK_VOTE_GROUPS * CFS_DISK_BLOCK &&
		       CFS_ANCHOR_OFF(1) < CFS_DISK_SEG_OFF,
	       "anchors lie between votes and segments");

struct cfs_disk_chunk_ref {
	cfs_le32 segment, block, blocks;
	cfs_le32 crc; /* of all its blocks */
};

/* At the start of a block. */
struct cfs_disk_anchor {
	cfs_le32 magic, version;
	cfs_le64 format_id, epoch;
	cfs_le64 seq; /* grows with every anchor */
	cfs_le64 chunks; /* in the log; 0: there is no index */
	cfs_le64 base_blocks; /* of the log when it was last rewritten; 0: it never was */
	struct cfs_disk_chunk_ref newest;
	cfs_le32 pad;
	cfs_le32 crc; /* of the bytes before */
};
_Static_assert(sizeof(struct cfs_disk_anchor) == 72, "cfs_disk_anchor");

struct cfs_disk_chunk { /* followed by records, oldest first */
	struct cfs_disk_chunk_ref previous;
	cfs_le32 bytes; /* with this header */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_disk_chunk) == 24, "cfs_disk_chunk");

enum cfs_saved_type { CFS_SAVED_CHANGING = 1, CFS_SAVED_FREE = 2, CFS_SAVED_SEALED = 3 };

struct cfs_disk_saved { /* followed by n_ents struct cfs_disk_ent: the summary */
	cfs_le64 seg_seq, salt;
	cfs_le32 segment;
	cfs_le32 sum_block, sum_blocks, n_ents; /* SEALED only */
	cfs_le16 flags; /* CFS_SEGF_* */
	uint8_t type; /* enum cfs_saved_type */
	uint8_t pad[5];
};
_Static_assert(sizeof(struct cfs_disk_saved) == 40, "cfs_disk_saved");

#endif
