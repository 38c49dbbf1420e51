/* SPDX-License-Identifier: MIT */
/*
 * meta.h - the replicated state of one shard: LMDB behind a deterministic apply function.
 *
 * Everything here is a pure function of (state, log entry): no clock, no randomness, no leases.
 * All replicas that apply the same entries have the same keys and the same replies. The leader's
 * part (leases, batching, waiting) is shard.h. One thread owns a cfs_meta; cfs_meta_checkpoint()
 * alone may run on a helper thread beside it.
 */
#ifndef CFS_SERVER_META_META_H
#define CFS_SERVER_META_META_H

#include "server/meta/db/proof.h"

#include <claudefs/types.h>
#include <claudefs/wire.h>
#include <stdbool.h>
#include <stddef.h>

struct cfs_meta;

struct cfs_meta_params {
	const char *path;	/* directory of the LMDB environment; made if absent */
	uint64_t map_bytes;	/* address space, not memory; grown by itself when full */
	uint8_t cluster[16];
	uint32_t shard;
	uint32_t entry_extents;	/* for tests: in place of CFS_META_PURGE_MAX (extents), 0 for that. The same on all replicas */
};

/*
 * opens; an empty environment of shard 0 gets the root directory (mode 0755, uid/gid 0) at applied index 0. The
 * environment is a cache of the log: while it is open a file `live` beside it names this boot, and what was left open
 * under another boot_id (power loss) is thrown away here: compare cfs_meta_applied() with the snapshot afterwards.
 * To restore a checkpoint: cfs_meta_discard(), write its bytes to <path>/data.mdb, open.
 * -EPROTONOSUPPORT a newer format, -EMEDIUMTYPE another cluster or shard; errbuf has one line.
 */
int cfs_meta_open(const struct cfs_meta_params *p, struct cfs_meta **ret_meta, char *errbuf, size_t errlen);
void cfs_meta_close(struct cfs_meta *m);
/* raft index of the last applied entry; stored in the same transaction as its effects */
uint64_t cfs_meta_applied(struct cfs_meta *m);
/*
 * Is there room for the state to grow, in the file system it lies on? Looks again when there was none. Some is kept
 * ahead, for what frees space; beyond that cfs_meta_apply() ends with -ENOSPC, and may be called again.
 */
bool cfs_meta_room(struct cfs_meta *m);
/* a consistent copy of the state, at some index >= applied at the call; to an open fd; thread-safe */
int cfs_meta_checkpoint(struct cfs_meta *m, int fd);

/*
 * ---- log entries (durable format, version 10; golden vectors in selftests) ----------------
 * Version 1 has the same bytes, but an entry of it frees all that it is about, however much. Version 2 had no lock leases.
 * Entries before version 4 reserve no space, create no CFS_IF_BLOCKS files and do not advance cfs_data_version().
 * Before version 5 a SETATTR of the immutable flag fails with EINVAL, and there are no RESERVE or INTENTS records
 * and no staged objects. Version 6 adds CFS_SA_LAYOUT and CFS_LOG_INDEX; its first entry starts the object table.
 * Version 7 adds CFS_LOG_LINK, and records the directories of hard links. Version 8 adds CFS_LOG_TIER.
 * The first entry of version 9 raises the format level (level.h); later ones of version 8 count as version 9.
 * From then on, CFS_LOG_NOOP records the time that has passed since the entry before (history.h), and there are
 * CONTROL and the records of volume/volume.h. Versions 10 to 13 are levels 3 to 6 in the same way.
 */
#define CFS_LOG_MAGIC	0x474f4c43u	/* "CLOG" */
#define CFS_LOG_VERSION	13u
#define CFS_LOG_VERSION_SPACE 4u
#define CFS_LOG_VERSION_IMMUTABLE 5u
#define CFS_LOG_VERSION_OBJECTS 6u
#define CFS_LOG_VERSION_LAYOUT 6u
#define CFS_LOG_VERSION_LINKS 7u
#define CFS_LOG_VERSION_LEVEL_1 8u
#define CFS_LOG_VERSION_LEVEL_2 9u
#define CFS_LOG_VERSION_LEVEL_3 10u
#define CFS_LOG_VERSION_LEVEL_4 11u
#define CFS_LOG_VERSION_LEVEL_5 12u
#define CFS_LOG_VERSION_LEVEL_6 13u
#define CFS_LOG_BATCH_MAX 256u		/* requests in one entry */
#define CFS_LOG_ENTRY_MAX (1u << 20)	/* bytes of one entry */
struct cfs_log_hdr {		/* followed by n records, each padded to 8 bytes */
	cfs_le32 magic;
	cfs_le16 version;
	cfs_le16 n;
	struct cfs_time time;	/* the stamp (elapsed.h). Since version 10, `pad` has its seconds ahead of the wall time */
	cfs_le64 elapsed_ns;	/* since version 10; 0: as in the entry before */
};
_Static_assert(sizeof(struct cfs_log_hdr) == 32, "cfs_log_hdr");
struct cfs_log_rec {		/* followed by body, then n_holders le64 sessions */
	cfs_le16 opcode;	/* enum cfs_opcode (mutating ones), or CFS_LOG_* */
	cfs_le16 n_holders;	/* sessions that keep the victim of UNLINK/RENAME open */
	cfs_le32 body_len;
	cfs_le64 session;
	cfs_le32 slot;
	cfs_le32 pad;
	cfs_le64 seq;
};
_Static_assert(sizeof(struct cfs_log_rec) == 32, "cfs_log_rec");
/* entries a leader makes by itself */
#define CFS_LOG_FENCE		0x1000u	/* close `session`; no body, or see proxy_locks.h */
#define CFS_LOG_DEAD_DONE	0x1001u	/* body: le64 keys of dead objects that targets have deleted */
#define CFS_LOG_MAP		0x1002u	/* body: the new cluster map, or from level 3 a delta (shard 0) */
#define CFS_LOG_NOOP		0x1003u
#define CFS_LOG_PURGE		0x1005u	/* no body: free extents of files, or parts of them, that are gone */
#define CFS_META_PURGE_MAX	4096u	/* extents, or files without a name, that one entry frees: CFS_LOG_PURGE has the rest */
/*
 * The leader answered (session, slot, seq) by itself: EINTR and EDEADLK of a waiting LOCK, early ENOSPC, what
 * cfs_meta_footprint() refused. Body: le32 status, le32 0. Changes only the slot: every answered seq is in the log.
 */
#define CFS_LOG_FAIL		0x1004u
/*
 * The leader moves what is left of objects that are mostly dead (relocate.c). MOVER, no body: it takes a new owner for those it writes,
 * see cfs_meta_mover(). RELOCATE: `ino` has these pieces in the new object from now on, where they still are what was copied;
 * EPERM: the object is not of the newest mover. LOOKED, body: cfs_worn[]: these files have been looked at.
 * Servers before version 6 of the targets' format (disk.h) did not know them.
 */
#define CFS_LOG_MOVER		0x1006u
#define CFS_LOG_RELOCATE	0x1007u
#define CFS_LOG_LOOKED		0x1008u
#define CFS_LOG_DESTAGED	0x1009u	/* body: cfs_oid[]: all targets of these staged objects have them */
#define CFS_LOG_INDEX		0x100au	/* no body: one step of building the object table of an older state */
#define CFS_LOG_LINK		0x100bu	/* body as of LOOKUP: record this hard link, which is older than version 7 */
#define CFS_LOG_TIER		0x100cu	/* body: see tier.h */
#define CFS_RELOCATE_MAX	1024u	/* pieces of one object */
struct cfs_relocate {		/* followed by n pieces, in the order of the file and of the object, which has nothing else */
	cfs_le64 ino;
	struct cfs_oid oid;
	cfs_le32 len;		/* of the object */
	cfs_le32 n;		/* 0: it will not be used */
};
_Static_assert(sizeof(struct cfs_relocate) == 32, "cfs_relocate");
struct cfs_relocate_piece {
	cfs_le64 file_off;
	cfs_le32 len;
	cfs_le32 obj_off;	/* where it was copied from */
	struct cfs_oid oid;
};
_Static_assert(sizeof(struct cfs_relocate_piece) == 32, "cfs_relocate_piece");
struct cfs_worn {		/* a file whose objects hold much more than its bytes */
	cfs_le64 ino;
	cfs_le64 index;		/* of the entry that found so */
};
_Static_assert(sizeof(struct cfs_worn) == 16, "cfs_worn");

#define CFS_REPLY_MAX	(64u << 10)	/* bytes of one reply body kept in a slot */

/* limits of the state; beyond: the status named */
#define CFS_META_SESSIONS_MAX	65536u	/* ENFILE */
#define CFS_META_LOCKS_INO_MAX	65536u	/* byte-range locks of one inode; ENOLCK. Unlocking may go to twice that */
#define CFS_META_LOCKS_MAX	(1u << 20)	/* of the shard; ENOLCK, except for clients with few */
#define CFS_META_FALLOC_EXT_MAX	65536u	/* extents that one FALLOCATE makes, each at most 1 GiB; ENOSPC */
#define CFS_META_COPY_EXT_MAX	4096u	/* extents that one COPY shares: it then copies less than asked for */

/**
 * cfs_meta_apply() - apply one entry, in one LMDB transaction (commits with NOSYNC) unless there is a group.
 * @index: its raft index; <= cfs_meta_applied() is a no-op (nothing is called)
 * @sink: called for each record in order, when it is applied: record number, status, reply body; NULL: nobody waits for replies
 * Each record succeeds or fails (EEXIST, ENOENT, ...) by itself; a failed one changes nothing but its slot.
 * A LOCK with `wait` that fails with EAGAIN does not even take its slot: the same record may be proposed again. So it is
 * with CFS_META_MORE, which is no error: the file's last truncation or hole was still being worked off, and has come nearer to its end.
 * SESSION_OPEN, SESSION_CLOSE and CFS_LOG_* records but CFS_LOG_FAIL use no slot.
 * Return: 0, or -errno when the state could not be updated at all (-ENOSPC: no room below, try again; -EIO, -EBADMSG malformed):
 * the caller must stop the replica.
 */
#define CFS_META_MORE	0x1000u
int cfs_meta_apply(struct cfs_meta *m, uint64_t index, const void *entry, size_t len,
		   void (*sink)(void *arg, unsigned rec, uint32_t status, const void *body, uint32_t body_len),
		   void *arg);

/*
 * on: entries share LMDB transactions, sinks are called before the commit; what reads the state on this thread sees all that
 * was applied, other threads and processes what was settled. The caller settles when cfs_meta_unsettled() has lasted some
 * ms, and turns it off while cfs_meta_checkpoint() runs, which waits for the open transaction. 0, -ENOMEM, or as settle.
 */
int cfs_meta_group(struct cfs_meta *m, bool on);
bool cfs_meta_unsettled(const struct cfs_meta *m);
/* commits what is applied. 0, or as cfs_meta_apply(): this, or the next apply, may be tried again */
int cfs_meta_settle(struct cfs_meta *m);
/* what was not settled is lost, as if the process had been killed; for cfs_node_abandon() */
void cfs_meta_lose(struct cfs_meta *m);

/* ---- reading, for the leader. Status: 0, errno; bodies as wire.h says, valid/lease fields 0 ---- */
/*
 * `out` has room for CFS_BODY_MAX; ret_len says how much was written. Covers LOOKUP, GETATTR,
 * READDIR, READLINK, GETXATTR, LISTXATTR, OPEN, EXTENTS, SEEK, GETLK (and LOCK as a test:
 * EAGAIN if it would conflict now, then with the cfs_lock_req of one lock in the way and the
 * le64 session that has it). STATFS gives files and used bytes: the shard adds space. SEEK looks at CFS_META_PURGE_MAX extents, and
 * ends with CFS_META_MORE and the offset to ask for next where that was not enough. READDIR of a snapshot can end so, with a cookie.
 */
uint32_t cfs_meta_read(struct cfs_meta *m, uint16_t opcode, uint64_t session, const void *body, uint32_t len,
		       void *out, uint32_t *ret_len);
int cfs_meta_getattr(struct cfs_meta *m, uint64_t ino, struct cfs_attr *ret_attr);	/* 0, -ENOENT */
/* is space of this file, which lives, still to be freed? Then `alloc` falls without anybody changing the file */
bool cfs_meta_shrinks(struct cfs_meta *m, uint64_t ino);

/* calls fn for each entry of a directory: 0, -ECANCELED if it returned true, -E2BIG beyond `max` entries, or -errno */
int cfs_meta_children(struct cfs_meta *m, uint64_t dir, unsigned max, bool (*fn)(void *arg, uint64_t ino, uint32_t mode), void *arg);

/* the name_hash of cfs_fp_key for a name; the cookie of READDIR has the same upper bits, and lower 8 bits of its own */
uint64_t cfs_meta_name_hash(struct cfs_meta *m, const char *name, size_t len);

/* the slot's last reply: 0 and the reply if seq matches; -EAGAIN if seq is the next; else -EILSEQ; -ESTALE no session */
int cfs_meta_slot(struct cfs_meta *m, uint64_t session, uint32_t slot, uint64_t seq,
		  uint32_t *ret_status, void *out, uint32_t *ret_len);
/* all sessions, in order; 0 or the callback's non-zero */
int cfs_meta_sessions(struct cfs_meta *m, int (*cb)(void *arg, uint64_t session, uint32_t slots, const char *name), void *arg);
bool cfs_meta_session_exists(struct cfs_meta *m, uint64_t session);
/* the first half of its nonce; 0: there is no such session */
uint64_t cfs_meta_session_principal(struct cfs_meta *m, uint64_t session);
/* the last four bytes of its nonce, which all sessions of one mount share; 0: there is no such session */
uint32_t cfs_meta_session_client(struct cfs_meta *m, uint64_t session);
/* has it sent RESERVE, which a client does before its first intent? */
bool cfs_meta_session_defers(struct cfs_meta *m, uint64_t session);
/* Whether it has locks, or keeps removed files open. True if that cannot be read. */
bool cfs_meta_session_holds(struct cfs_meta *m, uint64_t session);

/* what a mutating request touches, computed from applied state (docs/internals/lease-protocol.md, step 2) */
struct cfs_fp_key {
	uint64_t ino;		/* inode, or directory of the name */
	uint64_t name_hash;	/* 0: the inode itself */
	bool exclusive;
};
#define CFS_FP_ALL_NAMES	1u	/* no name has this hash; while it is held, no entry may be cached */
struct cfs_fp_break {
	uint64_t dir, ino;
	uint64_t governor;	/* whose lease covers ATTR of ino: a directory, or ino itself */
	uint32_t flags;		/* CFS_BRK_* */
	uint8_t to_mode;
	uint16_t name_len;
	const char *name;	/* into the request's body */
};
#define CFS_FP_KEYS_MAX		(2u * CFS_COMMIT_MAX + 8u)
#define CFS_FP_BREAKS_MAX	(CFS_COMMIT_MAX + 8u)
struct cfs_entry_name {
	uint32_t len;
	char bytes[CFS_NAME_MAX];
};
/* Which of the requester's own leases are recalled, because the reply does not bring them up to date. */
enum cfs_fp_reach {
	CFS_REACH_OTHERS,
	CFS_REACH_OWN_ATTR,	/* attributes and delegations */
	CFS_REACH_ALL,
};
enum cfs_barrier_kind {
	CFS_BARRIER_CUT,	/* a snapshot: no client may have dirty data when its record is logged */
	CFS_BARRIER_POLICY,	/* quotas or the trash change */
	CFS_BARRIER_PROBE,	/* only finds out whether a lossless freeze would be refused */
	CFS_BARRIER_TREE,	/* as the former, for all volumes of a mirror's tree; it fails after sparing a silent client */
	CFS_BARRIER_FREEZE,	/* the volume becomes read-only, so no writer may follow the recalls */
	CFS_BARRIER_SWITCH,	/* a replica shows a new state: instead, all that has changed is recalled */
};
struct cfs_footprint {
	unsigned n_keys, n_breaks;
	uint64_t victim;	/* inode that would lose its last link, or 0 */
	bool victim_dir;
	bool recalls_own;	/* DATA is recalled from the requester, too */
	enum cfs_fp_reach reach;
	uint64_t barrier;	/* first all dirty data and intents at or below this inode are recalled; or 0 */
	enum cfs_barrier_kind barrier_kind;
	bool lossless;		/* CFS_MIRROR_LOSSLESS */
	struct cfs_entry_name name;	/* for a break whose name is not in the body */
	struct cfs_fp_key keys[CFS_FP_KEYS_MAX];
	struct cfs_fp_break breaks[CFS_FP_BREAKS_MAX];
};
/*
 * 0; or the status with which the request fails as a whole without being logged: CFS_E_PROTO, a malformed body, which
 * no correct client sends. All other failures go through the log, because they use up the slot's seq. Breaks come
 * one per (dir, name) with NAME|DIRATTR, and one per inode with ATTR, DATA, UNLINK or DIR; keys are not repeated.
 */
uint32_t cfs_meta_footprint(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
			    struct cfs_footprint *ret_fp);

/* dead objects with this key or a higher one, oldest first, whose time of death is before `before`: from level 3 on, an elapsed time */
struct cfs_dead {
	uint64_t key;		/* for CFS_LOG_DEAD_DONE */
	struct cfs_oid oid;
	struct cfs_time died;
};
#define CFS_DIED_EVICTED 1u	/* in died.pad, with time 0: only the flash copies go, and the object may be live */
#define CFS_DIED_ELAPSED 2u	/* in died.pad: it is an elapsed time. At level 3, others count as 0 */
static inline bool cfs_died_evicted(const struct cfs_time *died)
{
	return cfs_le32_to_cpu(died->pad) == CFS_DIED_EVICTED;
}
int cfs_meta_dead(struct cfs_meta *m, uint64_t from, const struct cfs_time *before, struct cfs_dead *ret,
		  unsigned max);

/* CFS_LOG_PURGE is due: how many dead files, parts of files, or sessions still have something to free; O(1) */
uint64_t cfs_meta_purge_pending(struct cfs_meta *m);
/* dead objects, and dead files that still have some: their space is about to come back; O(1) */
uint64_t cfs_meta_dying(struct cfs_meta *m);

/* bytes that fallocate has reserved and nobody has written yet; O(1) */
uint64_t cfs_meta_reserved(const struct cfs_meta *m);
/* bytes within a range of a file; zeros if it cannot be read */
struct cfs_meta_usage {
	uint64_t written, reserved;
};
struct cfs_meta_usage cfs_meta_usage(struct cfs_meta *m, uint64_t ino, uint64_t off, uint64_t len);

/* which session has the lock lease of an inode: 0, ENOENT: none, or -errno */
/* A shared lease is not in the way of @kind CFS_LOCK_READ, and then counts as none. */
int cfs_meta_lock_lease(struct cfs_meta *m, uint64_t ino, enum cfs_lock_kind kind, uint64_t *ret_session);
/* who holds locks that keep `req` from being granted to (session, req->owner): how many (<= max), or -errno */
struct cfs_lock_holder {
	uint64_t session, owner;
	uint32_t pid;
};
int cfs_meta_lock_blockers(struct cfs_meta *m, uint64_t session, const struct cfs_lock_req *req,
			   struct cfs_lock_holder *ret, unsigned max);

struct cfs_meta_stat {
	uint64_t inodes, dirs, extents, data_bytes, dead_objects, orphans, sessions, locks;
	uint64_t applied_index, db_bytes;
	uint64_t purging;	/* dead files, parts of files, and sessions of which not all is freed yet */
};
int cfs_meta_stat(struct cfs_meta *m, struct cfs_meta_stat *ret);

/*
 * for fsck: every extent, in file order; those of files that are gone but not purged come last, as of ino 0, and then
 * those that only snapshots have, as of the snapshot's root.
 * Non-zero from cb stops. The callback may read
 */
int cfs_meta_walk_extents(struct cfs_meta *m, int (*cb)(void *arg, uint64_t ino, const struct cfs_extent *e), void *arg);
/*
 * For people: a path from the root to an inode, by one of its names. A file with several names, and one in a large directory,
 * takes its time. 0, -ENOENT (it has no name), -ENAMETOOLONG, or -errno
 */
int cfs_meta_path(struct cfs_meta *m, uint64_t ino, char *path, size_t len);

/* files that are due for a look, from this inode number on: how many, or -errno */
int cfs_meta_worn(struct cfs_meta *m, uint64_t from, struct cfs_worn *ret, unsigned max);
/* the owner that CFS_LOG_MOVER took last; 0: none yet */
uint64_t cfs_meta_mover(struct cfs_meta *m);
/* extents of a file that end behind `off`, in order: how many, -ENOENT no such inode, or -errno */
int cfs_meta_file_extents(struct cfs_meta *m, uint64_t ino, uint64_t off, struct cfs_extent *ret, unsigned max);
/* the next file with extents from *ino on: 1, and it is *ino; 0: none among `max` inodes, go on from *ino; -ENOENT: there are no more; or -errno */
int cfs_meta_next_file(struct cfs_meta *m, uint64_t *ino, unsigned max);
/* of an object that some file refers to: how many extents do, in all files; or -errno */
int64_t cfs_meta_object_extents(struct cfs_meta *m, const struct cfs_oid *oid);
/* grows whenever a session ends, or a mover; O(1) */
uint64_t cfs_meta_sessions_ended(struct cfs_meta *m);
/*
 * internal consistency: link counts, parents, entry/inode agreement, sizes, refcounts. cb per finding; returns how many.
 * @repair: mends what can be mended, after it was told; what is left, another call without it finds
 */
int cfs_meta_check(struct cfs_meta *m, bool repair, void (*cb)(void *arg, const char *finding), void *arg);
/* hash of all keys and values: equal on replicas with the same applied index. Reads everything */
int cfs_meta_digest(struct cfs_meta *m, uint64_t *ret_digest);
/* the current cluster map as stored by CFS_LOG_MAP; -ENOENT before the first; -EUCLEAN sets @ret_why */
struct cfs_map;
int cfs_meta_map(struct cfs_meta *m, struct cfs_map **ret_map, const char **ret_why);

#endif
