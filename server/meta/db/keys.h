/* SPDX-License-Identifier: MIT */
/*
 * keys.h - the durable format of a shard's state: one LMDB tree, version 10.
 *
 * A key is one type byte and then big-endian integers (so that memcmp order is numeric order),
 * with a name at the end where one belongs to it. A value is one of the little-endian records
 * below. LMDB gives values at any 2-byte alignment: they are copied, never cast. Checkpoints are
 * this tree, so that changing anything here means a new CFS_STATE_VERSION and a new golden vector
 * (selftests/unit/server/meta/test_state_format.c).
 *
 * type     key                                   value
 * STATE    -                                     cfs_state_rec: version, applied index, counters
 * MAP      -                                     body of CFS_LOG_MAP, or a large map's image
 * MOVER    -                                     le64 owner of the objects that the leader writes itself
 * RESERVED -                                     le64 bytes of all CFS_EXT_RESERVED extents; absent: 0
 * OBJECTS  -                                     cfs_objects_rec; absent: no log entry has started the object table
 * TIER     -                                     cfs_tier_state (tier.h); absent: there is no S3 tier
 * GAP      time of a leader's first entry        cfs_gap_rec: no entry has a time between its predecessor's and that
 * SHARD    -                                     cfs_shards_state as le64 words; absent: zeros. Since version 10
 * SHARD_TABLE -                                  body of CFS_LOG_SHARDS (shards.h). Since version 10
 * DIGEST   -                                     le64 digest of all other records (digest.h); may be absent. Since version 13
 * CHECKSUMS -                                    the key below which values end with a checksum (checksum.h). Since version 14
 * HOLD     -                                     nothing: no data may be deleted (generation.h). Since version 10
 * INODE    ino                                   cfs_inode_rec; once it is counted, a cfs_inode_home follows;
 *                                                since version 11 also a cfs_inode_extra, unless that is zero
 * INLINE   ino                                   bytes of a small file, or a symlink's target
 * XATTR    ino, name                             value
 * EXTENT   map, file offset                      cfs_ext_rec
 * DENTRY   directory, cookie                     cfs_dent_rec, name
 * LINK     ino, directory                        le64, from 1 to the number of names that an inode without `parent` has there
 * SESSION  session                               cfs_session_rec, name
 * SLOT     session, slot (32 bits)               cfs_slot_rec, reply body
 * RANGE    session                               cfs_reserve_rep: the inode numbers that it may still use
 * NONCE    16 bytes                              le64 session
 * ORPHAN   ino, session                          nothing: the session keeps the unlinked ino open
 * HELD     session, ino                          nothing: ORPHAN the other way round
 * LOCK     ino, space (8), session, owner, start cfs_lock_rec
 * LOCK     ino, 3, session, 0, 0                 cfs_lock_rec: the session has the lock lease of ino, and there are no other records
 *                                                of its locks but those that it tells before it returns that
 * LOCKED   session, ino                          nothing: the session has locks, or the lock lease, on ino
 * DEAD     key                                   cfs_dead_rec: an object that nothing refers to
 * REF      owner, seq                            le64 extents that refer to it, if more than one
 * PURGE    map                                   nothing, or its le64 volume, and since version 14 perhaps the le64 id of its
 *                                                trash entry: extents of a file that is gone; or
 *                                                cfs_purge_rec: a part of a file that lives
 * PURGE    0, session                            nothing: what a session that has ended keeps open, and its marks
 * WORN     ino                                   le64 raft index of the entry that said so: the file's objects hold much more
 *                                                than its bytes. The inode may be gone
 * STAGED   owner, seq                            bytes of an object that its targets may not have yet
 *                                                Since version 13 a CRC32C of both follows `seq` in the key
 * OBJECT   group (16 bits), owner, seq           cfs_object_rec: the object table (objects.h); or, of a live object
 *                                                that the S3 tier tracks, cfs_tier_object_rec. Since version 13 nothing if it is dead
 * QUEUE    queue (8), ticket                     cfs_queue_rec
 * BLOB     blob                                  cfs_blob_rec
 * MEMBER   blob, offset (32)                     cfs_oid of a live object there
 * BLOB_LIST list (8), blob                       nothing
 *
 * volume/records.h lists the keys of volumes, totals, snapshots, trash and jobs, junction/records.h those of junctions,
 * mirror/mirror.h those of mirrors, and rollback/rollback.h those of rollbacks.
 *
 * Extents hang on a map number and not on the inode number, so that a huge file is truncated by
 * giving it a new map and leaving the old one to PURGE. A file's first map number is its inode
 * number; later ones come from the same counter. Where too many extents stay for that, or a hole is
 * punched through too many, PURGE names the part: nobody who reads the file sees it, and nobody
 * changes the file's data before it is empty. Inline bytes have a key of their own, because
 * scans that stat (readdirplus, lookups) read a hundred inode records for each one whose bytes
 * they want.
 *
 * The cookie of a name is cfs_name_hash() with the low 8 bits replaced by the lowest number that
 * is free among the names with the same upper bits; never 0 to 2, which stand for the start, "."
 * and "..".
 *
 * Version 1 had neither cfs_purge_rec nor sessions at PURGE, version 2 neither MOVER nor WORN, and 0 as an inode's `worn`, version 3
 * no lock leases, version 4 no RESERVED, CFS_EXT_RESERVED, CFS_IF_BLOCKS or CFS_IF_PREALLOC, version 5 no
 * RANGE, STAGED or CFS_IF_IMMUTABLE, version 6 no OBJECTS, OBJECT or CFS_IF_LAYOUT_MASK, version 7 no LINK,
 * version 8 nothing of the S3 tier. They are read as they are. Version 9 has no GAP and nothing of
 * volumes, and is written at format level 1 (level.h). Each further level writes the next version.
 */
#ifndef CFS_SERVER_META_KEYS_H
#define CFS_SERVER_META_KEYS_H

#include <claudefs/types.h>
#include <stdint.h>
#include <string.h>

#define CFS_STATE_MAGIC		0x54454d43u	/* "CMET" */
#define CFS_STATE_VERSION	14u
#define CFS_STATE_VERSION_LEVEL_1 9u

enum cfs_key_type {
	CFS_KEY_STATE = 0x00,
	CFS_KEY_MAP = 0x01,
	CFS_KEY_MOVER = 0x02,
	CFS_KEY_RESERVED = 0x03,
	CFS_KEY_OBJECTS = 0x04,
	CFS_KEY_TIER = 0x05,
	CFS_KEY_GAP = 0x06,
	CFS_KEY_VOLUMES = 0x07,
	CFS_KEY_SHARD = 0x08,
	CFS_KEY_SHARD_TABLE = 0x09,
	CFS_KEY_DIGEST = 0x0a,
	CFS_KEY_CHECKSUMS = 0x0b,
	CFS_KEY_HOLD = 0x0c,
	CFS_KEY_MIRRORS = 0x0d,
	CFS_KEY_CLOCKS = 0x0e, /* elapsed.h */
	CFS_KEY_TRASH_STATE = 0x0f, /* volume/trash.h */
	CFS_KEY_INODE = 0x10,
	CFS_KEY_INLINE = 0x11,
	CFS_KEY_XATTR = 0x12,
	CFS_KEY_EXTENT = 0x13,
	CFS_KEY_ORIGIN = 0x14,
	CFS_KEY_DENTRY = 0x20,
	CFS_KEY_LINK = 0x21,
	CFS_KEY_DIRSUM = 0x22,
	CFS_KEY_SESSION = 0x30,
	CFS_KEY_SLOT = 0x31,
	CFS_KEY_NONCE = 0x32,
	CFS_KEY_RANGE = 0x33,
	CFS_KEY_EVICTED = 0x34, /* these two: replies.h */
	CFS_KEY_EVICTION = 0x35,
	CFS_KEY_STANDING = 0x36, /* these two: standing.h */
	CFS_KEY_REVOKED = 0x37,
	CFS_KEY_MARK = 0x38, /* marks.h */
	CFS_KEY_WRITER = 0x39, /* these two: writers.h */
	CFS_KEY_CLAIM = 0x3a,
	CFS_KEY_ORPHAN = 0x40,
	CFS_KEY_HELD = 0x41,
	CFS_KEY_LOCK = 0x50,
	CFS_KEY_LOCKED = 0x51,
	CFS_KEY_LOCK_LOSS = 0x52, /* proxy_locks.h */
	CFS_KEY_DEAD = 0x60,
	CFS_KEY_REF = 0x61,
	CFS_KEY_PURGE = 0x62,
	CFS_KEY_WORN = 0x63,
	CFS_KEY_STAGED = 0x64,
	CFS_KEY_OBJECT = 0x65,
	CFS_KEY_QUEUE = 0x66,
	CFS_KEY_BLOB = 0x67,
	CFS_KEY_MEMBER = 0x68,
	CFS_KEY_BLOB_LIST = 0x69,
	CFS_KEY_RETENTION = 0x6a, /* these two: retention.h */
	CFS_KEY_RETAINED = 0x6b,
	CFS_KEY_PACK = 0xd8, /* these three: pack/pack.h */
	CFS_KEY_PACK_DUE = 0xd9,
	CFS_KEY_PACK_TREE = 0xda,
	CFS_KEY_VOLUME = 0x70,
	CFS_KEY_USAGE = 0x71,
	CFS_KEY_LIMITED = 0x72,
	CFS_KEY_SNAP = 0x73,
	CFS_KEY_VOLUME_SNAP = 0x74,
	CFS_KEY_DIR_SNAP = 0x75,
	CFS_KEY_VIEW = 0x76,
	CFS_KEY_OLD = 0x77,
	CFS_KEY_CHANGED = 0x78,
	CFS_KEY_SNAP_REF = 0x79,
	CFS_KEY_SCHEDULE = 0x7a,
	CFS_KEY_TRASH = 0x7b,
	CFS_KEY_JOB = 0x7c,
	CFS_KEY_JOB_DIR = 0x7d,
	CFS_KEY_JOB_LINK = 0x7e,
	CFS_KEY_PEER = 0x80,
	CFS_KEY_INTENT = 0x81,
	CFS_KEY_JUNCTION = 0x82,
	CFS_KEY_RECEIPT = 0x83,
	CFS_KEY_ANCHOR = 0x84,
	CFS_KEY_MIRROR = 0x90,
	CFS_KEY_MIRROR_CONFIG = 0x91,
	CFS_KEY_RECEIVED = 0x92,
	CFS_KEY_DISCARDED = 0x93,
	CFS_KEY_MIRROR_EXTRA = 0x94,
	CFS_KEY_INEXACT = 0x95,
	CFS_KEY_MIRROR_MEMBER = 0x96,
	CFS_KEY_MIRROR_TREE = 0x97,
	CFS_KEY_MIRROR_PREVIOUS = 0x98,
	CFS_KEY_MIRROR_OFFER = 0x99,
	CFS_KEY_OWNED = 0xb0,
	CFS_KEY_SETTINGS = 0xb1,
	CFS_KEY_COVER = 0xb2,
	CFS_KEY_COVERED = 0xb3,
	CFS_KEY_MISSED = 0xb4,
	CFS_KEY_UNDECIDED = 0xb5, /* these two: volume/inherit.h */
	CFS_KEY_DEFAULTED = 0xb6,
	CFS_KEY_TRASH_INFO = 0xa0,
	CFS_KEY_TRASH_USAGE = 0xa1,
	CFS_KEY_TRASH_EXCESS = 0xa2,
	CFS_KEY_TRASH_LOSS = 0xa3,
	CFS_KEY_TRASH_OPEN = 0xa4,
	CFS_KEY_TRASH_REMOVED = 0xa5,
	CFS_KEY_TRASH_MOVING = 0xa6,
	CFS_KEY_ACCESS = 0xa8,
	CFS_KEY_ROLLBACK = 0xa9,
	CFS_KEY_ROLLBACK_ITEM = 0xaa,
	CFS_KEY_SPENT_ID = 0xac, /* ops/spent_ids.h */
	CFS_KEY_DATA_KEY = 0xc0, /* these two: encryption.h */
	CFS_KEY_REQUIRED = 0xc1,
	CFS_KEY_ENROLLED = 0xd4, /* these three: volume/slices.h */
	CFS_KEY_SPAN = 0xd5,
	CFS_KEY_LOAN = 0xd6,
	CFS_KEY_TRANSIT = 0xdc, /* junction/transit.h */
};

struct cfs_state_rec {
	cfs_le32 magic, version;
	uint8_t  cluster[16];
	cfs_le32 shard, pad;
	cfs_le64 applied;		/* raft index */
	struct cfs_time time;		/* of the last entry; later entries are never earlier */
	cfs_le64 next_ino, next_session, next_dead;	/* counters; next_ino without shard bits */
	cfs_le64 inodes, dirs, extents, data_bytes, dead_objects, orphans, sessions, locks, purging;
};
_Static_assert(sizeof(struct cfs_state_rec) == 152, "cfs_state_rec");

struct cfs_shards_state {
	uint64_t table_version;
	uint64_t life, retired;
	uint64_t intents;		/* open ones, of junctions */
	uint64_t last_intent;
	uint64_t junctions, dangling;
	uint64_t anchors, sealed;
};

struct cfs_gap_rec {
	cfs_le64 from_ns;		/* the time of the entry before */
	cfs_le64 number;		/* counts the gaps, from 1 */
};
_Static_assert(sizeof(struct cfs_gap_rec) == 16, "cfs_gap_rec");

struct cfs_inode_rec {
	cfs_le64 gen;
	cfs_le64 size;			/* bytes; of a directory: entries */
	cfs_le64 alloc;			/* bytes held by extents, written or not, and inline; see CFS_IF_BLOCKS */
	cfs_le64 map;			/* whose EXTENT keys are this file's */
	cfs_le64 change;
	cfs_le64 parent; /* directory: its parent; else: the directory of the only link, or 0 */
	cfs_le64 n_extents;
	cfs_le64 atime_sec, mtime_sec, ctime_sec, btime_sec;
	cfs_le32 atime_nsec, mtime_nsec, ctime_nsec, btime_nsec;
	cfs_le32 mode, nlink, uid, gid, rdev;
	cfs_le32 flags;			/* CFS_IF_* */
	cfs_le32 inline_len;
	cfs_le32 n_xattrs;
	cfs_le32 xattr_list_len;	/* what LISTXATTR gives, bytes */
	cfs_le32 worn;			/* blocks of 4096 bytes: see relocate.c */
};
_Static_assert(sizeof(struct cfs_inode_rec) == 144, "cfs_inode_rec");

struct cfs_inode_home {
	cfs_le64 volume;		/* its root */
	cfs_le64 home;			/* the directory that the inode is charged to */
};

struct cfs_inode_extra {
	cfs_le32 xattr_bytes;		/* of the values that were set since version 11 */
	cfs_le32 meta_blocks;		/* charged for xattrs and further names, in CFS_ALLOC_BLOCK */
};

struct cfs_ext_rec {
	cfs_le32 len, obj_off;
	struct cfs_oid oid;
	cfs_le32 obj_len;
	cfs_le32 flags;			/* CFS_EXT_* */
};
_Static_assert(sizeof(struct cfs_ext_rec) == 32, "cfs_ext_rec");
#define CFS_EXT_REC_PINNED	(1u << 31)	/* in `flags`: it counts among its object's pins */

struct cfs_dent_rec {			/* followed by the name */
	cfs_le64 ino;
	uint8_t  type;			/* S_IFMT bits >> 12 */
	uint8_t  name_len;
};
#define CFS_DENT_REC_LEN	10u	/* without the struct's padding */

struct cfs_session_rec {		/* followed by the name */
	uint8_t  nonce[16];		/* with TLS it begins with the le64 principal (tls/rights.h) */
	cfs_le32 slots;
	cfs_le32 name_len;
};
_Static_assert(sizeof(struct cfs_session_rec) == 24, "cfs_session_rec");

struct cfs_slot_rec {			/* followed by the reply's body */
	cfs_le64 seq;
	cfs_le32 status;
	cfs_le32 body_len;
};
_Static_assert(sizeof(struct cfs_slot_rec) == 16, "cfs_slot_rec");

#define CFS_LOCK_SPACE_LEASE	3u	/* beside enum cfs_lock_space */
struct cfs_lock_rec {
	cfs_le64 end;			/* inclusive */
	cfs_le32 kind;			/* enum cfs_lock_kind */
	cfs_le32 pid;
};
_Static_assert(sizeof(struct cfs_lock_rec) == 16, "cfs_lock_rec");

struct cfs_dead_rec {
	struct cfs_oid oid;
	struct cfs_time died;
};
_Static_assert(sizeof(struct cfs_dead_rec) == 32, "cfs_dead_rec");

struct cfs_purge_rec {
	cfs_le64 ino;			/* whose map it is */
	cfs_le64 from, to;		/* bytes of the file; no extent lies across an end */
};
_Static_assert(sizeof(struct cfs_purge_rec) == 24, "cfs_purge_rec");

struct cfs_object_rec {
	cfs_le32 len;			/* 0: it is on the dead list */
};

struct cfs_tier_object_rec {		/* the fields of cfs_tier_object */
	cfs_le32 len;
	uint8_t  residence, queue, pad[2];
	cfs_le32 pins, offset;
	cfs_le64 ticket, blob;
};
_Static_assert(sizeof(struct cfs_tier_object_rec) == 32, "cfs_tier_object_rec");

struct cfs_queue_rec {
	struct cfs_oid oid;
	cfs_le64 since_ms;
};
_Static_assert(sizeof(struct cfs_queue_rec) == 24, "cfs_queue_rec");

struct cfs_blob_rec {			/* the fields of cfs_blob */
	cfs_le32 size, payload, live, list;
	cfs_le64 since_index, since_ms;
};
_Static_assert(sizeof(struct cfs_blob_rec) == 32, "cfs_blob_rec");

enum cfs_objects_phase {
	CFS_OBJECTS_ABSENT = 0,
	CFS_OBJECTS_SCAN_DEAD = 1,
	CFS_OBJECTS_SCAN_EXTENTS = 2,
	CFS_OBJECTS_READY = 3,
};

struct cfs_objects_rec {
	cfs_le32 phase, pad;		/* enum cfs_objects_phase */
	cfs_le64 live;			/* entries that are not dead */
	cfs_le64 next, next_off;	/* of a scan: the next DEAD key, or map and file offset */
	cfs_le64 end;			/* the DEAD key or map at which the scan stops */
};
_Static_assert(sizeof(struct cfs_objects_rec) == 40, "cfs_objects_rec");

/* ---- keys ----------------------------------------------------------------------- */
#define CFS_KEY_MAX	288u
struct cfs_key {
	uint32_t len;
	uint8_t b[CFS_KEY_MAX];
};

static inline void cfs_key_init(struct cfs_key *k, enum cfs_key_type type)
{
	k->b[0] = (uint8_t)type;
	k->len = 1;
}

static inline void cfs_key_add_u64(struct cfs_key *k, uint64_t v)
{
	v = htobe64(v);
	memcpy(k->b + k->len, &v, 8);
	k->len += 8;
}

static inline void cfs_key_add_u32(struct cfs_key *k, uint32_t v)
{
	v = htobe32(v);
	memcpy(k->b + k->len, &v, 4);
	k->len += 4;
}

static inline void cfs_key_add_u8(struct cfs_key *k, uint8_t v)
{
	k->b[k->len++] = v;
}

/* at most a name, or a key with one */
static inline void cfs_key_add_bytes(struct cfs_key *k, const void *p, size_t len)
{
	memcpy(k->b + k->len, p, len);
	k->len += (uint32_t)len;
}

static inline void cfs_key_u64(struct cfs_key *k, enum cfs_key_type type, uint64_t a)
{
	cfs_key_init(k, type);
	cfs_key_add_u64(k, a);
}

static inline void cfs_key_u64x2(struct cfs_key *k, enum cfs_key_type type, uint64_t a, uint64_t b)
{
	cfs_key_u64(k, type, a);
	cfs_key_add_u64(k, b);
}

/* the n-th big-endian integer of a key that LMDB gave; the caller has checked the length */
static inline uint64_t cfs_key_get_u64(const void *key, unsigned at)
{
	uint64_t v;

	memcpy(&v, (const uint8_t *)key + at, 8);
	return be64toh(v);
}

static inline uint32_t cfs_key_get_u32(const void *key, unsigned at)
{
	uint32_t v;

	memcpy(&v, (const uint8_t *)key + at, 4);
	return be32toh(v);
}

static inline void cfs_key_xattr(struct cfs_key *k, uint64_t ino, const void *name, size_t len)
{
	cfs_key_u64(k, CFS_KEY_XATTR, ino);
	cfs_key_add_bytes(k, name, len);
}

static inline void cfs_key_slot(struct cfs_key *k, uint64_t session, uint32_t slot)
{
	cfs_key_u64(k, CFS_KEY_SLOT, session);
	cfs_key_add_u32(k, slot);
}

static inline void cfs_key_nonce(struct cfs_key *k, const uint8_t nonce[16])
{
	cfs_key_init(k, CFS_KEY_NONCE);
	cfs_key_add_bytes(k, nonce, 16);
}

/* all locks of a space of an inode, of a session there, of an owner there: cut the length */
static inline void cfs_key_lock(struct cfs_key *k, uint64_t ino, uint8_t space, uint64_t session,
				uint64_t owner, uint64_t start)
{
	cfs_key_u64(k, CFS_KEY_LOCK, ino);
	cfs_key_add_u8(k, space);
	cfs_key_add_u64(k, session);
	cfs_key_add_u64(k, owner);
	cfs_key_add_u64(k, start);
}
#define CFS_KEY_LOCK_INO_LEN		9u
#define CFS_KEY_LOCK_SPACE_LEN		10u
#define CFS_KEY_LOCK_SESSION_LEN	18u
#define CFS_KEY_LOCK_OWNER_LEN		26u
#define CFS_KEY_LOCK_LEN		34u

static inline void cfs_key_ref(struct cfs_key *k, const struct cfs_oid *oid)
{
	cfs_key_u64x2(k, CFS_KEY_REF, cfs_le64_to_cpu(oid->owner), cfs_le64_to_cpu(oid->seq));
}

#define CFS_KEY_OBJECT_PG_LEN	3u
#define CFS_KEY_OBJECT_LEN	19u
static inline void cfs_key_object_in(struct cfs_key *k, uint16_t pg, const struct cfs_oid *oid)
{
	cfs_key_init(k, CFS_KEY_OBJECT);
	cfs_key_add_u8(k, (uint8_t)(pg >> 8));
	cfs_key_add_u8(k, (uint8_t)pg);
	cfs_key_add_u64(k, cfs_le64_to_cpu(oid->owner));
	cfs_key_add_u64(k, cfs_le64_to_cpu(oid->seq));
}

static inline void cfs_key_object(struct cfs_key *k, const struct cfs_oid *oid)
{
	cfs_key_object_in(k, (uint16_t)(cfs_le64_to_cpu(oid->seq) >> CFS_OID_PG_SHIFT), oid);
}

#define CFS_KEY_LIST_LEN	2u
static inline void cfs_key_listed(struct cfs_key *k, enum cfs_key_type type, unsigned list, uint64_t position)
{
	cfs_key_init(k, type);
	cfs_key_add_u8(k, (uint8_t)list);
	cfs_key_add_u64(k, position);
}

static inline void cfs_key_member(struct cfs_key *k, uint64_t blob, uint32_t offset)
{
	cfs_key_u64(k, CFS_KEY_MEMBER, blob);
	cfs_key_add_u32(k, offset);
}

#define CFS_COOKIE_MIN		3u
#define CFS_COOKIE_LOW 255u /* the bits of a cookie that tell names apart whose hashes collide */

/* The record of a snapshot; volume/records.h specifies its key and encoding. */
struct cfs_snapshot {
	uint64_t volume, dir;
	uint64_t frontier; /* it has no inode or extent map with this number or a higher one */
	uint64_t time_ns;
	uint64_t slot;
	uint64_t deleting;
	uint64_t seconds; /* of the schedule that took it, or 0 */
	uint64_t held_bytes;
	uint64_t inodes;
	uint64_t uid; /* who took it, else the directory's owner; 0 for a clone. Flags are above it */
};
/* Since version 11. The record that takes such a snapshot has a holder, whose value means nothing. */
#define CFS_SNAP_INCOMPLETE (1ull << 32)
#define CFS_SNAP_PROTECTED (1ull << 33) /* an administrator's */
#define CFS_SNAP_CHARGED (1ull << 34) /* a user's; it has an OWNED record */
#define CFS_SNAP_MANAGED (1ull << 35) /* a schedule or a cover took it */
#define CFS_SNAP_COVERS (1ull << 36) /* cover/cover.h */
#define CFS_SNAP_SPANS (1ull << 37) /* that cover involves other shards */
#define CFS_SNAP_PARTIAL (1ull << 38) /* it has missed a volume */
#define CFS_SNAP_COVERED (1ull << 39) /* a cover took it */
_Static_assert(sizeof(struct cfs_snapshot) == 80, "cfs_snapshot");

#endif
