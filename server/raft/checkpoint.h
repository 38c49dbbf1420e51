/* SPDX-License-Identifier: MIT */
/*
 * checkpoint.h - copies of a shard's state in the store, and the way back.
 *
 * A checkpoint is a consistent image of the LMDB file, cut into chunks, and an index of them. Both
 * are objects of CFS_OID_OWNER_META, named by a manifest that Raft keeps as its snapshot. Unchanged
 * chunks are shared with the previous checkpoint. The live LMDB file is a cache (see
 * cfs_meta_open()): what cannot be trusted is made anew from checkpoint and log. File I/O and
 * hashing run on the clock's helper threads, 4 MiB at most at a time.
 *
 * An object's seq is its shard (16 bits), the random generation that wrote it (20) and its position
 * (28). Chunks take the first positions; the pieces of the index follow.
 *
 * Version 1 has no index: chunk i has CFS_OBJECT_MAX bytes and the name first_seq + i, and `crc`
 * covers the file. It is restored, but not written.
 */
#ifndef CFS_SERVER_RAFT_CHECKPOINT_H
#define CFS_SERVER_RAFT_CHECKPOINT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/clock.h"
#include "server/meta/meta.h"
#include "server/store/remote.h"

/* ---- manifest -------------------------------------------------------------------------------- */

#define CFS_CKPT_MAGIC		0x4b504343u	/* "CCPK" */
#define CFS_CKPT_VERSION	2u

struct cfs_ckpt_manifest {
	cfs_le32 magic;
	cfs_le16 version;
	cfs_le16 pad;
	cfs_le32 shard;
	cfs_le32 target;	/* that holds the objects */
	uint8_t  cluster[16];
	cfs_le64 first_seq;	/* position 0 of this generation */
	cfs_le64 total;		/* bytes of the file */
	cfs_le32 crc;		/* crc32c of the index */
	cfs_le32 chunk_bytes;	/* of each chunk and piece of the index, except for the last */
};
_Static_assert(sizeof(struct cfs_ckpt_manifest) == 56, "cfs_ckpt_manifest");

#define CFS_CKPT_HASH_BYTES	16u
struct cfs_ckpt_chunk {		/* the index is an array of these */
	cfs_le64 seq;
	uint8_t hash[CFS_CKPT_HASH_BYTES];	/* XXH3-128, big-endian */
};
_Static_assert(sizeof(struct cfs_ckpt_chunk) == 24, "cfs_ckpt_chunk");

#define CFS_CKPT_CHUNK_MIN	4096u
#define CFS_CKPT_CHUNK_MAX	CFS_STORE_CHUNK_MAX
#define CFS_CKPT_OBJECTS_MAX	(1ull << 28)
#define CFS_CKPT_BYTES_MAX	(CFS_CKPT_OBJECTS_MAX * CFS_CKPT_CHUNK_MAX)	/* 64 TiB, with the index */

/* chunks and pieces of the index */
uint64_t cfs_ckpt_objects(const struct cfs_ckpt_manifest *m);

/* 0, or -EUCLEAN with *ret_why: not this cluster's and shard's, or malformed */
int cfs_ckpt_manifest_check(const void *buf, size_t len, const uint8_t *cluster, uint32_t shard,
			    struct cfs_ckpt_manifest *ret, const char **ret_why);

/* ---- when ------------------------------------------------------------------------------------ */

struct cfs_ckpt_pace {		/* a checkpoint is due after so much of any of them */
	uint64_t log_bytes, log_entries;
	uint64_t journal_bytes;	/* on the target, in whole blocks */
};

/* for a state of that size; @most_log_bytes: the user's limit, 0: none */
void cfs_ckpt_pace(uint64_t state_bytes, uint64_t most_log_bytes, struct cfs_ckpt_pace *ret);

/* ---- making, fetching, deleting -------------------------------------------------------------- */

struct cfs_ckpt;

struct cfs_ckpt_params {
	struct cfs_clock *clock;
	struct cfs_store *store;	/* where the objects of this member go */
	uint32_t target;		/* its id */
	struct cfs_remote remote;	/* if it is on another thread */
	const char *dir;		/* of the live state: exists */
	uint8_t cluster[16];
	uint32_t shard;
	uint32_t chunk_bytes;		/* a multiple of CFS_CKPT_CHUNK_MIN; 0: CFS_CKPT_CHUNK_MAX */
	void *arg;			/* of the callbacks */
};

int cfs_ckpt_create(const struct cfs_ckpt_params *p, struct cfs_ckpt **ret_ck);
/* not busy; NULL is fine */
void cfs_ckpt_destroy(struct cfs_ckpt *ck);
/* something is under way: poll until it is not */
bool cfs_ckpt_busy(const struct cfs_ckpt *ck);
/* end what is under way soon, with -ECANCELED */
void cfs_ckpt_cancel(struct cfs_ckpt *ck);
/* after cancel, when the store will never answer: not busy any more; no done() comes */
void cfs_ckpt_abandon(struct cfs_ckpt *ck);

typedef void (*cfs_ckpt_done_fn)(void *arg, int err, const struct cfs_ckpt_manifest *manifest);

/* copy the state into objects; `meta` stays open until done */
void cfs_ckpt_take(struct cfs_ckpt *ck, struct cfs_meta *meta, cfs_ckpt_done_fn done);
/* The same without LMDB's free pages. That renumbers the others, so few chunks can be shared. */
void cfs_ckpt_take_compact(struct cfs_ckpt *ck, struct cfs_meta *meta, cfs_ckpt_done_fn done);

/*
 * Where the objects of another member's checkpoint come from: read one whole object of `target` at
 * `addr` and call cfs_ckpt_fetched(), with data that stays until then.
 */
typedef void (*cfs_ckpt_fetch_fn)(void *arg, struct cfs_ckpt *ck, const char *addr, uint32_t target,
				  const struct cfs_oid *oid, uint32_t len);
void cfs_ckpt_fetched(struct cfs_ckpt *ck, int err, const void *data, uint32_t len);

/**
 * cfs_ckpt_restore() - write the file that a manifest describes beside the live one, verified.
 * @fetch: NULL: the objects are in our store; else another member's: they are copied into it, too
 * @done: with a manifest of our own objects; cfs_ckpt_swap() makes the file the live one
 */
void cfs_ckpt_restore(struct cfs_ckpt *ck, const struct cfs_ckpt_manifest *manifest,
		      const char *addr, cfs_ckpt_fetch_fn fetch, cfs_ckpt_done_fn done);
/* blocking, short: the restored file replaces the live one, which nobody has open. 0 or -errno */
int cfs_ckpt_swap(struct cfs_ckpt *ck);
/* instead of the swap: delete the restored file and the fetched objects, if there are any */
void cfs_ckpt_discard(struct cfs_ckpt *ck);

/*
 * These are the objects to keep (NULL: none); others are deleted in the background: the first time
 * every checkpoint object of this shard in the store, later the ones that were to be kept before.
 */
void cfs_ckpt_keep(struct cfs_ckpt *ck, const struct cfs_ckpt_manifest *keep);

/* The store reports @oid as damaged. No later checkpoint shares it; one in progress that does fails. */
void cfs_ckpt_damaged(struct cfs_ckpt *ck, const struct cfs_oid *oid);

#endif
