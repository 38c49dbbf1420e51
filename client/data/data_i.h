/* SPDX-License-Identifier: MIT */
/*
 * data_i.h - the state of a mount and of an inode; private to client/data.
 *
 * Each part has a folder, and only that folder names its state. scripts/check-includes.sh checks that, and has the order of the
 * folders. docs/internals/client-data.md describes them.
 *
 * Locks, outermost first: an inode's (never two at once); a part's lock for the mount; a hash shard's. Requests and
 * notifications run without any of them. An inode without references is seen by no other thread, so the table reads and packs
 * it under the hash shard's lock alone.
 */
#ifndef CFS_CLIENT_DATA_I_H
#define CFS_CLIENT_DATA_I_H

#include "base/backoff.h"
#include "base/boottime.h"
#include "base/cond.h"
#include "base/htable.h"
#include "base/limit.h"
#include "base/list.h"
#include "base/log.h"
#include "base/test_assert.h"
#include "client/core/persist_ops.h"
#include "client/core/rpc.h"
#include "client/core/usage/payer.h"
#include "client/data/acquire/state.h"
#include "client/data/attrs/state.h"
#include "client/data/content/state.h"
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/data/dirty/state.h"
#include "client/data/lease/state.h"
#include "client/data/object_size.h"
#include "client/data/pages/state.h"
#include "client/data/passthrough/state.h"
#include "client/data/read/state.h"
#include "client/data/recall/state.h"
#include "client/data/writeback/state.h"

#include <claudefs/wire_volume.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define CFS_DATA_SHARDS 64u
#define CFS_DATA_INODES_DEFAULT 262144u /* of cfs_data_params.inodes */
#define CFS_DATA_REPLICAS_MAX 8u

/* an inode in the table: a struct cfs_data, or its packed form (data_pack.c). Under the shard's lock */
struct cfs_data_node {
	struct cfs_hnode link; /* by inode number */
	bool packed;
	bool excl, cached; /* if packed: it has the exclusive lease; something to evict */
};

struct cfs_data_shard {
	pthread_mutex_t lock;
	struct cfs_htable table;
};

struct cfs_data_ctx {
	/* These do not change after the start, or are thread-safe objects. */
	struct cfs_client *c;
	struct cfs_data_params p;
	struct cfs_sizing sizing;
	char cachedir[PATH_MAX]; /* for messages */
	uint64_t page_bytes; /* of the kernel */
	void (*check)(const struct cfs_data *d); /* cfs_data_check(), which is in a higher layer */
	struct cfs_cachestore store;
	struct cfs_local *local; /* objects/local.h */
	struct cfs_read_pool *read_pool; /* read/read_pool.h */
	struct cfs_pack_cache *pack_cache; /* read/pack_cache.h */
	struct cfs_data_stat stat; /* counters, atomic */

	struct cfs_data_shard shards[CFS_DATA_SHARDS];
	uint64_t n_inodes; /* atomic */
	bool unmounting; /* atomic: cfs_data_stop() has begun */

	struct cfs_mount_dirty dirty;
	struct cfs_mount_content content;
	struct cfs_mount_pages pages;
	struct cfs_mount_acquire acquire;
	struct cfs_mount_readahead readahead;
	struct cfs_mount_writeback wb;
	struct cfs_backings backings;
	struct cfs_idle_search recall[CFS_SHARDS_MAX];
	uint64_t stage_after_ms[CFS_SHARDS_MAX]
			       [2]; /* atomic: no small, no large write-through is staged before */
};

/* One regular file. Its parts are under @lock unless they say otherwise. */
struct cfs_data {
	struct cfs_data_ctx *g;
	uint64_t ino;
	/* data.c, under the hash shard's lock */
	struct cfs_data_node node;
	void *spare; /* its last packed form, for reuse; or NULL */
	unsigned refs;

	pthread_mutex_t lock;
	pthread_cond_t cond; /* anything under that lock changed */
	struct cfs_payer opener; /* data_file.c: the last one for writing, or else the first */
	/* data_file.c. A packed inode stores the members from here on. */
	unsigned n_open;
	bool was_closed; /* at least once */
	unsigned n_writers; /* of those, open for writing */
	unsigned n_mappers; /* and of those, for reading too, which allows writable mappings */
	unsigned n_accessors; /* opens with cfs_open_is_access() */
	/* cfs_data_use() */
	bool used; /* atomic: touched since the eviction clock's hand came by */
	uint64_t used_ms;

	struct cfs_data_lease lease;
	struct cfs_data_attrs attrs;
	struct cfs_data_dirty dirty;
	struct cfs_data_content content;
	struct cfs_data_pages pages;
	struct cfs_data_acquire acquire;
	struct cfs_data_readahead readahead;
	struct cfs_data_writeback wb;
	struct cfs_data_passthrough pt;
	struct cfs_data_recall recall;
};

#define stat_add(g, field, v) __atomic_add_fetch(&(g)->stat.field, (v), __ATOMIC_RELAXED)

/* are the contents of small files close to their limit? */
static inline bool cfs_data_memory_short(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->store.mem_bytes, __ATOMIC_RELAXED) > g->store.mem_limit / 8 * 7;
}

void cfs_data_destroy_all(struct cfs_data_ctx *g); /* whatever references are left */
struct cfs_data_ctx *cfs_data_ctx_of(struct cfs_client *c);
struct cfs_data *cfs_data_get_ino(struct cfs_data_ctx *g, uint64_t ino); /* as cfs_data_get() */
void cfs_data_ref(struct cfs_data *d);
void cfs_data_path(const struct cfs_data *d, char *buf, size_t size);
void cfs_data_check(const struct cfs_data *d); /* invariants.c */
bool cfs_data_is_crowded(struct cfs_data_ctx *g); /* inodes are to leave the table */
uint64_t cfs_data_now_ms(void);
struct cfs_time cfs_data_time(void);
int cfs_data_errno(
	int rc); /* what a cfs_call returned, as a negative errno; CFS_E_UNAPPLIED is -ERESTART */
/*
 * A wait that may be for somebody else's request. 0: look again; -EINTR: whom this thread serves got a signal, and no server has answered for
 * a while. *since_ms: 0 at first
 */
int cfs_data_wait_on(struct cfs_data_ctx *g, pthread_cond_t *cond, pthread_mutex_t *lock,
		     uint64_t *since_ms);
/* The same for a change of the inode, whose lock is held. */
int cfs_data_wait(struct cfs_data *d, uint64_t *since_ms);
/* These waits cannot be interrupted. They end at the next cfs_data_wake() at the latest. */
void cfs_data_sleep(struct cfs_data *d);
void cfs_data_sleep_ms(struct cfs_data *d, uint64_t ms);
/* Returns false, without waiting, if the deadline has passed. */
bool cfs_data_sleep_until(struct cfs_data *d, uint64_t deadline_ms);
uint32_t cfs_data_ms_until(uint64_t deadline_ms);
void cfs_data_wake(struct cfs_data *d);
void cfs_data_use(struct cfs_data *d);

/* Returns @d, which may be NULL. */
struct cfs_data *cfs_data_lock(struct cfs_data *d);
void cfs_data_unlock(struct cfs_data *d);
void cfs_data_unlock_scope(struct cfs_data *const *d);
void cfs_data_unlock_put(struct cfs_data *const *d);

/* Holds the inode's lock until the end of the scope. */
#define CFS_DATA_LOCKED(d)                                                                     \
	__attribute__((cleanup(cfs_data_unlock_scope), unused)) struct cfs_data *const scope = \
		cfs_data_lock(d)
/* Declares @d, with a reference and its lock until the end of the scope. It is NULL if the table lacks @ino. */
#define CFS_DATA_FIND_LOCKED(d, c, ino)                                          \
	__attribute__((cleanup(cfs_data_unlock_put))) struct cfs_data *const d = \
		cfs_data_lock(cfs_data_find(c, ino))

/* A pass over the table. With only @g set, it covers all inodes. */
struct cfs_data_walk {
	struct cfs_data_ctx *g;
	unsigned shard, end_shard; /* hash shards, modulo CFS_DATA_SHARDS */
	uint64_t only_mds; /* a bit for each metadata shard */
	bool only_cached; /* it may leave out inodes with nothing to evict */
	uint32_t bucket;
};

/* Returns up to @max further inodes, each with a reference, and 0 at the end. */
unsigned cfs_data_walk(struct cfs_data_walk *w, struct cfs_data **ret, unsigned max);
/* Calls @visit for each inode, under its lock, until that returns false. */
void cfs_data_for_each(struct cfs_data_walk w, bool (*visit)(struct cfs_data *d, void *arg),
		       void *arg);

static inline uint64_t cfs_data_inodes(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->n_inodes, __ATOMIC_RELAXED);
}

static inline struct cfs_open_table *cfs_data_opens(const struct cfs_data_ctx *g)
{
	return g->p.opens ? __atomic_load_n(g->p.opens, __ATOMIC_ACQUIRE) : NULL;
}

/* Whether the inode was used since the eviction clock last asked. Needs no lock. */
static inline bool cfs_data_was_used(struct cfs_data *d)
{
	return __atomic_exchange_n(&d->used, false, __ATOMIC_RELAXED);
}

/* ---- data_pack.c ---- */

/* Initializes the members that depend on the address of @d. */
void cfs_data_init_in_place(struct cfs_data *d);
/* @d has no references. Returns the node that replaces it, which may be its own. */
struct cfs_data_node *cfs_data_pack(struct cfs_data *d);
/* Takes @node. Ends the process without memory: a recall of the file could not be honoured. */
struct cfs_data *cfs_data_unpack(struct cfs_data_ctx *g, struct cfs_data_node *node);

#endif
