/* SPDX-License-Identifier: MIT */
/*
 * persist_state.h - what a mount that outlives its daemon keeps in a memfd (docs/internals/fast-paths.md): bytes that one process wrote and
 * the next one, perhaps of another version, reads. The holder keeps the memfd and never looks inside.
 *
 * A process may be killed between any two instructions. So each record has one word that makes it count, which is written last and
 * at once: cfs_pst_slot.word, cfs_pst_fh.state, cfs_pst_owner.fh, cfs_pst_append.unique. All of it is this machine's own, in its byte order, and
 * checked by who takes it over: another magic, version or layout is refused.
 */
#ifndef CFS_CLIENT_PERSIST_STATE_H
#define CFS_CLIENT_PERSIST_STATE_H

#include <claudefs/wire_shard.h>
#include <limits.h>
#include <stdint.h>

#define CFS_PST_MAGIC		0x3150534654534643ull	/* "CFSTFSP1" */
#define CFS_PST_VERSION		1u
/*
 * The same layout, on a kernel before FUSE 7.44. Earlier releases test for that number only after they
 * have taken over, and then end the mount. This version makes them refuse beforehand.
 */
#define CFS_PST_VERSION_NO_EPOCH 2u
/* A flag in the version: the FUSE root is hidden. Earlier releases would misread the node IDs. */
#define CFS_PST_VERSION_HIDDEN_ROOT 0x100u
#define CFS_PST_MINOR_EPOCH	44u
#define CFS_PST_INIT_MAX	512u
#define CFS_PST_ENTRY_DIV	10u			/* entry timeouts are limited to lease_ms / this */
#define CFS_PST_OWNERS		65536u			/* of POSIX locks; more get ENOLCK */
#define CFS_PST_APPENDS		4096u			/* being served: no more than there are workers */

/* a slot of the session (wire.h, "Exactly once") */
struct cfs_pst_slot {
	uint64_t word;			/* seq << 1 | held: a request with this seq was, or will be, sent */
	/* of the request, while held */
	uint64_t unique;		/* the kernel's request that it is for; 0: none */
	uint64_t key;			/* tells it from others for the same request of the kernel */
	uint32_t opcode;
	uint32_t pad;
	struct cfs_lock_req lock;	/* LOCK with wait: to be cancelled if nobody waits any more */
};
_Static_assert(sizeof(struct cfs_pst_slot) == 72, "cfs_pst_slot");

enum cfs_pst_fh_state {
	CFS_PST_FH_FREE = 0,
	CFS_PST_FH_OFFERED,		/* in an answer that the kernel may not have got */
	CFS_PST_FH_OPEN,
};
enum cfs_pst_fh_kind { CFS_PST_FILE = 0, CFS_PST_DIR, CFS_PST_ANNEX };

/* an open file or directory, at its place (fhtab.h) */
struct cfs_pst_fh {
	uint64_t ino;
	uint64_t unique;		/* OFFERED: of the OPEN, CREATE or OPENDIR. OPEN: see below */
	uint32_t gen;
	uint32_t flags;			/* of open(2) */
	uint8_t state;			/* enum cfs_pst_fh_state */
	uint8_t kind;			/* enum cfs_pst_fh_kind */
	uint8_t io;			/* enum cfs_iomode */
	uint8_t lock_spaces;		/* bit CFS_LOCK_POSIX, CFS_LOCK_FLOCK: locks are held through this file */
	uint32_t lock_session;		/* low half of the id of the session that granted them; 0: revoked */
};
_Static_assert(sizeof(struct cfs_pst_fh) == 32, "cfs_pst_fh");
#define CFS_PST_FH_WRITER (1ull << 62)	/* in unique: the low half is the thread that last wrote the file */

/*
 * What fences a lost lock of an open file (fs/lockstate.h). It lies half the table above that file's
 * record, unless a file is open there too. Earlier releases see a free place.
 */
struct cfs_pst_annex {
	uint64_t ino;			/* this and `gen` equal those of the file's record */
	uint64_t dir;			/* the file's directory; 0: unknown */
	uint32_t gen;
	uint32_t pid;			/* a process with POSIX locks through this file, or 0 */
	uint8_t state;			/* CFS_PST_FH_FREE */
	uint8_t kind;			/* CFS_PST_ANNEX */
	uint8_t writes;			/* one of them is a write lock */
	uint8_t flocks;			/* instead, `pid` is the login session of an exclusive flock(2) lock */
	uint32_t owner;			/* the low half of their owner */
};
_Static_assert(sizeof(struct cfs_pst_annex) == sizeof(struct cfs_pst_fh), "cfs_pst_annex");

/* who may hold POSIX locks, and by which open file he got them */
struct cfs_pst_owner {
	uint64_t owner;
	uint64_t fh;			/* its number; 0: free */
};
_Static_assert(sizeof(struct cfs_pst_owner) == 16, "cfs_pst_owner");

/* a write at the end of a file: where that was */
struct cfs_pst_append {
	uint64_t unique;		/* of the kernel's request; 0: free */
	uint64_t off;
};
_Static_assert(sizeof(struct cfs_pst_append) == 16, "cfs_pst_append");

/* Two more kinds of record share that table. No request has such a number, so earlier releases pass over them. */
#define CFS_PST_KEY_WRITE	(1ull << 62)	/* | the unique of an unanswered WRITE; `off` is a cfs_pst_write */
#define CFS_PST_KEY_SPLIT	(1ull << 61)	/* | the thread that is in a split append; `off` is the inode */

enum cfs_pst_write_flag {
	CFS_PST_SENT = 1,		/* a COMMIT with all of it holds the slot */
	CFS_PST_STORED = 2,
	CFS_PST_IN_DOUBT = 4,		/* the outcome of such a COMMIT cannot be known */
	CFS_PST_PARTLY = 8,		/* it may have been stored by COMMITs that each had a part */
	CFS_PST_APPEND = 16,
	CFS_PST_MORE = 32,		/* its system call continues in another WRITE */
};

/* Stored as one word. */
struct cfs_pst_write {
	uint8_t flags;			/* enum cfs_pst_write_flag */
	uint8_t shard;			/* this and the rest: with CFS_PST_SENT */
	uint16_t slot;
	uint16_t seq;			/* its low bits */
	uint16_t item;			/* of the COMMIT */
};
_Static_assert(sizeof(struct cfs_pst_write) == 8, "cfs_pst_write");

struct cfs_pst_head {
	uint64_t magic;
	uint32_t version;
	uint32_t head_bytes;
	uint64_t total_bytes;
	uint64_t slots_off, fhs_off, owners_off, appends_off;
	uint32_t n_slots, n_fhs, n_owners, n_appends;	/* room for */
	/* the session; changes of it begin with session = 0 and end with its new number */
	uint32_t slots_used;
	uint32_t entries_end_ms;	/* low bits of the boot time when all kernel entries have timed out; 0: unknown */
	uint64_t session;
	uint64_t leader_epoch;
	uint64_t oid_seq;
	uint8_t cluster[16];
	uint32_t lease_ms;
	uint32_t returning;		/* LEASE_RETURNs under way */
	/* the mount */
	uint32_t life;			/* which process this is: 1 mounted, 2 took it over, ... */
	uint32_t deaths, upgrades;	/* of them so far */
	uint32_t fhs_top;		/* no place from here on was ever used */
	uint32_t init_in_len, init_out_len;
	uint8_t init_in[CFS_PST_INIT_MAX];	/* INIT as it came, header included */
	uint8_t init_out[CFS_PST_INIT_MAX];	/* its answer, header included; its length is set last */
	uint32_t own_cachedir;		/* made by us: removed at the end */
	uint16_t limited_life;		/* low bits of the last life that limits entry timeouts and sets entries_end_ms */
	uint16_t dirs_blocked;		/* 1: recalled entries may still be in the kernel (fuse/entries/expire.h) */
	char cachedir[PATH_MAX];
};

_Static_assert(sizeof(struct cfs_pst_head) == 160 + 2 * CFS_PST_INIT_MAX + PATH_MAX, "cfs_pst_head");

/* cfs_client.nonce_tail lies in the padding behind the head. */
#define CFS_PST_NONCE_TAIL_OFF	sizeof(struct cfs_pst_head)
/* One byte with the mount's enum cfs_numbering follows. */
#define CFS_PST_NUMBERING_OFF	(CFS_PST_NONCE_TAIL_OFF + 4)
/* The mount's device number (32 bits), which /dev/fuse tells only from Linux 6.16. */
#define CFS_PST_CONNECTION_OFF	(CFS_PST_NUMBERING_OFF + 4)
/* cfs_client.writer_dir (64 bits) */
#define CFS_PST_WRITER_DIR_OFF	(CFS_PST_CONNECTION_OFF + 8)

/*
 * The sessions on further shards, at total_bytes. The memfd grows by this when the first one is opened, so a release without shards can
 * take over until then, and refuses afterwards.
 */
struct cfs_pst_shards {
	struct cfs_pst_shard {		/* as in the head */
		uint64_t session;
		uint64_t leader_epoch;
		uint32_t slots_used;
		uint32_t pad;
	} sessions[CFS_SHARDS_MAX];	/* the first is unused, here and below */
	struct cfs_pst_slot slots[CFS_SHARDS_MAX][CFS_SLOTS_MAX];
};
_Static_assert(sizeof(struct cfs_pst_shards) == CFS_SHARDS_MAX * (24 + 72 * CFS_SLOTS_MAX), "cfs_pst_shards");

#endif
