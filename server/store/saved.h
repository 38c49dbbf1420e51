/* SPDX-License-Identifier: MIT */
/*
 * saved.h - the saved index (claudefs/disk_index.h). saved.c maintains it, saved_load.c reads it.
 *
 * A segment is *covered* (CFS_SF_COVERED) from the moment that a FREE or SEALED record of it is
 * encoded, until a later CHANGING record is durable. cfs_store_submit() holds back every write to a
 * covered segment. All else is only for speed.
 */
#ifndef CFS_SERVER_STORE_SAVED_H
#define CFS_SERVER_STORE_SAVED_H

#include "base/clock.h"
#include "base/list.h"
#include "dev/dev.h"
#include "server/store/bitset.h"

#include <claudefs/disk_index.h>

#define CFS_SAVED_SEGMENTS_MIN 4096u /* a smaller target is scanned in 12,288 reads at most */

struct cfs_store;

struct cfs_saved_log {
	uint64_t chunks, blocks, base_blocks;
	struct cfs_disk_chunk_ref newest;
};

struct cfs_saved {
	bool enabled, busy;
	bool dropping; /* the anchor must say that there is no index */
	struct cfs_saved_log log; /* as of the last chunk that was submitted */
	uint64_t anchor_seq;
	uint32_t *segs, n_segs; /* that hold the log, oldest first */
	struct cfs_list held; /* writes to covered segments */
	struct cfs_bitset urgent, stale; /* need a CHANGING record now; need some record soon */
	bool stale_due;
	uint32_t n_ahead; /* segments with CFS_SF_AHEAD */
	struct cfs_saved_rewrite {
		bool running;
		uint32_t next; /* segment */
		uint32_t old_segs; /* of `segs`, which it frees */
		uint64_t old_chunks, old_blocks;
	} rewrite;
	uint64_t paused_until_ns;
	uint8_t *chunk, *summary; /* chunk_max bytes each */
	uint32_t chunk_max, fill, visited;
	uint32_t reading; /* the segment whose summary is being read */
	unsigned anchor_copy;
	bool first_copy_failed;
	struct cfs_disk_anchor *anchor; /* a block */
	struct cfs_dev_req req;
	struct iovec iov;
	struct cfs_timer soon, lazy;
};

/* ---- saved.c ---- */

/* Return: 0 or -ENOMEM. */
[[nodiscard]] int cfs_saved_init(struct cfs_store *st, bool enabled);
void cfs_saved_stop(struct cfs_store *st);
void cfs_saved_exit(struct cfs_store *st);
void cfs_saved_kick(struct cfs_store *st);
/* The segment may have become stable, or ceased to be. */
void cfs_saved_changed(struct cfs_store *st, uint32_t seg);
/* The segment will be written to. */
void cfs_saved_announce(struct cfs_store *st, uint32_t seg);
void cfs_saved_allocated(struct cfs_store *st, uint32_t seg);
/* True if it has taken the write, and will submit or fail it later. */
bool cfs_saved_hold(struct cfs_store *st, struct cfs_dev_req *req);
void cfs_saved_encode_anchor(struct cfs_store *st);
/* Appends to `segs`. Return: 0 or -ENOMEM. */
[[nodiscard]] int cfs_saved_add_segment(struct cfs_saved *sv, uint32_t seg);

/* ---- saved_load.c: blocking ---- */

/* Takes a sealed segment, whose header fields are set. Returns 0 or -errno. */
struct cfs_sealed {
	uint32_t seg, sum_block, sum_blocks, n_ents;
	const struct cfs_disk_ent *ents;
};
typedef int cfs_sealed_fn(void *arg, const struct cfs_sealed *sealed);

/* Right after the superblock: renews the anchor, if it was current. */
void cfs_saved_open(struct cfs_store *st);
/* Fills in the covered segments. Return: 0; -EBADMSG if the index is damaged; -errno. */
[[nodiscard]] int cfs_saved_load(struct cfs_store *st, cfs_sealed_fn *take, void *arg);
/* Once all headers are known: takes the log's segments out of the free ones. 0 or -EBADMSG. */
[[nodiscard]] int cfs_saved_claim(struct cfs_store *st);

#endif
