/* SPDX-License-Identifier: MIT */
/* checkpoint_i.h - what the checkpoint files share. */
#ifndef CFS_SERVER_RAFT_CHECKPOINT_I_H
#define CFS_SERVER_RAFT_CHECKPOINT_I_H

#include "base/base.h"
#include "base/log.h"
#include "rpc/codec.h"
#include "server/raft/checkpoint.h"
#include "server/meta/file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define CKPT_RESTORE_FILE "restore.tmp"
#define CKPT_WINDOW 16U /* chunks in flight while storing */
#define CKPT_CLEAN_BATCH 512U /* objects examined, and deleted, in one step */
#define CKPT_POSITION_MASK (CFS_CKPT_OBJECTS_MAX - 1)

struct ckpt_copy {
	struct cfs_ckpt_manifest m; /* total 0: none */
	struct cfs_ckpt_chunk *index; /* NULL: version 1, or not loaded */
};

/* Reads one object at a time, from the local store or through ck->fetch. */
struct ckpt_reader {
	struct cfs_ckpt *ck;
	struct ckpt_copy copy;
	bool remote;
	struct cfs_store_read rd;
	void (*got)(struct ckpt_reader *r, int err, const void *data);
	/* while loading the index */
	uint64_t off;
	uint32_t crc;
	void (*loaded)(struct cfs_ckpt *ck, int err);
};

struct ckpt_slot {
	struct cfs_ckpt *ck;
	uint64_t position;
	uint8_t hash[CFS_CKPT_HASH_BYTES];
	uint32_t crcs[CFS_OBJECT_CRCS];
	struct cfs_store_write wr;
	struct cfs_store_read rd;
};

struct ckpt_cleaner {
	bool running, deleting, scanning;
	bool scanned; /* leftovers of earlier runs have been looked for */
	uint64_t cursor; /* of the scan */
	struct ckpt_copy old; /* being deleted, from position `next` on */
	uint64_t next;
	struct cfs_oid oids[CKPT_CLEAN_BATCH];
	uint32_t lens[CKPT_CLEAN_BATCH];
	struct cfs_store_delete del;
	struct cfs_timer timer;
};

struct cfs_ckpt {
	struct cfs_ckpt_params p;
	char *dir;
	bool cancel, swap_ready;
	struct ckpt_copy keep; /* the one that Raft's snapshot names */
	struct ckpt_copy made; /* being stored, or waiting to become `keep` */
	struct ckpt_reader keep_reader;
	bool loading_keep, store_waits;
	struct ckpt_cleaner clean;
	int replaced_fd; /* the former data.mdb, which a helper thread closes */
	bool closing;
	/* the take or restore in progress */
	cfs_ckpt_done_fn done; /* NULL: none */
	struct cfs_meta_image *image; /* of a take */
	int fd; /* of a restore */
	struct ckpt_reader from;
	char addr[64];
	cfs_ckpt_fetch_fn fetch;
	uint8_t *buf; /* CFS_OBJECT_MAX, aligned */
	uint64_t position; /* the next object */
	uint32_t crc;
	int err;
	bool spoiled; /* an object of `made` was reported damaged */
	struct ckpt_slot slots[CKPT_WINDOW];
	unsigned n_slots, in_flight;
};

static inline bool ckpt_has_index(const struct cfs_ckpt_manifest *m)
{
	return cfs_le16_to_cpu(m->version) > 1;
}

static inline uint32_t ckpt_chunk_bytes(const struct cfs_ckpt_manifest *m)
{
	return ckpt_has_index(m) ? cfs_le32_to_cpu(m->chunk_bytes) : CFS_OBJECT_MAX;
}

static inline uint64_t ckpt_chunks(const struct cfs_ckpt_manifest *m)
{
	return (cfs_le64_to_cpu(m->total) + ckpt_chunk_bytes(m) - 1) / ckpt_chunk_bytes(m);
}

static inline uint64_t ckpt_index_bytes(const struct cfs_ckpt_manifest *m)
{
	return ckpt_has_index(m) ? ckpt_chunks(m) * sizeof(struct cfs_ckpt_chunk) : 0;
}

/* The length of the piece at @off of @total bytes. */
static inline uint32_t ckpt_piece(const struct cfs_ckpt_manifest *m, uint64_t total, uint64_t off)
{
	return (uint32_t)cfs_min(total - off, (uint64_t)ckpt_chunk_bytes(m));
}

static inline struct cfs_oid ckpt_oid(uint64_t seq)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(CFS_OID_OWNER_META), cfs_cpu_to_le64(seq) };
}

/* checkpoint.c */
void cfs_ckpt_finish(struct cfs_ckpt *ck, int err);
/* @work sets ck->err. If it cannot be started, the operation ends. */
void cfs_ckpt_offload(struct cfs_ckpt *ck, void (*work)(void *arg), void (*done)(void *arg));
/* True if an error or a cancellation has just ended the operation. */
bool cfs_ckpt_failed(struct cfs_ckpt *ck, int err);

/* checkpoint_index.c */
void cfs_ckpt_hash(const void *data, size_t len, uint8_t ret_hash[CFS_CKPT_HASH_BYTES]);
uint64_t cfs_ckpt_seq(const struct ckpt_copy *copy, uint64_t position);
bool cfs_ckpt_names(const struct ckpt_copy *copy, uint64_t seq);
void cfs_ckpt_forget(struct ckpt_copy *copy);
void cfs_ckpt_read(struct ckpt_reader *r, uint64_t position, uint32_t len);
/* Loads r->copy.index, then calls r->loaded. */
void cfs_ckpt_load_index(struct ckpt_reader *r);

/* checkpoint_store.c: stores ck->image, or else ck->fd, as ck->made, and ends the operation */
void cfs_ckpt_store(struct cfs_ckpt *ck);
/* checkpoint_restore.c: writes ck->from to ck->fd, and ends the operation */
void cfs_ckpt_restore_file(struct cfs_ckpt *ck);
/* checkpoint_clean.c: deletes those objects of @copy that nothing needs, and empties it */
void cfs_ckpt_drop(struct cfs_ckpt *ck, struct ckpt_copy *copy);

#endif
