/* SPDX-License-Identifier: MIT */
/*
 * store_i.h - what the files of a store share. One thread owns a store and everything here.
 *
 *   super.c    format, superblock, vote slots; root.c  the log of superblocks of a zoned target
 *   zone.c     segments that are zones: order of writes, active ones, failures
 *   below.c    room for segments in the file system below a sparse target
 *   seg.c      segment table: space, headers, accounting; deferred calls, device requests
 *   store.c    opening, stopping, closing, statistics; recover.c  what is on the device
 *   scan.c     reading records at start-up; scan_sealed.c  summaries; saved.h  the saved index
 *   data.c     open data segments, batches, shared flushes
 *   write.c read.c delete.c   the object calls
 *   clean.c    the cleaner
 *   pool.c     zero-filling of journal segments
 *   journal.c  a journal: the calls; jwrite.c  its records; jmove.c  failed writes; jlost.c  zones that go
 *              offline; jload.c  reading it back
 *   faults.h   I/O that expects failures; retry.c  failed segments; jobs.h  blocking zone commands
 *   check.c    offline check
 *   index.c    oid -> place; codec.c  encodings; bit_error.h  wrong bits and torn writes
 */
#ifndef CFS_SERVER_STORE_STORE_I_H
#define CFS_SERVER_STORE_STORE_I_H

#include <pthread.h>

#include "base/list.h"
#include "server/store/bit_error.h"
#include "server/store/codec.h"
#include "server/store/faults.h"
#include "server/store/index.h"
#include "server/store/jobs.h"
#include "server/store/saved.h"
#include "server/store/seg_sets.h"
#include "server/store/shares.h"
#include "server/store/store.h"

#define BLK			CFS_DISK_BLOCK
#define CFS_OSEGS		8u		/* open and sealing data segments */
/* (header, data) pairs of one device write: 62 of 64 iovecs */
#define CFS_BATCH_OBJECTS	31u
#define CFS_WBATCHES		4u		/* object writes in flight on the device */
#define CFS_TOMB_BYTES		(256u << 10)	/* one tombstone record */
#define CFS_TOMBS_MAX \
	((uint32_t)((CFS_TOMB_BYTES - sizeof(struct cfs_disk_rec)) / sizeof(struct cfs_disk_ent)))
/* With fewer, the last blocks of packs would exceed cfs_dead_least(), and cleaning would never end. */
#define CFS_COPY_ITEMS		64u		/* records the cleaner moves at a time */
#define CFS_COPY_BYTES		(CFS_OBJECT_MAX + (64u << 10))
#define CFS_POOL_MAX		4u		/* journal segments kept for reuse */
#define CFS_FILL_STEP		(1u << 20)	/* zero-filled at a time */
#define CFS_SCAN_BYTES		(CFS_OBJECT_MAX + (1u << 20))	/* window of start-up reads */

/* call fn on the store's thread, soon, not inside the present call */
struct cfs_defer {
	struct cfs_list node;
	void (*fn)(struct cfs_defer *d);
};

/* ---- segments --------------------------------------------------------------------------- */
enum cfs_seg_state {
	CFS_SS_FREE,
	CFS_SS_BUSY,		/* changing hands: a header write or a zero-fill is under way */
	CFS_SS_OPEN,		/* data, written to or being sealed */
	CFS_SS_SEALED,
	CFS_SS_JOURNAL,
	CFS_SS_POOL,
	CFS_SS_INDEX,		/* holds the saved index; free by its header */
	/* both copies of the header are damaged: left alone, nothing is known of it */
	CFS_SS_BAD,
};
#define CFS_SF_FILLED	1u	/* written end to end: CFS_SEGF_FILLED */
#define CFS_SF_DUP	2u	/* holds older copies of moved objects: cleaned before any other */
#define CFS_SF_MOVE	4u	/* has no summary on the device, or is failing: cleaned at once, too */
#define CFS_SF_ACTIVE	8u	/* zones: counts as active */
#define CFS_SF_RAGGED	32u	/* zones: a cut left part of a block at the end */
#define CFS_SF_LOST	64u	/* zones: offline, and not named in `retired`: a journal may have been there */
#define CFS_SF_DEALT	128u	/* zones: dead, and what could be done about it was done */
#define CFS_SF_BACKED	256u	/* sparse targets: the file system below has found room for all of it */
#define CFS_SF_TAILS	512u	/* data: CFS_SEGF_TAILS */
#define CFS_SF_CLEANER	1024u	/* data: CFS_SEGF_CLEANER */
#define CFS_SF_COVERED	2048u	/* the saved index may describe it: see saved.h */
#define CFS_SF_AHEAD	4096u	/* free, and soon allocated: it is not to be covered */
#define CFS_SF_UNSAVED	8192u	/* its summary could not be read for the saved index */
#define CFS_SF_UNREAD	16384u	/* the start could not read all of it: never written or freed */
#define CFS_SF_RETRY	32768u	/* it waits for another attempt: see retry.c */
#define CFS_SF_DEAD	16u	/* zones: cannot be written or reset, for ever */

/* where tombstones live that name records of a segment */
struct cfs_seg_home {
	uint32_t seg, count;
	uint64_t seq;		/* incarnation of seg */
};

struct cfs_seg {
	uint64_t seq, salt;
	uint64_t first_seq;	/* journal */
	uint32_t owner;
	uint32_t objects;	/* that live in it */
	uint32_t live, used;	/* blocks of those; of all records but header and summary */
	uint32_t tombs;		/* tombstones in it that still matter */
	uint32_t sum_block, sum_blocks;	/* of a sealed one; 0: has no summary */
	uint32_t readers;	/* reads under way: it is not freed before they end */
	uint32_t after;		/* zones: 1 + the one that must be finished before this one is written to; 0: none */
	uint32_t end;		/* zones: blocks that have been written; else all */
	uint64_t sealed_at;	/* st->n_sealed then: its age */
	uint32_t n_ents;
	struct cfs_disk_ent *ents;	/* instead of a summary that could not be written */
	/* live objects when the cleaner could never move the rest; it waits until some are gone */
	uint32_t rot_live;
	/* The cleaner has reported these checksum errors, and does not repeat the report. */
	bool corrupt_object, corrupt_summary;
	uint8_t state;
	uint8_t set;		/* enum cfs_seg_set */
	uint16_t flags;		/* CFS_SF_* */
	uint16_t n_homes, cap_homes;
	struct cfs_seg_home *homes;
};

/* an asynchronous write of a segment header, both copies */
struct cfs_seg_io {
	struct cfs_dev_req req;
	struct iovec iov;
	void *buf;		/* CFS_DISK_SEG_HDR_BLOCKS blocks */
	struct cfs_store *st;
	uint32_t seg;
	bool frees;		/* the header says so: then one copy suffices */
	uint8_t copy;		/* 0: both; else 1 + the only copy that is written */
	struct cfs_zone_job job;	/* retires a dead zone instead */
	void (*done)(struct cfs_seg_io *io, int err);
};

struct cfs_retry {
	struct cfs_timer timer;
	uint64_t pause_ns;
	bool busy;		/* a round is under way */
	uint32_t next, left, round_failures;
	struct cfs_seg_io hdr;
	uint32_t open_failures;	/* in a row, of data and pool segments */
	uint64_t opened_ns;	/* the last attempt */
};

/*
 * Who asks for a segment: some free ones must stay for the more urgent. A snapshot gives journal
 * segments back, a deletion and then cleaning give back data segments: they come after everybody
 * else. The checkpoint that comes before a snapshot counts as a deletion, and what it needs is kept from
 * users and journals.
 */
enum cfs_alloc {
	CFS_ALLOC_FILL,
	CFS_ALLOC_USER,
	CFS_ALLOC_JOURNAL,
	CFS_ALLOC_TOMB,
	CFS_ALLOC_SNAPSHOT,
	CFS_ALLOC_CLEAN
};
#define CFS_RESERVE_MIN	5u	/* segments */
#define CFS_SPARE_PART	14u	/* one in so many bytes is not offered to users */

/* ---- open data segments ----------------------------------------------------------------- */
/*
 * What is written together dies together: new objects, those that have outlived one cleaning, those that have
 * outlived more. Where few zones can be active, the last two share one.
 */
enum cfs_oseg_class { CFS_OS_USER, CFS_OS_CLEAN, CFS_OS_COLD, CFS_OS_CLASSES };
enum cfs_oseg_state { CFS_OSS_UNUSED, CFS_OSS_OPENING, CFS_OSS_READY, CFS_OSS_SEALING };

struct cfs_oseg {
	struct cfs_store *st;
	uint32_t seg;
	uint8_t state, cls;
	bool want_seal;
	uint32_t head;		/* next block */
	uint32_t hole;		/* first block of a failed write: the watermark stops there */
	uint32_t staged;	/* summary entries of batches in flight */
	struct cfs_list flight;	/* batches in the order of their blocks */
	struct cfs_disk_ent *ents;
	uint32_t n_ents, cap_ents;
	struct cfs_seg_io hdr;
	/* sealing */
	struct cfs_dev_req seal_req[2];
	struct iovec seal_iov[2];
	void *sum;		/* summary record */
	void *foot;		/* one block */
	uint32_t sealing, sum_blocks;
	int seal_err;
};

/* one device write into an open data segment */
struct cfs_batch {
	struct cfs_dev_req req;
	struct iovec iov[CFS_DEV_IOV_MAX];
	uint32_t iovcnt;
	struct cfs_store *st;
	struct cfs_oseg *os;
	struct cfs_list flight;	/* in os->flight until durable or failed */
	struct cfs_list wait;	/* for a flush */
	uint32_t block, blocks;	/* in the segment */
	uint32_t n_ents;
	uint32_t failed_flushes;	/* of the store, when it was submitted */
	void (*landed)(struct cfs_batch *b, int err);	/* durable, or failed */
};

struct cfs_wbatch {
	struct cfs_batch b;
	struct cfs_list node;	/* free list */
	uint8_t *hdrs;		/* CFS_BATCH_OBJECTS blocks */
	struct cfs_store_write *w[CFS_BATCH_OBJECTS];
	uint32_t n;
};

/* ---- reading ---------------------------------------------------------------------------- */
struct cfs_rbuf;
struct cfs_rjob {		/* one read of an object, or of its header alone */
	struct cfs_list node;
	struct cfs_defer defer;
	struct cfs_store *st;
	struct cfs_rbuf *rb;
	uint64_t client;	/* see cfs_store_read */
	struct cfs_oid oid;
	struct cfs_loc loc;
	/* wanted bytes, widened to crc blocks at start; equal: header only */
	uint32_t off, end;
	int err;
	bool unverified, narrow, unchecked;	/* see cfs_store_read */
	bool header_cached, tails;
	void (*done)(struct cfs_rjob *job, int err);
};
struct cfs_rclass {
	uint32_t size;		/* bytes of data in a buffer */
	struct cfs_list used, free;	/* of cfs_rbuf; the last one released is the first free one */
	struct cfs_shares shares;	/* its requests are cfs_rjob */
};
#define CFS_RCLASSES	3u

/* ---- cleaner, pool ---------------------------------------------------------------------- */
struct cfs_copy {
	struct cfs_dev_req req;
	struct iovec iov;
	struct cfs_store *st;
	const struct cfs_disk_ent *ent;
	struct cfs_loc from;
	struct cfs_disk_ent to;	/* as the next summary has it */
	uint32_t at, blocks;	/* in the copy buffer */
	bool skip;
};

enum cfs_clean_state {
	CFS_CL_IDLE,
	CFS_CL_SUMMARY,
	CFS_CL_COPY,
	CFS_CL_WRITE,
	CFS_CL_TOMBS,
	CFS_CL_READERS,
	CFS_CL_FREE,
	CFS_CL_DISCARD
};

struct cfs_cleaner {
	struct cfs_timer timer;
	uint8_t state;
	enum cfs_oseg_class cls;	/* where the batch goes */
	bool copying;		/* a batch is between looking at the index and switching it */
	bool has_pages;		/* its buffers have been used since it was last idle */
	bool rot;		/* the victim has a damaged live object */
	bool unread;		/* it has an unreadable one */
	bool corrupt;		/* One does not match its checksum. */
	bool rehearsing; /* the victim's objects are only read, to see whether all can be moved */
	bool stuck;		/* no segment to move things to */
	bool retry;		/* no space or slot just now: try the same step again */
	uint32_t victim;
	uint32_t sampled[CFS_DEAD_STEPS + 1];	/* where pick() goes on in each set */
	void *sum;		/* its summary record */
	struct cfs_disk_ent *ents;
	uint32_t n_ents, pos;
	uint8_t *buf;		/* CFS_COPY_BYTES */
	uint8_t *pack;		/* CFS_COPY_BYTES and a block: a PACK record */
	struct cfs_copy item[CFS_COPY_ITEMS];
	uint32_t n_items, reading, buf_used;
	struct cfs_dev_req req;
	struct iovec iov;
	struct cfs_batch batch;
	struct cfs_seg_io hdr;
	uint64_t last_bytes;	/* moved in the last step, for the throttle */
};

struct cfs_pool {
	struct cfs_timer timer;
	bool busy;
	uint32_t seg, block;
	struct cfs_dev_req req;
	struct iovec iov[16];
	void *zeros;		/* 64 KiB */
	struct cfs_seg_io hdr;
};

/* a sparse target's hold on the file system below it: see below.c */
struct cfs_below {
	bool on;		/* the device is sparse, and its file system can reserve */
	bool known;		/* dev->room is */
	bool unknowable;	/* every attempt to learn it has failed */
	bool head;		/* the superblocks and votes are backed */
	bool refused;		/* the last attempt found no room; none is made before the timer */
	bool lacking;		/* what is wanted cannot be had just now */
	bool busy, looking;
	uint32_t n_backed;	/* free segments that are */
	uint32_t ahead;		/* so many are to be, beyond the reserve */
	uint32_t seg;		/* for which room is looked for; UINT32_MAX: for the head */
	bool was_free;
	bool kicking;
	uint64_t warned_ns;
	struct cfs_defer defer;
	struct cfs_dev_req req, room_req;
	struct cfs_timer timer, pause;
};

struct cfs_tomber {
	struct cfs_list queue;	/* of cfs_store_delete */
	bool busy;
	struct cfs_batch batch;
	void *buf;		/* CFS_TOMB_BYTES */
	uint32_t n;		/* entries staged in buf */
};

#define CFS_WHASH	64u

/* where superblocks are written: two fixed places, or logs in the first zones */
struct cfs_root_side {
	uint32_t first, n;	/* its zones */
	uint32_t zone;		/* the one that is written to */
	uint32_t newest;	/* the one with its newest superblock; UINT32_MAX: there is none */
	uint64_t wp;		/* bytes in `zone`; UINT64_MAX: no room */
	bool failing;		/* the last superblock could not be written */
};
struct cfs_root {
	struct cfs_dev *dev;
	bool one_copy;		/* not zoned: the other superblock was damaged or unreadable */
	uint32_t n_sides;	/* 0: not zoned */
	struct cfs_root_side side[2];
};

/* an object that the last start found not whole, above every watermark: cut off by a crash, or damaged */
struct cfs_cut {
	struct cfs_oid oid;
	uint64_t offset;	/* on the device, bytes */
	uint32_t seg;
};
#define CFS_CUT_MAX	1024u	/* more than can be under way at a time */

#define CFS_ROT_MAX	16u	/* damaged objects that are told of at a time; others will be when they are found again */

struct cfs_zq;

/* label.c */
struct cfs_label_writer {
	struct cfs_dev_req req;
	struct iovec iov;
	struct cfs_disk_super *super;	/* the copy that is being read or written */
	struct cfs_zone_job job;	/* on a zoned device */
	uint64_t probed_seq;
	unsigned probes;
	bool busy, unreadable;
};
void cfs_label_opened(struct cfs_store *st, uint64_t closed_epoch);
void cfs_label_closing(struct cfs_store *st);

struct cfs_store {
	struct cfs_dev *dev;
	struct cfs_clock *clock;
	struct cfs_disk_super sb;	/* as last written, but for its label */
	struct cfs_label_writer label;
	void (*written)(void *arg, int err);	/* see cfs_store_params */
	bool altered;		/* see cfs_store_was_altered() */
	struct cfs_root root;
	bool zoned;
	uint64_t seg_base, seg_stride;	/* bytes: the first segment, from one to the next */
	struct cfs_zq *zq;
	uint32_t n_active, max_active;	/* zones */
	bool few_zones;		/* can be active: only one class of what the cleaner moves */
	bool packs;		/* the index can tell where in a PACK an object is */
	uint64_t zone_resets, zones_failed;
	bool running;		/* open: zones that fail are dealt with at once */
	bool root_seen_failing;	/* a zone of the superblocks that was written to has failed */
	struct cfs_timer watch;	/* looks at some zones, from watch_next on */
	uint32_t watch_next;
	struct cfs_zone_job watch_job, save_job;
	struct cfs_zone *watched;	/* results of watch_job */
	bool root_failing;
	bool saving, save_again;	/* the superblock, with save_job */
	struct cfs_bitset unfinished;	/* zones that stay active because a FINISH has failed */
	struct cfs_zone_jobs jobs;
	void (*lost)(void *arg);	/* see cfs_store_params */
	bool (*room_coming)(void *arg);
	void (*damaged)(void *arg, const struct cfs_store *store, const struct cfs_oid *oid);
	void *arg;		/* of all of them */
	bool lost_pending;
	bool shares_thread, fresh;	/* see cfs_store_params */
	bool suspect;		/* see cfs_store_stat */
	struct cfs_defer lost_defer;
	struct cfs_oid rot[CFS_ROT_MAX];	/* to be told of */
	uint32_t n_rot;
	struct cfs_defer rot_defer;
	uint32_t seg_bytes, seg_blocks, n_segs;
	uint32_t obj_max;	/* bytes */
	uint64_t format_id, epoch;

	struct cfs_seg *segs;
	struct cfs_bitset sets[CFS_SEG_SETS];
	uint32_t n_spoilt;	/* see segments_failed in cfs_store_stat */
	uint64_t n_sealed;	/* segments, since the store was opened */
	uint32_t n_free, n_pool, n_journal, reserve, n_dup;
	uint32_t alloc_hint[CFS_SET_FREE_BACKED_FILLED + 1];	/* the last one taken from each set */
	uint64_t next_seg_seq, next_rec_seq;
	uint64_t reclaim;	/* blocks that cleaning can give back: see seg_reclaim() */
	uint64_t stranded;	/* dead blocks of the segments that cleaning cannot read */
	uint64_t live, used;	/* blocks, over all data segments */
	uint64_t ckpt_live, ckpt_room;	/* blocks of checkpoint objects; those that they are to have: cfs_store_keep_room() */
	uint32_t growth_segs;	/* cfs_store_keep_growth() */
	struct cfs_index *index;
	pthread_mutex_t index_lock;	/* held to change the index, and by readers (reader.h) */
	struct cfs_store *origin;	/* of a reader; else NULL */
	uint64_t cache_bytes;	/* see cfs_store_params */
	struct cfs_shared_blocks *shared;	/* a reader borrows its origin's */
	struct cfs_list shared_waiters;		/* of cfs_rjob, each with a buffer */
	struct cfs_timer shared_timer, trim_timer;
	struct cfs_header_cache *headers;	/* or NULL */

	struct cfs_oseg osegs[CFS_OSEGS];
	struct cfs_oseg *open[CFS_OS_CLASSES];
	struct cfs_list wbatch_free;
	struct cfs_wbatch wbatches[CFS_WBATCHES];
	struct cfs_list flush_wait, flush_now;
	struct cfs_dev_req flush_req;
	bool flush_busy;
	uint32_t failed_flushes;
	bool failed;		/* no more changes are accepted */
	int read_only;		/* 0, or the error for which it is */
	struct cfs_write_test write_test;

	struct cfs_list wq, wq_ckpt;	/* writes waiting for a batch: users', and pieces of a checkpoint */
	struct cfs_list whash[CFS_WHASH];	/* all writes under way, by oid */
	uint32_t w_inflight;
	uint64_t w_turn;	/* of the last write that left wq: see enqueue() */
	bool want_space;	/* writes wait for the cleaner */
	struct cfs_patience no_room;	/* they wait for deletions */
	struct cfs_timer room_timer;
	bool pumping, pump_again;
	struct cfs_rclass rclass[CFS_RCLASSES];
	struct cfs_tomber tomber;
	struct cfs_cleaner cleaner;
	struct cfs_pool pool;
	struct cfs_below below;
	struct cfs_saved saved;
	struct cfs_retry retry;

	struct cfs_list journals;
	uint32_t n_journals;
	uint32_t vote_group[CFS_DISK_VOTE_GROUPS];
	bool vote_used[CFS_DISK_VOTE_GROUPS];
	struct cfs_disk_vote votes[CFS_DISK_VOTE_GROUPS];

	struct cfs_list later;	/* of cfs_defer */
	struct cfs_timer later_timer;
	uint64_t inflight;	/* device requests */
	struct cfs_gauge gauge;
	bool stopping;
	void (*stopped)(void *arg);
	void *stopped_arg;
	struct cfs_dev_req open_flush;
	void (*progress)(void *arg, enum cfs_open_phase phase, uint32_t percent);
	bool started;		/* cfs_store_start() has been called: the clock may be used */
	bool was_clean;		/* closed in order the last time */
	bool journal_failed;	/* one was closed after a failure, in this epoch */
	bool settled;		/* what recovery found has been flushed: the cleaner may run */

	struct cfs_cut *cut;
	uint32_t n_cut;

	uint64_t bytes_journal, bytes_moved, atomic_records;
	uint64_t bytes_user, bytes_total, cleaned, checksum_errors, open_ns;
};

static inline uint64_t cfs_seg_off(const struct cfs_store *st, uint32_t seg, uint32_t block)
{
	return st->seg_base + seg * st->seg_stride + (uint64_t)block * BLK;
}

static inline struct cfs_seg_id cfs_seg_ident(const struct cfs_store *st, uint32_t seg)
{
	return (struct cfs_seg_id){ st->segs[seg].seq, st->segs[seg].salt, st->seg_blocks,
				    __atomic_load_n(&st->segs[seg].flags, __ATOMIC_RELAXED) & CFS_SF_TAILS };
}

static inline uint16_t cfs_seg_disk_flags(const struct cfs_seg *s, bool data)
{
	return (uint16_t)((s->flags & CFS_SF_FILLED ? CFS_SEGF_FILLED : 0) | (data && s->flags & CFS_SF_TAILS ? CFS_SEGF_TAILS : 0) |
			  (data && s->flags & CFS_SF_CLEANER ? CFS_SEGF_CLEANER : 0));
}

static inline uint16_t cfs_seg_flags_of(uint16_t disk)
{
	return (uint16_t)((disk & CFS_SEGF_FILLED ? CFS_SF_FILLED : 0) | (disk & CFS_SEGF_TAILS ? CFS_SF_TAILS : 0) |
			  (disk & CFS_SEGF_CLEANER ? CFS_SF_CLEANER : 0));
}

static inline void cfs_store_progress(const struct cfs_store *st, enum cfs_open_phase phase, uint32_t segments)
{
	if (st->progress)
		st->progress(st->arg, phase, (uint32_t)(segments * 100ull / st->n_segs));
}

static inline struct cfs_loc cfs_ent_loc(const struct cfs_disk_ent *ent)
{
	return (struct cfs_loc){ cfs_le32_to_cpu(ent->segment), cfs_le32_to_cpu(ent->block),
				 cfs_le32_to_cpu(ent->len), ent->sector };
}

/* is that the place which a summary or a tombstone names? */
static inline bool cfs_loc_is(const struct cfs_loc *loc, const struct cfs_disk_ent *ent)
{
	return loc->seg == cfs_le32_to_cpu(ent->segment) &&
	       loc->block == cfs_le32_to_cpu(ent->block) && loc->sector == ent->sector;
}

/*
 * Of an object's record, where it is. What lies side by side in a PACK shares blocks: each counts
 * for one object, the one that has its last sector, so that some objects have none, and all
 * together have the pack's;
 */
static inline uint32_t cfs_loc_blocks(const struct cfs_store *st, const struct cfs_loc *loc)
{
	return loc->sector ? (loc->sector + cfs_packed_sectors(loc->len)) / CFS_BLOCK_SECTORS :
			     cfs_obj_blocks(loc->len, st->segs[loc->seg].flags & CFS_SF_TAILS);
}

/* all blocks in which something of it lies; */
static inline uint32_t cfs_loc_span(const struct cfs_store *st, const struct cfs_loc *loc)
{
	uint64_t sectors = loc->sector + cfs_packed_sectors(loc->len);

	return loc->sector ? cfs_blocks_of(sectors * CFS_DISK_SECTOR) : cfs_loc_blocks(st, loc);
}

/* and of one that is to be written: where that goes there are tails */
static inline uint32_t cfs_new_blocks(uint32_t len)
{
	return cfs_obj_blocks(len, true);
}

static inline uint32_t cfs_sum_blocks(uint32_t n_ents)
{
	return cfs_blocks_of(sizeof(struct cfs_disk_rec) +
			     (uint64_t)n_ents * sizeof(struct cfs_disk_ent));
}

/* dead blocks of a segment that are worth the copying of the rest, when there is need */
static inline uint32_t cfs_dead_least(const struct cfs_store *st)
{
	return st->seg_blocks / 16;
}

/* a piece of a checkpoint: it must find room on a full target, for it gives the journal's back */
static inline bool cfs_oid_is_ckpt(const struct cfs_oid *oid)
{
	return cfs_le64_to_cpu(oid->owner) == CFS_OID_OWNER_META;
}

static inline bool cfs_seg_is_data(const struct cfs_seg *s)
{
	return s->state == CFS_SS_OPEN || s->state == CFS_SS_SEALED;
}

/* is it known what it holds, so that it can be cleaned? */
static inline bool cfs_seg_listed(const struct cfs_seg *s)
{
	return s->sum_block || s->ents;
}

/* the cleaner leaves the segment alone: until its next attempt after an error, or until more of it
 * has been deleted */
static inline bool cfs_seg_kept(const struct cfs_seg *s)
{
	return s->flags & (CFS_SF_UNREAD | CFS_SF_RETRY) ||
	       (s->rot_live && s->objects >= s->rot_live);
}

/* Neither copy of its header could be used, so it may hold anything. */
static inline bool cfs_seg_is_unknown(const struct cfs_seg *s)
{
	return s->state == CFS_SS_BAD && s->flags & CFS_SF_UNREAD;
}

void *cfs_aligned_alloc(size_t bytes);	/* 4096-aligned, zeroed; free() it */
void *cfs_aligned_raw(size_t bytes);	/* the same, not zeroed */

/* super.c */
uint32_t cfs_obj_max_of(uint32_t seg_bytes);
/* the newest valid superblock of a device; errbuf says why not */
int cfs_super_load(struct cfs_root *root, struct cfs_dev *dev, struct cfs_disk_super *ret_sb,
		   char *errbuf, size_t errlen);
/* Gives it the next seq, and its checksum. */
void cfs_super_advance(const struct cfs_root *root, struct cfs_disk_super *sb);
/* next seq, the other slot, or the next place in the log */
int cfs_super_write(struct cfs_root *root, struct cfs_disk_super *sb);
/* what a superblock says of places */
void cfs_store_geometry(struct cfs_store *st);
/* are both copies of a vote one atomic write? */
bool cfs_vote_is_atomic(const struct cfs_store *st);
int cfs_vote_slot(struct cfs_store *st, uint32_t group);	/* or -ENOSPC */
int cfs_vote_set(struct cfs_store *st, uint32_t slot, uint64_t term, uint64_t voted_for);
int cfs_vote_erase(struct cfs_store *st, uint32_t group);	/* not on zones */
int cfs_votes_load(struct cfs_store *st, bool repair, char *errbuf, size_t errlen);

/* root.c */
/* errbuf: untouched where the error says enough */
int cfs_root_load(struct cfs_root *root, struct cfs_dev *dev, struct cfs_disk_super *ret_sb, char *errbuf,
		  size_t errlen);
bool cfs_root_can_mirror(const struct cfs_dev_info *info);
void cfs_root_mirror(struct cfs_root *root);
int cfs_root_tidy(struct cfs_root *root);
bool cfs_root_is_overwritten(const struct cfs_root *root, const struct cfs_disk_super *sb); /* by another writer */
int cfs_root_write(struct cfs_root *root, const struct cfs_disk_super *sb);
int cfs_root_create(struct cfs_root *root, struct cfs_dev *dev);

/* zone.c */
/* the log of superblocks, a journal, two data segments, and one that ends while another begins */
#define CFS_ZONES_ACTIVE_MIN	5u
uint32_t cfs_zone_limit(const struct cfs_dev_info *info);
int cfs_zones_reset_all(struct cfs_dev *dev, uint32_t n);
int cfs_zones_init(struct cfs_store *st);
void cfs_zones_exit(struct cfs_store *st);
int cfs_zones_load(struct cfs_store *st);
int cfs_zone_pad(struct cfs_store *st, uint32_t seg);
/* After a failure, the watch finishes a zone that is still active. */
int cfs_zone_sync(struct cfs_store *st, uint32_t seg, enum cfs_dev_op op);
void cfs_zones_start(struct cfs_store *st);
void cfs_zones_stop(struct cfs_store *st);
/* journals are known to have lost nothing in them: offline zones are nothing to wonder at any more */
void cfs_zones_explain(struct cfs_store *st);
/* the first offline zone that is not named in `retired`, as a number of the device's; UINT32_MAX: there is none */
uint32_t cfs_zones_lost(const struct cfs_store *st);
bool cfs_zone_retire(struct cfs_store *st, uint32_t seg);
void cfs_zone_submit(struct cfs_store *st, struct cfs_dev_req *req);
void cfs_zone_finish(struct cfs_store *st, uint32_t seg);
/* `seg` goes on where `prev` ends, which is finished first */
void cfs_zone_follow(struct cfs_store *st, uint32_t seg, uint32_t prev);

/* below.c */
void cfs_below_init(struct cfs_store *st);
/* at start-up, blocking: what is backed already; then begin to look for the rest */
void cfs_below_start(struct cfs_store *st);
void cfs_below_exit(struct cfs_store *st);
/* a segment has been taken or freed */
void cfs_below_kick(struct cfs_store *st);
/* free segments that can be had, as far as is known */
uint32_t cfs_below_free(const struct cfs_store *st);
/* room for one more free segment is being looked for: cfs_store_kick() will follow */
bool cfs_below_pending(const struct cfs_store *st, enum cfs_alloc who);
/* is a segment that is being freed to keep its room? */
bool cfs_below_wants(const struct cfs_store *st, const struct cfs_seg *s);
/* a write found no room below, against what was expected */
void cfs_below_refused(struct cfs_store *st);
/*
 * The device has no space even for a header, as on an exhausted thin volume. Until the next
 * attempt, no data segment is opened and the cleaner rests.
 */
void cfs_below_pause(struct cfs_store *st);
static inline bool cfs_below_paused(const struct cfs_store *st)
{
	return cfs_timer_armed(&st->below.pause);
}

/* retry.c */
int cfs_retry_init(struct cfs_store *st);
void cfs_retry_exit(struct cfs_store *st);
void cfs_retry_schedule(struct cfs_store *st);
/* Takes a sealed segment, or an empty one that is not counted as free, out of use for a while. */
void cfs_retry_later(struct cfs_store *st, uint32_t seg);
void cfs_retry_note_opening(struct cfs_store *st, int err);
/* True if a write must fail instead of trying another segment, or of finding the target full. */
bool cfs_retry_refuses_opening(const struct cfs_store *st, enum cfs_alloc who);

/* seg.c */
void cfs_store_later(struct cfs_store *st, struct cfs_defer *d);
/* done() comes later, whatever happens */
void cfs_store_submit(struct cfs_store *st, struct cfs_dev_req *req);
/* passes on a request that cfs_store_submit() has counted, or fails it with @err */
void cfs_store_dispatch(struct cfs_store *st, struct cfs_dev_req *req, int err);
void cfs_store_submitted(struct cfs_store *st);		/* first thing in each done() */
/* space, a slot or a segment has become available */
void cfs_store_kick(struct cfs_store *st);
void cfs_store_later_run(struct cfs_timer *timer);
int cfs_seg_alloc(struct cfs_store *st, enum cfs_alloc who, uint32_t *ret_seg);
uint32_t cfs_seg_available(const struct cfs_store *st, enum cfs_alloc who);
/* free segments that are not for users */
uint32_t cfs_seg_reserved(const struct cfs_store *st);
void cfs_seg_release(struct cfs_store *st, uint32_t seg);	/* memory side of freeing */
/* The same after @io has freed it. With only one copy of the header, it is not used yet. */
void cfs_seg_freed(const struct cfs_seg_io *io);
void cfs_seg_set_flag(struct cfs_store *st, uint32_t seg, uint16_t flag, bool on);
/* its first write has failed */
void cfs_seg_spoilt(struct cfs_store *st, uint32_t seg, int err);
void cfs_seg_hdr_fill(struct cfs_store *st, uint32_t seg, enum cfs_seg_type type, void *buf);
void cfs_seg_hdr_write(struct cfs_store *st, struct cfs_seg_io *io, uint32_t seg,
		       enum cfs_seg_type type, void (*done)(struct cfs_seg_io *io, int err));
int cfs_seg_hdr_write_sync(struct cfs_store *st, uint32_t seg, enum cfs_seg_type type);
/* an object lives there from now on (1), or no more (-1) */
void cfs_seg_live(struct cfs_store *st, const struct cfs_loc *loc, int sign);
void cfs_seg_keep(struct cfs_store *st, uint32_t seg, bool for_good);
/* the segment's summary stays in memory, and is freed with it; takes ents */
void cfs_seg_set_ents(struct cfs_store *st, uint32_t seg, struct cfs_disk_ent *ents, uint32_t n);
void cfs_seg_sealed(struct cfs_store *st, uint32_t seg, uint32_t used, uint32_t sum_block,
		    uint32_t sum_blocks);
/* blocks of a sealed segment that are dead; of one of which so many blocks hold records */
uint32_t cfs_seg_dead(const struct cfs_seg *s);
uint32_t cfs_seg_dead_of(const struct cfs_seg *s, uint64_t used);
/* does the tombstone still matter? */
bool cfs_tomb_needed(const struct cfs_store *st, const struct cfs_disk_ent *ent);
/* a tombstone has become durable in segment `home` */
void cfs_tomb_add(struct cfs_store *st, uint32_t home, const struct cfs_disk_ent *ent);
/* a stored object gets its index entry. 0 or -ENOMEM */
int cfs_object_add(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc);
/* its entry names another place. 0 or -ENOMEM, which cannot be if it had one */
int cfs_object_place(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc);
/* reader.c: where it is, for a store or a reader */
bool cfs_object_find(struct cfs_store *st, const struct cfs_oid *oid, struct cfs_loc *ret_loc, struct cfs_seg_id *ret_id);
/* the index entry goes, and its space is dead */
void cfs_object_forget(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc);

/* data.c */
/* where that goes which a full target takes, too: not into a segment that users would fill up then */
enum cfs_oseg_class cfs_oseg_urgent(const struct cfs_store *st);
int cfs_oseg_get(struct cfs_store *st, enum cfs_oseg_class cls, enum cfs_alloc who, uint32_t blocks,
		 uint32_t ents, struct cfs_oseg **ret_os);
bool cfs_oseg_room(const struct cfs_store *st, const struct cfs_oseg *os, uint32_t blocks,
		   uint32_t ents);
int cfs_oseg_reserve_ents(struct cfs_oseg *os, uint32_t n);
void cfs_oseg_add_ent(struct cfs_oseg *os, const struct cfs_disk_ent *ent);
uint64_t cfs_oseg_durable(const struct cfs_oseg *os);
void cfs_batch_submit(struct cfs_batch *b, bool alone);
int cfs_oseg_init(struct cfs_store *st, struct cfs_oseg *os, uint32_t seg, enum cfs_oseg_class cls);
void cfs_oseg_drop(struct cfs_oseg *os);
/* blocks of a class's open segment that cleaning would give back, if it were sealed; 0: not worth it */
uint32_t cfs_oseg_dead(const struct cfs_store *st, enum cfs_oseg_class cls);
/* nothing more is written to the open segment of a class */
void cfs_oseg_end(struct cfs_store *st, enum cfs_oseg_class cls);
/* blocking: summary and footer at os->head; sealed or to be continued */
int cfs_oseg_write_summary_sync(struct cfs_store *st, struct cfs_oseg *os, bool sealed);

/* recover.c. -ESTALE: the saved index is damaged; the store must be loaded again without it */
int cfs_store_recover(struct cfs_store *st, char *errbuf, size_t errlen);

/* write.c read.c delete.c */
int cfs_write_init(struct cfs_store *st);
void cfs_write_exit(struct cfs_store *st);
void cfs_write_pump(struct cfs_store *st);
/* headers.c: the header block of the record at @loc, until the next put; or NULL */
const void *cfs_headers_get(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc,
			    const struct cfs_seg_id *id);
void cfs_headers_put(struct cfs_store *st, const struct cfs_oid *oid, const void *header);
/* Called each second; frees an unused cache. False: no further call is needed before the next read. */
bool cfs_headers_trim(struct cfs_store *st);
void cfs_headers_free(struct cfs_store *st);

int cfs_read_init(struct cfs_store *st);
void cfs_read_exit(struct cfs_store *st);
/* the most that read buffers can take */
uint64_t cfs_read_bytes_max(const struct cfs_store *st);
void cfs_rjob_start(struct cfs_rjob *job);
const struct cfs_disk_rec *cfs_rjob_header(const struct cfs_rjob *job);
void cfs_rjob_release(struct cfs_rjob *job);
/* NULL: it was not cut off */
const struct cfs_cut *cfs_cut_find(const struct cfs_store *st, const struct cfs_oid *oid);
/* it is written again, or deleted */
void cfs_cut_forget(struct cfs_store *st, const struct cfs_oid *oid);
/* the caller hears of it later; _report() also logs and counts it */
void cfs_rot_tell(struct cfs_store *st, const struct cfs_oid *oid);
void cfs_rot_report(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc,
		    int crc_block);
int cfs_delete_init(struct cfs_store *st);
void cfs_delete_exit(struct cfs_store *st);
void cfs_delete_pump(struct cfs_store *st);

/* clean.c pool.c */
int cfs_clean_init(struct cfs_store *st);
void cfs_clean_exit(struct cfs_store *st);
void cfs_clean_kick(struct cfs_store *st);
bool cfs_clean_can_gain(const struct cfs_store *st);
int cfs_pool_init(struct cfs_store *st);
void cfs_pool_exit(struct cfs_store *st);
/* have a journal segment ready, in the background */
void cfs_pool_want(struct cfs_store *st);

/* jload.c: -EUCLEAN and a line if entries of a group's journal are missing. Reads only */
int cfs_journal_inspect(struct cfs_store *st, uint32_t group, char *errbuf, size_t errlen);

/* jwrite.c */
void cfs_journal_pump_all(struct cfs_store *st);

/* scan_sealed.c: passes on those data segments that are sealed and intact. 0, or -errno */
#define CFS_SCAN_BATCH	1024u	/* segments that a start reads at a time */
int cfs_scan_sealed(struct cfs_store *st, cfs_sealed_fn *take, void *arg);

/* scan.c */
struct cfs_scan {		/* a window onto a segment, for blocking reads */
	struct cfs_dev *dev;
	uint32_t segment;
	uint64_t base;		/* of the segment on the device */
	uint32_t seg_blocks;
	uint32_t end;		/* blocks behind it have never been written */
	uint32_t at, n;		/* blocks in the window */
	uint8_t *buf;		/* CFS_SCAN_BYTES */
	bool bad[CFS_SCAN_BYTES / BLK];	/* unreadable blocks of the window, which are zeros */
	int window_err;		/* 0: there are none */
	int err;		/* of the last cfs_scan_get() */
	uint32_t failures;	/* such calls that failed */
};
int cfs_scan_init(struct cfs_scan *sc, struct cfs_dev *dev);
void cfs_scan_exit(struct cfs_scan *sc);
void cfs_scan_segment(struct cfs_scan *sc, const struct cfs_store *st, uint32_t seg);
/* `blocks` blocks from `block` on; NULL: cannot be read (sc->err). Valid until the next call */
const void *cfs_scan_get(struct cfs_scan *sc, uint32_t block, uint32_t blocks);

struct cfs_scan_rec {
	uint32_t block, blocks;
	uint32_t objects;	/* 1 of an OBJECT, those of a PACK */
	uint8_t type;		/* enum cfs_rec_type; 0: no record begins in these blocks, or its header is beyond mending */
	bool ok;		/* content matches its crcs */
	bool rotten;		/* its header does not: bits have flipped, no crash leaves that */
	bool mended;		/* rotten, and what it said is known again: see cfs_scan_rec() */
	bool bit_error;		/* It is not ok because of one wrong bit, and so is not torn. */
	int err;		/* some of its blocks cannot be read */
};
/*
 * Reads the header at r->block, again if it is corrupt, and sets r->rotten and r->mended. Returns
 * NULL if there is no valid header, or with sc->err. Otherwise it also sets r->type and r->blocks.
 */
const struct cfs_disk_rec *cfs_scan_header(struct cfs_scan *sc, const struct cfs_seg_id *id,
					   struct cfs_scan_rec *r);
/*
 * Reads all blocks of that record, again if they are corrupt, and sets r->ok. Returns the record
 * with a valid header, or NULL with sc->err.
 */
struct cfs_disk_rec *cfs_scan_body(struct cfs_scan *sc, const struct cfs_seg_id *id,
				   struct cfs_scan_rec *r);
struct cfs_scan_list {
	struct cfs_scan_rec *rec;
	uint32_t n, cap;
	uint64_t durable;	/* highest watermark */
};
/*
 * Every record of a data segment from `from` on, and what lies between them. Records follow each other without a gap up
 * to the highest watermark, but where an earlier recovery cut something off, which the summary behind it covers.
 * 0, -ENOMEM
 */
int cfs_scan_data(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t from,
		  struct cfs_scan_list *list);
/* the first `blocks` blocks of a record that was found, with its header as it should be; with
 * r->err, unreadable ones are zeros. A whole record that was ok is verified again.
 * As cfs_scan_get() */
const struct cfs_disk_rec *cfs_scan_rec(struct cfs_scan *sc, const struct cfs_seg_id *id, const struct cfs_scan_rec *r,
					uint32_t blocks);
/* the summary at a block; ents are allocated. 0; -ENOENT there is no valid one; -ENOMEM */
int cfs_scan_summary_at(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t at, struct cfs_disk_ent **ret_ents,
			uint32_t *ret_n, uint32_t *ret_blocks);
/* the footer has rotted. Not of zones, where nobody knows where it was */
bool cfs_scan_foot_rotten(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t segment);
/* footer, if there is a valid one, and its summary; ents are allocated. 0; -ENOENT there is no valid one; -ENOMEM */
int cfs_scan_summary(struct cfs_scan *sc, const struct cfs_seg_id *id, uint32_t segment, bool zoned,
		     struct cfs_disk_foot *ret_foot, struct cfs_disk_ent **ret_ents,
		     uint32_t *ret_n, uint32_t *ret_sum_blocks);
/* could it stand in the summary of `seg`? */
bool cfs_ent_ok(const struct cfs_store *st, const struct cfs_disk_ent *ent, uint32_t seg);

#endif
