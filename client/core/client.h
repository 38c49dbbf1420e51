/* SPDX-License-Identifier: MIT */
/*
 * client.h - struct cfs_client, of which all parts of a mount hang, and what all of them use: notes of what may not be kept, marks of
 * what is being changed, calls, the session.
 *
 * Who runs: FUSE workers (transport/), for each shard in use a session thread (session.c) and a pool of job
 * threads that handle breaks and whatever else may block (jobs.c), notifier threads (fuse/entries/notify.c), one lock-wait
 * thread (fs/locks.c), one that waits for the machine to wake up (fuse/entries/suspend.c), one control thread (mount/control.c), and the
 * threads of the data path. Locks are leaves unless said otherwise: none is held while another of these is taken, or
 * across a request.
 */
#ifndef CFS_CLIENT_CLIENT_H
#define CFS_CLIENT_CLIENT_H

#include "base/base.h"
#include "base/list.h"
#include "claudefs/bpf_shared.h"
#include "client/cache/dcache.h"
#include "client/cache/leasecheck.h"
#include "client/core/conn_pool.h"
#include "client/core/jobs.h"
#include "client/core/liveness.h"
#include "client/core/mds.h"
#include "client/core/rpc.h"
#include "client/core/sizing.h"
#include "client/core/thread.h"
#include "client/core/tier.h"
#include "client/core/upward.h"
#include "net/link_table.h"
#include "rpc/codec.h"
#include "rpc/conn.h"
#include "tls/creds.h"

#include <linux/fuse.h>
#include <pthread.h>

#define CFS_CLIENT_SLOTS	256u
#define CFS_SHARDED_THREADS_FACTOR 8u
#define CFS_PING_DIV		4u		/* heartbeats in one lease time */
#define CFS_FUSE_OPS_MAX	64u		/* opcodes counted */
#define CFS_RPC_OPS_MAX		128u
#define CFS_HINTS		4096u	/* names whose last known inode is remembered, right or wrong */
#define CFS_INTERRUPTS		1024u	/* noted, each until one comes for a request so much later */

struct cfs_chan;
struct cfs_persist;
struct cfs_session;
struct cfs_takeover;
struct cfs_cmap;

/* ---- the client ----------------------------------------------------------------------- */
struct cfs_client_opts {
	const char *const *servers;	/* host:port */
	unsigned n_servers;
	const char *name;		/* of the session, for people */
	const char *job;		/* of all callers, in usage reports; NULL: by their cgroups */
	struct cfs_link_opts link;
	bool softerr;
	uint32_t timeo_ms;
	bool no_through;
	bool no_locklease;
	bool gateway; /* it succeeds earlier sessions of its name (wire_proxy.h) */
	bool cache_none, cache_cto;
	bool local_flock, local_posix;	/* locks that the kernel keeps: other mounts do not know of them */
	bool flush_on_close;
	bool noatime;			/* atomic: also set once a mount turns out to show a snapshot */
	bool nowsync;			/* directory operations may complete before they are durable */
	bool volume_nowsync;		/* the same only in volumes with that setting. Atomic: a remount clears it */
	bool delay_given;		/* writeback_delay=: closing a file never starts its write-back */
	uint32_t umount_timeo_ms;	/* an unmount gives up when write-back has stalled for so long */
	size_t cache_entries;
	bool guest;			/* the process is an application's: see cfs_sizing_guest() */
	bool bpf;			/* BPF programs may answer the kernel */
	uint64_t writer_token;		/* wire_writer.h; 0: none */
};

struct cfs_client_counters {
	uint64_t fuse[CFS_FUSE_OPS_MAX];
	uint64_t rpc[CFS_RPC_OPS_MAX];
	uint64_t dc_lookup, dc_negative, dc_getattr, dc_setattr, dc_xattr;	/* answered without a request */
	uint64_t breaks, break_items, asks, reconnects, retries, parked, sessions_lost, reclaims;
	uint64_t forsaken, connections_lost;
	uint64_t intents, intents_lost, delegation_recalls;
	uint64_t opens_cached, opens_direct, opens_passthrough;	/* of regular files, by data path */
	uint64_t inval_entry, inval_inode, inc_epoch, inval_late, grown;
	uint64_t writes_repaired, writes_refused, thread_waits_expired, access_refresh_failed;
	uint64_t prefetched_dirs, prefetched_entries;
	uint64_t batches;
	uint64_t owner_checks;	/* of callers, because the kernel may hold an outdated owner */
	uint64_t denied;	/* requests that a server answered with EACCES */
};
#define cfs_count(c, field) __atomic_add_fetch(&(c)->n.field, 1, __ATOMIC_RELAXED)

/* passed through, by themselves (data/passthrough/pass.h) and by gates (mount/gates.h); atomic */
struct cfs_pass_stats {
	uint64_t files, opens;		/* so far */
	uint64_t all_opens;		/* of scratch files and of files behind a gate */
	uint64_t open_files;		/* just now */
	uint64_t no_room, failed;	/* were plain because the cache's disk is nearly full, because something did not work */
};

struct cfs_nodes {
	char addr[CFS_NODES_MAX][256];	/* only ever added to */
	struct cfs_liveness liveness[CFS_NODES_MAX];
	uint64_t doubted_ns;		/* atomic: the latest of them */
	struct cfs_conn_pool pools[CFS_NODES_MAX];
	struct cfs_conn_reaper reaper;
	struct cfs_link_table links;
	uint32_t n_conns;		/* atomic: open in all threads */
	uint32_t n;			/* atomic */
	uint32_t n_servers;		/* addr[0 .. n_servers-1] are the options' servers */
	pthread_mutex_t lock;
};

struct cfs_threads {
	pthread_key_t key;
	pthread_mutex_t lock;
	struct cfs_list all;
	bool places[CFS_BPF_SERVING_MAX];	/* that threads have */
	pthread_mutex_t places_lock;	/* steadily.c: cfs_thread.standin leaves _BUSY, */
	pthread_cond_t places_left;	/* and who waits is told */
	uint64_t interrupts[CFS_INTERRUPTS];	/* atomic: numbers of requests, each at its place */
	bool signals_wait;		/* a mount: an interrupt alone ends no wait (interrupt.h) */
};

struct cfs_client {
	struct cfs_client_opts o;
	const struct cfs_upward_ops *up;
	char name[CFS_NAME_MAX + 1];
	struct cfs_sizing sizing;
	struct cfs_nodes nodes;

	pthread_mutex_t lock;		/* state, and waiting for it */
	pthread_cond_t cond;
	uint64_t shards_used;		/* atomic: a bit for each shard that has a session thread */
	uint8_t nonce_tail[4];		/* the same in all sessions, so that an eviction finds them all */
	uint64_t writer_dir;		/* atomic: the directory that o.writer_token claims; 0: none yet */
	bool deposed;			/* atomic: another mount has become its writer */
	bool resting;			/* cfs_session_rest() was called */
	uint32_t lease_ms;		/* atomic: the longest of all shards */
	bool short_lease;		/* atomic: CFS_HELLO_SHORT_LEASE; set only before the session starts */
	uint32_t n_holds;		/* atomic: cfs_session_hold() */
	uint64_t features;		/* atomic: CFS_FEAT_* of the leader */
	uint8_t cluster[16];
	bool stopping;			/* atomic */
	bool ending;			/* atomic: the mount is ending, so reads wait for no target that is down */

	struct cfs_persist *persist;	/* NULL: the mount ends with this process */
	struct cfs_takeover *takeover;	/* NULL: this process mounted, and knows all that the kernel was told */
	uint64_t heard_ns;		/* atomic: when a server last answered a request, other than the session's own */
	uint64_t stalled_until_ns[CFS_STALL_KINDS];	/* atomic: stall.h */
	uint64_t short_entries_ns;	/* atomic: until then directory entries get CFS_SHORT_ENTRY_MS (fuse/entries/entries.h) */
	bool sees_callers;		/* /proc shows the threads that requests name; set before any request */
	bool entries_inherited;		/* atomic: nothing is cached until the previous daemon's entries have timed out */
	uint64_t oid_seq_own, *oid_seq;	/* atomic; persist's, or our own */
	pthread_rwlock_t map_lock;
	struct cfs_cmap *map;		/* NULL: not known yet */

	struct cfs_threads threads;

	struct cfs_breaks breaks;
	pthread_mutex_t breaks_lock;	/* serialises notes */
	struct cfs_dcache *dcache;
	struct cfs_accounts *accounts;
	struct cfs_bpf_gate *gate;	/* atomic members: mutations under way, and until when the kernel may keep what */
	struct {
		uint64_t key, ino;
	} hints[CFS_HINTS];		/* each word atomic; a pair that does not fit is harmless */

	struct cfs_fs *fs;		/* fs/parts.h */
	/* the layers of a mount; NULL in the library */
	struct cfs_bpf *bpf;		/* bpf/state.h */
	struct cfs_open_table *opens;	/* atomic; NULL: the kernel asks for every open */
	struct cfs_kernel *kernel;	/* fuse/kernel.h */
	struct cfs_requests *requests;	/* transport/state.h */
	struct cfs_mount *mount;	/* mount/state.h */
	int fuse_fd;			/* for backing files and BPF; set before the mount answers */
	struct cfs_tiers tiers;
	struct cfs_pass_stats pass;
	struct cfs_data_ctx *data;	/* atomic */
	bool data_started;		/* atomic; read by cfs_has_data() */

	struct cfs_client_counters n;
	struct cfs_mds mds[CFS_SHARDS_MAX];
};

/* The shard of an inode, a session or an object's owner. */
static inline struct cfs_mds *cfs_mds_of(struct cfs_client *c, uint64_t id)
{
	return &c->mds[cfs_shard_of(id)];
}

/* The next shard after @m that has been used, or NULL. */
static inline struct cfs_mds *cfs_mds_next(struct cfs_mds *m)
{
	const uint64_t later = __atomic_load_n(&m->c->shards_used, __ATOMIC_ACQUIRE) >> m->shard >> 1;

	return later ? m + 1 + __builtin_ctzll(later) : NULL;
}

/* Whether a shard other than 0 has been used. */
static inline bool cfs_client_sharded(const struct cfs_client *c)
{
	return __atomic_load_n(&c->shards_used, __ATOMIC_RELAXED) > 1;
}

/* Requests that wait for a shard that is down occupy threads, which the other shards must not lack. */
static inline unsigned cfs_client_thread_limit(const struct cfs_client *c, unsigned for_one_shard)
{
	return cfs_client_sharded(c) ? CFS_SHARDED_THREADS_FACTOR * for_one_shard : for_one_shard;
}

static inline unsigned cfs_client_workers_max(const struct cfs_client *c)
{
	return cfs_min(cfs_client_thread_limit(c, c->sizing.workers), CFS_WORKERS_MAX);
}

static inline bool cfs_client_reports_atimes(const struct cfs_client *c)
{
	return !__atomic_load_n(&c->o.noatime, __ATOMIC_RELAXED);
}

/* is the data path there? Not yet while the first session is being opened, and not any more at the end */
static inline bool cfs_has_data(const struct cfs_client *c)
{
	return __atomic_load_n(&c->data_started, __ATOMIC_ACQUIRE);
}

/* client.c */
/* the state that needs no other module; gate is borrowed. 0 or -errno */
int cfs_client_new(const struct cfs_client_opts *o, struct cfs_bpf_gate *gate, struct cfs_client **ret_c);
void cfs_client_free(struct cfs_client *c);
/* index of the node with this address, added if new; -ENOSPC */
int cfs_client_node(struct cfs_client *c, const char *addr);
/* with the credentials as they are in their directory now, so that renewed ones need no new mount */
const struct cfs_link_opts *cfs_client_link(struct cfs_client *c);

/* When a server last answered. 0 while targets or one of several shards are awaited, so that a cancellation ends those waits. */
uint64_t cfs_client_heard_ns(struct cfs_client *c);

static inline void cfs_client_heard(struct cfs_thread *t)
{
	uint64_t now = cfs_boot_ns();

	__atomic_store_n(&t->c->heard_ns, now, __ATOMIC_RELAXED);
	__atomic_store_n(&t->heard_ns, now, __ATOMIC_RELAXED);
}

/* will the tier be started, or is it used? For what is negotiated with the kernel */
static inline bool cfs_tier_ready(struct cfs_client *c, enum cfs_tier_id id)
{
	return __atomic_load_n(&c->tiers.t[id].state, __ATOMIC_ACQUIRE) >= CFS_TIER_READY;
}

/* is the tier used just now? */
static inline bool cfs_tier_on(struct cfs_client *c, enum cfs_tier_id id)
{
	return __atomic_load_n(&c->tiers.t[id].state, __ATOMIC_ACQUIRE) == CFS_TIER_ON;
}

#define CFS_SHORT_ENTRY_MS 50u
/* the longest timeout that a directory entry may be given now; 0: no limit */
uint32_t cfs_client_entry_max_ms(const struct cfs_client *c);

/* may valid bits be kept at all just now? */
static inline bool cfs_mds_caching(const struct cfs_mds *m)
{
	return !m->c->o.cache_none && !__atomic_load_n(&m->parked, __ATOMIC_SEQ_CST) &&
	       !__atomic_load_n(&m->slots.n_inherited, __ATOMIC_SEQ_CST) &&
	       !__atomic_load_n(&m->c->entries_inherited, __ATOMIC_SEQ_CST) &&
	       !__atomic_load_n(&m->no_keeping, __ATOMIC_SEQ_CST) && !__atomic_load_n(&m->returning, __ATOMIC_SEQ_CST);
}

static inline bool cfs_client_caching(struct cfs_client *c, uint64_t ino)
{
	return cfs_mds_caching(cfs_mds_of(c, ino));
}

/* note a break or a change of our own; see leasecheck.h */
uint64_t cfs_client_note(struct cfs_client *c, uint32_t flags, uint64_t dir, uint64_t ino, const char *name, size_t len);
/*
 * These note this client's own change, and advance *@since to that note. They return false if
 * another note has outdated the change's reply. No note can come between the check and this one.
 */
bool cfs_client_note_attr(struct cfs_client *c, uint64_t *since, uint64_t ino, uint64_t governor);
bool cfs_client_note_name(struct cfs_client *c, uint64_t *since, uint64_t dir, const char *name,
			  size_t len);

/*
 * Mutations under way in a directory, or of an inode: the kernel holds its lock (notify.h), and BPF programs answer nothing
 * about it (accel.h). _later: it ends when the operation of this thread is answered, with what changed kept or dropped.
 */
void cfs_busy_begin(struct cfs_client *c, uint64_t dir);
/* the same if none is under way; and: do these two share their mark? */
bool cfs_busy_try(struct cfs_client *c, uint64_t dir);
bool cfs_busy_shared(uint64_t a, uint64_t b);
void cfs_busy_end(struct cfs_client *c, uint64_t dir);
void cfs_busy_end_later(struct cfs_client *c, uint64_t dir);
/* The cache shows this thread's mutations. Their marks remain, but cfs_busy_try() ignores them. */
void cfs_busy_completed(struct cfs_thread *t);
void cfs_busy_end_now(struct cfs_thread *t);
bool cfs_busy(struct cfs_client *c, uint64_t dir);

/*
 * UNLINK and RENAME tell the server whether the victim is open here. So that an open does not slip in between: they
 * mark the victim first and then look; who opens counts himself first, and then waits while the inode is marked.
 */
void cfs_victim_begin(struct cfs_client *c, uint64_t ino);
void cfs_victim_end(struct cfs_client *c, uint64_t ino);
/* 0, or -EINTR as cfs_call_interrupted() */
int cfs_victim_wait(struct cfs_client *c, uint64_t ino);

/* which inode a name had when it was last seen, valid or not; 0: not known */
void cfs_hint_put(struct cfs_client *c, uint64_t dir, const char *name, size_t len, uint64_t ino);
uint64_t cfs_hint_get(struct cfs_client *c, uint64_t dir, const char *name, size_t len);

/* ---- rpc.c, conns.c, placement.c ------------------------------------------------------------ */
/* like cfs_call(), but what a lost session did not carry out is repeated under the new one */
int cfs_call_again(struct cfs_client *c, struct cfs_call *call);
/* one request with a slot that is already ours (resolving what was given up) */
int cfs_call_slot(struct cfs_client *c, struct cfs_call *call, const struct cfs_slot *slot);
/*
 * wait; true, once, if the request being served was interrupted. When all waits for one thing are
 * over: cfs_interrupt_again()
 */
bool cfs_pause_ms(struct cfs_thread *t, uint32_t ms);
/* a connection to a leader that this thread has to itself, with HELLO said for `session`, by then (boot time); 0, CFS_E_*, or -errno */
int cfs_node_conn(struct cfs_client *c, struct cfs_thread *t, uint32_t node, uint64_t session, uint64_t by_ns,
		  struct cfs_node_conn **ret_nc);
/* It broke or is abandoned, and counts as lost. */
void cfs_node_conn_close(struct cfs_node_conn *nc);
/* It is no longer needed. */
void cfs_node_conn_retire(struct cfs_node_conn *nc);
/* The next node after this one that may lead shard 0. */
uint32_t cfs_client_next_server(struct cfs_client *c, uint32_t failed);
/* fetch the cluster map if it is newer than what we have. 0 or as cfs_call() */
int cfs_client_map_refresh(struct cfs_client *c);
/* The same from the leader of this shard. */
int cfs_mds_map_refresh(const struct cfs_mds *m);
/*
 * The same from the server at the other end, which need not lead: the one that does may be so new that we have never heard of it. For who has
 * nothing else in flight there. 0, CFS_E_*, or as cfs_rpc_call()
 */
int cfs_client_map_ask(struct cfs_client *c, struct cfs_rpc_conn *conn);
/* what the cluster map says about a target */
static inline struct cfs_open_table *cfs_client_opens(const struct cfs_client *c)
{
	return __atomic_load_n(&c->opens, __ATOMIC_ACQUIRE);
}

struct cfs_route {
	uint64_t epoch;		/* of the map; 0: none yet */
	uint64_t rack;		/* a hash of its name; 0: none */
	uint32_t node;
	bool up;
	bool has_peers;		/* the cluster has other targets */
};
/* 0, or -ENODEV with only `epoch` and `has_peers` set */
int cfs_client_route(struct cfs_client *c, uint32_t target, struct cfs_route *ret_route);
struct cfs_serving_node {
	uint32_t node, target;	/* one of its targets that is up */
	bool metadata;
};
/* the map's nodes that have a target up, @max at most */
unsigned cfs_client_serving_nodes(struct cfs_client *c, struct cfs_serving_node *ret, unsigned max);
void cfs_client_map_free(struct cfs_client *c);
uint64_t cfs_client_map_epoch(struct cfs_client *c);	/* 0: none yet */

/* ---- session.c ------------------------------------------------------------ */
int cfs_session_start(struct cfs_client *c, char *err, size_t errlen);
void cfs_session_stop(struct cfs_client *c);
/*
 * Has a session opened on an unused shard, without waiting. Return: 0; -ESTALE if the shard was found not to exist since the caller read
 * @absences from it; or -errno.
 */
int cfs_session_use(struct cfs_mds *m, uint32_t absences);
void cfs_session_kick_all(struct cfs_client *c);
/* somebody was told CFS_E_BADSESSION for this session */
void cfs_session_report_lost(struct cfs_mds *m, uint64_t session);
/* wake the session thread: look at connections, epoch, answers */
void cfs_session_kick(struct cfs_mds *m);
/* Ends `short_lease`: the next heartbeat asks for the full lease time. Does not wait. */
void cfs_session_want_full_lease(struct cfs_client *c);
/*
 * With `short_lease`: between these, the leaders wait the full lease time before they evict the client (wire_idle.h). Holds nest.
 * The first and the last wait, for a second at most, until the report is sent.
 */
void cfs_session_hold(struct cfs_client *c);
void cfs_session_release(struct cfs_client *c);
/* what is done now and then has ended when this returns, and does not come again: the data path is about to end */
void cfs_session_rest(struct cfs_client *c);
/* wait until the session is live and its deadline ahead. 0, -ESTALE (no such shard), -EINTR, -ETIMEDOUT, -ESHUTDOWN */
int cfs_session_wait_live(struct cfs_mds *m);
/* an answer to a callback; from any thread. Dropped when the connection it came by is gone */
void cfs_session_answer(struct cfs_mds *m, uint64_t conn_gen, const struct cfs_msg_hdr *req, uint32_t status,
			const void *body, uint32_t len);
/* a callback was dropped: the leader is to repeat it */
void cfs_session_cannot_answer(struct cfs_mds *m);
/* among many sessions (crowd.h): requests leave the search for a leader to the session's thread, */
bool cfs_session_is_searching(const struct cfs_mds *m);
/* and pause this much longer during its grace period */
uint32_t cfs_session_extra_pause_ms(const struct cfs_mds *m);

/* helpers for attributes and names */
static inline uint64_t cfs_attr_ino(const struct cfs_attr *a)
{
	return cfs_le64_to_cpu(a->ino);
}

/* the lease that governs an inode's attributes */
static inline uint64_t cfs_attr_governor(const struct cfs_attr *a)
{
	return a->parent ? cfs_le64_to_cpu(a->parent) : cfs_le64_to_cpu(a->ino);
}

#endif
