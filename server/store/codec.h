/* SPDX-License-Identifier: MIT */
/*
 * codec.h - encoding and checking of the structures of include/claudefs/disk.h. Pure functions:
 * no I/O, no state. Everything that comes from a device goes through a _check or _decode
 * function first.
 */
#ifndef CFS_SERVER_STORE_CODEC_H
#define CFS_SERVER_STORE_CODEC_H

#include <claudefs/disk.h>
#include "base/base.h"

static inline uint32_t cfs_blocks_of(uint64_t bytes)
{
	return (uint32_t)((bytes + CFS_DISK_BLOCK - 1) / CFS_DISK_BLOCK);
}

static inline uint32_t cfs_crcs_of(uint32_t len)
{
	return (uint32_t)(((uint64_t)len + CFS_CRC_BLOCK - 1) / CFS_CRC_BLOCK);
}

/* bytes at the end of an object that lie in its header block; `tails`: the segment has CFS_SEGF_TAILS */
static inline uint32_t cfs_obj_tail(uint32_t len, bool tails)
{
	return tails && len % CFS_DISK_BLOCK <= CFS_DISK_TAIL_MAX ? len % CFS_DISK_BLOCK : 0;
}

/* blocks of its record */
static inline uint32_t cfs_obj_blocks(uint32_t len, bool tails)
{
	return 1 + cfs_blocks_of(len - cfs_obj_tail(len, tails));
}

/* ---- objects in a PACK: places count in sectors, from the pack's beginning ---- */
#define CFS_BLOCK_SECTORS	(CFS_DISK_BLOCK / CFS_DISK_SECTOR)

static inline uint32_t cfs_sectors_of(uint64_t bytes)
{
	return (uint32_t)((bytes + CFS_DISK_SECTOR - 1) / CFS_DISK_SECTOR);
}

/* of an object with its header */
static inline uint32_t cfs_packed_sectors(uint32_t len)
{
	return 1 + cfs_sectors_of(len);
}

/* where the next one begins, when `at` is free */
static inline uint32_t cfs_packed_at(uint32_t at)
{
	return at % CFS_BLOCK_SECTORS ? at : at + 1;
}

static inline bool cfs_oid_eq(const struct cfs_oid *a, const struct cfs_oid *b)
{
	return a->owner == b->owner && a->seq == b->seq;
}

/* crc over `len` bytes that end in the crc field itself; _set stores it, _ok compares */
void cfs_disk_crc_set(void *p, size_t len);
bool cfs_disk_crc_ok(const void *p, size_t len);

bool cfs_bytes_zero(const void *p, size_t len);

/**
 * cfs_super_check() - 0, -EMEDIUMTYPE (no magic), -EUCLEAN (crc or nonsense), -EPROTONOSUPPORT
 * (newer)
 */
int cfs_super_check(const struct cfs_disk_super *sb);
/* can a segment that is no zone have that size, and what `incompat` says of it */
bool cfs_seg_bytes_ok(uint32_t seg_bytes);
uint64_t cfs_seg_incompat(uint32_t seg_bytes);

struct cfs_seg_id {		/* what every record of a segment repeats, host order */
	uint64_t seg_seq, salt;
	uint32_t seg_blocks;	/* size of a segment */
	bool tails;		/* CFS_SEGF_TAILS */
};

/*
 * complete a record header: magic, version, lengths must be set; computes hdr_crc over
 * rec->hdr_len bytes
 */
void cfs_rec_seal(struct cfs_disk_rec *rec);
/* is this block the valid header of a record at `block` of that segment? Body not looked at */
bool cfs_rec_check(const void *block_data, const struct cfs_seg_id *id, uint32_t block);
/*
 * Was it one, for all we can tell, and has rotted? What every record repeats of its segment matches but for a few bits; and
 * since a header lies within one sector, no torn write looks like that.
 */
bool cfs_rec_like(const void *block_data, const struct cfs_seg_id *id, uint32_t block);
/*
 * the header as it was before one or two bits of it flipped: its crc finds them (crc32c has a Hamming distance of 6 up to 655
 * bytes: Koopman, 32-Bit Cyclic Redundancy Codes for Internet Applications, 2002). false, and the block is as before
 */
bool cfs_rec_mend(void *block_data, const struct cfs_seg_id *id, uint32_t block);
/*
 * are the crcs of the whole record right? `rec` has passed cfs_rec_check(), and all its blocks
 * are there
 */
bool cfs_rec_body_ok(const struct cfs_disk_rec *rec);
/*
 * the header of an object that should begin in that sector (0: as a record of its own) of
 * `block`, whose bytes are `block_data`; NULL: it is not there, or damaged
 */
const struct cfs_disk_rec *cfs_obj_header(const void *block_data, const struct cfs_seg_id *id,
					  uint32_t block, uint32_t sector);
/* is the table of a PACK, which its first block has, as it was written? */
bool cfs_pack_table_ok(const struct cfs_disk_rec *pack);
/* Returns where the object that @ent names begins, or NULL if it does not fit the pack. */
const struct cfs_disk_rec *cfs_pack_place(const struct cfs_disk_rec *pack,
					  const struct cfs_disk_ent *ent);
/* Returns true if the valid header of that object is there. */
bool cfs_pack_header_ok(const struct cfs_disk_rec *pack, const struct cfs_disk_ent *ent);
/* is an object that the table names there, and whole? All blocks of the pack are there */
bool cfs_pack_holds(const struct cfs_disk_rec *pack, const struct cfs_disk_ent *ent);
/*
 * Without the table: the entry of the next object whose header is whole, from sector *at (0: the
 * first) of the pack on, which moves behind it. false: there is none
 */
bool cfs_pack_next(const struct cfs_disk_rec *pack, uint32_t segment, uint32_t *at,
		   struct cfs_disk_ent *ret_ent);
/*
 * crcs of object data [off, off + len), whole crc blocks: -1 all good, else number of the first
 * bad block. `data` is what of it lies behind the header block; `rec` is that block, with the tail
 */
int cfs_obj_data_check(const struct cfs_disk_rec *rec, const void *data, uint32_t off,
		       uint32_t len);

static inline uint8_t cfs_rec_type_of(const struct cfs_disk_rec *rec)
{
	return (uint8_t)(rec->type & ~CFS_RECF_ATOMIC);
}

/* only these may be flagged ATOMIC */
static inline bool cfs_rec_is_journal(const struct cfs_disk_rec *rec)
{
	uint8_t type = cfs_rec_type_of(rec);

	return type >= CFS_REC_JOURNAL && type <= CFS_REC_MARK;
}

static inline const struct cfs_disk_obj *cfs_rec_obj(const struct cfs_disk_rec *rec)
{
	return (const void *)((const char *)rec + sizeof(*rec));
}

static inline const cfs_le32 *cfs_rec_crcs(const struct cfs_disk_rec *rec)
{
	return (const void *)((const char *)rec + CFS_DISK_OBJ_HDR(0));
}

static inline bool cfs_rec_is_packed(const struct cfs_disk_rec *rec)
{
	return cfs_le32_to_cpu(rec->magic) == CFS_PACKED_MAGIC;
}

/* an object's data, behind its header */
static inline const void *cfs_obj_data(const struct cfs_disk_rec *rec)
{
	return (const char *)rec + (cfs_rec_is_packed(rec) ? CFS_DISK_SECTOR : CFS_DISK_BLOCK);
}

/* entries in the body of a TOMB, SUMMARY or PACK */
static inline uint32_t cfs_rec_ents(const struct cfs_disk_rec *rec)
{
	return cfs_le32_to_cpu(rec->body_len) / (uint32_t)sizeof(struct cfs_disk_ent);
}

/* cfs_obj_tail() of an OBJECT that has passed cfs_rec_check() */
static inline uint32_t cfs_rec_tail(const struct cfs_disk_rec *rec)
{
	uint32_t len = cfs_le32_to_cpu(rec->body_len), whole = (cfs_le32_to_cpu(rec->blocks) - 1) * CFS_DISK_BLOCK;

	return len > whole && !cfs_rec_is_packed(rec) ? len - whole : 0;
}

static inline const void *cfs_rec_body(const struct cfs_disk_rec *rec)
{
	return (const char *)rec + cfs_le16_to_cpu(rec->hdr_len);
}

/* fill the common part of a record header (not sealed) */
void cfs_rec_init(struct cfs_disk_rec *rec, enum cfs_rec_type type, const struct cfs_seg_id *id,
		  uint32_t block, uint32_t hdr_len, uint32_t body_len);

/* a whole block (zero-filled around it) with a segment header */
void cfs_seg_hdr_encode(void *block_data, const struct cfs_disk_seg *hdr);
/* valid header of segment `segment` of this format: copies it out (still little-endian) */
bool cfs_seg_hdr_check(const void *block_data, uint64_t format_id, uint32_t segment,
		       struct cfs_disk_seg *ret);
/* was once a header of this format, for all we can tell; anything else has never been ours */
bool cfs_seg_hdr_damaged(const void *block_data, uint64_t format_id);
bool cfs_foot_check(const void *block_data, const struct cfs_seg_id *id, uint32_t segment);
/* as cfs_rec_like(), of a footer */
bool cfs_foot_like(const void *block_data, const struct cfs_seg_id *id, uint32_t segment);
bool cfs_vote_check(const void *block_data, uint64_t format_id);

#endif
