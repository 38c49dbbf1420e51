/* SPDX-License-Identifier: MIT */
/*
 * data_i.h - private to this directory.
 *
 * The files form no call cycle, which selftests/build/data_layers.sh checks. From the top:
 *
 *   threads, life cycle   data_start, data_flusher, backing_poll, backing_space
 *   operations            data_write, data_through, data_break, data_file, data_ahead, data_warm, data_gate, data_coherence, backing
 *   write-back on demand  gate_window, data_admit, data_cache, data_sync, backing_collect, backing_refresh, backing_recall
 *   write-back            data_flush, data_stage, data_job; reading: data_read
 *   requests              data_objects, data_commit, data_fetch, data_lease, data_quota
 *   replicas, fragments   object_write, coded_read, range_read
 *   loss and eviction     data_recover, data_drop, data_saved
 *   the kernel's side     gate_take, backing_take, data_append, data_order, data_inval
 *   inode state           data_dirty, data, data_pack, data_space, data_old, data_content, data_base
 *   containers            backing_merge, backing_observe, backing_blocks, cachefile, cache_record, blocksums, file_crcs, extcache, rangeset
 *
 * Locks, outermost first: cfs_data.lock (one inode; two are never held at once); list_lock (dirty list, throttle)
 * or inval_lock; a hash shard's lock (references). commit_lock and buf_lock are leaves. Requests, notifications
 * and lock-free reads of cache files happen without any of them; what has changed meanwhile is told by counters:
 * break_seq (a break came), content_seq (what the server has changed), lost_seq (dirty data was given up).
 */
#ifndef CFS_CLIENT_DATA_I_H
#define CFS_CLIENT_DATA_I_H

#include "base/cond.h"
#include "base/list.h"
#include "bpf/kmod/claudefs_gate.h"
#include "client/core/rpc.h"
#include "client/data/cachefile/cache_record.h"
#include "client/data/cachefile/cachefile.h"
#include "client/data/data.h"
#include "client/data/data_append.h"
#include "client/data/extents/extcache.h"
#include "client/data/rangeset.h"
#include "placement/erasure.h"

#include <limits.h>
#include <pthread.h>

#define CFS_DATA_SHARDS		64u
#define CFS_DATA_INODES_MAX	262144u		/* cfs_data_params.inodes, at most */
#define CFS_DATA_DIRTY_RANGES	4096u		/* of one inode: its writer flushes */
#define CFS_DATA_VALID_RANGES	16384u		/* of one inode: clean ones are dropped */
#define CFS_DATA_EXTENTS_ASK	256u		/* in one OPEN or EXTENTS */
#define CFS_DATA_REPLICAS_MAX	8u
#define CFS_DATA_FLUSHERS	2u
#define CFS_DATA_INVAL_MIN	2u		/* threads that notify the kernel */
#define CFS_DATA_INVAL_MAX	1024u		/* each blocked write can hold up two */
#define CFS_DATA_REREAD_MAX	1024u	/* ranges; beyond: everything */
#define CFS_DATA_BUFS		20u		/* write-back buffers of CFS_OBJECT_MAX, and scratch for parity */
#define CFS_DATA_ERR_SEQ_MASK	0x7fffffffu	/* of an open file's `seen`; the top bit: only fsync reports that loss */
#define CFS_DATA_OPEN_REP_MAX	(sizeof(struct cfs_open_rep) + CFS_INLINE_MAX + \
				 CFS_DATA_EXTENTS_ASK * sizeof(struct cfs_extent))

/* an inode in the table: a struct cfs_data, or its packed form (data_pack.h). Under the shard's lock */
struct cfs_data_node {
	struct cfs_data_node *next;
	uint64_t ino;
	bool packed;
	bool excl, cached;		/* if packed: it has the exclusive lease; something to evict */
};

struct cfs_data_shard {
	pthread_mutex_t lock;
	struct cfs_data_node **buckets;
	uint32_t n_buckets, n;		/* power of two */
};

/* backing.h: all attached backing files. The lock comes after cfs_data.lock and before a shard's */
struct cfs_backings {
	pthread_mutex_t lock;
	pthread_cond_t cond;
	struct cfs_list attached;
	unsigned n;
	uint64_t tokens_back_ms;	/* when the token bucket for new files is full again */
	bool idle, stop;		/* the thread sleeps without a timeout; is to end */
	bool probed;			/* atomic: the cache directory supports backing files */
	bool running;
	pthread_t thread, space_thread;
	pthread_cond_t space_cond;
	bool space_idle;		/* that thread sleeps without a timeout */
	unsigned n_writable;		/* atomic: attached to new files */
	int clock_fd;			/* a memfd under cache=cto; or -1 */
	struct cfs_synced_dir {
		uint64_t ino, until_ms;
	} synced[64];			/* a ring; see backing_synced.c */
	unsigned next_synced;
};

/* The write-back of one metadata shard. It has its own threads, started on demand, so that an outage stalls no other shard. */
struct cfs_data_queue {
	struct cfs_data_ctx *g;
	uint32_t mds;
	uint64_t dirty_bytes;		/* atomic: its part of g->dirty_bytes */
	int last_error;			/* atomic: of the last write-back, 0 when it worked */
	unsigned idle_shard;		/* where cfs_data_idle() goes on: of the thread that has the session's chores */
	unsigned n_bufs;		/* in use; under buf_lock */

	/* under list_lock */
	struct cfs_list dirty_list;	/* by the time they became dirty */
	unsigned n_dirty;
	bool kick;
	pthread_cond_t flush_cond;	/* the flushers wait */
	pthread_t flushers[CFS_DATA_FLUSHERS];
	unsigned n_flushers;
	bool uncrowding;		/* one of them is in cfs_data_crowded() */
	uint64_t uncrowd_ms;		/* not before */

	pthread_mutex_t commit_lock;
	pthread_cond_t commit_cond;
	struct cfs_list commit_list;
	unsigned n_commits;		/* requests on their way */
	pthread_t committer;		/* sends what was begun, and nobody waits for yet */
	pthread_cond_t begun_cond;
	bool begun, committing, commit_stop;	/* something was; it runs; it is to end */
};

struct cfs_data_ctx {
	struct cfs_client *c;
	struct cfs_data_params p;
	struct cfs_cachestore store;
	char cachedir[PATH_MAX];	/* for messages */
	uint64_t disk_full_ms;		/* atomic: no eviction for a full disk before this time */
	uint64_t page_bytes;		/* of the kernel */
	uint64_t inherited_ms;		/* when it was taken over, if it was */
	struct cfs_data_shard shards[CFS_DATA_SHARDS];
	uint64_t n_inodes;		/* atomic */
	uint64_t cached_bytes;		/* atomic: valid bytes of all inodes, but for their holes */
	uint64_t exempt_bytes;		/* atomic: of backing files with writers, which do not count towards p.cache_bytes */
	struct cfs_backings backings;
	struct cfs_local *local;	/* objects/local.h */
	struct {			/* data_saved.c */
		pthread_cond_t cond;	/* with list_lock */
		pthread_t thread;
		bool running;
		bool unsupported;	/* atomic: the cache directory has no extended attributes */
		uint64_t until_ms;	/* atomic: recording ends then */
	} saver;
	uint64_t dirty_bytes;		/* atomic: dirty, and being written back */
	uint64_t drain_progress;	/* atomic: COMMITs of files that cfs_data_drain() waits for */

	pthread_mutex_t list_lock;
	uint32_t loss_seq;		/* counts losses of dirty data in the whole mount */
	int loss_err;			/* of the last one */
	bool stop;
	uint64_t queues_started;	/* a bit for each */
	int (*start_queue)(struct cfs_data_queue *q);	/* data_flusher.c, for the layers below it; list_lock is held */
	pthread_cond_t throttle_cond;	/* writers wait for dirty_bytes to fall */

	pthread_mutex_t inval_lock;
	pthread_cond_t inval_cond;
	struct cfs_list inval_now, inval_later;	/* struct cfs_data_inval; struct cfs_data */
	pthread_t inval_threads[CFS_DATA_INVAL_MAX];
	unsigned n_inval, n_inval_idle, n_inval_queued;
	bool inval_stop;

	pthread_mutex_t buf_lock;
	pthread_cond_t buf_cond;
	void *bufs[CFS_DATA_BUFS];	/* free ones. Beyond the limit, a queue that has none gets a temporary one */
	unsigned n_bufs, n_bufs_made;

	uint32_t evict_shard;		/* atomic: clock hand */
	pthread_mutex_t evict_lock;	/* one evictor at a time */
	struct cfs_data_stat stat;	/* counters, atomic */
	struct cfs_data_queue queues[CFS_SHARDS_MAX];
};

/* data_old.c: what was cached under a lease that is gone */
struct cfs_data_old {
	struct cfs_rangeset valid;	/* in the cache file, and not in cfs_data.valid */
	struct cfs_extcache ext;	/* of what; known there */
	struct cfs_cache_key key;	/* if keyed: all of `valid` is right while the file has this key */
	bool keyed;
	bool unverified;		/* from an earlier mount, and still to be compared with: */
	uint64_t checksum;
};

/* the kernel's pages between an eviction and their invalidation, which writes back mapped ones */
enum cfs_data_pages {
	CFS_PAGES_CURRENT,
	CFS_PAGES_LAPSED,		/* no lease covers them */
	CFS_PAGES_OUTDATED,		/* and another client has changed the file */
};

struct cfs_data {
	struct cfs_data_ctx *g;
	uint64_t ino;
	/* under the shard's lock */
	struct cfs_data_node node;
	void *spare;			/* its last packed form, for reuse; or NULL */
	unsigned refs;
	/* under list_lock */
	struct cfs_list dirty_link;
	uint64_t due_ms;		/* 0: at once, and no reason for others to come along */
	bool on_dirty_list, backing_off;
	/* under inval_lock */
	struct cfs_list inval_link;
	bool inval_queued, inval_running;
	struct cfs_rangeset inval_set;	/* later */

	pthread_mutex_t lock;
	pthread_cond_t cond;		/* anything below changed */
	uint8_t lease;			/* enum cfs_lease_mode */
	bool opening;			/* an OPEN is on its way */
	bool recalling;			/* a break, or our own LEASE_RETURN, is under way */
	bool lowering;			/* it has begun to take the lease away: no gate is opened any more */
	bool saving;			/* it has what the kernel had, and waits for no page: writes need not be let past */
	bool filling;			/* a lease was had for a gate, what is missing is being fetched */
	bool truncating;		/* a SETATTR of the size is on its way */
	bool flushing;			/* a write-back has a snapshot */
	bool suspect;			/* kernel pages outlive the lease until the blocked writes are through */
	bool mapping_blocked;		/* one of those writes comes from a mapping */
	struct cfs_rangeset waiting_reads;	/* pages that READs hold while they wait for a write or holds_reads */
	uint32_t waiting_reads_seq;
	bool pages_read;		/* a READ has ever filled pages */
	bool holds_reads;		/* new READs wait for the recall, which they could otherwise prolong without end */
	struct cfs_rangeset locked_reads;	/* see cfs_data_pages_locked() */
	uint32_t locked_reads_seq;
	bool inherited;			/* the kernel may have pages and attributes under a lease that we do not know of */
	bool gone;			/* no such inode any more: nothing to flush to */
	bool drop_later;		/* lost while a flush or read uses the cache file: it goes when they end */
	bool kept;			/* closed without a lease: the server is still to be told */
	bool asked;			/* somebody else wants to know how large it is: no need to hold it for long once it is closed */
	bool used;			/* atomic: touched since the clock hand came by */
	bool through_inline, through_empty; /* what the server said last: bytes are in the inode; there are none */
	bool streaming;			/* at the head of the dirty list because of cfs_data_is_stream() */
	uint32_t break_seq, content_seq, lost_seq;
	unsigned n_open;
	unsigned n_writers;		/* of those, open for writing */
	unsigned n_mappers;		/* and of those, for reading too, which allows writable mappings */
	unsigned n_io;			/* cache reads without the lock */
	unsigned n_replying;
	unsigned n_filling;		/* threads that evict other files for this one */
	unsigned n_resizing;		/* size changes under way: no backing file is attached meanwhile */
	/* data_through.c */
	uint64_t through_ms;		/* contended: written through until then; 0: not */
	unsigned n_through;		/* COMMITs without a lease on their way */
	unsigned writers_blocked;	/* writes that wait without EXCL, holding page locks in this range: */
	uint32_t blocked_seq;
	uint64_t blocked_off, blocked_end;
	/* data_order.c: writes that have come and are not applied; what reads brought into the kernel meanwhile, or lately */
	unsigned n_writing;
	uint64_t writing_off, writing_end;
	unsigned n_overtaking;		/* reads that wait for those, holding locks of pages in this range: */
	uint64_t overtaking_off, overtaking_end;
	bool overtaken;			/* one of them has timed out, and no write has ended since */
	uint64_t dropped_ms;		/* when we last made the kernel drop pages; 0: never */
	uint64_t tail_read_ms;		/* when the last page was last read */
	struct cfs_rangeset reread, dropping;	/* ... and of that, what is being dropped */
	unsigned n_dropping;
	uint64_t held_end;		/* of the page that the latest write may hold locked; 0: none */
	uint32_t write_drops_begun, write_drops_ended;
	uint32_t writes_begun, drops_begun, drops_ended;	/* atomic: struct cfs_page_events */
	uint32_t recall_round;
	uint32_t sweep_seq;		/* counts the drops of recalls; the pages of the one in progress: */
	uint64_t sweep_off, sweep_end;
	unsigned lost_grants;		/* in a row, to breaks that came before the reply */
	unsigned lost_fills;		/* in a row, to breaks that came before the gate was open */
	uint64_t used_ms;
	uint64_t append_until_ms;	/* recalls wait for a split append until then; 0: none */
	/* content; means something while lease != NONE */
	uint64_t size, srv_size;	/* ours; what the server has for sure (beyond it: zeros), <= size */
	uint64_t alloc;			/* bytes the server holds, as far as known */
	uint64_t flight_bytes;		/* being written back */
	const struct cfs_rangeset *flight;	/* those ranges, in the job; NULL: no write-back */
	uint64_t gen;
	uint64_t change;		/* the server's change counter, */
	uint32_t srv_flags;		/* and its CFS_IF_* */
	enum cfs_pool_id pool;		/* the layout of new data, */
	uint64_t pool_change;		/* and the counter of the newest reply that gave it */
	uint64_t size_change;		/* the counter of the newest reply that gave the size */
	struct cfs_time mtime, ctime;
	bool times_known;		/* mtime, ctime are newer than what others have */
	bool meta_dirty;		/* size or times are to be committed */
	bool kill_priv;			/* a write here has ended suid, sgid and capabilities */
	bool kill_pending;		/* which is to be committed */
	bool inline_srv;		/* the server has the content inside the inode */
	struct cfs_rangeset valid, dirty, served;
	struct cfs_rangeset holes;	/* of what is valid: in a gate's file, zeros that take no room in it */
	struct cfs_extcache ext;
	struct cfs_cachefile cf;
	struct cfs_data_old *old;	/* NULL: nothing; else not empty */
	struct cfs_cache_key saved_key;	/* of the cache file's record, if cf.recorded */
	bool verifying;			/* a thread is in cfs_data_verify_restored() */
	struct cfs_pass *pass;		/* set once, before others see the inode */
	struct cfs_data_gate *gate;	/* data_gate.c: the kernel reads and writes the cache file by this; NULL: not */
	struct cfs_backing *backing;	/* backing.h: the same without the module; NULL: not */
	uint64_t direct_end;		/* atomic: of the last read with O_DIRECT */
	uint64_t heat;			/* bytes that were read and written by requests since the content came */
	unsigned drain_flushes;		/* successful write-backs that cfs_data_drain() still waits for */
	/* data_space.c */
	uint64_t granted, reserved;	/* bytes of space for the dirty data: from the grant, from fallocate */
	struct cfs_rangeset fresh;
	bool uncovered;			/* some dirty data has neither */
	bool evict_inline;		/* the next write-back turns inline data into an extent */
	/* data_quota.h; these end with the exclusive lease */
	uint8_t policy;			/* CFS_V_LIMITED, CFS_V_TRASH */
	uint32_t ceiling_seq;		/* counts its reductions, which void the requests under way */
	uint64_t ceiling;
	/* data_recover.c; size and times keep their meaning while stranded */
	bool stranded, stranded_kill;
	bool evicted;			/* stranded by the end of the session, not by a new leader's refusal of the lease */
	enum cfs_data_pages pages;
	struct cfs_rangeset stranded_dirty;
	struct cfs_time sent_ctime;	/* of the last COMMIT */
	uint64_t lost_bytes;		/* by the last loss */
	/* errors of write-back */
	int err, err_now;		/* what lost data, and is to be reported; what fails at the moment */
	uint32_t err_seq;		/* counts losses: who has seen this one needs no report (data.h) */
	uint32_t err_seen;		/* by who has no open file of his own */
	bool err_told;			/* by fsync: who opens the file from now on has nothing to do with it */
	bool err_closed;		/* reported by close(2) */
	uint32_t retry_ms;
};

static inline struct cfs_data_queue *cfs_data_queue_of(struct cfs_data_ctx *g, uint64_t ino)
{
	return &g->queues[cfs_shard_of(ino)];
}

static inline void cfs_data_charge_dirty(const struct cfs_data *d, uint64_t bytes)
{
	__atomic_add_fetch(&d->g->dirty_bytes, bytes, __ATOMIC_RELAXED);
	__atomic_add_fetch(&cfs_data_queue_of(d->g, d->ino)->dirty_bytes, bytes, __ATOMIC_RELAXED);
}

static inline void cfs_data_uncharge_dirty(const struct cfs_data *d, uint64_t bytes)
{
	cfs_data_charge_dirty(d, -bytes);
}

/*
 * Whether @size more dirty bytes of this file fit under @limit. A shard that is down can hold all of that, so the others may go on with an
 * eighth each up to one and a half times the limit, and beyond that with one write at a time.
 */
static inline bool cfs_data_may_dirty(const struct cfs_data *d, uint64_t size, uint64_t limit)
{
	const uint64_t all = __atomic_load_n(&d->g->dirty_bytes, __ATOMIC_RELAXED);
	const uint64_t own = __atomic_load_n(&cfs_data_queue_of(d->g, d->ino)->dirty_bytes, __ATOMIC_RELAXED);

	return all + size <= limit || !own || (own + size <= limit / 8 && all + size <= limit + limit / 2);
}

#define stat_add(g, field, v) __atomic_add_fetch(&(g)->stat.field, (v), __ATOMIC_RELAXED)

/* what counts towards p.cache_bytes, of g->cached_bytes or g->store.disk_bytes */
static inline uint64_t cfs_data_counted(const struct cfs_data_ctx *g, const uint64_t *counter)
{
	uint64_t bytes = __atomic_load_n(counter, __ATOMIC_RELAXED);

	return bytes - cfs_min(bytes, __atomic_load_n(&g->exempt_bytes, __ATOMIC_RELAXED));
}

/* are the contents of small files close to their limit? */
static inline bool cfs_data_memory_short(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->store.mem_bytes, __ATOMIC_RELAXED) > g->store.mem_limit / 8 * 7;
}

/* so much can be fetched into the cache without evicting any of it again */
static inline uint64_t cfs_data_cacheable(const struct cfs_data_ctx *g)
{
	return g->p.cache_bytes / 4 * 3;
}

/* backing.c: may a new file, whose size is unknown, be passed through? And how large it became */
bool cfs_data_speculate(struct cfs_data_ctx *g);
void cfs_data_speculated(struct cfs_data_ctx *g, uint64_t size);

/* data_base.c, data.c, data_content.c */
void cfs_data_ctx_set(struct cfs_client *c, struct cfs_data_ctx *g);
struct cfs_data *cfs_data_at(struct cfs_data_ctx *g, struct cfs_data_node **slot);	/* unpacks it; the shard is locked */
void cfs_data_destroy(struct cfs_data *d);	/* it is in no table any more */
int cfs_data_wait_idle(struct cfs_data *d);	/* d->lock held: until no read or write-back uses the cache file; 0 or -EINTR */
struct cfs_data_ctx *cfs_data_ctx_of(struct cfs_client *c);
struct cfs_data *cfs_data_get_ino(struct cfs_data_ctx *g, uint64_t ino);	/* as cfs_data_get() */
void cfs_data_ref(struct cfs_data *d);
/* up to max inodes of a shard from a position on, each with a reference; *pos starts at 0; 0: the end */
unsigned cfs_data_walk(struct cfs_data_ctx *g, unsigned shard, uint32_t *pos, struct cfs_data **ret, unsigned max);
/* the same, but it may leave out inodes with nothing to evict */
unsigned cfs_data_walk_cached(struct cfs_data_ctx *g, unsigned shard, uint32_t *pos, struct cfs_data **ret, unsigned max);
/* the same as cfs_data_walk() for the inodes of one metadata shard */
unsigned cfs_data_walk_mds(const struct cfs_data_queue *q, unsigned shard, uint32_t *pos, struct cfs_data **ret, unsigned max);
uint64_t cfs_data_now_ms(void);
struct cfs_time cfs_data_time(void);
int cfs_data_errno(int rc);		/* what a cfs_call returned, as a negative errno */
/*
 * A wait that may be for somebody else's request. 0: look again; -EINTR: whom this thread serves got a signal, and no server has answered for
 * a while. *since_ms: 0 at first
 */
int cfs_data_wait(struct cfs_data_ctx *g, pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t *since_ms);
void cfs_data_use(struct cfs_data *d);
/* d->lock held: ranges with the counters that go with them */
void cfs_data_valid_add(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_valid_del(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_hole_add(struct cfs_data *d, uint64_t off, uint64_t end);		/* valid, and see cfs_data.holes */
/* the clean bytes of [off, end) are no longer valid; the cache file keeps them */
void cfs_data_valid_del_clean(struct cfs_data *d, uint64_t off, uint64_t end);
/* bytes that the cache has of it */
static inline uint64_t cfs_data_held(const struct cfs_data *d)
{
	return d->valid.bytes - d->holes.bytes;
}
void cfs_data_dirty_add(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_dirty_del(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_old_add(struct cfs_data *d, uint64_t off, uint64_t end);	/* d->old is there */
void cfs_data_old_del(struct cfs_data *d, uint64_t off, uint64_t end);	/* they are no longer; d->old goes with the last one */
static inline bool cfs_data_is_dirty(const struct cfs_data *d)
{
	return d->dirty.n || d->meta_dirty;
}

/* is anything not stored yet? */
static inline bool cfs_data_pending(const struct cfs_data *d)
{
	return cfs_data_is_dirty(d) || d->flushing || d->stranded;
}

/* data_space.c, data_admit.c; d->lock held */
struct cfs_admission {		/* of one write, over its attempts; zero at first */
	uint64_t since_ns, quota_since_ms;
	unsigned lookups;
	bool refused;
};
/* Secure space for a write under EXCL. 0; -EAGAIN: the lock was dropped, start again; -ENOSPC; -EDQUOT; or -errno */
int cfs_data_space_admit(struct cfs_data *d, uint64_t off, uint64_t end, bool mapped, struct cfs_admission *a);
uint64_t cfs_data_space_shortfall(const struct cfs_data *d, uint64_t more_bytes);
bool cfs_data_space_take(struct cfs_data *d, uint64_t bytes);	/* from the grant, without waiting */
bool cfs_data_is_dense(const struct cfs_data *d);
bool cfs_data_space_try(struct cfs_data *d);		/* cover what is dirty already, without waiting */
void cfs_data_space_release(struct cfs_data *d);	/* less is dirty now */
uint64_t cfs_data_blocks_missing(const struct cfs_data *d, uint64_t off, uint64_t end);	/* the bytes that the next would add */
void cfs_data_blocks_add(struct cfs_data *d, uint64_t off, uint64_t end);	/* written here */
void cfs_data_blocks_stored(struct cfs_data *d, uint64_t off, uint64_t end);	/* committed */
void cfs_data_blocks_cut(struct cfs_data *d, uint64_t size);	/* truncated; d->dirty is already */

/* data_cache.c; d->lock held, which may be dropped meanwhile */
enum cfs_cache_remedy {		/* for a write that does not fit, in the order of trying */
	CFS_CACHE_EVICT,	/* clean data */
	CFS_CACHE_FLUSH,	/* write back and drop this inode's data */
	CFS_CACHE_BYPASS,	/* write through; repeated while readers refill the cache file */
	CFS_CACHE_GIVE_UP = CFS_CACHE_BYPASS + 16,
};
bool cfs_data_cache_fits(const struct cfs_data_ctx *g, uint64_t bytes);
/* 0; -EAGAIN: *remedy was applied and advanced, start again; or -errno */
int cfs_data_cache_write(struct cfs_data *d, struct cfs_payload *payload, uint64_t size, uint64_t off, enum cfs_cache_remedy *remedy);
void cfs_data_evict_others(struct cfs_data *d, uint64_t goal);	/* down to so many bytes in all */
int cfs_data_cache_empty(struct cfs_data *d);	/* writes the inode back and drops its cached data; 0 or -errno */
int cfs_data_cache_written(struct cfs_data *d);	/* completes a write that bypassed the cache; 0 or -errno */
int cfs_data_cache_repair(struct cfs_data *d);	/* after -ENODATA. 0: start again; or -EINTR */
void cfs_data_cache_lost(struct cfs_data *d);	/* dirty data cannot be read back; keeps the lock */

/* data_recover.c; d->lock held */
void cfs_data_strand(struct cfs_data *d);	/* the lease is lost; dirty data is set aside */
void cfs_data_unstrand(struct cfs_data *d);	/* forget what was set aside */
/* has nobody else changed the data since we last held the lease? */
bool cfs_data_unchanged(const struct cfs_data *d, const struct cfs_attr *attr);
void cfs_data_reinstate(struct cfs_data *d, const struct cfs_attr *attr);	/* EXCL was granted again */
/* give up the lease, and move what is dirty or stranded to the recovery directory */
void cfs_data_abandon(struct cfs_data *d, int err, const char *why);
void cfs_data_save_ranges(struct cfs_data *d, const struct cfs_rangeset *ranges, const char *why);
int cfs_data_resolve(struct cfs_data *d);	/* reinstate or abandon; drops the lock. 0 or -errno */
void cfs_data_note_loss(struct cfs_data *d, int err, uint64_t bytes);
void cfs_data_path(const struct cfs_data *d, char *buf, size_t size);	/* needs no lock */

/* data_lease.c, and below it data_content.c and data_drop.c; d->lock held */
void cfs_data_install_attr(struct cfs_data *d, const struct cfs_attr *attr);	/* a lease begins */
/* Replies can arrive out of order. A pool that this client does not know counts as replicated. */
static inline void cfs_data_note_layout(struct cfs_data *d, const struct cfs_attr *attr)
{
	const uint32_t layout = cfs_attr_layout(attr);

	if (cfs_le64_to_cpu(attr->change) < d->pool_change)
		return;
	d->pool_change = cfs_le64_to_cpu(attr->change);
	d->pool = layout < CFS_POOLS ? (enum cfs_pool_id)layout : CFS_POOL_REPLICATED;
}
/* allocation and version, from the reply to a change of data */
static inline void cfs_data_server_has(struct cfs_data *d, const struct cfs_attr *attr)
{
	d->alloc = cfs_le64_to_cpu(attr->alloc);
	d->change = cfs_le64_to_cpu(attr->change);
	d->srv_flags = cfs_le32_to_cpu(attr->flags);
	cfs_data_note_layout(d, attr);
}
/* This client's own changes recall none of its leases, so replies can arrive in another order than the server made them. */
static inline bool cfs_data_outdated(const struct cfs_data *d, const struct cfs_attr *attr)
{
	return cfs_le64_to_cpu(attr->change) < d->size_change;
}
void cfs_data_set_lease(struct cfs_data *d, unsigned mode);
/* The same for a grant in a reply with these CFS_V_* */
void cfs_data_grant_lease(struct cfs_data *d, unsigned mode, uint32_t valid);
/*
 * Have at least `mode`. [off, end): the bytes it is for. 0; CFS_DATA_UNLEASED: `rep` is a correct answer from some instant during the
 * call, but nothing may be kept (only for SHARED with rep given); CFS_DATA_CONTENDED: write through, if that was offered; or -errno.
 */
#define CFS_DATA_UNLEASED 1
#define CFS_DATA_CONTENDED 2
#define CFS_WANT_IO	1u	/* for a read or write, whose pages the kernel has locked */
#define CFS_WANT_THROUGH 2u	/* EXCL: or write through */
#define CFS_WANT_PART	4u	/* EXCL: for a write(2), of whose last page the kernel holds the lock only if that is not up to date, now or after it */
#define CFS_WANT_SWEPT	8u	/* for a read of which cfs_data_is_swept() is true */
/*
 * Has a recall begun to drop all of [off, end) since d->sweep_seq had this value? It then waits for a read that had those pages locked,
 * and drops what that read returns. Dropping them once more would meet the next read, without end.
 */
bool cfs_data_is_swept(const struct cfs_data *d, uint32_t sweep_seq, uint64_t off, uint64_t end);
struct cfs_data_open_buf {
	struct cfs_open_rep rep;
	const unsigned char *inl;
	const struct cfs_extent *ext;
	uint32_t inline_len, n_ext;
	unsigned char raw[CFS_DATA_OPEN_REP_MAX];
};
int cfs_data_want(struct cfs_data *d, unsigned mode, uint64_t off, uint64_t end, unsigned how,
		  struct cfs_data_open_buf *rep);
/*
 * May the kernel hold the lock of a page for this WRITE until it is answered? Only of its last one, if it does not cover that; and pages that
 * are written back.
 */
static inline bool cfs_data_holds_page(const struct cfs_data *d, uint64_t off, uint64_t end, unsigned how)
{
	uint64_t last = cfs_align_down(end - 1, d->g->page_bytes);

	return how & CFS_DATA_MAPPED || (!(how & CFS_DATA_DIRECT) && (off > last || end < last + d->g->page_bytes));
}
/* a write that holds locks of these pages waits without the exclusive lease: a recall goes around them */
void cfs_data_blocked_begin(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_blocked_end(struct cfs_data *d);
/* what the server has at pos (extents or inline data) is asked for and installed; 0: look again; or -errno */
int cfs_data_learn(struct cfs_data *d, uint64_t pos);
/* forget all content; no flush or lock-free read is under way */
void cfs_data_drop_content(struct cfs_data *d);
/* there is none any more, or none yet: what goes with it. The cache file goes, unless it has old bytes */
void cfs_data_new_content(struct cfs_data *d);
/* lease, content and unsaved data go at once; err: what the next fsync is to report if something was unsaved, 0: nothing */
void cfs_data_lose(struct cfs_data *d, int err);
/* bytes from the server into those parts of [off, end) that are not cached */
int cfs_data_fill(struct cfs_data *d, uint64_t off, uint64_t end, const void *buf);
int cfs_data_install_inline(struct cfs_data *d, const void *inl, uint32_t len);
/* after n_io or flushing went down */
void cfs_data_io_end(struct cfs_data *d);
/* clean ranges go */
void cfs_data_drop_clean(struct cfs_data *d);

/* data_old.c; d->lock held */
/* as cfs_data_drop_content(), but what may be right again some day is kept. Nothing is dirty */
void cfs_data_keep_content(struct cfs_data *d);
/* d->ext knows [off, end), as the server has it under our lease: what is still right is valid, the rest is forgotten */
void cfs_data_old_match(struct cfs_data *d, uint64_t off, uint64_t end);
/* the key of the content under the lease. False: the server does not count versions of data */
bool cfs_data_key(const struct cfs_data *d, struct cfs_cache_key *ret_key);
/* a lease begins: all old bytes are valid if the file's key is theirs */
void cfs_data_old_revalidate(struct cfs_data *d);
/* forget old bytes, and give their space back */
void cfs_data_old_discard(struct cfs_data *d, uint64_t off, uint64_t end);

/* data_break.c; d->lock held, which is dropped meanwhile: SHARED -> NONE by ourselves, as if it was recalled. Not recalling */
void cfs_data_give_up_shared(struct cfs_data *d);

/* data_break.c: when there are more inodes than p.inodes, hands back the leases of those closed for longest: an eighth, and what is too much */
void cfs_data_crowded(struct cfs_data_queue *q);

/*
 * data_gate.c, gate_take.c; d->lock held. While a gate is open the lease is held, in the same mode or a higher one, and is not being lowered, no truncation is under
 * way, and all of its window (gate_window.h) is valid, in a cache file that ends at `size`. So whoever is about to take any of that away shuts it first; it is
 * opened again when somebody waits for it.
 */
struct cfs_data_gate {
	int fd;
	int32_t id;		/* as the kernel's FUSE knows it */
	uint8_t mode;		/* enum cfs_gate_mode */
	bool speculative;	/* made for a new file, whose size was unknown */
	uint64_t sync;		/* see CFS_GATE_SYNCED */
};

static inline bool cfs_data_gate_is_open(const struct cfs_data *d)
{
	return d->gate && d->gate->mode != CFS_GATE_SHUT;
}

static inline bool cfs_data_gate_is_writable(const struct cfs_data *d)
{
	return d->gate && d->gate->mode == CFS_GATE_WRITE;
}

/* gate_take.c: CFS_GATE_TAKE or CFS_GATE_CLOSE; true: something was written */
bool cfs_gate_ask(struct cfs_data *d, unsigned long how);
/* nothing gets through any more; what was written is dirty now, and d->size and the times say so */
void cfs_data_gate_shut(struct cfs_data *d);
/* the same, but it stays open unless the cache is full; nothing to do unless it lets writes through */
void cfs_data_gate_take(struct cfs_data *d);
/* no open file is left */
void cfs_data_gate_free(struct cfs_data *d);
int64_t cfs_data_read_locked(struct cfs_data *d, void *buf, uint64_t size, uint64_t off);	/* drops the lock meanwhile */
/* data_read.c: have all of [0, size) in the cache. 0; -EAGAIN: something came in between; or -errno. Drops the lock */
int cfs_data_complete(struct cfs_data *d);
/* the same for [off, limit); adds the bytes that it stores to *fetched */
int cfs_data_complete_range(struct cfs_data *d, uint64_t off, uint64_t limit, uint64_t *fetched);

/* data_lease.c, data_through.c; d->lock held */
/* is the file to be written through? Not while it is held exclusively all the same */
bool cfs_data_contended(const struct cfs_data *d);
/* what OPEN or COMMIT said */
void cfs_data_told_contended(struct cfs_data *d, bool contended, const struct cfs_attr *attr);
/*
 * One write, at most CFS_OBJECT_MAX bytes; off: of the kernel's pages, too. 0: it is in the file, at *ret_off; CFS_DATA_UNLEASED: only with
 * the exclusive lease, not asked for with CFS_WANT_THROUGH, or it is held already; or -errno. Drops the lock
 */
int cfs_data_through(struct cfs_data *d, const void *buf, uint64_t size, uint64_t off, unsigned how, uint64_t *ret_off);

/* data_inval.c: kernel pages are dropped by threads of their own */
int cfs_data_inval_start(struct cfs_data_ctx *g);
void cfs_data_inval_stop(struct cfs_data_ctx *g);
/* on this thread, which must not hold d->lock, nor be one that a READ or WRITE waits for */
void cfs_data_inval_now(struct cfs_data *d, uint64_t off, uint64_t end);
/* some time soon; nobody waits */
void cfs_data_inval_later(struct cfs_data *d, uint64_t off, uint64_t end);
struct cfs_data_inval {
	uint32_t tid;			/* atomic: the thread that runs it; 0: none yet */
	struct cfs_list link;
	struct cfs_data *d;
	uint64_t off, end;
	bool done;			/* d->lock; d->cond is signalled */
	uint8_t refs;			/* d->lock: the waiter and the thread */
};
/* to be waited for with d->lock held, until done; then, or when nobody cares any more, put. NULL: no memory */
struct cfs_data_inval *cfs_data_inval_post(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_inval_put(struct cfs_data_inval *iv);
/* for how many ms more, as things are now, would the caller wait? 0: no longer */
typedef uint32_t cfs_data_patience(const struct cfs_data *d, const void *arg);
#define CFS_DATA_FOR_EVER UINT32_MAX
/* post and wait, d->lock held; patience() is asked whenever d->cond is signalled. True: it is done; false: it will be, on its own */
bool cfs_data_inval_wait(struct cfs_data *d, uint64_t off, uint64_t end, cfs_data_patience *patience, const void *arg);
/*
 * data_blocked.c: drops every readable page of [off, end) beside a blocked write, unless it comes from a mapping. False if
 * that takes until @until_ms, a mapping's write is blocked, or the lease is lost.
 */
bool cfs_data_drop_beside_write(struct cfs_data *d, uint64_t off, uint64_t end, uint64_t until_ms);
/* Drops the page at @off, unless the latest write holds it locked. False: @patience has ended first. */
bool cfs_data_drop_held_page(struct cfs_data *d, uint64_t off, cfs_data_patience *patience, const void *arg);

/* data_fetch.c: objects -> memory */
struct cfs_data_fetch {
	struct cfs_ext ext;
	uint32_t obj_off, len;		/* wanted */
	void *dst;
	unsigned char *bounce;		/* out: NULL, or a copy of the fetched range; free() it */
	uint32_t blk_off, blk_len;	/* in: a range to have in bounce, or 0; out: the fetched range */
	bool met_damage;		/* out: some copy of it is corrupt */
	int rc;
};
#define CFS_DATA_FETCH_MAX 16u
/* all at once; f[i].rc: 0, -ESTALE no copy has it (the extent may be old), -EIO */
void cfs_data_fetch(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *f, unsigned n);

/* data_dirty.c */
void cfs_data_mark_dirty(struct cfs_data *d);		/* onto the dirty list; d->lock held */
bool cfs_data_unlist(struct cfs_data *d);		/* off it; true: the caller has its reference */
void cfs_data_due_now(struct cfs_data *d);		/* to its head; d->lock held */
void cfs_data_stamp(struct cfs_data *d, struct cfs_time now);	/* advance ctime; d->lock held */
/* waits until `size` more bytes may become dirty; the caller holds no inode's lock. 0 or -errno */
int cfs_data_throttle(const struct cfs_data *d, uint64_t size);
void cfs_data_kick(struct cfs_data_ctx *g);
#define CFS_DATA_STREAM_MIN	(16ull << 20)
/* lock held: written in sequence, and enough for some whole objects: its write-back need not wait for flush_ms */
bool cfs_data_is_stream(const struct cfs_data *d);
void cfs_data_stream(struct cfs_data *d);	/* if so, it starts now */

static inline uint64_t cfs_data_page_end(const struct cfs_data *d, uint64_t end)
{
	return end > INT64_MAX ? UINT64_MAX : cfs_align_up(end, d->g->page_bytes);
}

/* data_order.c: reads and writes of one page of the kernel's */
/* d->lock held, which may be dropped meanwhile */
void cfs_data_read_begin(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_write_begin(struct cfs_data *d, uint64_t off, uint64_t end);
/* [off, end) was written (nothing if it failed), and is about to be answered */
void cfs_data_write_end(struct cfs_data *d, uint64_t off, uint64_t end, bool append);

/* data_flush.c */
/*
 * All that was written before the call is durable and committed: 0, or -errno. for_break: does not wait for a truncation,
 * which waits for the break. Takes d->lock
 */
int cfs_data_flush_inode(struct cfs_data *d, bool for_break);
#define CFS_DATA_FLUSH_MANY	256u
/* several inodes with as few requests as possible; those that are busy are left out */
void cfs_data_flush_many(struct cfs_data_ctx *g, struct cfs_data **v, unsigned n);

/* data_commit.c: COMMIT requests, those of several threads together */
struct cfs_data_commit {
	uint64_t ino, size;
	struct cfs_time mtime;
	uint32_t flags;
	struct cfs_commit_writeback writeback;	/* with CFS_CI_WRITEBACK */
	const void *inl;
	uint32_t inline_len;
	const struct cfs_extent *ext;
	uint32_t n_ext;			/* <= CFS_DATA_COMMIT_EXTENTS */
	/* out */
	int rc;				/* 0 or -errno */
	struct cfs_attr attr;
	uint64_t off;			/* where an append landed */
	bool contended;			/* CFS_CR_CONTENDED */
	bool may_refuse;		/* in: EINVAL or EMSGSIZE is no news */
	/* private */
	struct cfs_list link;
	bool done;
	bool busy;			/* others may see the change before we do: what BPF maps say does not count */
};
#define CFS_DATA_COMMIT_EXTENTS	4096u
#define CFS_DATA_COMMIT_BYTES	(64ull << 20)	/* at most in objects of a file that are not committed */
/* all of one metadata shard */
void cfs_data_commit(struct cfs_data_ctx *g, struct cfs_data_commit **v, unsigned n);
/*
 * The same in two steps. What ci points to stays where it is until the wait is over, which may make calls: no objects of this thread are on
 * their way then.
 */
void cfs_data_commit_begin(struct cfs_data_ctx *g, struct cfs_data_commit *ci);
bool cfs_data_commit_is_done(struct cfs_data_ctx *g, const struct cfs_data_commit *ci);
void cfs_data_commit_wait(struct cfs_data_ctx *g, struct cfs_data_commit *ci);
int cfs_data_committer_start(struct cfs_data_queue *q);
void cfs_data_committer_stop(struct cfs_data_queue *q);
/* in a request of its own, which is sent once: what must not be committed twice */
void cfs_data_commit_alone(struct cfs_data_ctx *g, struct cfs_data_commit *ci);

/* data_job.c: one inode's part in a write-back */
struct cfs_data_job {
	struct cfs_data *d;
	uint32_t lost_seq;
	struct cfs_rangeset flight;	/* taken from d->dirty, not yet committed */
	uint64_t size;			/* at the time of the snapshot, as the times and */
	struct cfs_time mtime, ctime;
	enum cfs_pool_id pool;		/* the layout, at the same time */
	bool kill;
	bool stream;			/* what is long does not stay in the cache */
	uint64_t taken;			/* bytes, from the dirty ones */
	bool inl;			/* the whole content travels in the COMMIT: */
	unsigned char *inl_buf;
	uint64_t pos;			/* flight is in objects up to here */
	uint64_t bytes;			/* in objects, not committed */
	struct cfs_extent *ext;		/* what is in objects and not committed */
	bool maybe_committed;		/* the last COMMIT of it has an outcome that we do not know */
	uint32_t n_ext, cap_ext;
	bool finished;			/* all is committed, or it failed */
	int rc;
	struct cfs_data_commit ci;
	struct {			/* a COMMIT of the first objects, while others are written */
		bool under_way;
		struct cfs_data_commit ci;
		struct cfs_extent *ext;	/* of the last one */
		uint64_t end;		/* all of the flight before it */
		bool refused;
	} part;
};
/* it has as much in objects as one COMMIT takes, or a file may have */
static inline bool cfs_data_job_full(const struct cfs_data_job *j)
{
	return j->bytes >= CFS_DATA_COMMIT_BYTES || j->n_ext == CFS_DATA_COMMIT_EXTENTS;
}
/* d->lock held, not flushing. stream: what does not fill an object at the end stays dirty. False: nothing to do, or *ret_rc */
bool cfs_data_job_take(struct cfs_data *d, bool stream, struct cfs_data_job *j, int *ret_rc);
/* if all of it is in objects, take what a stream has written just behind it since, so that the way is never empty. True: there is more now */
bool cfs_data_job_extend(struct cfs_data_job *j);
/* the bytes of [off, off+len), which are in flight */
int cfs_data_job_read(struct cfs_data_job *j, void *buf, uint32_t len, uint64_t off);
/* Pins the cache file, if [off, off+len) can be sent straight from it: its descriptor. Else -1 */
int cfs_data_job_pin(struct cfs_data_job *j, uint32_t len, uint64_t off);
void cfs_data_job_unpin(struct cfs_data_job *j);
/* sets j->rc if it may not be ours to commit any more */
void cfs_data_job_check_lost(struct cfs_data_job *j);
/* fill j->ci with what is ready; last: nothing is left after it */
void cfs_data_job_commit(struct cfs_data_job *j, bool last);
/* j->ci was answered: what was in it is clean now, or j->rc is set */
void cfs_data_job_committed(struct cfs_data_job *j);
/* COMMIT the first n_ext of j->ext, which is all up to `end`, and go on; no part is under way */
void cfs_data_job_part_begin(struct cfs_data_job *j, uint32_t n_ext, uint64_t end);
/* a part that was answered is clean now, or j->rc is set; wait: until it is, with no objects on their way. Nothing if there is none */
void cfs_data_job_part_end(struct cfs_data_job *j, bool wait);
/* give the inode back; what is still in flight is dirty again */
void cfs_data_job_end(struct cfs_data_job *j);

/* data_objects.c: bytes -> objects */
struct cfs_data_objects;
struct cfs_data_objects *cfs_data_objects_new(struct cfs_data_queue *q);
void cfs_data_objects_free(struct cfs_data_objects *o);
/* as much of the job as fits into this round, and is good for one COMMIT; false: the round is full. one: one piece at most */
bool cfs_data_objects_add(struct cfs_data_objects *o, struct cfs_data_job *j, bool one);
/*
 * The only job of this round: how many of its extents are ready, as the first objects were written; 0 if they have fewer than min_bytes.
 * *ret_end: where they end in the file
 */
uint32_t cfs_data_objects_ready(struct cfs_data_objects *o, struct cfs_data_job *j, uint64_t min_bytes, uint64_t *ret_end);
/* write them to all their targets; jobs get extents or rc. Then the next round */
void cfs_data_objects_write(struct cfs_data_objects *o);
/* one object from memory, to all its targets; the extent lacks file_off. 0 or -errno */
int cfs_data_object_put(struct cfs_data_ctx *g, uint64_t ino, enum cfs_pool_id layout, const void *buf, uint32_t len,
			struct cfs_extent *ret_ext);

/* data_flusher.c, data_drop.c */
int cfs_data_flusher_start(struct cfs_data_ctx *g);
void cfs_data_flusher_stop(struct cfs_data_ctx *g);
/* give back clean bytes until no more than the limits are held; also inodes beyond p.inodes */
void cfs_data_evict(struct cfs_data_ctx *g, uint64_t cached_goal, uint64_t mem_goal);

#endif
